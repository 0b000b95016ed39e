/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/status/tiers.h"

#include <stdio.h>

#include "cli/lib/reach.h"
#include "cluster/config/config_tier.h"

enum { ANSWER_MS = 2000 };

struct asking {
	const struct config *config;
	const int *node_errs;
	json_t *problems;
};

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;
	const struct config_node *n = &a->config->nodes[node];

	if (n->state != NODE_UP || (a->node_errs && a->node_errs[node]))
		return 0;
	return config_node_uses_tiers(a->config, n->id) ? ANSWER_MS : 0;
}

static void answered(void *ctx, size_t node, const void *rep)
{
	struct wire_reader r =
		wire_reader_of(&((const struct msg_tier_problems_rep *)rep)->problems);
	const struct asking *a = ctx;
	const char *text;
	uint32_t id;

	while (!wire_get_u32(&r, &id) && !wire_get_str(&r, &text)) {
		const struct config_tier *t = config_tier_by_id(a->config, id);

		if (t)
			json_object_set_new(a->problems, t->name,
					    json_sprintf("%s cannot use the tier %s: %s",
							 a->config->nodes[node].name, t->name,
							 text));
	}
}

json_t *tiers_ask_problems(const struct cli_node *n, const struct config *c, const int *node_errs)
{
	struct asking a = { c, node_errs, json_object() };
	const struct cli_round round = { .port_offset = PORT_FILES,
					 .type = MSG_tier_problems,
					 .req = &(struct msg_tier_problems_req){},
					 .timeout_ms = ANSWER_MS,
					 .connect_ms = connect_ms,
					 .answered = answered,
					 .ctx = &a };

	for (size_t i = 0; i < c->nr_tiers; i++) {
		const struct config_tier *t = &c->tiers[i];

		if (t->is_read_only && !t->removal)
			json_object_set_new(
				a.problems, t->name,
				json_sprintf("the tier %s is read-only: if no other cluster needs "
					     "its objects, run cfs tier set %s --claim",
					     t->name, t->name));
	}
	if (c->nr_tiers)
		cli_ask_round(n, c, &round);
	return a.problems;
}

void tiers_print_problems(json_t *problems)
{
	const json_t *text;
	const char *name;

	json_object_foreach(problems, name, text)
		printf("\nTIER: %s.\n", json_string_value(text));
}
