/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reads the pending signals of a thread that CRIU holds. /proc shows their numbers, but not which
 * timer sent them. The kernel tells that only to the thread's tracer, so CRIU is made to ask.
 */
#ifndef CFS_MIGRATE_SIGNAL_PEEK_H
#define CFS_MIGRATE_SIGNAL_PEEK_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

#define SIGNAL_PEEK_MAX 32

/*
 * Reads pending signals, from position FROM on, of the thread that CRIU knows as TID: those of its
 * whole process if SHARED, else its own. CRIU must be waiting at a hook. Returns their number,
 * or -errno.
 *
 * Call it on the loop: libuv waits there for its child CRIU, and would take the ptrace stops.
 */
int signal_peek(pid_t criu, pid_t tid, bool shared, unsigned from,
		siginfo_t ret_infos[SIGNAL_PEEK_MAX]);

#endif
