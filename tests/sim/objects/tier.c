/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A tier in memory. A request can take effect after its caller has died or got an error. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "tests/sim/objects/objects.h"

enum { ANSWER_US = 5000, FAILURE_US = 300000, PAGE_NAMES = 3 };

struct tier_client {
	uv_loop_t *loop;
	struct tier_call *calls;
};

/* Its memory goes with the run. */
struct tier_call {
	struct tier_client *client; /* NULL: it has ended */
	struct object_request rq;
	struct wire_writer names, result;
	int status;
	object_done done;
	void *ctx;
	struct tier_call *next;
};

/* Each seed runs in a process of its own. */
static uint64_t down_until;

void tier_begin_outage(struct run *r, uint64_t us)
{
	world_log(&r->sim.world, 0, "the tier is down for %llu ms", us / MS);
	down_until = r->sim.world.now + us;
}

static void list_page(struct tier_call *c)
{
	unsigned nr = 0;

	for (const struct known_object *o = objects_first(); o && nr < PAGE_NAMES; o = o->next) {
		if (!o->is_in_tier || strcmp(o->name.text, c->rq.name.text) <= 0)
			continue;
		wire_put_bytes(&c->result, o->name.text, sizeof(o->name.text));
		nr++;
	}
}

static void take_effect(void *call)
{
	struct tier_call *c = call;
	struct known_object *o = objects_find(c->rq.name.text);
	struct wire_blob names = wire_blob_of(&c->names);

	if (c->rq.verb == OBJECT_PUT)
		o->is_in_tier = true;
	else if (c->rq.verb == OBJECT_GET && !c->status)
		c->status = o->is_in_tier ? wire_put_bytes(&c->result, o->bytes, o->size) : -ENOENT;
	else if (c->rq.verb == OBJECT_LIST && !c->status)
		list_page(c);
	for (const char *name; (name = object_names_next(&names));)
		objects_find(name)->is_in_tier = false;
}

static void answer(void *call)
{
	struct tier_call *c = call;
	struct tier_client *client = TAKE_PTR(c->client);

	if (!client)
		return;
	LL_DELETE(client->calls, c);
	c->done(c->ctx, c->status, wire_blob_of(&c->result));
}

static int call_tier(void *tiers, const struct config *config, const struct object_request *rq,
		     object_done done, void *ctx)
{
	struct tier_call *c = malloc(sizeof(*c));
	struct world *w = os_self->w;
	const bool fails = w->now < down_until;
	const uint64_t us = world_between(w, 2, fails ? FAILURE_US : ANSWER_US);

	assert(c && config->nr_tiers && rq->place == (SIM_TIER | PLACE_TIER));
	*c = (struct tier_call){ tiers, *rq, .status = fails ? -ETIMEDOUT : 0, .done = done,
				 .ctx = ctx };
	if (rq->verb == OBJECT_DELETE)
		wire_put_bytes(&c->names, rq->data.p, rq->data.len);
	LL_PREPEND(c->client->calls, c);
	if (!fails || world_chance(w, 500000))
		world_after(w, 0, world_between(w, 1, fails ? 2 * us : us - 1), take_effect, c,
			    NULL);
	loop_post(c->client->loop, us, answer, c);
	return 0;
}

static int open_tiers(const struct tier_ops *ops, uv_loop_t *loop, void **ret_tiers)
{
	struct tier_client *client = calloc(1, sizeof(*client));

	(void)ops;
	assert(client);
	client->loop = loop;
	*ret_tiers = client;
	return 0;
}

static void close_tiers(void *tiers)
{
	struct tier_client *client = tiers;

	while (client->calls) {
		client->calls->status = -ECANCELED;
		answer(client->calls);
	}
	free(client);
}

const struct tier_ops tier_in_memory = { .open = open_tiers,
					 .call = call_tier,
					 .close = close_tiers };
