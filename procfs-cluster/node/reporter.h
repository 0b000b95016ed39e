/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What cfsd does for the readers of a large cluster: it reports this node's figures, relays calls,
 * and answers proc_summary. It has no timer in a small cluster. Thread: the main loop's.
 */
#ifndef CFS_PROCFS_REPORTER_H
#define CFS_PROCFS_REPORTER_H

#include "cluster/client/tree_port.h"
#include "procfs-cluster/node/summarizer.h"

struct reporter {
	/* Set by the caller, who zeroes the rest: */
	uv_loop_t *loop;
	struct rpc *rpc; /* of the files port */
	struct tls_identity *tls;
	struct cluster *cluster;
	const struct config **config;
	uint32_t (*shared_digest)(void *ctx);
	void *ctx;

	struct rpc *dialler;
	struct tree_port port;
	struct summarizer summarizer;
	uv_timer_t timer;
	struct figures figures;
	struct wire_writer record; /* the same, encoded */
	uint64_t sampled_ms;
};

/* R must stay valid until the loop has ended. 0 or -errno. */
int reporter_init(struct reporter *r);
/* The configuration has changed. */
void reporter_follow(struct reporter *r);
void reporter_release(struct reporter *r);

#endif
