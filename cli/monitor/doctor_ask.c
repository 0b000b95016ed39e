/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>

#include "cli/lib/reach.h"
#include "cli/monitor/doctor.h"
#include "common/cleanup.h"
#include "common/nsec.h"

enum { CONNECT_MS = 3000, FACTS_MS = 10000, CLOCK_MS = 3000, CLOCK_SAMPLES = 3, MS = 1000000 };

struct asking {
	struct doctor *d;
	struct sample {
		unsigned nr;
		int64_t sent_ms;
	} *samples; /* for each node */
};

static uint32_t if_up(void *ctx, size_t node)
{
	return status_node_is_up(((struct asking *)ctx)->d->status, node) ? CONNECT_MS : 0;
}

static void take_facts(void *ctx, size_t node, const void *reply)
{
	const struct msg_node_facts_rep *rep = reply;
	struct doctor_node *n = &((struct asking *)ctx)->d->nodes[node];

	n->facts = json_loadb((const char *)rep->facts.p, rep->facts.len, 0, NULL);
	n->error = n->facts ? 0 : -EBADMSG;
}

static void take_error(void *ctx, size_t node, int err)
{
	((struct asking *)ctx)->d->nodes[node].error = err;
}

static uint32_t if_has_facts(void *ctx, size_t node)
{
	return ((struct asking *)ctx)->d->nodes[node].facts ? CONNECT_MS : 0;
}

static const void *next_sample(void *ctx, size_t node)
{
	static const struct msg_node_clock_req req;
	struct sample *sample = &((struct asking *)ctx)->samples[node];

	sample->sent_ms = (int64_t)nsec_now() / MS;
	return sample->nr++ < CLOCK_SAMPLES ? &req : NULL;
}

/* The node read its clock at some time during the call. The quickest call says the most. */
static void take_sample(void *ctx, size_t node, const void *reply)
{
	const struct msg_node_clock_rep *rep = reply;
	const struct asking *a = ctx;
	struct doctor_node *n = &a->d->nodes[node];
	int64_t sent_ms = a->samples[node].sent_ms,
		margin_ms = ((int64_t)nsec_now() / MS - sent_ms) / 2 + 1;

	if (n->has_clock && margin_ms >= n->clock_margin_ms)
		return;
	n->has_clock = true;
	n->clock_margin_ms = margin_ms;
	n->clock_offset_ms = (int64_t)(rep->date_ns / MS) - (sent_ms + margin_ms);
}

int doctor_ask(struct doctor *d, const struct cli_node *n)
{
	const struct config *c = d->status->config;
	_cleanup_free_ struct sample *samples = calloc(c->nr_nodes, sizeof(*samples));
	struct asking a = { d, samples };
	const struct cli_round facts = { .port_offset = PORT_FILES,
					 .type = MSG_node_facts,
					 .req = &(struct msg_node_facts_req){},
					 .timeout_ms = FACTS_MS,
					 .connect_ms = if_up,
					 .answered = take_facts,
					 .failed = take_error,
					 .ctx = &a };
	const struct cli_round clocks = { .port_offset = PORT_FILES,
					  .type = MSG_node_clock,
					  .timeout_ms = CLOCK_MS,
					  .connect_ms = if_has_facts,
					  .next_request = next_sample,
					  .answered = take_sample,
					  .ctx = &a };
	int r = samples ? cli_ask_round(n, c, &facts) : -ENOMEM;

	return r < 0 ? r : cli_ask_round(n, c, &clocks);
}
