/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/deputy_move.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "cluster/client/peers.h"
#include "common/escape.h"
#include "common/text.h"
#include "migrate/deputy/order.h"
#include "wire/errors.h"

enum { CONNECT_MS = 10000, ASK_TIMEOUT_MS = 10000, CANCEL_AGAIN_MS = 100 };

struct move {
	struct deputy *d;
	const struct config_node *node;
	struct msg_goto_req req;
	uint32_t gid, flags;
	struct rpc_conn *conn; /* valid while the move is unanswered: its end answers all calls */
	bool is_over, asks_progress, is_cancelling;
	uv_poll_t from_command;
	uv_timer_t cancel_again;
};

static void send_news(const struct move *m, const struct goto_news *news)
{
	send(m->d->sock, news, sizeof(*news), MSG_NOSIGNAL);
}

/* The answer and the lines before it must not be dropped when the socket is full. */
static void stop_serving(struct move *m)
{
	m->is_over = true;
	uv_stop(&m->d->loop);
	fcntl(m->d->sock, F_SETFL, 0);
}

static void finish(struct move *m, int error, const char *reason)
{
	struct run_answer answer = { .error = error };
	const struct config_node *target = config_node_called(m->d->client.config, m->req.node);

	stop_serving(m);
	if (target && target->use == NODE_DRAINED)
		snprintf(answer.drained_node, sizeof(answer.drained_node), "%s", target->name);
	snprintf(answer.reason, sizeof(answer.reason), "%s", reason);
	send(m->d->sock, &answer, sizeof(answer), MSG_NOSIGNAL);
}

static void finish_unanswered(struct move *m, int status)
{
	char reason[512];

	format_line(reason, sizeof(reason), "cfs-migrated does not answer on %s: %s", m->node->name,
		    wire_error_text(status));
	finish(m, status, reason);
}

static int error_of(uint32_t wire_status)
{
	return wire_status ? wire_status_to_errno((uint16_t)wire_status) : 0;
}

/* ---- progress ---- */

static void progress_answered(void *ctx, int status, const void *msg)
{
	const struct msg_move_progress_rep *rep = msg;
	struct goto_news news = { .kind = GOTO_NEWS_PROGRESS };
	struct move *m = ctx;

	m->asks_progress = false;
	if (status || rep->error || m->is_over)
		return;
	snprintf(news.phase, sizeof(news.phase), "%s", rep->phase);
	news.round = rep->round;
	news.sent = rep->sent;
	news.left = rep->left;
	send_news(m, &news);
}

static void ask_progress(struct move *m)
{
	const struct msg_move_progress_req req = { .cpid = m->req.cpid };

	if (!m->asks_progress)
		m->asks_progress = !rpc_call(m->conn, MSG_move_progress, &req, ASK_TIMEOUT_MS,
					     progress_answered, m);
}

/* ---- cancel ---- */

static void send_cancel(uv_timer_t *timer);

static void cancel_answered(void *ctx, int status, const void *msg)
{
	const struct msg_move_cancel_rep *rep = msg;
	int error = status ? status : error_of(rep->error);
	struct move *m = ctx;

	if (m->is_over)
		return;
	if (m->flags & GOTO_CANCEL) {
		if (status)
			finish_unanswered(m, status);
		else
			finish(m, error, rep->reason);
	} else if (error && error != -EALREADY) {
		/* The cancel may have overtaken the request to move. */
		uv_timer_start(&m->cancel_again, send_cancel, CANCEL_AGAIN_MS, 0);
	}
}

static void send_cancel(uv_timer_t *timer)
{
	struct move *m = timer->data;
	const struct msg_move_cancel_req req = {
		.cpid = m->req.cpid,
		.uid = m->req.uid,
		.writer = m->req.writer,
		.own = !(m->flags & GOTO_CANCEL),
	};
	int r = m->is_over ? 0 :
			     rpc_call(m->conn, MSG_move_cancel, &req, ASK_TIMEOUT_MS,
				      cancel_answered, m);

	if (r)
		cancel_answered(m, r, NULL);
}

static void on_command(uv_poll_t *poll, int status, int events)
{
	struct move *m = poll->data;
	uint8_t request = 0;
	ssize_t n = status ? 0 : recv(m->d->sock, &request, sizeof(request), MSG_DONTWAIT);

	(void)events;
	if (m->is_over || n == 0 || (n < 0 && errno != EAGAIN)) {
		uv_poll_stop(poll);
	} else if (request == GOTO_REQUEST_PROGRESS) {
		ask_progress(m);
	} else if (request == GOTO_REQUEST_CANCEL && !m->is_cancelling) {
		m->is_cancelling = true;
		send_cancel(&m->cancel_again);
	}
}

/* ---- the move ---- */

static void goto_answered(void *ctx, int status, const void *msg)
{
	const struct msg_goto_rep *rep = msg;

	if (status)
		finish_unanswered(ctx, status);
	else
		finish(ctx, error_of(rep->error), rep->reason);
}

static void send_request(struct move *m, enum msg_type type, const void *req, rpc_done done)
{
	int r = rpc_call(m->conn, type, req, 0, done, m);

	if (r)
		finish_unanswered(m, r);
}

static void send_dependencies(struct move *m, struct text lines)
{
	struct goto_news news = { .kind = GOTO_NEWS_DEPENDENCY };
	struct text line;

	stop_serving(m);
	while (text_line(&lines, &line)) {
		snprintf(news.line, sizeof(news.line), "%.*s", (int)text_len(line), line.p);
		send_news(m, &news);
	}
}

static void goto_flags_answered(void *ctx, int status, const void *msg)
{
	const struct msg_goto_flags_rep *rep = msg;
	int error = status ? status : error_of(rep->error);
	struct move *m = ctx;

	if (status) {
		finish_unanswered(m, status);
	} else {
		send_dependencies(m, text_of(rep->depends.p, rep->depends.len));
		finish(m, error, rep->reason);
	}
}

static void send_goto_flags(struct move *m)
{
	const struct msg_goto_flags_req req = {
		.cpid = m->req.cpid,
		.node = m->req.node,
		.by = { m->req.uid, m->gid },
		.writer = m->req.writer,
		.flags = m->flags,
	};

	send_request(m, MSG_goto_flags, &req, goto_flags_answered);
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct move *m = ctx;

	m->conn = conn;
	if (status) {
		finish_unanswered(m, status);
	} else if (m->flags & GOTO_CANCEL) {
		send_cancel(&m->cancel_again);
	} else {
		uv_poll_start(&m->from_command, UV_READABLE, on_command);
		if (m->flags)
			send_goto_flags(m);
		else
			send_request(m, MSG_goto, &m->req, goto_answered);
	}
}

int deputy_move(struct deputy *d, uint32_t node, const struct msg_goto_req *req, uint32_t gid,
		uint32_t flags)
{
	/* Static, because nothing is freed before the exit. */
	static struct move m;
	static struct peers *peers;
	int r = uv_loop_init(&d->loop);

	m = (struct move){ .d = d,
			   .node = config_node_by_id(d->client.config, node),
			   .req = *req,
			   .gid = gid,
			   .flags = flags };
	if (!r)
		r = node_client_open(&d->client, &d->loop);
	if (!r)
		r = peers_new(&(struct peers_conf){ .rpc = d->client.rpc,
						    .port_offset = PORT_MIGRATE,
						    .connect_ms = CONNECT_MS },
			      &peers);
	if (!r)
		r = uv_poll_init(&d->loop, &m.from_command, d->sock);
	if (r) {
		finish_unanswered(&m, r);
		return 1;
	}
	uv_timer_init(&d->loop, &m.cancel_again);
	m.from_command.data = m.cancel_again.data = &m;
	peers_get(peers, m.node, connected, &m);
	uv_run(&d->loop, UV_RUN_DEFAULT);
	return 0;
}
