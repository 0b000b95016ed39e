/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The configuration on its way: newer ones are adopted from the log or from other nodes, told to the user, written to
 * the config file by the worker, and handed to those who wait with config_get (every node serves it). Cluster thread only.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cluster/client/doors.h"
#include "cluster/config/tree_shape.h"
#include "cluster/member/internal.h"
#include "common/log.h"
#include "common/worker.h"

enum { POLL_AGAIN_MS = 50, POLL_TIMEOUT_MS = CLUSTER_POLL_HOLD_MS + 500 };
/* So many questions may wait here. A voter has some from every node: of its cfsd and of its mounts. */
enum { POLLS = 1024, POLLS_PER_NODE = 8 };

/* ---- the user, and the file ---- */

struct news {
	struct cluster *cl;
	const struct config *config;
};

static struct news *news_new(struct cluster *cl)
{
	struct news *n = malloc(sizeof(*n));

	if (!n) {
		log_error("cluster", "out of memory: cannot pass on version %llu of the cluster configuration",
			  (unsigned long long)cl->config->version);
		return NULL;
	}
	n->cl = cluster_ref(cl);
	n->config = config_ref(cl->config);
	return n;
}

static void news_drop(struct news *n)
{
	config_unref(n->config);
	cluster_unref(n->cl);
	free(n);
}

/* On the worker. */
static void store_news(void *arg)
{
	struct news *n = arg;
	/* While thousands of nodes join, configurations come faster than the disk takes them. */
	bool is_outdated = --n->cl->nr_unsaved && config_is_large(n->config);
	int r = is_outdated ? 0 : config_keep(n->cl->state_dir, n->config);

	if (r < 0)
		log_warn("cluster", "%s: cannot save the cluster configuration: %s", n->cl->state_dir, strerror(-r));
	news_drop(n);
}

/* On the user's thread. */
static void news_letter(void *arg)
{
	struct news *n = arg;

	if (!n->cl->stopped && n->cl->events->config)
		n->cl->events->config(n->cl->ctx, n->config);
	news_drop(n);
}

void config_tell(struct cluster *cl)
{
	struct news *n = news_new(cl);

	if (n && mailbox_post(cl->user_mb, news_letter, n) < 0)
		news_drop(n);
}

static void keep(struct cluster *cl)
{
	struct news *n = news_new(cl);

	if (!n)
		return;
	cl->nr_unsaved++;
	if (worker_do(cl->worker, store_news, n) < 0) {
		cl->nr_unsaved--;
		news_drop(n);
	}
}

/* ---- those who wait ---- */

static void answer_if_due(struct cluster *cl, struct poll *p, uint64_t now)
{
	struct msg_config_get_rep rep = { .version = cl->config->version };
	/* Also without news: the next delta starts from this version. */
	int r = config_feed_advance(&cl->feed, cl->config);

	if (!r && cl->config->version > p->known)
		config_feed_get(&cl->feed, p->base, &rep.config, &rep.deltas);
	else if (now < p->until_ms)
		return;
	DL_DELETE(cl->polls, p);
	cl->nr_polls--;
	rpc_reply(p->rq, r, &rep);
	free(p);
}

static void answer_polls(struct cluster *cl, uint64_t now)
{
	struct poll *p, *next;

	DL_FOREACH_SAFE(cl->polls, p, next)
		answer_if_due(cl, p, now);
}

static void serve_config_get(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct msg_config_get_req *req = msg;
	struct poll *p = malloc(sizeof(*p));

	(void)conn;
	if (!p || cl->nr_polls >= POLLS + POLLS_PER_NODE * cl->config->nr_nodes) {
		free(p);
		rpc_reply(rq, -EAGAIN, NULL);
		return;
	}
	*p = (struct poll){ .rq = rq, .known = req->known, .base = req->base, .until_ms = cluster_now_ms() + CLUSTER_POLL_HOLD_MS };
	DL_APPEND(cl->polls, p);
	cl->nr_polls++;
	answer_if_due(cl, p, 0);
}

/* ---- adopting ---- */

void config_adopt(struct cluster *cl, const struct config *c)
{
	if (c->version <= cl->config->version || c->cluster_id != cl->id.cluster_id)
		return;
	if (cl->config->version && c->level > cl->config->level)
		log_info("cluster", "the cluster is at level %u: older versions of CFS are refused", c->level);
	config_set(&cl->config, c);
	cl->made_voter &= !cluster_votes_by_configuration(cl);
	cluster_note_voters(cl);
	heartbeat_publish(cl);
	heartbeat_hurry(cl, 0);
	config_tell(cl);
	keep(cl);
	doors_set_config(cl->rpc, &cl->config);
	answer_polls(cl, 0);
	pace_tick_now(cl);
}

const struct config_image *config_from_reply(struct cluster *cl, const struct wire_blob *whole, const struct wire_blob *deltas)
{
	int r;

	if (!whole->len && !deltas->len)
		return NULL;
	r = config_cursor_take(&cl->cursor, whole, deltas);
	if (r < 0 && r != -ESTALE)
		log_warn("cluster", "a configuration from another node cannot be read: %s", strerror(-r));
	return r < 0 ? NULL : cl->cursor.image;
}

/* ---- asking ---- */

/* From the leader, or when that is unknown (to us it may be a stranger) as a majority of the voters has it. */
static void got(void *link, int status, const void *rep)
{
	const struct msg_config_get_rep *m = rep;
	const struct link *l = link;
	const struct config_image *image = status ? NULL : config_from_reply(l->cl, &m->config, &m->deltas);

	if (image && (l->node == cluster_leader(l->cl) || voices_give(&l->cl->voices, l->node, &image->bytes)))
		config_adopt(l->cl, image->config);
}

static bool ask(struct cluster *cl, rpc_done done)
{
	struct msg_config_get_req req = { cl->config->version, config_cursor_base(&cl->cursor, cl->config) };
	struct link *l = link_to_ask(cl);

	return l && rpc_call(l->conn, MSG_config_get, &req, POLL_TIMEOUT_MS, done, l) == 0;
}

void config_fetch(struct cluster *cl)
{
	ask(cl, got);
}

static void poll_leader(struct cluster *cl, uint64_t now);

static void poll_done(void *ctx, int status, const void *rep)
{
	struct cluster *cl = ((struct link *)ctx)->cl;
	const struct msg_config_get_rep *m = rep;

	cl->polling = false;
	got(ctx, status, rep);
	/* What was not believed would come again at once. */
	if (status || m->version > cl->config->version)
		cl->poll_ms = cluster_now_ms() + POLL_AGAIN_MS;
	else
		poll_leader(cl, cluster_now_ms());
	if (!cl->polling)
		pace_tick_soon(cl);
}

/* Every direct node but the leader has a question with it all the time: news travel in half a round trip. */
static void poll_leader(struct cluster *cl, uint64_t now)
{
	if (cl->is_direct && !cl->polling && now >= cl->poll_ms && !raft_core_is_leader(cl->core))
		cl->polling = ask(cl, poll_done);
}

static void caught_up(void *ctx, int status, uint32_t result)
{
	struct cluster *cl = ctx;

	(void)result;
	cl->catching_up = false;
	if (status < 0)
		return;
	cl->current_version = cl->config->version;
	config_tell(cl);
}

void config_poll_tick(struct cluster *cl, uint64_t now)
{
	if (cl->current_wanted && !cl->current_version)
		pace_need_voters(cl);
	/* Only the log can tell: a leader that stood still may answer heartbeats with what it knew. */
	if (cl->current_wanted && !cl->current_version && !cl->catching_up && cluster_has_quorum(cl)) {
		cl->catching_up = true;
		propose_cmd(cl, CMD_catch_up, &(struct cmd_catch_up){ cl->id.id }, caught_up, cl);
	}
	poll_leader(cl, now);
	answer_polls(cl, now);
}

bool cluster_has_quorum(const struct cluster *cl)
{
	uint64_t now = cluster_now_ms();

	return raft_core_is_leader(cl->core) ? raft_core_leads(cl->core, now) :
					       cluster_leader(cl) && now < cl->leader_heard_ms + cl->times.lease_ms;
}

static void reply_status(struct cluster *cl, struct rpc_req *rq, bool is_direct)
{
	uint32_t announced = is_direct ? 0 : overlay_leader(&cl->overlay, cluster_now_ms());
	uint32_t leader = cluster_has_quorum(cl) ? cluster_leader(cl) : announced;
	struct msg_status_rep rep = { .leader = leader ?: cluster_stranded_from(cl), .quorum = leader != 0 };
	/* What it knows ends with the day it was removed. */
	int r = cl->told_removed ? -EKEYREVOKED : config_feed_advance(&cl->feed, cl->config);

	if (!r)
		rep.config = cl->feed.head->bytes;
	if (is_direct)
		rpc_reply(rq, r, &(struct msg_status_direct_rep){ rep.leader, rep.quorum, rep.config });
	else
		rpc_reply(rq, r, &rep);
}

static void serve_status(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn, (void)msg;
	reply_status(ctx, rq, false);
}

static void serve_status_direct(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn, (void)msg;
	((struct cluster *)ctx)->vouched_ms = cluster_now_ms();
	if (!pace_defer(ctx, rq))
		reply_status(ctx, rq, true);
}

void config_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_config_get, serve_config_get, cl);
	rpc_handle(cl->rpc, MSG_status, serve_status, cl);
	rpc_handle(cl->rpc, MSG_status_direct, serve_status_direct, cl);
}

void config_io_stop(struct cluster *cl)
{
	struct poll *p, *next;

	DL_FOREACH_SAFE(cl->polls, p, next) {
		DL_DELETE(cl->polls, p);
		rpc_reply(p->rq, -ESHUTDOWN, NULL);
		free(p);
	}
}
