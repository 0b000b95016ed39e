/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An administrator wants another node to serve, and asks how it stands. His wish is in the configuration until it is fulfilled. */
#include "cfsd/service/wish.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "cfsd/volume/handover.h"
#include "cfsd/replica/recover.h"
#include "cfsd/replica/resync.h"
#include "cfsd/replica/usage_io.h"

/* Somebody waits until NODE serves FS; or, without an FS, for the answer to an order. */
struct wish {
	struct file_service *svc;
	struct rpc_req *rq;
	uint32_t fs, node;
	uint64_t expected; /* epoch */
	bool waits, again, recorded;
	struct wish *prev, *next;
};

static void answer(struct wish *w, int status)
{
	DL_DELETE(w->svc->wishes, w);
	rpc_reply(w->rq, status, NULL);
	free(w);
}

static void propose(struct wish *w);

static void check_one(struct wish *w)
{
	const struct config_fs *fs = config_fs_by_id(w->svc->config, w->fs);

	if (!fs)
		answer(w, -ENOENT);
	else if (w->again && fs->epoch != w->expected)
		propose(w);
	else if (w->recorded && fs->server == w->node)
		answer(w, 0);
	else if (w->recorded && fs->want != w->node)
		answer(w, -ECANCELED);
}

void wish_config(struct file_service *svc)
{
	struct wish *w, *next;

	DL_FOREACH_SAFE(svc->wishes, w, next)
		if (w->again || w->recorded)
			check_one(w);
}

void wish_refuse_all(struct file_service *svc)
{
	struct wish *w, *next;

	DL_FOREACH_SAFE(svc->wishes, w, next)
		answer(w, -ESHUTDOWN);
}

static void recorded(void *ctx, int status)
{
	struct wish *w = ctx;
	const struct config_fs *fs = config_fs_by_id(w->svc->config, w->fs);

	if (status == -EAGAIN) {
		/* By the next configuration, unless it is here. */
		w->again = true;
		check_one(w);
	} else if (status < 0 || !w->waits || !w->node || !fs || fs->server == w->node) {
		answer(w, status);
	} else {
		w->recorded = true;
	}
}

static void propose(struct wish *w)
{
	struct file_service_host *h = &w->svc->host;
	const struct config_fs *fs = config_fs_by_id(w->svc->config, w->fs);

	w->again = false;
	if (!fs) {
		answer(w, -ENOENT);
		return;
	}
	w->expected = fs->epoch;
	h->want(h->ctx, w->fs, fs->epoch, w->node, recorded, w);
}

static void on_fs_want(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_fs_want_req *m = msg;
	struct file_service *svc = ctx;
	const struct config_node *n = svc->config ? config_node_by_id(svc->config, m->node) : NULL;
	struct wish *w = calloc(1, sizeof(*w));
	int r = !w ? -ENOMEM : !svc->config || (m->node && !n) ? -ENOENT : m->node && n->state != NODE_UP ? -EHOSTDOWN : 0;

	(void)conn;
	if (r < 0) {
		free(w);
		rpc_reply(rq, r, NULL);
		return;
	}
	*w = (struct wish){ .svc = svc, .rq = rq, .fs = m->fs, .node = m->node, .waits = m->wait };
	DL_APPEND(svc->wishes, w);
	propose(w);
}

static void order_done(void *w, int status)
{
	answer(w, status);
}

static void on_fs_order(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct file_service *svc = ctx;
	struct wish *w = malloc(sizeof(*w));

	(void)conn;
	if (!w) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	*w = (struct wish){ .svc = svc, .rq = rq };
	DL_APPEND(svc->wishes, w);
	svc->host.order(svc->host.ctx, &((const struct msg_fs_order_req *)msg)->command, order_done, w);
}

/* ---- how it is ---- */

/* Why the node that shall serve does not yet. */
static void explain_wish(const struct file_service *svc, const struct volume *v, const struct config_fs *fs, char *buf, size_t size)
{
	const struct config_node *n = config_node_by_id(svc->config, fs->want);
	const char *why = "it is about to";

	if (!n || n->state != NODE_UP)
		why = "it is down";
	else if (!site_quorum_allows(n->site_quorum))
		why = site_quorum_reason(n->site_quorum);
	else if (!config_fs_is_member(fs, fs->want))
		why = "it is about to get a copy";
	else if (!config_fs_in_sync(fs, fs->want))
		why = "its copy is being made";
	else if (v && !handover_is_under_way(v) && v->move.status == -ETIMEDOUT)
		why = "something was too slow, it is tried again";
	snprintf(buf, size, ", %s shall: %s", file_service_node(svc, fs->want), why);
}

/* The configuration names a server also while there is no quorum that would let it serve. Whether another one does only that one
   knows. */
static const char *describe_server(const struct file_service *svc, const struct volume *v, const struct config_fs *fs)
{
	if (fs->server != svc->conf.self)
		return "should serve";
	if (v && volume_may_answer(v))
		return "serves";
	/* cli/lib/outage.c knows these words. */
	if (v && v->store && repl_epoch(v->repl) && repl_copy(v->repl) == LEASE_COPY_NONE && !store_is_formatted(v->store))
		return "has lost its replica";
	return v && repl_role(v->repl) == REPL_FENCED ? "may not serve: the quorum has not said so" : "is about to serve";
}

static void describe(const struct file_service *svc, const struct volume *v, const struct config_fs *fs, char *buf, size_t size)
{
	size_t len = fs->server ? (size_t)snprintf(buf, size, "%s %s", file_service_node(svc, fs->server), describe_server(svc, v, fs)) :
				  (size_t)snprintf(buf, size, "nobody serves");

	if (fs->want)
		explain_wish(svc, v, fs, buf + len, size - len);
}

static void on_fs_stat(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_fs_stat_req *m = msg;
	struct file_service *svc = ctx;
	const struct config_fs *fs = svc->config ? config_fs_by_id(svc->config, m->fs) : NULL;
	struct volume *v = volume_find(svc, m->fs);
	struct msg_fs_stat_rep rep = { 0 };
	char status[512];
	uint64_t left;

	(void)conn;
	if (!fs) {
		rpc_reply(rq, -ENOENT, NULL);
		return;
	}
	describe(svc, v, fs, status, sizeof(status));
	rep.epoch = fs->epoch;
	rep.status = status;
	if (v && v->store && !store_space(v->store, &rep.size, &left)) {
		rep.used = rep.size > left ? rep.size - left : 0;
		rep.copied = resync_bytes(v);
		rep.usage = usage_io_now(v);
		rep.has_copy = repl_copy(v->repl) != LEASE_COPY_NONE || recover_former_position(v).lsn;
		rep.pause_ms = v->move.pause_ms;
	}
	rpc_reply(rq, 0, &rep);
}

void wish_handle(struct file_service *svc)
{
	rpc_handle(svc->conf.rpc, MSG_fs_want, on_fs_want, svc);
	rpc_handle(svc->conf.rpc, MSG_fs_order, on_fs_order, svc);
	rpc_handle(svc->conf.rpc, MSG_fs_stat, on_fs_stat, svc);
}
