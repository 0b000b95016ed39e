/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The daemon without its process: the cluster part and the file service, started and stopped in their order. Options, the lock,
 * signals and children are main.c's, so that the simulator can run this as it is.
 */
#ifndef CFS_CFSD_CFSD_H
#define CFS_CFSD_CFSD_H

#include <uv.h>

#include "cfsd/volume/budget.h"
#include "cluster/identity/state_dir.h"

/* At most so many loops serve filesystems: the main one, and threads (lanes.h). */
enum { CFSD_LANES = 9 };
/* Threads that read for each of them, unless the administrator says otherwise. They wait for the disk more than they compute. */
enum { CFSD_READERS = 8, CFSD_READERS_MAX = 64, CFSD_TLS_THREADS = 8, CFSD_TLS_THREADS_MAX = 64 };

struct event;

struct cfsd {
	/* Set by the caller: */
	const char *state_dir;
	struct disks *disks; /* NULL: all replicas are in the state directory */
	const struct tier_ops *tiers; /* NULL: no tier can be reached */
	const char *socket_dir; /* for the Unix socket of this node's mounts; NULL: they use TCP */
	const char *witness_dir; /* in memory, for cfsd/disk/witness.h; NULL: none */
	struct node_identity id;
	unsigned readers, tls_threads;
	size_t memory; /* cfsd/volume/budget.h; 0: the default */
	bool cramped; /* as in struct reading_load */
	struct rdma_host *rdma; /* NULL: TCP only */
	struct latencies *latencies; /* NULL: nothing is measured */
	struct site_quorum_source site_quorum;
	void (*renew_job_lease)(uint32_t epoch, uint64_t until_ms); /* as in struct cluster_conf */
	void (*leaving)(struct cfsd *d); /* others serve now: whatever else uses rpc or loop has to end; may be NULL */
	void (*configured)(struct cfsd *d); /* there is a newer configuration; may be NULL */
	void (*happened)(struct cfsd *d, const struct event *e); /* in the file service; may be NULL */

	uv_loop_t loop;
	struct mailbox *mailbox;
	struct tls_identity *tls;
	struct rpc *rpc;
	struct cluster *cluster;
	struct lanes *files;
	uint32_t *leftovers; /* filesystems of which the disk had a copy at the start, and this node has not been a member since */
	size_t nr_leftovers;
	const struct config *config; /* the newest; NULL: none yet */
	struct budget budget;
};

/* 0, or -errno with the reason logged: then the process has to end. */
int cfsd_start(struct cfsd *d);
/* Returns when cfsd_stop() has had its effect. */
void cfsd_run(struct cfsd *d);
/* If the thread of FS hangs on its disk, another takes over. The replica is cut off and out of sync. On the loop's thread. */
void cfsd_rescue_replica(struct cfsd *d, uint32_t fs);
/* Once, on the loop's thread. */
void cfsd_stop(struct cfsd *d);

#endif
