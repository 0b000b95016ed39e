/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The deputy's part of cfs job. It changes and shows declared jobs for a caller who has no key of
 * the cluster. An ordinary user gets only their own jobs, and those run with that user's limits.
 */
#ifndef CFS_MIGRATE_DEPUTY_DEPUTY_JOBS_H
#define CFS_MIGRATE_DEPUTY_DEPUTY_JOBS_H

#include "cluster/client/node_client.h"

/*
 * CALLER has the cred, groups, limits and inherited that the kernel has told. Makes CHANGES, the
 * job_change of an order, if there are any. Returns a file with the configuration that the caller
 * may see, or the error of jobs_change, or -EPERM, or that of a call to cfsd.
 */
int deputy_jobs(const struct node_client *client, const struct msg_job_start_req *caller,
		const struct wire_blob *changes, bool *ret_has_quorum);

#endif
