/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps other processes from locking some files, for the time in which the kernel's locks on them
 * change hands. A lock request needs an open file. So a thread holds back each new open(2), with
 * fanotify(7), and pauses the processes that have one (lock_rivals.h). All of that ends with the
 * thread, and so with the daemon.
 */
#ifndef CFS_MIGRATE_LOCK_GATE_H
#define CFS_MIGRATE_LOCK_GATE_H

#include "migrate/files/lock_rivals.h"

struct lock_gate;

/* Can this kernel hold back an open(2)? */
bool lock_gate_is_supported(void);
/*
 * Blocks. FILES is borrowed until the gate is opened. 0, -EBUSY with RET_RIVAL, or another
 * -errno.
 */
int lock_gate_close(const struct locked_files *files, struct lock_gate **ret_gate,
		    struct lock_rival *ret_rival);
/* Blocks, and frees GATE, which may be NULL. */
void lock_gate_open(struct lock_gate *gate);

#endif
