/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How far a caller reaches. The nodes know only its user and group, but the kernel would allow a
 * caller in a sandbox less than that user. The namespaces of a job and of globalview are no
 * sandbox.
 */
#ifndef CFS_PROCFS_SANDBOX_H
#define CFS_PROCFS_SANDBOX_H

#include <stdbool.h>

#include "fuse/kernel/subtree.h"

enum sandbox_reach {
	REACH_ALL, /* as far as its user */
	/* What everybody may read. It has its own user namespace, or no_new_privs, which Landlock
	 * and seccomp need and which is all that shows of them. */
	REACH_PUBLIC,
	REACH_NOTHING, /* It has its own pid namespace. */
};

/* The user and group that the nodes are told for a caller with less than REACH_ALL. */
#define SANDBOX_ID (UINT32_MAX - 1)

struct sandboxes;

/* PROC_FD is the node's /proc, and stays the caller's. NULL: no memory. */
struct sandboxes *sandboxes_new(const struct subtree_host *host, int proc_fd);
void sandboxes_free(struct sandboxes *s);

/* The reach of WHO into the process CPID, or into anything else if that is 0. */
enum sandbox_reach sandbox_reach(struct sandboxes *s, const struct fuse_ctx *who, uint32_t cpid);
/* The same for what everybody may read, at less cost. The thread may have confined itself since. */
enum sandbox_reach sandbox_recent_reach(struct sandboxes *s, const struct fuse_ctx *who,
					uint32_t cpid);

#endif
