/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/client.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cluster/config/config_node.h"
#include "cluster/config/times.h"
#include "common/cleanup.h"
#include "fs/objects/stripe_call.h"

enum {
	TICK_MS = 100,
	PAUSE_MS = 1000,
	QUESTIONS_MAX = 64, /* about space, in one tick */
	CHOICE_AGE_MS = 500,
};

/* A request to a tier. It outlives a call that has given up on it. */
struct tier_request {
	struct object_call *call;
};

/* A question about the free space of a volume's disk on a node. */
struct space_question {
	struct object_client *client;
	uint32_t node, volume;
};

struct object_call {
	struct object_client *client;
	struct object_request rq;
	object_done done;
	void *ctx;
	struct object_call **handle;
	/* Without any of these, the timer makes the next attempt or ends the call. */
	struct transfer *transfer;
	struct tier_request *tier_request;
	struct stripe_call *stripe;
	uint32_t node; /* of the transfer */
	bool was_up;
	uint32_t tried; /* a bit for each member */
	size_t nr_damaged;
	int error; /* that ends it */
	uint32_t loaded[CONFIG_MEMBERS_MAX]; /* nodes; the first is the one that is asked */
	uint32_t nr_loaded;
	struct object_call *prev, *next;
};

struct object_client {
	struct object_client_conf conf;
	struct transfers *transfers;
	void **result_block; /* while an object_done has the result of a transfer */
	void *tiers;
	struct volume_space space;
	struct object_call *calls;
	uv_timer_t timer;
	/* By pool. */
	struct volume_group {
		uint64_t refreshed_ms, age_ms; /* of the last refresh */
		size_t next_asked; /* an index of the configuration's filesystems */
		struct capacity {
			uint32_t code;
			uint64_t total, free;
			uint64_t measured_ms, nr_answers; /* when it was measured */
		} replicated, coded;
	} groups[NR_POOLS];
	uint64_t nr_answers; /* about space */
};

static void on_timer(uv_timer_t *timer);

static uint64_t now_ms(const struct object_client *cl)
{
	return uv_now(cl->timer.loop);
}

static const struct config *config_of(const struct object_client *cl)
{
	return cl->conf.config(cl->conf.ctx);
}

/* ---- attempts ---- */

static bool has_attempt(const struct object_call *call)
{
	return call->transfer || call->tier_request || call->stripe;
}

/* A volume's primary sends a put on to all others. */
static void count_load(struct object_call *call, bool is_added)
{
	for (size_t i = 0; i < call->nr_loaded; i++) {
		struct space_node *n = space_node_of(&call->client->space, call->loaded[i]);
		const uint32_t load = i ? 1 : call->nr_loaded;

		if (n)
			n->load = is_added ? n->load + load : n->load - load;
	}
}

static void leave_attempt(struct object_call *call)
{
	count_load(call, false);
	call->nr_loaded = 0;
	transfer_cancel(&call->transfer);
	stripe_call_cancel(&call->stripe);
	if (call->tier_request)
		call->tier_request->call = NULL;
	call->tier_request = NULL;
}

void object_call_cancel(struct object_call **handle)
{
	struct object_call *call = TAKE_PTR(*handle);

	if (!call)
		return;
	leave_attempt(call);
	DL_DELETE(call->client->calls, call);
	free(call);
}

static void finish(struct object_call *call, int status, struct wire_blob result)
{
	const object_done done = call->done;
	void *ctx = call->ctx;

	object_call_cancel(call->handle);
	done(ctx, status, result);
}

static void fail_attempt(struct object_call *call, int err)
{
	struct object_client *cl = call->client;
	const bool is_tier = call->rq.place & PLACE_TIER;

	leave_attempt(call);
	call->nr_damaged += err == -EIO;
	if (call->rq.verb != OBJECT_GET || is_tier || place_is_stripe(call->rq.place) ||
	    err == -ENOENT || err == OBJECT_MAY_LACK || err == -ENOMEM)
		call->error = err;
	if (call->rq.verb == OBJECT_PUT && !is_tier)
		space_pause_volume(&cl->space, call->rq.place, now_ms(cl) + PAUSE_MS);
	uv_timer_start(&cl->timer, on_timer, 0, TICK_MS);
}

static void lose_node(struct object_call *call)
{
	struct space_node *n = space_node_of(&call->client->space, call->node);

	if (n)
		n->paused_until_ms = now_ms(call->client) + PAUSE_MS;
	fail_attempt(call, -EHOSTUNREACH);
}

static void transfer_ended(void *ctx, struct transfer_result *result)
{
	struct object_call *call = ctx;

	if (result->is_node_lost) {
		lose_node(call);
	} else if (result->status < 0) {
		fail_attempt(call, result->status);
	} else {
		if (call->rq.ret_hash)
			*call->rq.ret_hash = result->hash;
		call->client->result_block = &result->block;
		finish(call, 0, result->data);
	}
}

static void tier_answered(void *ctx, int status, struct wire_blob result)
{
	_cleanup_free_ struct tier_request *request = ctx;
	struct object_call *call = request->call;

	if (call && status < 0) {
		fail_attempt(call, status);
	} else if (call) {
		const struct wire_blob bytes = call->rq.verb == OBJECT_PUT ? call->rq.data : result;

		if (call->rq.ret_hash)
			*call->rq.ret_hash = object_hash(bytes.p, bytes.len);
		finish(call, 0, result);
	}
}

static int ask_tier(struct object_call *call)
{
	struct object_client *cl = call->client;
	const struct tier_ops *ops = cl->conf.tiers;
	_cleanup_free_ struct tier_request *request = malloc(sizeof(*request));
	int r;

	if (!ops || !request)
		return ops ? -ENOMEM : -EHOSTUNREACH;
	request->call = call;
	r = cl->tiers ? 0 : ops->open(ops, cl->timer.loop, &cl->tiers);
	if (r >= 0)
		r = ops->call(cl->tiers, config_of(cl), &call->rq, tier_answered, request);
	if (r >= 0)
		call->tier_request = TAKE_PTR(request);
	return r;
}

static int ask_volume(struct object_call *call)
{
	struct object_client *cl = call->client;
	const struct config *c = config_of(cl);
	const struct config_fs *volume = config_fs_by_id(c, call->rq.place);

	if (!volume || !volume->is_data)
		return volume || config_fs_was_destroyed(c, call->rq.place) ? -ENOENT :
									      -EHOSTUNREACH;
	call->node = volume->server;
	if (call->rq.verb == OBJECT_GET) {
		const int i = space_choose_replica(&cl->space, c, volume, cl->conf.self,
						   call->tried, now_ms(cl));

		if (i < 0)
			return call->nr_damaged >= volume->nr_in_sync ? -EIO : -EHOSTUNREACH;
		call->tried |= 1U << i;
		call->node = volume->members[i];
	}
	call->was_up = node_is_up(c, call->node);
	call->loaded[call->nr_loaded++] = call->node;
	if (call->rq.verb == OBJECT_PUT) {
		space_note_put(&cl->space, volume, call->rq.data.len);
		for (size_t i = 0; call->node && i < volume->nr_in_sync; i++)
			if (volume->in_sync[i] != call->node)
				call->loaded[call->nr_loaded++] = volume->in_sync[i];
	}
	count_load(call, true);
	return transfer_start(cl->transfers, c, call->node, &call->rq, transfer_ended, call,
			      &call->transfer);
}

static bool may_ask(const struct object_client *cl, uint32_t node)
{
	return space_node_is_usable(&cl->space, config_of(cl), node, now_ms(cl));
}

static const struct stripe_client_ops stripe_ops = {
	object_call, object_call_cancel, object_client_keep_result, object_client_config, may_ask,
};

static void begin_attempt(struct object_call *call)
{
	int r;

	if (place_is_stripe(call->rq.place))
		r = stripe_call_start(call->client, &stripe_ops, &call->rq, transfer_ended, call,
				      &call->stripe);
	else
		r = call->rq.place & PLACE_TIER ? ask_tier(call) : ask_volume(call);
	if (r < 0) {
		fail_attempt(call, r);
		call->error = r;
	}
}

int object_call(struct object_client *cl, const struct object_request *rq, object_done done,
		void *ctx, struct object_call **handle)
{
	struct object_call *call = malloc(sizeof(*call));

	if (!call)
		return -ENOMEM;
	*call = (struct object_call){
		.client = cl, .rq = *rq, .done = done, .ctx = ctx, .handle = handle
	};
	*handle = call;
	DL_APPEND(cl->calls, call);
	if (!uv_is_active((uv_handle_t *)&cl->timer))
		uv_timer_start(&cl->timer, on_timer, TICK_MS, TICK_MS);
	begin_attempt(call);
	return 0;
}

void *object_client_keep_result(struct object_client *cl, uint32_t place, struct wire_blob *result)
{
	void *copy;

	if (!(place & PLACE_TIER))
		return TAKE_PTR(*cl->result_block);
	copy = malloc(result->len);
	if (copy)
		result->p = memcpy(copy, result->p, result->len);
	return copy;
}

const struct config *object_client_config(const struct object_client *cl)
{
	return config_of(cl);
}

/* ---- nodes that die ---- */

static void watch(struct object_call *call)
{
	const struct config *c = config_of(call->client);
	const struct config_fs *volume = config_fs_by_id(c, call->rq.place);

	if (!volume || (call->rq.verb != OBJECT_GET && volume->server != call->node))
		fail_attempt(call, -EREMCHG);
	else if (!node_is_up(c, call->node) && (call->was_up || !transfer_is_sent(call->transfer)))
		lose_node(call);
}

static void on_timer(uv_timer_t *timer)
{
	struct object_client *cl = timer->data;
	struct object_call *call;

	DL_FOREACH(cl->calls, call) {
		if (call->transfer)
			watch(call);
		while (!has_attempt(call) && !call->error)
			begin_attempt(call);
	}
	/* A callback may cancel any other call. */
	do {
		for (call = cl->calls; call && !call->error;)
			call = call->next;
		if (call)
			finish(call, call->error, (struct wire_blob){ 0 });
	} while (call);
	if (!cl->calls)
		uv_timer_stop(timer);
}

/* ---- space ---- */

static void space_answered(void *ctx, int status, const void *rep)
{
	const struct msg_object_space_rep *space = rep;
	struct space_question *a = ctx;

	if (!status) {
		space_note_disk(&a->client->space, a->volume, a->node, space->disk, space->total,
				space->free);
		a->client->nr_answers++;
	}
	free(a);
}

static void ask_space(void *ctx, int status, struct rpc_conn *conn)
{
	struct space_question *a = ctx;

	if (status < 0 ||
	    rpc_call(conn, MSG_object_space, &(struct msg_object_space_req){ a->volume },
		     TRANSFER_ANSWER_MS, space_answered, a) < 0)
		free(a);
}

void object_client_refresh(struct object_client *cl, const struct config_fs *fs, uint64_t age_ms)
{
	struct volume_group *g = &cl->groups[config_fs_pool(fs)];
	const struct config *c = config_of(cl);
	const uint64_t now = now_ms(cl);

	if (now < g->refreshed_ms + TICK_MS && age_ms >= g->age_ms)
		return;
	g->refreshed_ms = now;
	g->age_ms = age_ms;
	for (size_t i = 0, nr = 0; i < c->nr_fs && nr < QUESTIONS_MAX; i++) {
		const struct config_fs *volume = &c->fs[g->next_asked++ % c->nr_fs];
		/* Only primaries store shards. */
		const bool is_asked = volume->stripe ? !cl->conf.is_mount :
						       space_is_volume_of(volume, fs);

		for (size_t k = 0; is_asked && k < volume->nr_in_sync; k++) {
			const uint32_t node = volume->in_sync[k];
			struct space_question *a;

			if (!node_is_up(c, node) ||
			    !space_take_question(&cl->space, volume->id, node, age_ms, now))
				continue;
			a = malloc(sizeof(*a));
			if (!a)
				return;
			*a = (struct space_question){ .client = cl,
						      .node = node,
						      .volume = volume->id };
			peers_get(transfers_peers(cl->transfers), config_node_by_id(c, node),
				  ask_space, a);
			nr++;
		}
	}
}

uint32_t object_client_choose(struct object_client *cl, const struct space_wish *wish)
{
	/* Many writers must not ask many disks all the time. */
	object_client_refresh(cl, wish->fs, CHOICE_AGE_MS * (1 + config_of(cl)->nr_nodes / 16));
	return space_choose_volume(&cl->space, config_of(cl), wish, now_ms(cl));
}

uint32_t object_client_choose_stripe(struct object_client *cl, const struct stripe_wish *wish)
{
	return space_choose_stripe(&cl->space, config_of(cl), wish, now_ms(cl));
}

static void get_capacity(struct object_client *cl, const struct config_fs *fs, uint32_t code,
			 uint64_t *ret_total, uint64_t *ret_free)
{
	struct volume_group *g = &cl->groups[config_fs_pool(fs)];
	struct capacity *known = code ? &g->coded : &g->replicated;

	if (known->code != code ||
	    (known->nr_answers != cl->nr_answers && now_ms(cl) >= known->measured_ms + TICK_MS)) {
		*known = (struct capacity){ code, .measured_ms = now_ms(cl), cl->nr_answers };
		space_capacity(&cl->space, config_of(cl), fs, code, &known->total, &known->free);
	}
	*ret_total = known->total;
	*ret_free = known->free;
}

void object_client_capacity(struct object_client *cl, const struct config_fs *fs,
			    uint64_t *ret_total, uint64_t *ret_free)
{
	get_capacity(cl, fs, CODE_OFF, ret_total, ret_free);
}

void object_client_coded_capacity(struct object_client *cl, const struct config_fs *fs,
				  uint64_t *ret_total, uint64_t *ret_free)
{
	get_capacity(cl, fs, config_fs_code(config_of(cl), fs), ret_total, ret_free);
}

/* ---- life ---- */

int object_client_new(const struct object_client_conf *conf, struct object_client **ret_client)
{
	const struct peers_conf peers = { .rpc = conf->rpc,
					  .port_offset = conf->port_offset,
					  .connect_ms = TIME_BULK_SILENT_MS,
					  .is_patient = true,
					  .local_node = conf->is_mount ? conf->self : 0 };
	struct object_client *cl = calloc(1, sizeof(*cl));
	int r = cl ? transfers_new(&peers, &conf->threads, &cl->transfers) : -ENOMEM;

	if (r < 0) {
		free(cl);
		return r;
	}
	cl->conf = *conf;
	uv_timer_init(rpc_loop(conf->rpc), &cl->timer);
	cl->timer.data = cl;
	cl->space.random = (uint64_t)conf->self << 32 ^ now_ms(cl);
	*ret_client = cl;
	return 0;
}

static void timer_closed(uv_handle_t *timer)
{
	struct object_client *cl = timer->data;

	volume_space_release(&cl->space);
	free(cl);
}

void object_client_free(struct object_client *cl)
{
	if (!cl)
		return;
	if (cl->tiers)
		cl->conf.tiers->close(cl->tiers);
	transfers_free(cl->transfers);
	uv_close((uv_handle_t *)&cl->timer, timer_closed);
}

bool object_client_is_full(struct object_client *cl, const struct config_fs *fs)
{
	uint64_t total, left;

	object_client_capacity(cl, fs, &total, &left);
	return left < total / 16;
}
