/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Another program in the place of a process tree that stands still in a frozen cgroup: each process becomes it, by an execve(2) that it
 * is made to call. For its parent, its group and its session it is the same process; no instruction of the
 * original is executed any more.
 *
 * We are the tracer of all, and if we die on the way, all die. Blocking; for a process with one thread and nothing else to do.
 */
#ifndef CFS_MIGRATE_INJECT_H
#define CFS_MIGRATE_INJECT_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

#include "migrate/process/tree.h"

struct inject_conf {
	const char *program; /* absolute */
	const char *variable; /* its environment is this one: the number of its end of a socket (-1 except in the root), a space, the name that ps shows */
	const char *cgroup; /* is thawed when nothing can run any more */
	long trace_options; /* PTRACE_O_* for the new program in the root */
	unsigned (*discard)[NSIG]; /* for each process, by number: how many of its oldest pending signals the new program does not get */
	int take[3];	    /* for each stream, the root's descriptor that is ours from then on, and no longer its own; -1: none */
};

/* What is ours afterwards; -1: nothing. */
struct injected {
	int sock;  /* the other end: SOCK_SEQPACKET */
	int fd[3]; /* what was taken */
	bool *is_replaced; /* the caller's, for each process; a descendant that is not has been killed */
};

/* TREE is read; its processes are still ours to trace (PTRACE_SEIZE) on return, with the new program about to run. 0 or -errno: all
   are dead, or as they were. */
int inject(const struct tree *tree, const struct inject_conf *conf, struct injected *ret);

#endif
