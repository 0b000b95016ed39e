/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The line for /cluster in fstab(5). */
#ifndef CFS_CLI_LIB_FSTAB_H
#define CFS_CLI_LIB_FSTAB_H

#include <stdbool.h>

#include "cli/lib/mount_point.h"
#include "common/mounts.h"

#define FSTAB_PATH "/etc/fstab"
#define FSTAB_OPTIONS \
	"_netdev,nofail,x-systemd.after=cfsd.service,x-systemd.before=remote-fs.target"
#define FSTAB_LINE "cfs " MOUNT_POINT " " MOUNTS_TYPE " " FSTAB_OPTIONS " 0 0"

enum fstab_state {
	FSTAB_NO_LINE,
	FSTAB_CFS, /* mounts CFS on /cluster */
	FSTAB_OTHER, /* mounts another filesystem there */
};

struct fstab_entry {
	enum fstab_state state;
	char type[64];
	bool is_noauto;
	char missing[sizeof(FSTAB_OPTIONS)]; /* those of FSTAB_OPTIONS that the line lacks */
};

/* A file that does not exist has no line. 0 or -errno. */
int fstab_find(const char *path, struct fstab_entry *ret_entry);
/*
 * Appends FSTAB_LINE. The file keeps its other bytes, its owner and its mode, and a symbolic link
 * stays one. A crash leaves the old or the new file. 0 or -errno.
 */
int fstab_add(const char *path);
/* Removes FSTAB_LINE with the same care. A line that differs from it stays. 0 or -errno. */
int fstab_remove(const char *path, bool *ret_removed);

#endif
