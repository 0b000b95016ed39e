/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/balance/loads.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/utsname.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/config/config_balance.h"
#include "common/by_id.h"
#include "migrate/balance/capacity.h"
#include "migrate/balance/survey.h"
#include "migrate/move/mount_check.h"
#include "migrate/move/target_state.h"

enum {
	FRESH_MS = 200, /* a load of this age is not measured or asked for again */
	ASK_MS = 3000,
	VALID_MS = 10000,
	START_MS = 500, /* until a new job shows in the samples */
	BEGIN_MS = 5000, /* until a move has begun at its target */
	SPEED_EVERY_MS = 5000,
};

struct known_load {
	uint32_t id;
	struct node_load load;
	uint64_t at_ms; /* of the last answer, or of the last failure */
	bool is_valid, is_asked;
	bool has_mount;
	bool is_other_kind; /* its architecture or page size differs from this node's */
};

/* Waits until none of its nodes is being asked or measured. */
struct waiter {
	void (*done)(void *ctx);
	void *ctx;
	struct waiter *prev, *next;
	size_t nr;
	uint32_t nodes[];
};

struct node_loads {
	struct service *svc;
	struct utsname system;
	struct load_meter meter;
	struct known_load *known; /* sorted; this node's entry has only the time and the flags */
	size_t nr_known;
	struct waiter *waiters;
	bool has_changed; /* since the last measurement began */
	uv_work_t work;
	/* These belong to the worker while it runs. */
	struct node_load sample;
	uint64_t sample_ms, speed_ms;
	bool sample_has_mount;
};

static struct known_load *known(struct node_loads *l, uint32_t node)
{
	return BY_ID_FIND(l->known, l->nr_known, node);
}

/* Strikes NODE off each waiter's list. */
static void finish_node(struct node_loads *l, uint32_t node, bool is_valid)
{
	struct known_load *k = known(l, node);
	struct waiter *ready = NULL, *w, *next;

	k->at_ms = uv_now(l->svc->loop);
	k->is_valid = is_valid;
	k->is_asked = false;
	DL_FOREACH_SAFE(l->waiters, w, next) {
		BY_ID_REMOVE(w->nodes, w->nr, node);
		if (w->nr)
			continue;
		DL_DELETE(l->waiters, w);
		DL_APPEND(ready, w);
	}
	DL_FOREACH_SAFE(ready, w, next) {
		w->done(w->ctx);
		free(w);
	}
}

/* ---- this node ---- */

/* [worker] An idle processor runs slowly, so the speed is the best that was lately seen. */
static void measure(uv_work_t *work)
{
	struct node_loads *l = work->data;

	if (!l->sample.speed || l->sample_ms - l->speed_ms >= SPEED_EVERY_MS) {
		uint32_t speed = capacity_measure_speed();

		l->sample.speed = MAX(speed, l->sample.speed - l->sample.speed / 100);
		l->speed_ms = l->sample_ms;
	}
	capacity_read(&l->sample);
	l->sample.runnable = survey_runnable();
	l->sample_has_mount = mount_check(l->svc, NULL);
}

static void measured(uv_work_t *work, int status)
{
	struct node_loads *l = work->data;

	if (!status)
		load_meter_sample(&l->meter, &l->sample, l->sample_ms);
	known(l, l->sample.id)->has_mount = l->sample_has_mount;
	finish_node(l, l->sample.id, !status);
}

/* A reservation lasts while its tree is being received, and ends when the tree runs. */
static void follow_arrival(struct service *svc, struct reservation *r)
{
	const struct target *t;
	const struct guest *g;

	LL_SEARCH_SCALAR(svc->targets, t, cpid, r->cpid);
	if (t)
		r->until_ms = uv_now(svc->loop) + 1;
	LL_FOREACH(svc->guests, g) {
		if (!t && g->cpid == r->cpid && g->running && !g->went_to)
			r->until_ms = 0;
	}
}

static uint32_t count_jobs(const struct service *svc)
{
	const struct guest *g;
	uint32_t nr = 0;

	LL_FOREACH(svc->guests, g) {
		nr += g->running && !g->went_to;
	}
	return nr;
}

static void start_measuring(struct node_loads *l)
{
	for (size_t i = 0; i < l->meter.nr_reservations; i++)
		if (l->meter.reservations[i].cpid)
			follow_arrival(l->svc, &l->meter.reservations[i]);
	l->has_changed = false;
	l->sample.jobs = count_jobs(l->svc);
	l->sample_ms = uv_now(l->svc->loop);
	uv_queue_work(l->svc->loop, &l->work, measure, measured);
}

void loads_changed(struct service *svc)
{
	svc->node_loads->has_changed = true;
}

void loads_depart(struct service *svc, uint32_t remaining)
{
	load_meter_depart(&svc->node_loads->meter, remaining);
}

/* ---- other nodes ---- */

struct question {
	struct node_loads *loads;
	uint32_t node;
};

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_load_get_rep *m = msg;
	const struct question q = *(struct question *)ctx;
	struct known_load *k = known(q.loads, q.node);

	free(ctx);
	if (!status) {
		k->has_mount = m->has_mount;
		k->is_other_kind = strcmp(m->machine, q.loads->system.machine) != 0 ||
				   m->page_size != (uint32_t)getpagesize();
		k->load = (struct node_load){
			.id = q.node,
			.millicpus = MAX(m->millicpus, 1),
			.speed = MAX(m->speed, 1),
			.runnable = m->runnable,
			.highest = m->highest,
			.free_bytes = m->free_bytes,
			.total_bytes = m->total_bytes,
			.jobs = m->jobs,
		};
	}
	finish_node(q.loads, q.node, !status);
}

static void ask(struct node_loads *l, uint32_t node, enum loads_scope scope)
{
	static const struct msg_load_get_req req;
	struct question *q = malloc(sizeof(*q));

	if (!q) {
		finish_node(l, node, false);
		return;
	}
	*q = (struct question){ l, node };
	if (scope == LOADS_ALL)
		service_gather(l->svc, node, MSG_load_get, &req, ASK_MS, answered, q);
	else
		service_call(l->svc, node, MSG_load_get, &req, ASK_MS, answered, q);
}

/* ---- refreshing ---- */

/* Returns true if the load of NODE is on its way. */
static bool request(struct node_loads *l, uint32_t node, enum loads_scope scope)
{
	struct known_load *k = BY_ID_ADD(l->known, l->nr_known, node);
	const bool is_own = node == l->sample.id;

	if (!k || k->is_asked)
		return k != NULL;
	if (k->at_ms && uv_now(l->svc->loop) - k->at_ms < FRESH_MS && !(is_own && l->has_changed))
		return false;
	k->is_asked = true;
	if (is_own)
		start_measuring(l);
	else
		ask(l, node, scope);
	return known(l, node)->is_asked;
}

static bool is_target(const struct config_node *n, const struct mignodes *allowed)
{
	return config_node_takes_jobs(n) && (!allowed || mignodes_allow(allowed, n->id));
}

/* Fills RET with up to MAX other nodes, chosen at random by reservoir sampling. */
static size_t choose_nodes(struct service *svc, enum loads_scope scope,
			   const struct mignodes *allowed, size_t max, uint32_t *ret)
{
	unsigned seed = (unsigned)uv_hrtime();
	size_t seen = 0;

	for (size_t i = 0; max && i < svc->config->nr_nodes; i++) {
		const struct config_node *n = &svc->config->nodes[i];
		size_t at;

		if (n->id == svc->conf.node_id ||
		    (scope == LOADS_ALL ? n->state != NODE_UP : !is_target(n, allowed)))
			continue;
		at = seen < max ? seen : (size_t)rand_r(&seed) % (seen + 1);
		seen++;
		if (at < max)
			ret[at] = n->id;
	}
	return MIN(seen, max);
}

void loads_refresh(struct service *svc, enum loads_scope scope, const struct mignodes *allowed,
		   void (*done)(void *ctx), void *ctx)
{
	const size_t max = scope == LOADS_ALL	  ? svc->config->nr_nodes :
			   scope == LOADS_TARGETS ? POLICY_PEERS :
						    0;
	struct waiter *w = calloc(1, sizeof(*w) + (max + 1) * sizeof(w->nodes[0]));
	size_t nr;

	if (!w) {
		done(ctx);
		return;
	}
	nr = choose_nodes(svc, scope, allowed, max, w->nodes);
	w->nodes[nr++] = svc->conf.node_id;
	for (size_t i = 0; i < nr; i++)
		if (request(svc->node_loads, w->nodes[i], scope))
			w->nodes[w->nr++] = w->nodes[i];
	if (!w->nr) {
		free(w);
		done(ctx);
		return;
	}
	BY_ID_SORT(w->nodes, w->nr);
	w->done = done;
	w->ctx = ctx;
	DL_APPEND(svc->node_loads->waiters, w);
}

bool loads_get(struct service *svc, uint32_t node, struct node_load *ret)
{
	const struct known_load *k = known(svc->node_loads, node);

	if (!k || !k->is_valid || uv_now(svc->loop) - k->at_ms > VALID_MS)
		return false;
	*ret = node == svc->conf.node_id ? load_meter_read(&svc->node_loads->meter) : k->load;
	return true;
}

static bool has_mount(struct node_loads *l)
{
	const struct known_load *own = known(l, l->svc->conf.node_id);

	return own && own->has_mount;
}

/* Fills RET, and returns the count. */
static size_t list_targets(struct node_loads *l, const struct mignodes *allowed, bool only_similar,
			   struct node_load *ret)
{
	const bool needs_mount = has_mount(l);
	size_t nr = 0;

	for (size_t i = 0; i < l->nr_known; i++) {
		const struct known_load *k = &l->known[i];
		const struct config_node *n = service_node(l->svc, k->id);

		if (only_similar && (k->is_other_kind || (needs_mount && !k->has_mount)))
			continue;
		nr += n && is_target(n, allowed) && loads_get(l->svc, n->id, &ret[nr]);
	}
	return nr;
}

struct node_load *loads_of_targets(struct service *svc, const struct mignodes *allowed,
				   size_t *ret_nr)
{
	struct node_loads *l = svc->node_loads;
	struct node_load *all = calloc(l->nr_known + 1, sizeof(*all));

	*ret_nr = all ? list_targets(l, allowed, true, all) : 0;
	if (all && !*ret_nr)
		*ret_nr = list_targets(l, allowed, false, all);
	return all;
}

/* ---- reservations ---- */

static int store_list(struct service *svc, const struct msg_load_reserve_req *req)
{
	struct wire_reader r = { req->allowed.p,
				 (const uint8_t *)req->allowed.p + req->allowed.len };
	struct mignodes list;
	uint64_t id;

	return mignodes_get(&r, &list) ?: mignodes_store(svc->conf.run_dir, &list, req->uid, &id);
}

static int reserve(struct service *svc, const struct msg_load_reserve_req *req)
{
	struct load_meter *meter = &svc->node_loads->meter;
	const struct reservation r = { req->cpid,
				       { req->threads, req->bytes },
				       uv_now(svc->loop) + (req->cpid ? BEGIN_MS : START_MS) };

	if (req->is_automatic)
		return load_meter_admits(meter, r.demand, req->highest) &&
				       load_meter_reserve(meter, &r) ?
			       0 :
			       -EBUSY;
	load_meter_reserve(meter, &r);
	return req->allowed.len ? store_list(svc, req) : 0;
}

void loads_reserve(struct service *svc, uint32_t node, const struct msg_load_reserve_req *req,
		   rpc_done done, void *ctx)
{
	struct known_load *k = known(svc->node_loads, node);

	if (node == svc->conf.node_id) {
		done(ctx, reserve(svc, req), NULL);
		return;
	}
	if (k)
		node_load_add(&k->load, (struct demand){ req->threads, req->bytes });
	service_call(svc, node, MSG_load_reserve, req, ASK_MS, done, ctx);
}

/* ---- requests of other nodes ---- */

static void on_reserve(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	rpc_reply(rq, reserve(ctx, msg), NULL);
}

struct load_request {
	struct service *svc;
	struct rpc_req *rq;
};

static void reply_load(void *ctx)
{
	struct load_request *q = ctx;
	struct node_loads *l = q->svc->node_loads;
	struct node_load n = { 0 };
	int r = loads_get(q->svc, q->svc->conf.node_id, &n) ? 0 : -ENOMEM;

	rpc_reply(q->rq, r,
		  &(struct msg_load_get_rep){
			  n.millicpus, n.speed, n.runnable, n.highest, n.free_bytes, n.total_bytes,
			  n.jobs, l->system.machine, (uint32_t)getpagesize(), has_mount(l) });
	free(q);
}

static void on_get(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct load_request *q = malloc(sizeof(*q));

	(void)conn;
	(void)msg;
	if (!q) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	*q = (struct load_request){ ctx, rq };
	loads_refresh(ctx, LOADS_OWN, NULL, reply_load, q);
}

int loads_start(struct service *svc)
{
	struct node_loads *l = calloc(1, sizeof(*l));

	if (!l)
		return -ENOMEM;
	l->svc = svc;
	uname(&l->system);
	l->work.data = l;
	l->sample.id = svc->conf.node_id;
	svc->node_loads = l;
	rpc_handle(svc->rpc, MSG_load_get, on_get, svc);
	rpc_handle(svc->rpc, MSG_load_reserve, on_reserve, svc);
	return 0;
}
