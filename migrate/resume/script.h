/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Slurm sends SIGTERM only to the shell of a batch script, and kills all other processes as soon as
 * that has exited. A tracer of the shell sees the signal, and can delay it. Of several commands in
 * one script, one traces and tells the others.
 */
#ifndef CFS_MIGRATE_RESUME_SCRIPT_H
#define CFS_MIGRATE_RESUME_SCRIPT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct script {
	pid_t pid; /* 0: none is watched */
	int locks;
	bool traces;
	bool is_held; /* It has got SIGTERM, and waits. */
};

/* 0 or -errno. */
int script_trace(struct script *s, pid_t pid);
/* After SIGCHLD, and now and then: lets all other signals pass. */
void script_poll(struct script *s);
/* Delivers the SIGTERM, once the other commands have ended. */
void script_release(struct script *s);

/*
 * Starts a *sentinel*, which sleeps in our cgroup, but outside our session and process tree, until
 * process PID ends. Returns a pipe that hangs up if a signal to the whole cgroup has killed it; or
 * -errno. -EEXIST: PID has a sentinel with that KEY already.
 */
int script_start_sentinel(pid_t pid, uint32_t key);

#endif
