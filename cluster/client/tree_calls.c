/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/tree_calls.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "wire/errors.h"

enum {
	/* Each hop waits so much longer than the next, so a timeout blames the right node. */
	HOP_MS = 500,
	RELAYED_ATTEMPTS = 2,
	AVOID_MS = 30000,
	GROUPS = TREE_SECTION / TREE_GROUP,
};

struct call {
	struct section *section;
	const struct msg_info *info;
	const void *req;
	uint32_t timeout_ms;
	struct msg_forward_req forward;
	struct wire_writer body;
	uint32_t relay; /* the first hop of this attempt */
	unsigned nr_attempts;
	rpc_done done;
	void *ctx;
	struct call *prev, *next;
};

struct section {
	const struct tree_host *host;
	uint32_t first; /* its lowest id */
	uint32_t heads[GROUPS];
	uint64_t version; /* of the configuration that gave the heads */
	bool has_failed[TREE_SECTION];
	uint64_t forget_ms; /* when has_failed is cleared */
	struct call *queue;
	unsigned nr_running;
	bool is_starting;
	struct section *next;
};

struct tree_calls {
	struct tree_host host;
	struct section *sections;
};

/* ---- choosing relays ---- */

static void find_heads(struct section *s, const struct config *c)
{
	for (uint32_t i = 0; i < GROUPS; i++)
		s->heads[i] = tree_head(c, s->first + i * TREE_GROUP, TREE_GROUP);
	s->version = c->version;
}

static bool can_relay(const struct section *s, const struct config *c, uint32_t id)
{
	const struct config_node *n = config_node_by_id(c, id);

	return n && n->state == NODE_UP && !s->has_failed[id - s->first];
}

/*
 * A relay among SIZE ids from OFFSET in the section; 0: there is none. The head of the next group
 * replaces that of a section, because neighbours tend to fail together.
 */
static uint32_t choose_relay(const struct section *s, const struct config *c, uint32_t offset,
			     uint32_t size)
{
	for (uint32_t i = offset; i < offset + size; i += TREE_GROUP)
		if (can_relay(s, c, s->heads[i / TREE_GROUP]))
			return s->heads[i / TREE_GROUP];
	for (uint32_t i = offset; i < offset + size; i++)
		if (can_relay(s, c, s->first + i))
			return s->first + i;
	return 0;
}

/* False: the node is to be called directly. */
static bool choose_route(struct call *call, const struct config *c)
{
	struct section *s = call->section;
	uint32_t node = call->forward.node, via;

	if (s->version != c->version)
		find_heads(s, c);
	if (s->host->now_ms(s->host->ctx) >= s->forget_ms)
		memset(s->has_failed, 0, sizeof(s->has_failed));
	call->relay = choose_relay(s, c, 0, TREE_SECTION);
	via = choose_relay(s, c, (node - s->first) / TREE_GROUP * TREE_GROUP, TREE_GROUP);
	call->forward.via = via == node || via == call->relay ? 0 : via;
	return call->relay && call->relay != node;
}

static void avoid(struct section *s, uint32_t node)
{
	uint64_t now = s->host->now_ms(s->host->ctx);

	if (node - s->first < TREE_SECTION)
		s->has_failed[node - s->first] = true;
	if (now >= s->forget_ms)
		s->forget_ms = now + AVOID_MS;
}

/* ---- the caller ---- */

static void attempt(struct call *call);

/* A long poll has an empty reply, and would keep the other calls waiting. */
static bool takes_slot(const struct call *call)
{
	return call->info->number != MSG_events_wait;
}

static void call_end(struct call *call, int status, const void *rep)
{
	call->done(call->ctx, status, status ? NULL : rep);
	wire_writer_release(&call->body);
	free(call);
}

static struct call *dequeue(struct section *s)
{
	struct call *call = s->queue;

	DL_DELETE(s->queue, call);
	return call;
}

static void start_queued(struct section *s)
{
	if (s->is_starting)
		return;
	s->is_starting = true;
	while (s->queue && s->nr_running < TREE_CALLS_AT_ONCE) {
		s->nr_running += takes_slot(s->queue);
		attempt(dequeue(s));
	}
	s->is_starting = false;
}

static void finish(void *ctx, int status, const void *rep)
{
	struct call *call = ctx;
	struct section *s = call->section;

	s->nr_running -= takes_slot(call);
	call_end(call, status, rep);
	while (status == -ECANCELED && s->queue)
		call_end(dequeue(s), status, NULL);
	start_queued(s);
}

/* *RET_MSG borrows from BYTES. The caller frees it, even after an error. */
static int decode(msg_decode decoder, size_t size, struct wire_blob bytes, void **ret_msg)
{
	struct wire_reader r = { bytes.p, (const uint8_t *)bytes.p + bytes.len };

	*ret_msg = calloc(1, size + 1);
	return *ret_msg ? decoder(&r, *ret_msg) : -ENOMEM;
}

static bool is_unreachable(int error)
{
	return error == -EHOSTUNREACH || error == -ETIMEDOUT || error == -ECONNRESET ||
	       error == -ECANCELED;
}

static void relayed(void *ctx, int status, const void *msg)
{
	const struct msg_forward_rep *rep = msg;
	struct call *call = ctx;
	int error = status ?: wire_status_to_errno(rep->error);
	_cleanup_free_ void *inner = NULL;

	if (status == -ECANCELED) {
		finish(call, status, NULL);
	} else if (status || rep->node != call->forward.node) {
		avoid(call->section, status ? call->relay : rep->node);
		attempt(call);
	} else if (is_unreachable(error)) {
		/* Perhaps only the relay cannot reach the node. */
		call->nr_attempts = RELAYED_ATTEMPTS;
		attempt(call);
	} else {
		if (!error)
			error = decode(call->info->decode_rep, call->info->rep_size, rep->body,
				       &inner);
		finish(call, error, inner);
	}
}

static void attempt(struct call *call)
{
	const struct tree_host *host = call->section->host;
	const struct config *c = host->config(host->ctx);
	const struct config_node *n = config_node_by_id(c, call->forward.node);
	const bool is_last = call->nr_attempts++ == RELAYED_ATTEMPTS;

	if (!n)
		finish(call, -EHOSTUNREACH, NULL);
	else if (is_last || n->state == NODE_DOWN)
		host->call(host->ctx, n->id, call->info->number, call->req, call->timeout_ms,
			   finish, call);
	else if (choose_route(call, c))
		host->call(host->ctx, call->relay, MSG_forward, &call->forward,
			   call->forward.timeout_ms + 2 * HOP_MS, relayed, call);
	else
		host->call(host->ctx, n->id, call->info->number, call->req,
			   call->forward.timeout_ms, finish, call);
}

static struct section *section_get(struct tree_calls *t, const struct config *c, uint32_t node)
{
	uint32_t first = (node - 1) / TREE_SECTION * TREE_SECTION + 1;
	struct section *s;

	LL_SEARCH_SCALAR(t->sections, s, first, first);
	if (s)
		return s;
	s = malloc(sizeof(*s));
	if (!s)
		return NULL;
	*s = (struct section){ .host = &t->host, .first = first };
	find_heads(s, c);
	LL_PREPEND(t->sections, s);
	return s;
}

void tree_call(struct tree_calls *t, uint32_t node, enum msg_type type, const void *req,
	       uint32_t timeout_ms, rpc_done done, void *ctx)
{
	const struct config *c = t->host.config(t->host.ctx);
	struct section *s;
	struct call *call;

	if (!config_is_large(c)) {
		t->host.call(t->host.ctx, node, type, req, timeout_ms, done, ctx);
		return;
	}
	s = section_get(t, c, node);
	call = s ? malloc(sizeof(*call)) : NULL;
	if (!call) {
		done(ctx, -ENOMEM, NULL);
		return;
	}
	*call = (struct call){ s,	   msg_info((uint16_t)type), req,
			       timeout_ms, .body.level = c->level,   .done = done,
			       .ctx = ctx };
	if (call->info->encode_req(&call->body, req) < 0) {
		call_end(call, call->body.err, NULL);
		return;
	}
	call->forward = (struct msg_forward_req){
		.node = node,
		.type = (uint16_t)type,
		.timeout_ms = MAX(timeout_ms, TREE_CALL_MIN_MS),
		.body = { call->body.buf, (uint32_t)call->body.len },
	};
	DL_APPEND(s->queue, call);
	start_queued(s);
}

struct tree_calls *tree_calls_new(const struct tree_host *host)
{
	struct tree_calls *t = calloc(1, sizeof(*t));

	if (t)
		t->host = *host;
	return t;
}

void tree_calls_free(struct tree_calls *t)
{
	struct section *s, *next;

	if (!t)
		return;
	LL_FOREACH_SAFE(t->sections, s, next)
		free(s);
	free(t);
}

/* ---- the relay ---- */

struct hop {
	struct msg_forward_req forward;
	uint32_t to;
	unsigned level;
	void *inner; /* the decoded request, on the last hop */
	rpc_done done;
	void *ctx;
};

/* These may be repeated, and their handlers do not care which node is calling. */
static bool may_forward(uint16_t type)
{
	switch (type) {
	case MSG_proc_scan:
	case MSG_proc_where:
	case MSG_proc_path:
	case MSG_proc_figures:
	case MSG_events_get:
	case MSG_events_wait:
	case MSG_load_get:
	case MSG_balance_decisions:
		return true;
	default:
		return false;
	}
}

static void hop_ended(void *ctx, int status, const void *msg)
{
	struct hop *h = ctx;
	struct wire_writer w = { .level = h->level };
	struct msg_forward_rep rep = { .node = h->to };

	if (!status && h->inner)
		status = msg_info(h->forward.type)->encode_rep(&w, msg);
	if (status)
		rep.error = wire_status_from_errno(status);
	else if (h->inner)
		rep.body = (struct wire_blob){ w.buf, (uint32_t)w.len };
	else
		rep = *(const struct msg_forward_rep *)msg;
	h->done(h->ctx, 0, &rep);
	wire_writer_release(&w);
	free(h->inner);
	free(h);
}

void tree_forward(const struct tree_host *host, const struct msg_forward_req *req, rpc_done done,
		  void *ctx)
{
	const struct msg_info *info = may_forward(req->type) ? msg_info(req->type) : NULL;
	struct hop *h = info ? malloc(sizeof(*h)) : NULL;
	int r;

	if (!h) {
		done(ctx, info ? -ENOMEM : -EOPNOTSUPP, NULL);
		return;
	}
	*h = (struct hop){ *req, req->via ?: req->node, host->config(host->ctx)->level, NULL, done,
			   ctx };
	if (req->via) {
		h->forward.via = 0;
		host->call(host->ctx, h->to, MSG_forward, &h->forward, req->timeout_ms + HOP_MS,
			   hop_ended, h);
		return;
	}
	r = decode(info->decode_req, info->req_size, req->body, &h->inner);
	if (r < 0)
		hop_ended(h, r, NULL);
	else
		host->call(host->ctx, h->to, req->type, h->inner, req->timeout_ms, hop_ended, h);
}
