/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where the cfs command runs that asks a deputy: on the node itself, in a job (a shell that has
 * moved, or one of cfs run), or in a sandbox. A job has pids and directories of its own.
 */
#ifndef CFS_MIGRATE_DEPUTY_CALLER_H
#define CFS_MIGRATE_DEPUTY_CALLER_H

#include <sys/socket.h>

#include "cluster/local/jobs.h"
#include "cluster/identity/state_dir.h"

struct caller {
	struct jobs *jobs;
	const struct job *job; /* NULL: it is in none */
	bool has_own_mounts; /* from Slurm: it may only start, save and restart jobs that resume */
	int root_dir; /* with either: the caller's root directory */
};

/* Needs root's rights. Returns 0, -EPERM if the caller is in a sandbox, or another -errno. */
int caller_find(struct caller *c, const char *state_dir, const struct ucred *peer);
void caller_release(struct caller *c);
/* Replaces a plain pid of the caller's job by the cluster pid. 0, -ESRCH or -ENOMEM. */
int caller_resolve_pid(const struct caller *c, const struct node_identity *node, uint32_t *pid);
/* True if the directory PATH is the job's own, so that the node has another or none there. */
bool caller_has_own_dir(const struct caller *c, const char *path);

#endif
