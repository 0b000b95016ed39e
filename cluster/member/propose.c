/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Proposals: commands on their way into the log, here or at the leader. Cluster thread only.
 *
 *   WAITS --we lead--> IN_LOG --applied--> OVER
 *   WAITS --leader known--> SENT --answered--> OVER;  --not the leader, connection lost--> WAITS
 *
 * A proposal whose fate is unknown (leadership or connection lost) is made again: commands are compare-and-swap, or
 * harmless twice.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cluster/config/config_job.h"
#include "cluster/config/config_notify.h"
#include "cluster/member/internal.h"

enum { RETRY_MS = 40, MAX_WAITING = 256, CALL_MS = 500, COMMAND_MAX = 4096 };
/* One command adds all services of an imported file. */
enum { SERVICES_COMMAND_MAX = 128 << 10 };

static void over(struct proposal *p, int status, uint32_t result)
{
	p->state = PROPOSAL_OVER;
	p->status = status;
	p->result = result;
}

static void retry(struct proposal *p)
{
	p->state = PROPOSAL_WAITS;
	p->retry_ms = cluster_now_ms() + RETRY_MS;
	if (p->local_only)
		over(p, -EREMCHG, 0);
}

void propose_complete(struct cluster *cl)
{
	struct proposal *p, *next;

	if (cl->raft_depth || cl->hold_completions)
		return;
	DL_FOREACH_SAFE(cl->proposals, p, next) {
		if (p->state != PROPOSAL_OVER)
			continue;
		/* The reply's deltas did not fit. The proposer must see its change, which the next poll brings. */
		if (!p->status && p->version > cl->config->version) {
			if (cluster_now_ms() < p->deadline_ms)
				continue;
			p->status = -EHOSTUNREACH;
		}
		DL_DELETE(cl->proposals, p);
		p->done(p->ctx, p->status, p->result);
		free(p);
		/* A callback may have changed the list: from the start again. */
		next = cl->proposals;
	}
}

static void sent_done(void *ctx, int status, const void *rep)
{
	struct proposal *p = ctx;
	const struct msg_propose_rep *m = rep;
	struct cluster *cl = p->cl;
	const struct config_image *image;

	switch (status) {
	case 0:
		image = m->version && m->version <= cl->config->version ? NULL : config_from_reply(cl, &m->config, &m->deltas);
		if (image)
			config_adopt(cl, image->config);
		p->version = m->version;
		over(p, 0, m->result);
		break;
	case -EREMCHG:
	case -ECONNRESET:
	case -ETIMEDOUT:
	case -ENOTCONN:
	case -EHOSTUNREACH:
		retry(p);
		break;
	default:
		over(p, status, 0);
	}
	propose_complete(cl);
}

static void submit(struct proposal *p)
{
	p->state = PROPOSAL_IN_LOG;
	p->index = 0;
	if (raft_io_submit(p->cl, p->command, p->len, &p->index, &p->term) < 0)
		retry(p);
}

static void send_to_leader(struct proposal *p)
{
	struct cluster *cl = p->cl;
	struct msg_propose_req req = { { p->command, (uint32_t)p->len }, config_cursor_base(&cl->cursor, cl->config) };
	struct rpc_conn *conn = p->local_only ? NULL : link_conn(cl, cluster_leader(cl));

	p->state = PROPOSAL_SENT;
	/* Short: a leader that is cut off does not answer, its successor will. */
	if (!conn || rpc_call(conn, MSG_propose, &req, CALL_MS, sent_done, p) < 0)
		retry(p);
}

/* P and the list stay what they are until propose_complete(). */
static void try_now(struct proposal *p)
{
	struct cluster *cl = p->cl;

	cl->hold_completions++;
	if (p->only_term && (!raft_core_is_leader(cl->core) || raft_core_term(cl->core) != p->only_term))
		over(p, -EREMCHG, 0);
	else if (raft_core_is_leader(cl->core))
		submit(p);
	else
		send_to_leader(p);
	cl->hold_completions--;
}

static struct proposal *add(struct cluster *cl, const void *cmd, size_t len, propose_done done, void *ctx)
{
	struct proposal *p = malloc(sizeof(*p) + len);

	if (!p)
		return NULL;
	*p = (struct proposal){ .cl = cl, .done = done, .ctx = ctx, .len = len };
	p->deadline_ms = cluster_now_ms() + CLUSTER_PROPOSE_MS;
	memcpy(p->command, cmd, len);
	DL_APPEND(cl->proposals, p);
	pace_need_voters(cl);
	pace_tick_soon(cl);
	return p;
}

static void start(struct cluster *cl, const void *cmd, size_t len, uint64_t only_term, propose_done done, void *ctx)
{
	struct proposal *p = add(cl, cmd, len, done, ctx);

	if (!p) {
		done(ctx, -ENOMEM, 0);
		return;
	}
	p->only_term = only_term;
	/* Inside a step of the core the tick takes it up. */
	if (cl->raft_depth)
		return;
	try_now(p);
	propose_complete(cl);
}

void propose(struct cluster *cl, const void *cmd, size_t len, propose_done done, void *ctx)
{
	start(cl, cmd, len, 0, done, ctx);
}

void propose_as_leader(struct cluster *cl, const void *cmd, size_t len, propose_done done, void *ctx)
{
	start(cl, cmd, len, raft_core_term(cl->core), done, ctx);
}

void propose_cmd(struct cluster *cl, enum config_cmd type, const void *cmd, propose_done done, void *ctx)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = config_cmd_encode(&w, type, cmd);
	if (r < 0)
		done(ctx, r, 0);
	else
		propose(cl, w.buf, w.len, done, ctx);
	wire_writer_release(&w);
}

void propose_applied(struct cluster *cl, uint64_t index, uint64_t term, int result)
{
	struct proposal *p;

	DL_FOREACH(cl->proposals, p) {
		if (p->state != PROPOSAL_IN_LOG || p->index != index)
			continue;
		if (p->term == term)
			over(p, result < 0 ? result : 0, result < 0 ? 0 : (uint32_t)result);
		else
			retry(p);
	}
}

void propose_lost(struct cluster *cl)
{
	struct proposal *p;

	DL_FOREACH(cl->proposals, p)
		if (p->state == PROPOSAL_IN_LOG)
			retry(p);
}

void propose_tick(struct cluster *cl, uint64_t now)
{
	struct proposal *p;

	DL_FOREACH(cl->proposals, p) {
		/* A SENT one ends with its call. */
		if (p->state != PROPOSAL_SENT && p->state != PROPOSAL_OVER && now >= p->deadline_ms)
			over(p, -EHOSTUNREACH, 0);
		else if (p->state == PROPOSAL_WAITS && now >= p->retry_ms)
			try_now(p);
	}
	propose_complete(cl);
}

void propose_stop(struct cluster *cl)
{
	struct proposal *p;

	DL_FOREACH(cl->proposals, p)
		if (p->state != PROPOSAL_SENT)
			over(p, -ESHUTDOWN, 0);
	propose_complete(cl);
}

/* ---- from other nodes ---- */

struct served {
	struct cluster *cl;
	struct rpc_req *rq;
	uint64_t base;
};

static void served_done(void *ctx, int status, uint32_t result)
{
	struct served *s = ctx;
	struct msg_propose_rep rep = { .result = result, .version = s->cl->config->version };

	/* With the configuration, so that the proposer sees its change at once. */
	if (!status && config_feed_advance(&s->cl->feed, s->cl->config) == 0)
		config_feed_get(&s->cl->feed, s->base, &rep.config, &rep.deltas);
	rpc_reply(s->rq, status, &rep);
	free(s);
}

/* A filesystem's record is changed by its server. */
static int may_change(struct cluster *cl, uint32_t node, const struct wire_blob *b)
{
	struct cmd_fs_change cmd;
	const struct config_fs *fs;

	if (config_cmd_decode(b->p, b->len, CMD_fs_change, &cmd) < 0)
		return -EBADMSG;
	fs = config_fs_by_id(cl->applied, cmd.fs);
	if (!fs)
		return -ENOENT;
	return cmd.force ? -EPERM : fs->server == node ? 0 : -EAGAIN;
}

/* Each node tells its own. */
static int may_set_key(const struct rpc_peer *peer, const struct wire_blob *b)
{
	struct cmd_node_set_key cmd;

	if (config_cmd_decode(b->p, b->len, CMD_node_set_key, &cmd) < 0)
		return -EBADMSG;
	return cmd.node == peer->node_id && cmd.key.len == sizeof(peer->key) && !memcmp(cmd.key.p, peer->key, cmd.key.len) ?
		       0 : -EPERM;
}

static bool is_an_order(const struct wire_blob *b)
{
	switch (config_cmd_type(b->p, b->len)) {
	case CMD_address_claim:
	case CMD_address_release:
	case CMD_auto_balance:
	case CMD_cluster_quota:
	case CMD_fs_destroy:
	case CMD_fs_make:
	case CMD_fs_place:
	case CMD_fs_rename:
	case CMD_fs_set_ack:
	case CMD_fs_set_copies:
	case CMD_fs_set_rate:
	case CMD_fs_set_spread:
	case CMD_fs_set_spread_after:
	case CMD_fs_set_storage:
	case CMD_fs_share:
	case CMD_key_order:
	case CMD_key_record:
	case CMD_node_rename:
	case CMD_node_set_classes:
	case CMD_node_set_rack:
	case CMD_node_set_use:
	case CMD_balance_program:
	case CMD_balance_switch:
	case CMD_pair_begin:
	case CMD_pair_decide:
	case CMD_pair_end:
	case CMD_rebuild_after:
	case CMD_shard_make:
	case CMD_shard_set_lacking:
	case CMD_range_remove:
	case CMD_range_set:
	case CMD_service_remove:
	case CMD_service_set_user:
	case CMD_tier_add:
	case CMD_tier_advance:
	case CMD_tier_empty:
	case CMD_tier_remove:
	case CMD_tier_set:
	case CMD_fs_set_tier:
	case CMD_token_revoke:
		return b->len <= COMMAND_MAX;
	case CMD_service_set:
		return b->len <= SERVICES_COMMAND_MAX;
	case CMD_notify_set:
		return b->len <= NOTIFY_DOCUMENT_MAX + COMMAND_MAX;
	case CMD_jobs_change:
	case CMD_jobs_report:
		return b->len <= CONFIG_JOBS_COMMAND_MAX;
	case CMD_level_raise:
		return level_of_command(b->p, b->len) > LEVEL_FIRST && level_of_command(b->p, b->len) <= LEVEL_NEWEST;
	default:
		return false;
	}
}

/* What the leader decides by itself does not come this way. */
static int may_propose(struct cluster *cl, const struct rpc_peer *peer, const struct wire_blob *b)
{
	if (b->len > COMMAND_MAX && !is_an_order(b))
		return -EMSGSIZE;
	switch (config_cmd_type(b->p, b->len)) {
	case CMD_fs_change:
		return may_change(cl, peer->node_id, b);
	case CMD_node_set_key:
		return may_set_key(peer, b);
	case CMD_ca_record:
	case CMD_catch_up:
	case CMD_fs_want:
	case CMD_node_join:
	case CMD_node_remove:
	case CMD_node_set_site_quorum:
	case CMD_token_add:
	case CMD_token_add_multi:
		return 0;
	default:
		return is_an_order(b) ? 0 : -EPERM;
	}
}

static void serve_propose(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_propose_req *req = msg;
	struct cluster *cl = ctx;
	struct served *s;
	struct proposal *p;
	int r = raft_core_is_leader(cl->core) ? 0 : -EREMCHG, nr;

	DL_COUNT(cl->proposals, p, nr);
	if (!r)
		r = may_propose(cl, rpc_conn_peer(conn), &req->command);
	if (!r && nr >= MAX_WAITING)
		r = -EAGAIN;
	s = r ? NULL : malloc(sizeof(*s));
	if (!r && s) {
		*s = (struct served){ cl, rq, req->base };
		p = add(cl, req->command.p, req->command.len, served_done, s);
		if (p) {
			p->local_only = true;
			try_now(p);
			propose_complete(cl);
			return;
		}
	}
	free(s);
	rpc_reply(rq, r ? r : -ENOMEM, NULL);
}

/* ---- from administrators ---- */

void propose_order(struct cluster *cl, const struct wire_blob *command, propose_done done, void *ctx)
{
	if (is_an_order(command))
		propose(cl, command->p, command->len, done, ctx);
	else
		done(ctx, -EPERM, 0);
}

static void order_done(void *rq, int status, uint32_t result)
{
	rpc_reply(rq, status, &(struct msg_order_rep){ result });
}

static void serve_order(void *cl, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	propose_order(cl, &((const struct msg_order_req *)msg)->command, order_done, rq);
}

void propose_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_order, serve_order, cl);
	rpc_handle(cl->rpc, MSG_propose, serve_propose, cl);
}

void propose_ignore(void *ctx, int status, uint32_t result)
{
	(void)ctx, (void)status, (void)result;
}
