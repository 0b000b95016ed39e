/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Ends a virtual machine whose memory may no longer match its disk, and tells its user why. */
#ifndef CFS_MIGRATE_VM_DISK_GUARD_H
#define CFS_MIGRATE_VM_DISK_GUARD_H

#include "migrate/vm/vm.h"

/* Has G held its lock without a gap? If not, it is ended. DONE may be NULL, or is called once. */
void disk_guard_check(struct guest *g, monitor_done done, void *ctx);
/* The monitor_disk_error of GUEST. */
void disk_guard_take_error(void *guest, bool is_full);
/* Checks the machines in turn, because an idle or paused guest gets no I/O error. */
void disk_guard_tick(struct service *svc);

#endif
