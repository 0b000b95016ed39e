/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The stubs of the processes that have moved with a job's first one (docs/design/pids.md). They
 * only sleep. As their tracer the deputy takes every signal from them, and passes it on by cluster
 * pid. It ends a stub when signal 0 no longer reaches the process.
 */
#ifndef CFS_MIGRATE_DEPUTY_DESCENDANTS_H
#define CFS_MIGRATE_DEPUTY_DESCENDANTS_H

#include <signal.h>
#include <stdbool.h>
#include <uv.h>

#include "cluster/client/peers.h"

struct deputy;
struct descendant_signal;

struct descendant {
	pid_t pid; /* of the stub; 0: it has ended */
	pid_t nspid;
	uint32_t cpid, user;
	bool is_in_group; /* of the first process */
	uint8_t by_group[NSIG]; /* signals that it is about to report, and gets through its group */
};

struct descendants {
	struct descendant *v; /* parents come before their children */
	size_t nr, nr_stubs, probed;
	struct descendant_signal *signals; /* the oldest first */
	struct descendant_signal *asking; /* the call that is under way */
	uint64_t group_ms; /* when the group last got a signal */
	struct peers *node;
	uv_timer_t timer;
};

/* Lets the stubs of `v` run, which inject() has left stopped. 0 or -errno. */
int descendants_start(struct deputy *d);
/* waitpid(2) has reported PID. False: it is none of these stubs. */
bool descendants_changed(struct deputy *d, pid_t pid, int status);
/* The group watcher has got SIGNO, which therefore goes to all members of the group. */
void descendants_note_group_signal(struct deputy *d, uint32_t signo);
/* The job has no process left. Returns when the stubs are gone. */
void descendants_end(struct deputy *d);

#endif
