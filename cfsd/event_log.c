/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/event_log.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "cluster/events/config_events.h"
#include "wire/rpc/rpc.h"

enum { LOCAL_EVENTS_KEPT = 1024, CHANGES_KEPT = 512, WAIT_MS = 10000 };

struct event_waiter {
	struct rpc_req *rq;
	struct event_waiter *next;
};

static void wake_waiters(struct event_log *log)
{
	struct event_waiter *w, *next;

	LL_FOREACH_SAFE(log->waiters, w, next) {
		rpc_reply(w->rq, 0, NULL);
		free(w);
	}
	log->waiters = NULL;
	uv_timer_stop(&log->timer);
}

static void on_timeout(uv_timer_t *timer)
{
	wake_waiters(timer->data);
}

static void on_wait(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_events_wait_req *req = msg;
	struct event_log *log = ctx;
	struct event_waiter *w;

	(void)conn;
	if (req->log != log->id || req->local != log->local.end ||
	    req->changes != log->changes.end) {
		rpc_reply(rq, 0, NULL);
		return;
	}
	w = malloc(sizeof(*w));
	if (!w) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	if (!log->waiters)
		uv_timer_start(&log->timer, on_timeout, WAIT_MS, 0);
	w->rq = rq;
	LL_PREPEND(log->waiters, w);
}

static void on_get(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_events_get_req *req = msg;
	struct event_log *log = ctx;
	struct msg_events_get_rep rep = { .log = log->id,
					  .local = log->local.end,
					  .changes = log->changes.end };
	bool is_known = req->log == log->id;
	struct wire_writer w;

	(void)conn;
	wire_writer_init(&w);
	if (req->with_changes)
		rep.lost = event_ring_encode(&log->changes, is_known ? req->changes : 0,
					     CHANGES_KEPT, &w);
	rep.lost += event_ring_encode(&log->local, is_known ? req->local : 0, req->limit, &w);
	rep.events = (struct wire_blob){ w.buf, (uint32_t)w.len };
	rpc_reply(rq, w.err, &rep);
	wire_writer_release(&w);
}

static void on_post(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_events_post_req *req = msg;
	struct wire_reader rd = { req->events.p, (const uint8_t *)req->events.p + req->events.len };
	struct event_log *log = ctx;
	struct event e;
	int r = 0;

	(void)conn;
	while (rd.p != rd.end && (r = event_decode(&rd, &e)) == 0)
		event_ring_add(&log->local, &e);
	rpc_reply(rq, r, NULL);
	wake_waiters(log);
}

void event_log_init(struct event_log *log, const struct cfsd *d)
{
	struct event_draft start;

	log->node = d->id.id;
	log->local.size = LOCAL_EVENTS_KEPT;
	log->changes.size = CHANGES_KEPT;
	config_recall(d->state_dir, &d->id, &log->seen);
	event_begin(&start, EVENT_LOG_START);
	event_add(&start, "node", d->id.name);
	event_add(&start, "reason", "cfsd started; it keeps no earlier events");
	event_ring_add(&log->local, &start.event);
	log->id = start.event.time_us;
}

int event_log_serve(struct event_log *log, struct cfsd *d)
{
	const struct event_outbox_conf to_migrated = { &d->loop, d->rpc, &d->config, log->node,
						       PORT_MIGRATE };

	uv_timer_init(&d->loop, &log->timer);
	log->timer.data = log;
	rpc_handle(d->rpc, MSG_events_post, on_post, log);
	rpc_handle(d->rpc, MSG_events_get, on_get, log);
	rpc_handle(d->rpc, MSG_events_wait, on_wait, log);
	return event_outbox_init(&log->for_hooks, &to_migrated);
}

void event_log_add(struct event_log *log, const struct event *e)
{
	event_ring_add(&log->local, e);
	event_outbox_add(&log->for_hooks, e);
	if (log->waiters)
		wake_waiters(log);
}

static void add_change(void *ctx, const struct event_draft *d)
{
	struct event_log *log = ctx;

	if (!d->keeper)
		event_ring_add(&log->changes, &d->event);
	else if (d->keeper == log->node)
		event_ring_add(&log->local, &d->event);
}

void event_log_follow(struct event_log *log, const struct config *config)
{
	if (config_events_follow(&log->seen, config, add_change, log))
		wake_waiters(log);
}

void event_log_release(struct event_log *log)
{
	wake_waiters(log);
	uv_close((uv_handle_t *)&log->timer, NULL);
	event_outbox_release(&log->for_hooks);
	event_ring_release(&log->local);
	event_ring_release(&log->changes);
	config_unref(log->seen);
	log->seen = NULL;
}
