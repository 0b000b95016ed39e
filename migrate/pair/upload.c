/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/upload.h"

#include <errno.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/cleanup.h"
#include "wire/errors.h"

enum { PIECE = 128 << 10, CALLS_MAX = 8, TIMEOUT_MS = 60000 };

struct upload {
	struct upload_conf conf;
	struct upload_order order;
	size_t sent; /* of the buffer at hand */
	unsigned nr_calls, nr_connects;
	bool is_active, is_freed;
};

static void free_if_unused(struct upload *u)
{
	if (u->is_freed && !u->nr_calls && !u->nr_connects)
		free(u);
}

/* The caller is counted in nr_calls or nr_connects, because the callbacks may free U. */
static void end(struct upload *u, int status, const char *refusal)
{
	const char *node = service_node_name(u->conf.svc, u->conf.standby);
	char reason[REASON_MAX];

	if (!u->is_active)
		return;
	u->is_active = false;
	if (!status && !*refusal) {
		u->order.then(u->conf.ctx);
		return;
	}
	snprintf(reason, sizeof(reason), "the standby %s: %s", node,
		 status ? wire_error_text(status) : refusal);
	u->conf.failed(u->conf.ctx, status ? -EIO : -EAGAIN, reason);
}

static void go_on(struct upload *u);

static void piece_answered(void *ctx, int status, const void *rep)
{
	struct upload *u = ctx;

	(void)rep;
	if (status)
		end(u, status, "");
	u->nr_calls--;
	go_on(u);
}

static void commit_answered(void *ctx, int status, const void *msg)
{
	const struct msg_pair_commit_rep *rep = msg;
	struct upload *u = ctx;

	end(u, status, status ? "" : rep->reason);
	u->nr_calls--;
	go_on(u);
}

static struct wire_writer *next_buffer(const struct upload *u)
{
	if (u->order.pages->len)
		return u->order.pages;
	return u->order.recording && u->order.recording->len ? u->order.recording : NULL;
}

static int call(struct upload *u, struct rpc_conn *conn, enum msg_type type, const void *req,
		rpc_done done)
{
	int r = rpc_call(conn, type, req, TIMEOUT_MS, done, u);

	u->nr_calls += !r;
	return r;
}

static int send_more(struct upload *u, struct rpc_conn *conn)
{
	const struct wire_writer *list = u->order.page_list;
	struct wire_writer *from;
	int r = 0;

	while (!r && u->nr_calls < CALLS_MAX && (from = next_buffer(u))) {
		const struct msg_pair_data_req req = {
			u->conf.term,
			from == u->order.pages,
			{ from->buf + u->sent, (uint32_t)MIN(from->len - u->sent, PIECE) }
		};

		r = call(u, conn, MSG_pair_data, &req, piece_answered);
		u->sent += req.data.len;
		if (u->sent == from->len)
			u->sent = from->len = 0;
	}
	if (r || u->nr_calls)
		return r;
	if (list)
		return call(u, conn, MSG_pair_commit,
			    &(struct msg_pair_commit_req){ u->conf.term,
							   u->order.epoch,
							   { list->buf, (uint32_t)list->len } },
			    commit_answered);
	end(u, 0, "");
	return 0;
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct upload *u = ctx;

	if (!status && u->is_active)
		status = send_more(u, conn);
	if (status)
		end(u, status, "");
	u->nr_connects--;
	free_if_unused(u);
}

static void go_on(struct upload *u)
{
	if (!u->is_active) {
		free_if_unused(u);
		return;
	}
	u->nr_connects++;
	service_connect(u->conf.svc, u->conf.standby, connected, u);
}

struct upload *upload_new(const struct upload_conf *conf)
{
	struct upload *u = calloc(1, sizeof(*u));

	if (u)
		u->conf = *conf;
	return u;
}

void upload_start(struct upload *u, const struct upload_order *order)
{
	u->order = *order;
	u->is_active = true;
	go_on(u);
}

void upload_free(struct upload *u)
{
	u->is_active = false;
	u->is_freed = true;
	free_if_unused(u);
}
