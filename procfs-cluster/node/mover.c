/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Life of a question: waiting (for the connection) -> asked (the rpc has it) -> done. A connection that fails ends the
 * waiting ones with its error; the next question dials again.
 */
#include "procfs-cluster/node/mover.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/peers.h"
#include "common/log.h"
#include "wire/errors.h"

#define CONNECT_TIMEOUT_MS 2000u
/* Looking for reasons stops nothing and must not keep a reader for long. */
#define QUESTION_TIMEOUT_MS 10000u

struct question {
	enum msg_type type;
	uint32_t cpid, uid, writer;
	char node[256];
	char *save; /* owned; NULL: it moves */
	struct msg_balance_file_req file;
	mover_done done;
	void *ctx;
};

struct mover {
	struct peers *peers;
	struct config_node migrated;
};

static void answer(struct question *q, int status, const char *text, size_t len)
{
	q->done(q->ctx, status, text, len);
	free(q->save);
	free(q);
}

static void goto_done(void *ctx, int status, const void *rep)
{
	const struct msg_goto_rep *g = rep;
	struct question *q = ctx;

	if (!status && g->error) {
		status = wire_status_to_errno((uint16_t)g->error);
		log_info("goto", "cannot move or save process %u to %s: %s (%s)",
			 q->cpid, q->save ? q->save : q->node, g->reason, strerror(-status));
		answer(q, status, g->reason, strlen(g->reason));
		return;
	}
	answer(q, status, NULL, 0);
}

static void answer_lines(struct question *q, uint32_t error, struct wire_blob lines)
{
	if (error)
		answer(q, wire_status_to_errno((uint16_t)error), NULL, 0);
	else
		answer(q, 0, lines.p, lines.len);
}

static void answer_progress(struct question *q, const struct msg_move_progress_rep *p)
{
	char text[1024];

	if (!strcmp(p->phase, "none"))
		snprintf(text, sizeof(text), "phase none\n");
	else
		snprintf(text, sizeof(text), "phase %s\nfrom %s\nto %s\nround %" PRIu32 "\nsent %" PRIu64 "\nleft %" PRIu64 "\n", p->phase,
			 p->from, p->to, p->round, p->sent, p->left);
	answer_lines(q, p->error, (struct wire_blob){ text, (uint32_t)strlen(text) });
}

static void question_done(void *ctx, int status, const void *rep)
{
	const struct msg_cantmove_rep *cantmove = rep;
	const struct msg_depends_rep *depends = rep;
	const struct msg_move_cancel_rep *cancel = rep;
	const struct msg_balance_file_rep *file = rep;
	struct question *q = ctx;

	if (status)
		answer(q, status, NULL, 0);
	else if (q->type == MSG_balance_file)
		answer(q, file->error ? wire_status_to_errno((uint16_t)file->error) : 0, file->text.p, file->text.len);
	else if (q->type == MSG_cantmove)
		answer_lines(q, cantmove->error, cantmove->reasons);
	else if (q->type == MSG_depends)
		answer_lines(q, depends->error, depends->lines);
	else if (q->type == MSG_move_cancel)
		answer_lines(q, cancel->error, (struct wire_blob){ 0 });
	else
		answer_progress(q, rep);
}

static int ask(struct question *q, struct rpc_conn *conn)
{
	struct msg_goto_req go = { .cpid = q->cpid, .node = q->node, .uid = q->uid, .writer = q->writer, .save = q->save ? q->save : "" };
	struct msg_move_cancel_req cancel = { .cpid = q->cpid, .uid = q->uid, .writer = q->writer, .own = 1 };

	switch ((int)q->type) {
	case MSG_goto:
		return rpc_call(conn, MSG_goto, &go, 0, goto_done, q);
	case MSG_balance_file:
		/* A write to `pair` waits for the first copy of the memory. */
		return rpc_call(conn, q->type, &q->file, q->file.is_write && !strcmp(q->file.file, "pair") ? 0 : QUESTION_TIMEOUT_MS, question_done, q);
	case MSG_move_cancel:
		return rpc_call(conn, q->type, &cancel, QUESTION_TIMEOUT_MS, question_done, q);
	case MSG_move_progress:
		return rpc_call(conn, q->type, &(struct msg_move_progress_req){ .cpid = q->cpid }, QUESTION_TIMEOUT_MS, question_done, q);
	case MSG_depends:
		return rpc_call(conn, q->type, &(struct msg_depends_req){ .cpid = q->cpid }, QUESTION_TIMEOUT_MS, question_done, q);
	default:
		return rpc_call(conn, q->type, &(struct msg_cantmove_req){ .cpid = q->cpid }, QUESTION_TIMEOUT_MS, question_done, q);
	}
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	if (!status)
		status = ask(ctx, conn);
	if (status)
		answer(ctx, status, NULL, 0);
}

int mover_new(struct rpc *rpc, const char *host, uint16_t port, struct mover **ret_m)
{
	struct mover *m;

	if (strlen(host) >= sizeof(m->migrated.host))
		return -EINVAL;
	m = calloc(1, sizeof(*m));
	if (!m || peers_new(&(struct peers_conf){ .rpc = rpc, .connect_ms = CONNECT_TIMEOUT_MS }, &m->peers) < 0) {
		free(m);
		return -ENOMEM;
	}
	m->migrated.port = port;
	strcpy(m->migrated.host, host);
	*ret_m = m;
	return 0;
}

void mover_free(struct mover *m)
{
	if (!m)
		return;
	peers_free(m->peers);
	free(m);
}

static void start(struct mover *m, const struct question *template)
{
	struct question *q = malloc(sizeof(*q));

	if (!q) {
		free(template->save);
		template->done(template->ctx, -ENOMEM, NULL, 0);
		return;
	}
	*q = *template;
	peers_get(m->peers, &m->migrated, connected, q);
}

void mover_goto(struct mover *m, uint32_t cpid, uint32_t uid, uint32_t writer, const char *node, const char *save, mover_done done,
		void *ctx)
{
	struct question q = { .type = MSG_goto, .cpid = cpid, .uid = uid, .writer = writer, .done = done, .ctx = ctx };

	if (strlen(node) >= sizeof(q.node)) {
		done(ctx, -EINVAL, NULL, 0);
		return;
	}
	strcpy(q.node, node);
	q.save = save ? strdup(save) : NULL;
	start(m, &q);
}

void mover_read(struct mover *m, enum msg_type type, uint32_t cpid, mover_done done, void *ctx)
{
	start(m, &(struct question){ .type = type, .cpid = cpid, .done = done, .ctx = ctx });
}

void mover_balance_file(struct mover *m, const struct msg_balance_file_req *req, mover_done done, void *ctx)
{
	start(m, &(struct question){ .type = MSG_balance_file, .file = *req, .done = done, .ctx = ctx });
}

void mover_cancel(struct mover *m, uint32_t cpid, uint32_t uid, uint32_t writer, mover_done done, void *ctx)
{
	start(m, &(struct question){ .type = MSG_move_cancel, .cpid = cpid, .uid = uid, .writer = writer, .done = done, .ctx = ctx });
}
