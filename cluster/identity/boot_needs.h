/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a node needs from its machine, and may get late in a boot: its disks and its address. */
#ifndef CFS_CLUSTER_BOOT_NEEDS_H
#define CFS_CLUSTER_BOOT_NEEDS_H

#include <limits.h>
#include <stdbool.h>

struct missing_disk {
	char mount_point[PATH_MAX]; /* or the target of a state directory that is a dangling link */
	bool is_automatic; /* it should have been mounted at boot */
	char text[2 * PATH_MAX]; /* names it, for a message */
};

/* Is a disk that holds STATE_DIR, or a part of it, configured but not mounted? */
bool boot_lacks_disk(const char *state_dir, struct missing_disk *ret_disk);
/* The same, with the fstab(5) and systemd/system in ETC. */
bool boot_lacks_disk_of(const char *etc, const char *state_dir, struct missing_disk *ret_disk);
/* Does no interface have HOST, which is numeric, or can it not be used yet? */
bool boot_lacks_address(const char *host);

#endif
