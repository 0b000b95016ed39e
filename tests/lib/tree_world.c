/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/lib/tree_world.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

enum { WHEEL_MS = 1 << 15 };

/* A call arrives after a millisecond, and is freed when its timeout has passed. */
struct flight {
	struct world_node *from, *to;
	enum msg_type type;
	const void *req;
	uint32_t timeout_ms;
	bool has_arrived;
	rpc_done done;
	void *ctx;
	struct flight *next;
};

struct tree_world world;
static struct flight *wheel[WHEEL_MS];

static void schedule(struct flight *f, uint32_t ms)
{
	struct flight **slot = &wheel[(world.now_ms + ms) % WHEEL_MS];

	f->next = *slot;
	*slot = f;
}

static void end(struct flight *f, int status, const void *rep)
{
	rpc_done done = f->done;

	if (!done)
		return;
	f->done = NULL;
	f->from->nr_calls--;
	done(f->ctx, status, rep);
}

static void reply(void *ctx, int status, const void *rep)
{
	struct flight *f = ctx;

	if (!f->to->is_silent)
		end(f, status, rep);
}

static void step(struct flight *f)
{
	if (f->has_arrived) {
		end(f, -ETIMEDOUT, NULL);
		free(f);
		return;
	}
	f->has_arrived = true;
	schedule(f, f->timeout_ms);
	if (f->to->is_silent || f->from->cannot_dial)
		return;
	f->to->nr_requests += f->type != MSG_forward;
	if (f->type == MSG_forward)
		tree_forward(&f->to->host, f->req, reply, f);
	else
		world.serve((uint32_t)(f->to - world.nodes), f->type, f->req, reply, f);
}

static void call(void *ctx, uint32_t node, enum msg_type type, const void *req, uint32_t timeout_ms,
		 rpc_done done, void *done_ctx)
{
	struct world_node *from = ctx, *to = &world.nodes[node];
	struct flight *f;

	if (to->refusal) {
		done(done_ctx, to->refusal, NULL);
		return;
	}
	from->nr_peers += isclr(from->peers, node);
	setbit(from->peers, node);
	from->nr_calls++;
	from->most_calls = MAX(from->most_calls, from->nr_calls);
	f = malloc(sizeof(*f));
	*f = (struct flight){ from, to, type, req, timeout_ms, false, done, done_ctx };
	schedule(f, 1);
}

static const struct config *config(void *ctx)
{
	(void)ctx;
	return world.config;
}

static uint64_t now_ms(void *ctx)
{
	(void)ctx;
	return world.now_ms;
}

void tree_world_init(void)
{
	world.config = config_new();
	world.config->level = TREE_LEVEL;
	world.now_ms = 1;
	for (uint32_t id = 1; id <= WORLD_NODES; id++) {
		struct config_node *n = config_add_node(world.config, id);

		n->state = NODE_UP;
		n->voter = id <= WORLD_VOTERS;
		world.nodes[id].host = (struct tree_host){ config, now_ms, call, &world.nodes[id] };
	}
}

void tree_world_run(uint64_t ms)
{
	while (ms--) {
		struct flight **slot = &wheel[++world.now_ms % WHEEL_MS];

		for (struct flight *f; (f = *slot); step(f))
			*slot = f->next;
	}
}
