/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/node/summarizer.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/cleanup.h"

enum { KEEP_MS = 1000, ASK_MS = 500 };

struct summary_source {
	struct summarizer *summarizer;
	uint32_t id; /* 0: the node is not running, or is counted already */
};

struct summary_reader {
	bool with_rows;
	rpc_done done;
	void *ctx;
	struct summary_reader *next;
};

static uint64_t now_ms(const struct summarizer *s)
{
	return s->host->now_ms(s->host->ctx);
}

static void reply(const struct summarizer *s, const struct summary_reader *reader)
{
	struct msg_proc_summary_rep rep = { .nr_missing = s->nr_missing };
	struct figures sums = s->sums;
	struct wire_writer w = { 0 };
	int r = s->rows.err ?: s->rows.len ? 0 : -ENODATA;

	figures_age(&sums, now_ms(s) - s->started_ms);
	r = r ?: figures_put(&w, &sums, FIGURES_NR);
	rep.sums = (struct wire_blob){ w.buf, (uint32_t)w.len };
	rep.rows = (struct wire_blob){ s->rows.buf, reader->with_rows ? (uint32_t)s->rows.len : 0 };
	reader->done(reader->ctx, r, r ? NULL : &rep);
	wire_writer_release(&w);
}

static void finish_one(struct summarizer *s)
{
	struct summary_reader *readers, *reader, *next;

	if (--s->nr_pending)
		return;
	free(TAKE_PTR(s->sources));
	/* Keep a slow summary longer, or ps would wait for a silent node at each file. */
	s->expires_ms = now_ms(s) + MAX(KEEP_MS, now_ms(s) - s->started_ms);
	readers = TAKE_PTR(s->readers);
	LL_FOREACH_SAFE(readers, reader, next) {
		reply(s, reader);
		free(reader);
	}
}

static void node_answered(void *ctx, int status, const void *msg)
{
	const struct msg_proc_figures_rep *rep = msg;
	const struct summary_source *source = ctx;
	struct summarizer *s = source->summarizer;

	if (status || summary_add(&s->sums, &s->rows, source->id, rep->age_ms, &rep->record) < 0)
		s->nr_missing++;
	finish_one(s);
}

static void take_record(void *ctx, uint32_t node, uint64_t age_ms, const struct wire_blob *record)
{
	struct summarizer *s = ctx;
	const struct config *c = s->host->config(s->host->ctx);
	const struct config_node *n = config_node_by_id(c, node);

	s->is_leader |= age_ms < FIGURES_EVERY_MS;
	if (n && s->sources[n - c->nodes].id && age_ms <= SUMMARIZER_RECORD_MAX_MS &&
	    summary_add(&s->sums, &s->rows, node, age_ms, record) == 0)
		s->sources[n - c->nodes].id = 0;
}

/* On success one count of nr_pending is the caller's. */
static int start(struct summarizer *s, bool is_forced)
{
	static const struct msg_proc_figures_req req;
	const struct config *c = s->host->config(s->host->ctx);

	s->sources = calloc(c->nr_nodes, sizeof(*s->sources));
	if (!s->sources)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].state >= NODE_COMINGUP && c->nodes[i].state <= NODE_GOINGDOWN)
			s->sources[i] = (struct summary_source){ s, c->nodes[i].id };
	s->sums = (struct figures){ 0 };
	wire_writer_release(&s->rows);
	s->nr_missing = 0;
	s->is_leader = false;
	s->started_ms = now_ms(s);
	s->each_record(s->cluster, take_record, s);
	if (!s->is_leader && !is_forced) {
		free(TAKE_PTR(s->sources));
		return -EREMCHG;
	}
	s->nr_pending = 1;
	for (size_t i = 0; i < c->nr_nodes; i++) {
		if (!s->sources[i].id)
			continue;
		s->nr_pending++;
		tree_call(s->calls, s->sources[i].id, MSG_proc_figures, &req, ASK_MS, node_answered,
			  &s->sources[i]);
	}
	return 0;
}

void summarizer_answer(struct summarizer *s, const struct msg_proc_summary_req *req, rpc_done done,
		       void *ctx)
{
	const struct summary_reader reader = { req->with_rows, done, ctx, s->readers };
	const bool is_running = s->nr_pending;
	_cleanup_free_ struct summary_reader *waiting = NULL;
	int r;

	if (now_ms(s) < s->expires_ms) {
		reply(s, &reader);
		return;
	}
	waiting = malloc(sizeof(*waiting));
	r = !waiting ? -ENOMEM : is_running ? 0 : start(s, req->is_forced);
	if (r) {
		done(ctx, r, NULL);
		return;
	}
	*waiting = reader;
	s->readers = TAKE_PTR(waiting);
	if (!is_running)
		finish_one(s);
}

void summarizer_release(struct summarizer *s)
{
	wire_writer_release(&s->rows);
}
