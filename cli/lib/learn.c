/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/learn.h"

#include <stdio.h>
#include <string.h>

#include "cli/lib/reach.h"
#include "cluster/client/voices.h"
#include "common/escape.h"

enum { LEARN_MS = 1000 };

struct poll {
	const struct config *known, *believed;
	struct voices voices;
};

static bool has_same_nodes(const struct config *a, const struct config *b)
{
	if (a->nr_nodes != b->nr_nodes)
		return false;
	for (size_t i = 0; i < a->nr_nodes; i++)
		if (a->nodes[i].id != b->nodes[i].id || a->nodes[i].voter != b->nodes[i].voter ||
		    memcmp(a->nodes[i].key, b->nodes[i].key, sizeof(a->nodes[i].key)) != 0)
			return false;
	return true;
}

static uint32_t voters_only(void *ctx, size_t node)
{
	const struct poll *p = ctx;

	return p->known->nodes[node].voter ? LEARN_MS : 0;
}

static void take_answer(void *ctx, size_t node, const void *reply)
{
	const struct msg_status_rep *rep = reply;
	struct poll *p = ctx;

	if (voices_give(&p->voices, p->known->nodes[node].id, &rep->config))
		config_decode(rep->config.p, rep->config.len, &p->believed);
}

void cli_learn(const struct cli_node *n, const struct config *heard)
{
	struct poll p = { 0 };
	struct cli_round round = { .type = MSG_status,
				   .req = &(struct msg_status_req){},
				   .timeout_ms = LEARN_MS,
				   .connect_ms = voters_only,
				   .answered = take_answer,
				   .ctx = &p };
	int r = 0;

	if (config_file_load(n->state_dir, &p.known) == 0 && heard->version > p.known->version &&
	    !has_same_nodes(heard, p.known)) {
		/* This node's vote is not taken for granted: it is asked like the others. */
		voices_of_config(&p.voices, 0, p.known);
		cli_ask_round(n, p.known, &round);
	}
	if (p.believed)
		r = config_learn(n->state_dir, p.believed);
	if (r < 0)
		print_error("cfs: %s: the cluster's configuration cannot be saved: %s\n",
			    n->state_dir, strerror(-r));
	config_unref(p.believed);
	config_unref(p.known);
}
