/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The deputy's part in signals: it collects those of the stub and of the group watcher, and passes
 * them on to the job (signal_merge.h).
 *
 * The group watcher, `cfs-group` in ps, is a child of the stub in the same process group. It only
 * sleeps. As its tracer the deputy sees every signal that it gets, SIGSTOP and SIGKILL too. It
 * stays for as long as the group has members in the job, also after the stub has ended.
 */
#ifndef CFS_MIGRATE_DEPUTY_SIGNALS_H
#define CFS_MIGRATE_DEPUTY_SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/ptrace.h>
#include <sys/types.h>
#include <uv.h>

#include "migrate/deputy/signal_merge.h"
#include "migrate/deputy/stub.h"
#include "migrate/process/tree.h"

/* Options for tracing a stub: the watcher is traced from its birth, and ends with the deputy. */
#define DEPUTY_TRACE_OPTIONS (PTRACE_O_TRACEFORK | PTRACE_O_EXITKILL)

struct deputy;

struct deputy_signals {
	struct signal_merge merge;
	uv_timer_t timeout; /* for a second report */
	pid_t watcher; /* 0: there is none */
	bool is_bound; /* ORDER_BOUND */
	bool group_ended;
	uint64_t during_move; /* signals that the group got before it had a watcher, as a mask */
	void (*watching)(struct deputy *d); /* the watcher is in place; may be NULL */
	bool (*job_outlives_node)(struct deputy *d);
	uint64_t running_at; /* monotonic_ms() when the machine was found not to shut down */
};

void deputy_signals_init(struct deputy *d);
/* Notes which signals were sent to the group of TREE during its move, apart from those SAVED. */
void deputy_signals_note_pending(struct deputy *d, const struct tree *tree,
				 const unsigned saved[NSIG]);
/* Has the stub start the watcher, if the deputy traces the stub. */
void deputy_signals_watch_group(struct deputy *d);
/* The stub got a signal. Of SIGSTOP and SIGKILL only the number is known. */
void deputy_signals_from_stub(struct deputy *d, const struct signalfd_siginfo *si);
/* waitpid(2) has reported a tracee other than the stub. */
void deputy_signals_tracee_changed(struct deputy *d, pid_t pid, int status);
/* The group has no member in the job any more: ends the watcher. */
void deputy_signals_end_group(struct deputy *d);
/* Ends the program if SIGNO comes from the machine's shutdown, and the job shall outlive that. */
void deputy_signals_exit_at_shutdown(struct deputy *d, uint32_t signo);

#endif
