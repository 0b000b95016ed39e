/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Drives client_core: events go into core_step(), what comes out is carried out here. While that happens more events
 * can come (a call that cannot be sent, calls that end as their connection is closed, an operation submitted by the
 * owner of one that just ended): they are stepped at once, inside. That is safe because core_step() itself is over by
 * then, each flag is about something the inner steps can only make unnecessary in ways that are checked (do_open, take),
 * and an operation is always in exactly one place: a list of the core, the transport, or its owner's hands.
 */
#include "fuse/session/client.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/confwatch.h"
#include "cluster/config/times.h"
#include "cluster/config/tree_shape.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/process/handle.h"
#include "wire/errors.h"

#define PROBE_MS 500u
#define SESSION_CLOSE_MS 1000u

struct client {
	struct client_conf conf;
	struct client_core core;
	uv_timer_t tick;
	struct rpc_conn *conn;
	struct rpc_conn *trial; /* only to see whether the server can be reached directly */
	uint32_t last_between;	/* by way of whom the last detour went */
	uint64_t conn_count; /* tells calls of this connection from those of earlier ones */
	uint64_t open_at;    /* session_open is held back until then; 0: it is not */
	uint64_t last_ship;
	int last_err;	     /* logged once each */
	bool told_detour;    /* since the session was open last */
	bool closing;

	void (*shutdown_done)(void *ctx);
	void *shutdown_ctx;
};

/* A call that is not an operation: for which connection it was. */
struct side_call {
	struct client *cl;
	uint64_t conn_count;
};

static void step(struct client *cl, const struct core_event *ev, const void *rep);

static struct client_op *op_of(struct core_op *core)
{
	return (struct client_op *)((char *)core - offsetof(struct client_op, core));
}

/* ---- what the core asks for ---- */

static struct side_call *side_call_new(struct client *cl)
{
	struct side_call *sc = malloc(sizeof(*sc));

	if (sc)
		*sc = (struct side_call){ cl, cl->conn_count };
	return sc;
}

/* The client of a finished side call, NULL when the connection it was for is not ours any more. */
static struct client *side_call_end(struct side_call *sc)
{
	struct client *cl = sc->conn_count == sc->cl->conn_count && !sc->cl->closing ? sc->cl : NULL;

	free(sc);
	return cl;
}

static void report(struct client *cl, const char *what, int err)
{
	if (err == cl->last_err)
		return;
	cl->last_err = err;
	if (err)
		log_info("client", "server of filesystem %u (node %u): %s: %s", cl->conf.fs, cl->core.server, what,
			 wire_error_text(err));
}

static void on_up(void *ctx, struct rpc_conn *conn)
{
	(void)conn;
	step(ctx, &(struct core_event){ .kind = CORE_EV_UP }, NULL);
}

static void on_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct client *cl = ctx;

	if (cl->conn != conn)
		return;
	cl->conn = NULL;
	cl->conn_count++;
	report(cl, "connection", err);
	step(cl, &(struct core_event){ .kind = CORE_EV_DOWN, .status = err }, NULL);
}

/* The next node in the order of the configuration that may know a way to NODE; NULL: there is none. */
static const struct config_node *choose_between(struct client *cl, uint32_t node)
{
	const struct config *c = confwatch_config(cl->conf.watch);
	const struct config_node *first = NULL, *after = NULL;

	/* When a server dies, the mounts of a large cluster must not all turn to the same node. */
	if (!cl->last_between && config_is_large(c))
		cl->last_between = cl->conf.node_id;
	for (size_t i = 0; i < c->nr_nodes; i++) {
		const struct config_node *n = &c->nodes[i];

		/* This machine has tried. */
		if (n->id == node || n->id == cl->conf.node_id || n->state != NODE_UP)
			continue;
		if (!first)
			first = n;
		if (!after && n->id > cl->last_between)
			after = n;
	}
	return after ? after : first;
}

static void do_connect(struct client *cl, uint32_t node, bool detour, uint32_t connect_ms)
{
	static const struct rpc_conn_events events = { on_up, on_down };
	const struct config_node *n = config_node_by_id(confwatch_config(cl->conf.watch), node);
	const struct config_node *between = detour && node != cl->conf.node_id ? choose_between(cl, node) : NULL;
	int r = -ENXIO;

	cl->conn_count++;
	if (between) {
		if (!cl->told_detour)
			log_info("client", "%s cannot be reached: trying a relay through %s",
				 n ? n->name : "the server", between->name);
		cl->told_detour = true;
		cl->last_between = between->id;
		r = rpc_connect_via(cl->conf.rpc, between->host, (uint16_t)(between->port + PORT_FILES), node, connect_ms, &events, cl,
				    &cl->conn);
	} else if (n && node == cl->conf.node_id) {
		r = rpc_connect_local(cl->conf.rpc, RPC_LOCAL_DIR, n->host, (uint16_t)(n->port + PORT_FILES), connect_ms, &events, cl,
				      &cl->conn);
	} else if (n) {
		r = rpc_connect(cl->conf.rpc, n->host, (uint16_t)(n->port + PORT_FILES), connect_ms, &events, cl, &cl->conn);
	}
	if (r == 0) {
		rpc_conn_expect(cl->conn, node);
		rpc_conn_be_patient(cl->conn);
		return;
	}
	cl->conn = NULL;
	report(cl, "connect", r);
	step(cl, &(struct core_event){ .kind = CORE_EV_DOWN, .status = r }, NULL);
}

static void trial_up(void *ctx, struct rpc_conn *conn)
{
	struct client *cl = ctx;

	cl->trial = NULL;
	rpc_conn_close(conn);
	if (!cl->closing)
		step(cl, &(struct core_event){ .kind = CORE_EV_DIRECT }, NULL);
}

static void trial_down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)conn;
	(void)err;
	((struct client *)ctx)->trial = NULL;
}

static void do_try(struct client *cl, uint32_t node)
{
	static const struct rpc_conn_events events = { trial_up, trial_down };
	const struct config_node *n = config_node_by_id(confwatch_config(cl->conf.watch), node);

	if (cl->trial || !n)
		return;
	if (rpc_connect(cl->conf.rpc, n->host, (uint16_t)(n->port + PORT_FILES), CORE_CONNECT_MIN_MS, &events, cl, &cl->trial) == 0)
		rpc_conn_expect(cl->trial, node);
	else
		cl->trial = NULL;
}

static void on_session_open(void *ctx, int status, const void *rep_)
{
	struct client *cl = side_call_end(ctx);
	const struct msg_session_open_rep *rep = rep_;
	struct core_event ev = { .kind = CORE_EV_OPENED, .status = status };

	if (!cl)
		return;
	report(cl, status == -ENFILE ? "it has too many mounts" : "session", status);
	if (status == 0) {
		ev.epoch = rep->epoch;
		ev.slots = rep->slots;
	}
	step(cl, &ev, rep);
}

static void do_session_open(struct client *cl, uint64_t epoch, uint32_t wait_ms)
{
	struct wire_writer opens, locks;
	struct side_call *sc = side_call_new(cl);
	struct msg_session_open_req req = {
		.fs = cl->conf.fs, .epoch = epoch, .session = cl->conf.session, .client = cl->conf.mount_name
	};
	int r = sc ? 0 : -ENOMEM;

	wire_writer_init(&opens);
	wire_writer_init(&locks);
	cl->conf.events->holds(cl->conf.tree, &opens, &locks);
	req.opens = (struct wire_blob){ opens.buf, (uint32_t)opens.len };
	req.locks = (struct wire_blob){ locks.buf, (uint32_t)locks.len };
	if (r == 0)
		r = opens.err ? opens.err : locks.err;
	if (r == 0)
		r = rpc_call(cl->conn, MSG_session_open, &req, wait_ms, on_session_open, sc);
	wire_writer_release(&opens);
	wire_writer_release(&locks);
	if (r < 0) {
		free(sc);
		step(cl, &(struct core_event){ .kind = CORE_EV_OPENED, .status = r }, NULL);
		return;
	}
	rpc_conn_be_patient(cl->conn);
}

static void open_when_ready(struct client *cl, uint64_t epoch, uint32_t wait_ms)
{
	uint64_t ms = cl->conf.events->not_ready(cl->conf.tree);

	cl->open_at = ms ? uv_now(cl->conf.loop) + ms : 0;
	if (!ms)
		do_session_open(cl, epoch, wait_ms);
}

static void on_probe(void *ctx, int status, const void *rep)
{
	struct client *cl = side_call_end(ctx);
	bool is_slow = cl && status == -ETIMEDOUT && rpc_conn_is_up(cl->conn) && rpc_conn_machine_answers(cl->conn);

	(void)rep;
	if (cl)
		step(cl, &(struct core_event){ .kind = is_slow ? CORE_EV_SLOW : CORE_EV_PROBED, .status = status }, NULL);
}

static void do_probe(struct client *cl)
{
	struct msg_ping_req req = { 0 };
	struct side_call *sc = side_call_new(cl);
	int r = sc ? rpc_call(cl->conn, MSG_ping, &req, PROBE_MS, on_probe, sc) : -ENOTCONN;

	if (r < 0) {
		free(sc);
		step(cl, &(struct core_event){ .kind = CORE_EV_PROBED, .status = -ENOTCONN }, NULL);
	}
}

/* A session_open that was sent behind OP, and before its answer came, has replaced what OP was given at the server. */
static bool is_outdated(const struct client *cl, const struct client_op *op)
{
	return (cl->core.state == CORE_OPENING || op->core.session != cl->core.session) && op_needs(op->type, op->req).restated;
}

static void on_reply(void *ctx, int status, const void *rep)
{
	struct client_op *op = ctx;
	struct client *cl = op->client;

	if (!status && is_outdated(cl, op))
		status = -EREMCHG;
	if (!cl->closing)
		step(cl, &(struct core_event){ .kind = CORE_EV_REPLY, .op = &op->core, .status = status }, rep);
}

int client_check(struct client *cl, struct client_op *op)
{
	return op->refusal ? op->refusal : cl->conf.events->sending(cl->conf.tree, op);
}

/* The last ship that is sent before OP. */
static uint64_t ship_before(const struct client *cl, const struct client_op *op)
{
	for (struct core_op *at = op->core.overtakes ? cl->core.queue : NULL; at; at = at->next)
		if (at->is_held && at->number < op->core.number)
			return op_of(at)->after;
	return op->after;
}

static void do_send(struct client *cl, struct client_op *op)
{
	struct wire_ophdr *h = op->req; /* every file operation starts with it */
	int r = client_check(cl, op);

	/* This answer is not the server's, so it must not renew the freshness. */
	if (r < 0)
		op->core.sent_ms = 0;
	*h = (struct wire_ophdr){ .fs = cl->conf.fs,
				  .epoch = cl->core.session_epoch,
				  .session = cl->conf.session,
				  .slot = op->core.slot,
				  .seq = op->core.seq,
				  .after = ship_before(cl, op) };
	log_debug("client", "message %#x for filesystem %u", op->type, cl->conf.fs);
	if (!r)
		r = rpc_call(cl->conn, op->type, op->req, 0, on_reply, op);
	if (r < 0)
		step(cl, &(struct core_event){ .kind = CORE_EV_REPLY, .op = &op->core, .status = r }, NULL);
}

/* ---- steps ---- */

static void on_tick(uv_timer_t *t)
{
	struct client *cl = t->data;

	if (cl->open_at && cl->core.state == CORE_OPENING && !cl->closing)
		open_when_ready(cl, cl->core.epoch, cl->core.open_ms);
	step(cl, &(struct core_event){ .kind = CORE_EV_TICK }, NULL);
}

static void arm(struct client *cl)
{
	uint64_t at = core_deadline(&cl->core), now = uv_now(cl->conf.loop);

	if (cl->open_at && cl->core.state == CORE_OPENING && cl->open_at < at)
		at = cl->open_at;
	if (at == UINT64_MAX)
		uv_timer_stop(&cl->tick);
	else
		uv_timer_start(&cl->tick, on_tick, at > now ? at - now : 0, 0);
}

static void carry_out(struct client *cl, const struct core_update *u, const void *rep)
{
	if (u->flags & CORE_LOST)
		cl->conf.events->lost(cl->conf.tree);
	if (u->flags & CORE_DISCONNECT) {
		struct rpc_conn *conn = cl->conn;

		rpc_conn_close(cl->trial);
		cl->trial = NULL;

		cl->conn = NULL;
		cl->conn_count++;
		rpc_conn_close(conn);
	}
	if (u->flags & CORE_CONNECT)
		do_connect(cl, u->node, u->detour, u->connect_ms);
	if ((u->flags & CORE_OPEN) && cl->core.state == CORE_OPENING)
		open_when_ready(cl, u->epoch, u->open_ms);
	if (u->flags & CORE_OPENED) {
		const struct msg_session_open_rep *opened = rep;

		log_info("client", "session of filesystem %u open at node %u, epoch %llu", cl->conf.fs, cl->core.node,
			 (unsigned long long)opened->epoch);
		cl->told_detour = false;
		cl->conf.events->opened(cl->conf.tree, opened);
	}
	if ((u->flags & CORE_PROBE) && cl->core.probing)
		do_probe(cl);
	if (u->flags & CORE_TRY)
		do_try(cl, u->node);
	if (u->flags & CORE_REFRESH)
		confwatch_refresh(cl->conf.watch);
}

/* REP: the answer that came with EV, for the operation or session it is about. */
static void step(struct client *cl, const struct core_event *ev, const void *rep)
{
	struct core_update u;
	struct core_slot *outer;
	struct core_op *op;

	core_step(&cl->core, ev, uv_now(cl->conf.loop), &u);
	if (u.flags)
		carry_out(cl, &u, rep);
	/* A done() may ask for something else before it has answered the kernel. Its change keeps its slot until it returns. */
	outer = cl->core.ending;
	cl->core.ending = NULL;
	while ((op = core_finished(&cl->core)))
		op_of(op)->done(op_of(op), op->status, op == ev->op ? rep : NULL);
	cl->core.ending = outer;
	while ((op = core_take(&cl->core, uv_now(cl->conf.loop))))
		do_send(cl, op_of(op));
	if (!cl->closing)
		arm(cl);
}

void client_submit_ship(struct client *cl, struct client_op *op, uint64_t number)
{
	op->client = cl;
	op->core.change = op_is_change(op->type);
	op->after = cl->last_ship;
	cl->last_ship = number;
	step(cl, &(struct core_event){ .kind = CORE_EV_SUBMIT, .op = &op->core }, NULL);
}

void client_submit(struct client *cl, struct client_op *op)
{
	client_submit_ship(cl, op, cl->last_ship);
}

struct core_slot *client_keep_slot(struct client *cl, const struct client_op *op)
{
	return cl->core.ending && cl->core.ending->ident == op->core.ident ? TAKE_PTR(cl->core.ending) : NULL;
}

void client_free_slot(struct client *cl, struct core_slot *slot)
{
	if (!slot)
		return;
	slot->busy = false;
	if (!cl->closing)
		step(cl, &(struct core_event){ .kind = CORE_EV_TICK }, NULL);
}

void client_release(struct client *cl, struct client_op *op)
{
	op->core.is_held = false;
	if (!cl->closing)
		step(cl, &(struct core_event){ .kind = CORE_EV_TICK }, NULL);
}

void client_pause(struct client *cl, bool is_paused)
{
	cl->core.is_paused = is_paused;
	if (!is_paused && !cl->closing)
		uv_timer_start(&cl->tick, on_tick, 0, 0);
}

void client_follow_ship(struct client *cl, uint64_t number)
{
	cl->last_ship = number;
}

uint64_t client_last_ship(const struct client *cl)
{
	return cl->last_ship;
}

bool client_is_open(const struct client *cl)
{
	return cl->core.state == CORE_READY;
}

void client_caught_up(struct client *cl)
{
	core_caught_up(&cl->core);
	step(cl, &(struct core_event){ .kind = CORE_EV_TICK }, NULL);
}

void client_interrupt(struct client *cl, struct client_op *op)
{
	step(cl, &(struct core_event){ .kind = CORE_EV_INTERRUPT, .op = &op->core }, NULL);
}

bool client_is_fresh(struct client *cl)
{
	return core_is_fresh(&cl->core, uv_now(cl->conf.loop));
}

uint32_t client_fresh_for(struct client *cl)
{
	return client_is_fresh(cl) ? (uint32_t)(cl->core.fresh_ms + TIME_FRESH_MS - uv_now(cl->conf.loop)) : 0;
}

bool client_heard_within(struct client *cl, uint64_t ms)
{
	return core_heard_within(&cl->core, ms, uv_now(cl->conf.loop));
}

uint64_t client_session(const struct client *cl)
{
	return cl->conf.session;
}

/* ---- who serves ---- */

void client_follow_config(struct client *cl)
{
	const struct config_fs *fs = config_fs_by_id(confwatch_config(cl->conf.watch), cl->conf.fs);
	struct core_event ev = { .kind = CORE_EV_CONFIG };

	/* A shared one has a tree when its junction was seen before the configuration: ESTALE makes the kernel look again (foreign.h). */
	if (fs && !config_shared_by_fs(confwatch_config(cl->conf.watch), fs->id)) {
		ev.server = fs->server;
		ev.epoch = fs->epoch;
	} else if (fs || config_fs_was_destroyed(confwatch_config(cl->conf.watch), cl->conf.fs)) {
		ev.kind = CORE_EV_GONE;
	}
	step(cl, &ev, NULL);
}

void client_lose_fs(struct client *cl)
{
	step(cl, &(struct core_event){ .kind = CORE_EV_GONE }, NULL);
}

bool client_is_gone(const struct client *cl)
{
	return cl->core.gone;
}

bool client_uses(const struct client *cl, const struct rpc_conn *conn)
{
	return conn == cl->conn;
}

void client_tell(struct client *cl, enum msg_type type, const void *msg)
{
	if (cl->conn)
		rpc_send(cl->conn, type, msg);
}

void client_reopen(struct client *cl)
{
	if (!cl->closing)
		step(cl, &(struct core_event){ .kind = CORE_EV_LOST }, NULL);
}

void client_expect_server(struct client *cl, uint32_t node)
{
	const struct config_node *n = config_node_by_id(confwatch_config(cl->conf.watch), node);

	if (n && !cl->core.detour && node != cl->conf.node_id)
		rpc_connect_ahead(cl->conf.rpc, n->host, (uint16_t)(n->port + PORT_FILES), n->id);
}

void client_describe(struct client *cl, char *buf, size_t len)
{
	const struct config_node *n = config_node_by_id(confwatch_config(cl->conf.watch), cl->core.server);
	const struct config_fs *fs = config_fs_by_id(confwatch_config(cl->conf.watch), cl->conf.fs);
	size_t at;

	if (!fs)
		snprintf(buf, len, "no node has reported the filesystem yet");
	else if (!n)
		snprintf(buf, len, "no node can serve filesystem %s", fs->name);
	else
		snprintf(buf, len, "the server of filesystem %s is %s: %s", fs->name, n->name,
			 cl->last_err ? wire_error_text(cl->last_err) : "no answer");
	at = strlen(buf);
	if (at + 4 < len) {
		memcpy(buf + at, "; ", 3);
		confwatch_describe(cl->conf.watch, buf + at + 2, len - at - 2);
	}
}

/* ---- life ---- */

int client_new(const struct client_conf *conf, struct client **ret_client)
{
	struct client *cl = calloc(1, sizeof(*cl));

	if (!cl)
		return -ENOMEM;
	cl->conf = *conf;
	core_init(&cl->core, conf->soft_ms);
	core_inherit(&cl->core, conf->slots);
	uv_timer_init(conf->loop, &cl->tick);
	cl->tick.data = cl;
	*ret_client = cl;
	client_follow_config(cl);
	return 0;
}

static void on_session_closed(void *ctx, int status, const void *rep)
{
	struct client *cl = ctx;

	(void)status;
	(void)rep;
	if (cl->shutdown_done)
		cl->shutdown_done(cl->shutdown_ctx);
}

void client_shutdown(struct client *cl, void (*done)(void *ctx), void *ctx)
{
	struct msg_session_close_req req = { .fs = cl->conf.fs, .epoch = cl->core.session_epoch,
					     .session = cl->conf.session };
	int r = -ENOTCONN;

	cl->shutdown_done = done;
	cl->shutdown_ctx = ctx;
	cl->closing = true;
	if (cl->core.state == CORE_READY)
		r = rpc_call(cl->conn, MSG_session_close, &req, SESSION_CLOSE_MS, on_session_closed, cl);
	if (r < 0)
		done(ctx);
}

void client_free(struct client *cl)
{
	if (!cl)
		return;
	cl->closing = true;
	cl->shutdown_done = NULL;
	uv_close((uv_handle_t *)&cl->tick, handle_free_owner);
}
