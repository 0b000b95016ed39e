/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The account of a run. A definition outlasts a login, so it must not preserve a revoked group or a
 * deleted user. */
#ifndef CFS_MIGRATE_DECLARED_ACCOUNT_H
#define CFS_MIGRATE_DECLARED_ACCOUNT_H

#include "cluster/config/config_job.h"

struct account {
	uint32_t gid;
	struct wire_u32s groups;
	bool is_gone; /* The job was declared for an account that this node does not have. */
};

struct worker;

typedef void (*account_found)(void *ctx, const struct account *account);

/* False for a job that runs as root, which keeps its groups whatever the name service says. */
static inline bool account_needs_lookup(const struct config_job *job)
{
	return job->def->uid != 0;
}

static inline struct account account_as_stored(const struct config_job *job)
{
	return (struct account){ job->def->gid, job->def->groups };
}

/*
 * Finds the stored groups that the user still has on this node; all, if the node does not know the
 * user or the name service fails. WORKER asks the name service, which may hang. DONE is called
 * once, later, on the loop.
 */
void account_find(struct worker *worker, const struct config_job *job, account_found done,
		  void *ctx);

#endif
