/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/progress.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/local/process.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/proc.h"
#include "migrate/move/source_state.h"
#include "migrate/route.h"

static const char *const phase_names[] = {
	[MOVE_PHASE_NONE] = "none",	  [MOVE_PHASE_CHECK] = "check",
	[MOVE_PHASE_PRECOPY] = "precopy", [MOVE_PHASE_COPY] = "copy",
	[MOVE_PHASE_RESTORE] = "restore", [MOVE_PHASE_COMMIT] = "commit",
	[MOVE_PHASE_ABORT] = "abort",	  [MOVE_PHASE_FETCH] = "fetch",
	[MOVE_PHASE_WAIT] = "wait",
};

/* The move from this node that takes CPID along. PID is its pid here; 0: it has left. */
static struct source *find_move(struct service *svc, uint32_t cpid, pid_t pid)
{
	struct source *s;

	LL_FOREACH(svc->sources, s) {
		if (s->p.kind != SOURCE_MOVE || s->p.dry || s->state == SOURCE_DONE ||
		    s->state == SOURCE_FAILED)
			continue;
		if (s->p.cpid == cpid || (pid && tree_has(&s->tree, pid)))
			return s;
	}
	return NULL;
}

/* ---- progress ---- */

/* About what CRIU's images will hold: the resident memory that no file backs. */
static uint64_t anonymous_bytes(const struct tree *tree)
{
	uint64_t pages = 0;

	for (size_t i = 0; i < tree->nr; i++) {
		_cleanup_free_ char *statm = NULL;
		struct text rest, size, resident, shared;
		uint64_t nr_resident, nr_shared;

		if (proc_load(AT_FDCWD, PROC_PATH("%d/statm", tree->procs[i].pid), &statm))
			continue;
		rest = text_of(statm, strlen(statm));
		if (text_word(&rest, &size) && text_word(&rest, &resident) &&
		    text_word(&rest, &shared) && text_u64(resident, &nr_resident) &&
		    text_u64(shared, &nr_shared) && nr_resident > nr_shared)
			pages += nr_resident - nr_shared;
	}
	return pages * (uint64_t)getpagesize();
}

static struct move_progress progress_of(const struct source *s)
{
	const bool runs = s->state <= SOURCE_PREPARING || (s->is_vm && !s->frozen_at);
	struct move_progress p = s->progress;
	uint64_t all;

	p.phase = move_phase_of(s->state, p.phase == MOVE_PHASE_PRECOPY && runs, s->asked_vote);
	p.source = s->svc->conf.node_id;
	p.sent += s->asked_vote ? s->bytes : s->images.bytes;
	if (p.phase == MOVE_PHASE_ABORT) {
		p.left = 0;
	} else if (!s->progress.phase &&
		   (p.phase == MOVE_PHASE_CHECK || p.phase == MOVE_PHASE_COPY)) {
		all = anonymous_bytes(&s->tree);
		p.left = all > p.sent ? all - p.sent : 0;
	}
	return p;
}

static void reply_progress(struct service *svc, struct rpc_req *rq, const struct move_progress *p,
			   uint32_t target)
{
	struct msg_move_progress_rep rep = {
		.phase = phase_names[p->phase],
		.from = p->phase ? service_node_name(svc, p->source) : "",
		.to = p->phase ? service_node_name(svc, target) : "",
		.round = p->round,
		.sent = p->sent,
		.left = p->left,
	};

	rpc_reply(rq, 0, &rep);
}

static void on_progress(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_move_progress_req *req = msg;
	struct msg_move_progress_req next = *req;
	struct move_progress p = { 0 };
	struct location at = { 0 };
	struct service *svc = ctx;
	int r = route_locate(svc, &next.cpid, &at);
	const struct source *s = find_move(svc, next.cpid, at.pid);

	(void)conn;
	next.hops++;
	if (s) {
		p = progress_of(s);
		reply_progress(svc, rq, &p, s->p.target);
	} else if (r) {
		route_reply(rq, MSG_move_progress, r, "");
	} else if (at.pid) {
		if (at.guest)
			transfers_guest_progress(at.guest, &p);
		reply_progress(svc, rq, &p, svc->conf.node_id);
	} else {
		route_forward(svc, at.node, rq, MSG_move_progress, &next, sizeof(next), req->hops);
	}
}

static void on_unfetched(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn;
	(void)msg;
	rpc_reply(rq, 0, &(struct msg_move_unfetched_rep){ transfers_unfetched(ctx) });
}

/* ---- cancel ---- */

static void cancel_here(struct rpc_req *rq, const struct msg_move_cancel_req *req, struct source *s)
{
	char text[REASON_MAX];

	if (req->own && (s->p.uid != req->uid || s->p.asker != req->writer)) {
		route_reply(rq, MSG_move_cancel, -ENOENT, "another request has started this move");
	} else if (!source_can_cancel(s->state)) {
		format_line(text, sizeof(text),
			    "it is too late to cancel: the move to %s is committed",
			    service_node_name(s->svc, s->p.target));
		route_reply(rq, MSG_move_cancel, -EALREADY, text);
	} else if (process_may_signal("/proc", s->p.root, req->uid) < 0) {
		route_reply(rq, MSG_move_cancel, -EPERM,
			    "only root and the process's owner may cancel its move");
	} else {
		source_cancel(s);
		route_reply(rq, MSG_move_cancel, 0, "");
	}
}

static void on_cancel(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_move_cancel_req *req = msg;
	struct msg_move_cancel_req next = *req;
	struct location at = { 0 };
	struct service *svc = ctx;
	int r = route_locate(svc, &next.cpid, &at);
	struct source *s = find_move(svc, next.cpid, at.pid);

	(void)conn;
	next.hops++;
	if (s)
		cancel_here(rq, req, s);
	else if (r)
		route_reply(rq, MSG_move_cancel, r, "there is no such process");
	else if (at.pid)
		route_reply(rq, MSG_move_cancel, -ENOENT, "the process is not being moved");
	else
		route_forward(svc, at.node, rq, MSG_move_cancel, &next, sizeof(next), req->hops);
}

void progress_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_move_progress, on_progress, svc);
	rpc_handle(svc->rpc, MSG_move_cancel, on_cancel, svc);
	rpc_handle(svc->rpc, MSG_move_unfetched, on_unfetched, svc);
}
