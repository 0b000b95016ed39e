/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfsd waits for a disk or an address that comes late (cluster/identity/boot_needs.h). It reports
 * that it is ready first, because logins wait for the mount, and the mount for cfsd.
 */
#ifndef CFS_CFSD_BOOT_WAIT_H
#define CFS_CFSD_BOOT_WAIT_H

#include "cfsd/notify.h"
#include "cluster/identity/state_dir.h"

/* Returns when all disks of STATE_DIR are mounted; or -ENODEV at once, unless MAY_WAIT. Logs. */
int boot_wait_for_disks(const char *state_dir, bool may_wait, const struct notify *n);
/*
 * Returns when the machine has the address of ID, which is read again meanwhile, and may be
 * replaced (address_watch.h). WAITS is called once, before the wait and only if there is one.
 */
void boot_wait_for_address(const char *state_dir, struct node_identity *id, const struct notify *n,
			   void (*waits)(void *ctx), void *ctx);

#endif
