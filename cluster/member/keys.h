/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This node's key and CA, as the cluster thread knows and replaces them. */
#ifndef CFS_CLUSTER_MEMBER_KEYS_H
#define CFS_CLUSTER_MEMBER_KEYS_H

#include "cluster/config/config_keys.h"

struct cluster;

struct key_keeper {
	struct tls_summary own; /* as the worker saw it last */
	bool is_busy, has_looked;
	uint64_t next_ms; /* no step before */
	uint64_t due_ms; /* since when one is due; 0: none is */
	size_t asked; /* goes round the nodes */
	int logged; /* the last error in the log */
};

/* Before the thread runs. 0 or -errno. */
int keys_load(struct cluster *cl);
void keys_serve(struct cluster *cl);
void keys_tick(struct cluster *cl, uint64_t now);
/* This node has the key of the cluster's CA. */
bool keys_can_certify(const struct cluster *cl);
/* Each connected voter in turn, because only one may have that key yet. NULL: none. */
struct rpc_conn *keys_next_voter(struct cluster *cl);

#endif
