/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The shell around goal.h: asks one QEMU for its state, and sends it commands. */
#ifndef CFS_MIGRATE_VM_MONITOR_H
#define CFS_MIGRATE_VM_MONITOR_H

#include <uv.h>

#include "migrate/guest/progress.h"
#include "migrate/vm/goal.h"

#define VM_DISK_LOST \
	"the virtual machine is ended, because its disk has lost writes or its lock, as when " \
	"the node is cut off, or has had another I/O error: boot it again"

enum { POWER_BUTTON_MS = 5000 }; /* between presses: a guest that is still booting misses one */

struct monitor;

/* REASON is NULL if the goal is reached. */
typedef void (*monitor_done)(void *ctx, const char *reason);
/* IS_FULL: the guest waits for space. Otherwise it has lost its disk, which is reported once. */
typedef void (*monitor_disk_error)(void *owner, bool is_full);

/* Takes SOCK, also on failure. JOB is for the log, and must stay valid. 0 or -errno. */
int monitor_new(uv_loop_t *loop, int sock, const char *job, monitor_disk_error disk_error,
		void *owner, struct monitor **ret_monitor);
/* Fails the goal that is being pursued. NULL is fine. */
void monitor_free(struct monitor *m);
/* Reports the loss to the owner. From now on every goal fails with VM_DISK_LOST. */
void monitor_lose_disk(struct monitor *m);
/* Asks the guest to shut down. False: QEMU is busy, so try again. */
bool monitor_press_power_button(struct monitor *m);
/* Takes FD, for the next goal that needs a stream. VM_RUN drops it. */
void monitor_set_stream(struct monitor *m, int fd);
/*
 * Replaces the goal, and fails the earlier one. DONE may be NULL, or is called once, later.
 * PROGRESS may be NULL, or is kept up to date until then. VM_RUN is retried until it is reached.
 */
void monitor_pursue(struct monitor *m, enum vm_goal goal, struct move_progress *progress,
		    monitor_done done, void *ctx);

#endif
