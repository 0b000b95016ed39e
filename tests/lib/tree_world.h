/* SPDX-License-Identifier: GPL-2.0-or-later */
/* 5,000 nodes that relay calls with the product's code, on a virtual network and clock. */
#ifndef CFS_TESTS_TREE_WORLD_H
#define CFS_TESTS_TREE_WORLD_H

#include "cluster/client/tree_calls.h"

enum { WORLD_NODES = 5000, WORLD_VOTERS = 5 };

struct world_node {
	struct tree_host host;
	bool is_silent; /* It neither receives nor answers. */
	bool cannot_dial;
	int refusal; /* Calls to it fail with this before they return. */
	unsigned nr_requests; /* other than `forward` */
	unsigned nr_peers, nr_calls, most_calls; /* that it has called; under way */
	uint8_t peers[WORLD_NODES / 8 + 1];
};

extern struct tree_world {
	struct config *config;
	uint64_t now_ms;
	/* Answers each request other than `forward`. */
	void (*serve)(uint32_t node, enum msg_type type, const void *req, rpc_done reply,
		      void *ctx);
	struct world_node nodes[WORLD_NODES + 1]; /* by id */
} world;

void tree_world_init(void);
/* Runs for MS of virtual time. */
void tree_world_run(uint64_t ms);

#endif
