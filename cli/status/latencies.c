/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/status/latencies.h"

#include <stdlib.h>

#include "cli/lib/reach.h"
#include "common/bytes.h"

enum { ANSWER_MS = 1000 };

struct asking {
	const struct config *config;
	const struct health_map *map;
	struct node_latencies *nodes;
};

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;
	const struct config *c = a->config;
	const size_t at = health_index_of(a->map, c->nodes[node].id);

	/* A node that has just been silent is not worth another wait. */
	if (at < a->map->nr_targets && !a->map->has_answered[at])
		return 0;
	for (size_t i = 0; i < c->nr_fs && c->nodes[node].state == NODE_UP; i++)
		if (c->fs[i].server == c->nodes[node].id)
			return ANSWER_MS;
	return 0;
}

static void answered(void *ctx, size_t node, const void *reply)
{
	const struct wire_blob *counts = &((const struct msg_latency_get_rep *)reply)->counts;
	struct node_latencies *l = &((struct asking *)ctx)->nodes[node];
	const uint8_t *p = counts->p;

	/* A later version may append kinds. */
	l->is_known = counts->len >= sizeof(l->of);
	for (size_t kind = 0; l->is_known && kind < LATENCY_KINDS; kind++)
		for (size_t i = 0; i < LATENCY_FIELDS; i++, p += 8)
			l->of[kind][i] = get_le64(p);
}

struct node_latencies *latencies_ask(const struct cli_node *n, const struct config *c,
				     const struct health_map *map)
{
	struct asking a = { c, map, calloc(c->nr_nodes, sizeof(*a.nodes)) };
	const struct cli_round round = { .port_offset = PORT_FILES,
					 .type = MSG_latency_get,
					 .req = &(struct msg_latency_get_req){},
					 .timeout_ms = ANSWER_MS,
					 .connect_ms = connect_ms,
					 .answered = answered,
					 .ctx = &a };

	if (a.nodes)
		cli_ask_round(n, c, &round);
	return a.nodes;
}
