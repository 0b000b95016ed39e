/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The transfer of a job's own addresses (docs/design/addresses.md). The target's link is muted
 * until the commit, and the source's from the stop on, so at most one of them ever answers. The
 * transfer `inet`, which is called after this one, locks and unlocks the sockets.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "common/process/handle.h"
#include "migrate/net/guest/address_acquire.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/net/capture.h"
#include "wire/errors.h"

enum {
	ASK_TIMEOUT_MS = 30000,
	DELIVER_MS =
		2000, /* for which the stopped job waits until its closed connections are done */
	POLL_MS = 1,
};

/* Of either end. */
struct address_move {
	struct source *s;
	struct target *t;
	struct capture *capture; /* NULL: none */
	uv_timer_t timer;
	uint64_t stopped_at; /* uv_hrtime() */
	bool is_waiting; /* the timer holds the stage STOPPED */
};

static struct address_move *move_new(uv_loop_t *loop)
{
	struct address_move *m = calloc(1, sizeof(*m));

	if (m) {
		uv_timer_init(loop, &m->timer);
		m->timer.data = m;
	}
	return m;
}

static void move_free(struct address_move *m)
{
	if (!m)
		return;
	if (m->capture)
		address_close_later(m->timer.loop, capture_free(m->capture));
	uv_close((uv_handle_t *)&m->timer, handle_free_owner);
}

/* ---- the source ---- */

static struct address_move *move_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_address];
}

/* Also for a move that a restarted cfs-migrated has found. */
static struct guest_address *address_of(const struct source *s)
{
	return guest_address_of(guest_by_id(s->svc, s->job));
}

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_move_address_rep *rep = msg;
	struct source *s = ctx;
	const char *node = service_node_name(s->svc, s->p.target);

	if (status)
		source_fail(s, -EHOSTUNREACH, "%s cannot take the job's address: %s", node,
			    wire_error_text(status));
	else if (*rep->reason)
		source_fail(s, -EOPNOTSUPP, "address: %s", rep->reason);
	source_stage_release(s);
}

/* With MOVE 0 the target only checks. */
static void ask_target(struct source *s, uint64_t move)
{
	const struct guest_address *a = address_of(s);

	source_stage_hold(s);
	if (a)
		service_call(s->svc, s->p.target, MSG_move_address,
			     &(struct msg_move_address_req){ move,
							     JOB_IPS_TEXT(&a->ips),
							     { a->link->mac, MAC_LEN },
							     a->uid },
			     ASK_TIMEOUT_MS, answered, s);
	else
		answered(s, -ESRCH, NULL);
}

/* The plan has refused a part of such a job. */
static void check(struct source *s)
{
	const struct guest_address *a = guest_address_of(s->p.guest);
	struct address_move *m;

	/* The connections of a virtual machine are in its memory, and its restart gets a new link.
	 */
	if (!a || (s->p.kind != SOURCE_MOVE && s->is_vm))
		return;
	if (s->p.kind == SOURCE_CHECKPOINT) {
		source_fail(
			s, -EOPNOTSUPP,
			"address %s: a checkpoint cannot hold a job's own address, so start the "
			"job without --ip",
			JOB_IPS_TEXT(&a->ips));
		return;
	}
	m = move_new(s->svc->loop);
	if (!m) {
		source_fail(s, -ENOMEM, "out of memory");
		return;
	}
	m->s = s;
	s->transfers.state[TRANSFER_address] = m;
	if (s->p.kind == SOURCE_MOVE)
		ask_target(s, 0);
}

static void prepare(struct source *s)
{
	if (move_of(s))
		ask_target(s, s->rec.move);
}

static void quiesce(struct source *s)
{
	const struct guest_address *a = move_of(s) ? address_of(s) : NULL;
	int r = a ? capture_new(a->link, &move_of(s)->capture) : 0;

	if (r)
		source_fail(s, r, "cannot keep the job's packets during the move: %s",
			    strerror(-r));
}

/* CRIU does not see a connection that the job has closed. Returns true while it must wait. */
static bool mute_when_delivered(struct address_move *m)
{
	struct source *s = m->s;
	struct guest_address *a = s->error || s->transfers.told_stays ? NULL : address_of(s);
	int r = a ? job_link_undelivered(a->link) : 0;

	if (!a)
		return false;
	if (r > 0 && uv_hrtime() - m->stopped_at < DELIVER_MS * UINT64_C(1000000))
		return true;
	if (r > 0) {
		source_fail(s, -EOPNOTSUPP,
			    "address %s: a connection that the job has closed still has data for a "
			    "slow peer, so try again",
			    JOB_IPS_TEXT(&a->ips));
		return false;
	}
	a->wants_unmute = false;
	r = r ? r : job_link_mute(a->link);
	if (r)
		source_fail(s, r, "cannot mute the job's link: %s", strerror(-r));
	capture_collect(m->capture, CAPTURE_TCP);
	return false;
}

static void await_delivery(uv_timer_t *timer)
{
	struct address_move *m = timer->data;

	if (mute_when_delivered(m))
		return;
	uv_timer_stop(timer);
	m->is_waiting = false;
	source_stage_release(m->s);
}

static void stopped(struct source *s)
{
	struct address_move *m = move_of(s);

	if (s->p.kind == SOURCE_EPOCH)
		quiesce(s);
	if (!m || !m->capture)
		return;
	capture_all(m->capture);
	if (s->p.kind == SOURCE_EPOCH)
		return; /* The pair holds the output back already. */
	m->stopped_at = uv_hrtime();
	m->is_waiting = mute_when_delivered(m);
	if (m->is_waiting) {
		source_stage_hold(s);
		uv_timer_start(&m->timer, await_delivery, POLL_MS, POLL_MS);
	}
}

static void committed(struct source *s)
{
	struct guest_address *a = s->whole ? address_of(s) : NULL;

	if (a)
		job_link_leave(a->link);
}

static void replay_at_source(uv_timer_t *timer)
{
	struct address_move *m = timer->data;
	struct source *s = m->s;

	capture_replay(m->capture, true);
	if (m->is_waiting) {
		m->is_waiting = false;
		source_stage_release(s);
	}
	source_unpend(s);
}

static void stays(struct source *s)
{
	struct address_move *m = move_of(s);
	struct guest_address *a = m || s->restarted ? address_of(s) : NULL;

	if (a && a->link->is_muted && m && m->capture)
		capture_collect(m->capture, CAPTURE_ALL);
	if (a && (s->restarted || a->link->is_muted))
		guest_address_serve(a);
	if (m && m->capture) {
		/* The sockets are unlocked by then. */
		s->pending++;
		uv_timer_start(&m->timer, replay_at_source, 0, 0);
	}
}

static void on_moved(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_move_address_taken_req *req = msg;
	const struct service *svc = ctx;
	struct source *s;

	(void)conn;
	(void)rq;
	LL_SEARCH_SCALAR(svc->sources, s, rec.move, req->move);
	if (s && s->rec.decided && move_of(s) && move_of(s)->capture)
		capture_replay(move_of(s)->capture, false);
}

static void release_source(struct source *s)
{
	struct address_move *m = move_of(s);

	/* The target's message may have been lost. */
	if (m && m->capture && s->rec.decided)
		capture_replay(m->capture, false);
	move_free(m);
}

/* ---- the target ---- */

static void acquired(void *rq, const char *reason)
{
	rpc_reply(rq, 0, &(struct msg_move_address_rep){ reason ? reason : "" });
}

static void on_address(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_move_address_req *req = msg;
	struct address_wish wish = { req->addresses, { req->uid }, .mac = req->mac.p };
	const struct target *t = target_receiving(ctx, req->move);
	char reason[REASON_MAX];
	struct job_ips ips;

	(void)conn;
	if (req->mac.len != MAC_LEN || job_ips_parse(req->addresses, &ips))
		rpc_reply(rq, -EBADMSG, NULL);
	else if (!req->move)
		acquired(rq, address_fits_node(ctx, &ips, reason) ? NULL : reason);
	else if (!t)
		rpc_reply(rq, -ESTALE, NULL);
	else
		address_acquire(t->guest, &wish, acquired, rq);
}

static void tell_source(void *ctx, int status, struct rpc_conn *conn)
{
	struct target *t = ctx;

	if (!status)
		rpc_send(conn, MSG_move_address_taken,
			 &(struct msg_move_address_taken_req){ t->move });
	target_unpend(t);
}

static void replay_at_target(uv_timer_t *timer)
{
	struct address_move *m = timer->data;
	struct target *t = m->t;

	if (m->capture)
		capture_replay(m->capture, true);
	service_connect(t->svc, t->source, tell_source, t);
}

/* Frames arrive as soon as the link is announced, but the sockets are unlocked only after that. */
static void resume(struct target *t)
{
	struct guest_address *a = guest_address_of(t->guest);
	struct address_move *m = a ? move_new(t->svc->loop) : NULL;

	if (m) {
		m->t = t;
		t->transfers.state[TRANSFER_address] = m;
		if (!capture_new(a->link, &m->capture))
			capture_all(m->capture);
		t->pending++;
		uv_timer_start(&m->timer, replay_at_target, 0, 0);
	}
	if (a)
		guest_address_serve(a);
}

static void release_target(struct target *t)
{
	move_free(t->transfers.state[TRANSFER_address]);
}

static void handlers(struct service *svc)
{
	guest_addresses_start(svc);
	rpc_handle(svc->rpc, MSG_move_address, on_address, svc);
	rpc_handle(svc->rpc, MSG_move_address_taken, on_moved, svc);
}

const struct transfer address_transfer = {
	.handlers = handlers,
	.source_stage = {
		[SOURCE_STAGE_CHECK] = check,
		[SOURCE_STAGE_PREPARE] = prepare,
		[SOURCE_STAGE_QUIESCE] = quiesce,
		[SOURCE_STAGE_STOPPED] = stopped,
	},
	.committed = committed,
	.stays = stays,
	.source_release = release_source,
	.target_stage = { [TARGET_STAGE_RESUME] = resume },
	.target_release = release_target,
};
