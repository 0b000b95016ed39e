/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-job enters a network namespace, and the job's files that describe the network follow. */
#ifndef CFS_MIGRATE_JOB_NET_H
#define CFS_MIGRATE_JOB_NET_H

/* flags of JOB_NETWORK */
enum {
	/* The job cannot reach a resolver on the node's loopback, and outlives its cfs run. */
	JOB_NET_OWN_ADDRESS = 1 << 0,
};

/* 0 or -errno. */
int job_net_enter(int ns, unsigned flags);
/* Takes the link of the job's own address down. */
void job_net_disconnect(void);

#endif
