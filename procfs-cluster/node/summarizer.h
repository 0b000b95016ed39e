/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes the summary of a large cluster from the records that have reached the leader, and asks the
 * nodes whose record is missing or old. Pure: the host has the clock and the network.
 */
#ifndef CFS_PROCFS_SUMMARIZER_H
#define CFS_PROCFS_SUMMARIZER_H

#include "cluster/client/tree_calls.h"
#include "cluster/member/cluster.h"
#include "procfs-cluster/combine/summary.h"

enum { SUMMARIZER_RECORD_MAX_MS = 3 * FIGURES_EVERY_MS };

struct summarizer {
	/* Set by the caller, who zeroes the rest: */
	const struct tree_host *host;
	struct tree_calls *calls;
	void (*each_record)(struct cluster *cl, cluster_load_fn fn, void *ctx);
	struct cluster *cluster;

	struct figures sums;
	struct wire_writer rows;
	uint32_t nr_missing;
	bool is_leader; /* A former leader has records too, but no new ones. */
	uint64_t started_ms, expires_ms;
	size_t nr_pending;
	struct summary_source *sources; /* while nr_pending */
	struct summary_reader *readers;
};

/* DONE gets the reply to REQ, perhaps before return. */
void summarizer_answer(struct summarizer *s, const struct msg_proc_summary_req *req, rpc_done done,
		       void *ctx);
/* After the host has ended its calls. */
void summarizer_release(struct summarizer *s);

#endif
