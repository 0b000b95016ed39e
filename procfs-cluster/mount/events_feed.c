/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/events_feed.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/hash.h"

enum {
	GET_TIMEOUT_MS = 2000,
	WAIT_TIMEOUT_MS = 15000, /* cfsd answers within 10 s */
	TICK_MS = 1000, /* finds new nodes, and tries again those that failed */
	EVENTS_PER_NODE = 16, /* the least room in the ring */
	REFRESH_GAP_MS = 100, /* limits the work that a user can cause by opening the file */
};

#define ORIGIN_MOUNT UINT32_MAX /* no node has this id */

/* A node. It stays until the feed is freed, because calls point to it. */
struct origin {
	uint32_t id;
	struct events_feed *feed;
	char name[CONFIG_NAME_MAX];
	struct msg_events_wait_req cursor;
	struct msg_events_get_req get;
	bool is_getting, is_waiting;
	bool is_stale; /* the feed was stopped during the events_get */
	bool is_awaited; /* by a refresh */
	bool is_unreachable;
	uint64_t notice; /* the number of the event that says so */
	UT_hash_handle hh;
};

struct events_feed {
	struct events_feed_conf conf;
	struct origin *origins;
	uv_timer_t timer;
	bool is_running, wants_refresh;
	uint64_t refreshed_ms;
	size_t nr_awaited;
};

static void fetch(struct origin *o);

static const struct config *config_of(const struct events_feed *f)
{
	return f->conf.host->config(f->conf.host->ctx);
}

static void begin_notice(struct event_draft *d, enum event_kind kind, const struct origin *o)
{
	event_begin(d, kind);
	event_add(d, "node", o->name);
	d->event.origin = kind == EVENT_LOST ? o->id : ORIGIN_MOUNT;
}

static void set_awaited(struct origin *o, bool is_awaited)
{
	o->feed->nr_awaited -= o->is_awaited;
	o->feed->nr_awaited += is_awaited;
	o->is_awaited = is_awaited;
}

/* REASON NULL: the node has answered. */
static void set_unreachable(struct origin *o, const char *reason)
{
	struct event_ring *ring = o->feed->conf.ring;
	struct event_draft d;

	set_awaited(o, false);
	if (reason ? o->is_unreachable && event_ring_get(ring, o->notice) : !o->is_unreachable)
		return;
	o->is_unreachable = reason != NULL;
	o->notice = ring->end;
	begin_notice(&d, reason ? EVENT_UNREACHABLE : EVENT_REACHABLE, o);
	if (reason)
		event_add(&d, "reason", reason);
	event_ring_add(ring, &d.event);
}

static const char *explain(int status)
{
	if (status == -ENOSYS)
		return "the node runs an earlier release, which records no events";
	if (status == -ETIMEDOUT || status == -EHOSTUNREACH)
		return "the node does not answer, so its events are missing";
	return strerror(-status);
}

/* The notice takes the time of the first event in RD, so that it is sorted to the gap. */
static void note_loss(struct origin *o, uint64_t count, struct wire_reader rd)
{
	struct event_draft d;
	struct event next;

	begin_notice(&d, EVENT_LOST, o);
	event_add_number(&d, "count", count);
	event_add(&d, "reason", "only the newest events of a node are kept");
	if (event_decode(&rd, &next) == 0)
		d.event.time_us = next.time_us;
	event_ring_add(o->feed->conf.ring, &d.event);
}

static int take_events(struct origin *o, const struct msg_events_get_rep *rep)
{
	struct wire_reader rd = { rep->events.p, (const uint8_t *)rep->events.p + rep->events.len };
	struct event e;
	int r = 0;

	set_unreachable(o, NULL);
	if (rep->lost)
		note_loss(o, rep->lost, rd);
	while (rd.p != rd.end && (r = event_decode(&rd, &e)) == 0) {
		e.origin = o->id;
		event_ring_merge(o->feed->conf.ring, &e);
	}
	o->cursor = (struct msg_events_wait_req){ rep->log, rep->local, rep->changes };
	return r;
}

/* After a failure the next tick asks the node. */
static void waited(void *ctx, int status, const void *rep)
{
	struct origin *o = ctx;

	(void)rep;
	o->is_waiting = false;
	if (!status)
		fetch(o);
}

static void fetched(void *ctx, int status, const void *rep)
{
	struct origin *o = ctx;
	struct events_feed *f = o->feed;

	o->is_getting = false;
	if (status == -ECANCELED) /* the daemon is ending, and has closed the mount */
		return;
	if (o->is_stale) {
		fetch(o);
		return;
	}
	if (!status)
		status = take_events(o, rep);
	if (status) {
		set_unreachable(o, explain(status));
	} else if (!o->is_waiting) {
		o->is_waiting = true;
		remote_gather(f->conf.remote, o->id, MSG_events_wait, &o->cursor, WAIT_TIMEOUT_MS,
			      waited, o);
	}
	f->conf.changed(f->conf.ctx);
}

static void fetch(struct origin *o)
{
	struct events_feed *f = o->feed;
	const struct config *c = config_of(f);
	const struct config_node *n = config_node_by_id(c, o->id);

	if (!f->is_running || !n) {
		set_awaited(o, false);
		return;
	}
	if (o->is_getting)
		return;
	o->get = (struct msg_events_get_req){
		.log = o->cursor.log,
		.local = o->cursor.local,
		.changes = o->cursor.changes,
		/* The histories of all nodes must fit into the ring together. */
		.limit = o->cursor.log ? UINT32_MAX :
					 (uint32_t)(f->conf.ring->size / 2 / c->nr_nodes + 1),
		/* Every node records the changes of the configuration, so a few are enough. */
		.with_changes = n->voter || c->nr_nodes <= CONFIG_MEMBERS_MAX,
	};
	o->is_getting = true;
	o->is_stale = false;
	remote_gather(f->conf.remote, o->id, MSG_events_get, &o->get, GET_TIMEOUT_MS, fetched, o);
}

static struct origin *origin_get(struct events_feed *f, const struct config_node *n)
{
	struct origin *o = HASH_LOOKUP(f->origins, id, n->id);

	if (o)
		return o;
	o = calloc(1, sizeof(*o));
	if (!o)
		return NULL;
	o->id = n->id;
	o->feed = f;
	memcpy(o->name, n->name, sizeof(o->name));
	HASH_ADD(hh, f->origins, id, sizeof(o->id), o);
	return o;
}

static void visit(struct events_feed *f, const struct config_node *n)
{
	struct origin *o = origin_get(f, n);
	struct origin unlisted = { .feed = f };

	if (!o) {
		memcpy(unlisted.name, n->name, sizeof(unlisted.name));
		set_unreachable(&unlisted, explain(-ENOMEM));
	} else if (n->state >= NODE_KCLEANUP && n->id != f->conf.host->node_id) {
		set_unreachable(o, "the node is down, so its events are missing");
	} else if (f->wants_refresh || !o->is_waiting || o->is_unreachable) {
		if (f->wants_refresh && !o->is_unreachable)
			set_awaited(o, true);
		fetch(o);
	}
}

static void on_tick(uv_timer_t *timer)
{
	struct events_feed *f = timer->data;
	const struct config *c = config_of(f);

	for (size_t i = 0; i < c->nr_nodes && f->is_running; i++)
		if (c->nodes[i].state != NODE_NEVERUP)
			visit(f, &c->nodes[i]);
	if (f->wants_refresh)
		f->refreshed_ms = uv_now(timer->loop);
	f->wants_refresh = false;
	f->conf.changed(f->conf.ctx);
}

void events_feed_refresh(struct events_feed *f)
{
	uint64_t now = uv_now(f->timer.loop), due = f->refreshed_ms + REFRESH_GAP_MS;

	/* Join a refresh that is under way, or a stream of new readers would prolong it. */
	if (f->is_running && !events_feed_is_current(f))
		return;
	if (!f->conf.ring->end)
		f->conf.ring->size = MAX(f->conf.ring->size,
					 EVENTS_PER_NODE * config_of(f)->nr_nodes);
	f->is_running = f->wants_refresh = true;
	uv_timer_start(&f->timer, on_tick, due > now ? due - now : 0, TICK_MS);
}

bool events_feed_is_current(const struct events_feed *f)
{
	return !f->wants_refresh && !f->nr_awaited;
}

void events_feed_stop(struct events_feed *f)
{
	for (struct origin *o = f->origins; o; o = o->hh.next) {
		set_awaited(o, false);
		o->cursor = (struct msg_events_wait_req){ 0 };
		o->is_stale = true;
		o->is_unreachable = false;
	}
	f->is_running = f->wants_refresh = false;
	uv_timer_stop(&f->timer);
	event_ring_release(f->conf.ring);
}

int events_feed_new(const struct events_feed_conf *conf, struct events_feed **ret_feed)
{
	struct events_feed *f = calloc(1, sizeof(*f));

	if (!f)
		return -ENOMEM;
	f->conf = *conf;
	uv_timer_init(conf->host->loop, &f->timer);
	f->timer.data = f;
	*ret_feed = f;
	return 0;
}

static void timer_closed(uv_handle_t *timer)
{
	struct events_feed *f = timer->data;

	HASH_FREE_ALL(f->origins);
	free(f);
}

void events_feed_free(struct events_feed *f)
{
	events_feed_stop(f);
	uv_close((uv_handle_t *)&f->timer, timer_closed);
}
