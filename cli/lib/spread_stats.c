/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/spread_stats.h"

#include <errno.h>

#include "cli/lib/reach.h"
#include "cluster/config/config_tier.h"
#include "common/cleanup.h"

struct asking {
	const struct config *config;
	const int *node_errs;
	uint32_t timeout_ms;
	void (*take)(void *ctx, const struct config_fs *fs, const struct msg_spread_stat_rep *rep);
	void *ctx;
	size_t *next_fs; /* for each node */
	struct msg_spread_stat_req req;
};

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;
	const struct config_node *n = &a->config->nodes[node];

	if (n->state != NODE_UP || (a->node_errs && a->node_errs[node]))
		return 0;
	return config_node_uses_tiers(a->config, n->id) ? a->timeout_ms : 0;
}

static const void *next_request(void *ctx, size_t node)
{
	struct asking *a = ctx;

	while (a->next_fs[node] < a->config->nr_fs) {
		const struct config_fs *fs = &a->config->fs[a->next_fs[node]++];

		a->req = (struct msg_spread_stat_req){ fs->id, fs->epoch };
		if (config_fs_takes_tier(fs) && fs->server == a->config->nodes[node].id)
			return &a->req;
	}
	return NULL;
}

static void answered(void *ctx, size_t node, const void *rep)
{
	const struct asking *a = ctx;

	a->take(a->ctx, &a->config->fs[a->next_fs[node] - 1], rep);
}

static bool goes_on(void *ctx, size_t node, int err)
{
	(void)ctx, (void)node;
	return err != -ETIMEDOUT;
}

void spread_stats_ask(const struct cli_node *n, const struct config *c, const int *node_errs,
		      uint32_t timeout_ms,
		      void (*take)(void *ctx, const struct config_fs *fs,
				   const struct msg_spread_stat_rep *rep),
		      void *ctx)
{
	_cleanup_free_ size_t *next_fs = calloc(c->nr_nodes, sizeof(*next_fs));
	struct asking a = { c, node_errs, timeout_ms, take, ctx, next_fs };
	const struct cli_round round = { .port_offset = PORT_FILES,
					 .type = MSG_spread_stat,
					 .timeout_ms = timeout_ms,
					 .connect_ms = connect_ms,
					 .next_request = next_request,
					 .answered = answered,
					 .refused = goes_on,
					 .ctx = &a };

	if (next_fs)
		cli_ask_round(n, c, &round);
}
