/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fetches the summary of a large cluster from the leader, and keeps it. Thread: the loop's. */
#ifndef CFS_PROCFS_SUMMARY_CACHE_H
#define CFS_PROCFS_SUMMARY_CACHE_H

#include "cluster/client/tree_calls.h"
#include "procfs-cluster/combine/summary.h"

enum { SUMMARY_FRESH_MS = 400 };

struct summary_cache {
	/* Set by the caller, who zeroes the rest: */
	struct tree_host host;
	uint32_t self;
	bool with_rows;

	struct summary summary;
	bool is_valid;
	uint64_t fetched_ms; /* when the last fetch ended; 0: never */
	uint32_t source; /* the node that answered it */
	/* Of the fetch that is under way: */
	struct summary_waiter *waiters;
	struct msg_proc_summary_req req;
	uint32_t asked, last_voter, fallback;
};

/* SUMMARY is borrowed until return. NULL: no node has one. */
typedef void (*summary_done)(void *ctx, const struct summary *summary);
/* Asks unless the last answer is younger than MAX_AGE_MS. DONE may be called before return. */
void summary_cache_get(struct summary_cache *c, uint32_t max_age_ms, summary_done done, void *ctx);
/* After the host has ended its calls. */
void summary_cache_release(struct summary_cache *c);

#endif
