/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/tree/overlay.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/config/times.h"
#include "cluster/config/tree_shape.h"
#include "common/by_id.h"

enum {
	/* A node reports when an announcement arrives, so its parent gets all reports together. */
	REPORT_SLACK_MS = 250,
	COLLECT_MS = 50,
	KEEPALIVE_MS = TIME_ANNOUNCE_MS + 100,
	/* Nodes with different configurations can form a cycle for a moment. */
	HOPS_MAX = 8,
	DOUBTS_MAX = 3,
	DOUBT_MS = 5000,
};

void overlay_init(struct overlay *o, uint32_t self, const struct overlay_ops *ops, void *ctx)
{
	*o = (struct overlay){
		.ops = ops, .ctx = ctx, .uplink.self = self, .needs_heartbeats = true
	};
}

void overlay_release(struct overlay *o)
{
	announcer_release(&o->announcer);
	uplink_release(&o->uplink);
	config_cursor_release(&o->cursor);
	config_feed_release(&o->feed);
	wire_writer_release(&o->signatures);
	wire_writer_release(&o->reports);
	free(o->children);
}

uint32_t overlay_leader(const struct overlay *o, uint64_t now_ms)
{
	return now_ms < o->contact_until_ms ? o->latest.leader : 0;
}

bool overlay_needs_voters(const struct overlay *o, uint64_t now_ms)
{
	return o->needs_heartbeats || now_ms < o->doubt_until_ms;
}

/* ---- to the children ---- */

static void send_update(struct overlay *o, const struct overlay_view *v,
			struct overlay_child *child, bool with_latest)
{
	struct msg_tree_update_req m = { .no_tree = !config_is_large(v->config) };

	if (with_latest) {
		m.announcement = o->latest;
		m.signatures = wire_blob_of(&o->signatures);
		if (child->base != o->latest.version)
			config_feed_get(&o->feed, child->base, &m.config, &m.deltas);
	}
	if (o->ops->send_update(o->ctx, child->conn, &m) && with_latest)
		child->base = o->latest.version;
}

/* Also forgets the silent children, so that nothing piles up for them. */
static void broadcast(struct overlay *o, const struct overlay_view *v, bool with_latest)
{
	size_t kept = 0;

	for (size_t i = 0; i < o->nr_children; i++) {
		if (v->now_ms >= o->children[i].heard_ms + TIME_CONTACT_MS)
			continue;
		o->children[kept] = o->children[i];
		send_update(o, v, &o->children[kept++], with_latest);
	}
	o->nr_children = kept;
	o->broadcast_ms = v->now_ms;
}

/* The feed's head is the configuration of A. */
static void publish(struct overlay *o, const struct overlay_view *v,
		    const struct wire_announcement *a, struct wire_blob signatures)
{
	/* The first one may be old: a removed node still has the last that it received. */
	if (o->latest.leader)
		o->contact_until_ms = v->now_ms + TIME_CONTACT_MS;
	o->latest = *a;
	o->latest.sha256.p = o->feed.head->sha256;
	o->latest_ms = v->now_ms;
	wire_writer_release(&o->signatures);
	wire_writer_init(&o->signatures);
	wire_put_bytes(&o->signatures, signatures.p, signatures.len);
	broadcast(o, v, true);
	if (v->now_ms + REPORT_SLACK_MS + REPORT_SLACK_MS >= o->own_report_ms)
		overlay_report_now(o);
}

/* ---- from the parent ---- */

void overlay_parent_up(struct overlay *o)
{
	o->is_connected = o->must_subscribe = true;
	overlay_report_now(o);
}

void overlay_parent_down(struct overlay *o, uint64_t now_ms)
{
	o->dialled = 0;
	o->is_connected = false;
	uplink_failed(&o->uplink, now_ms);
}

static bool is_newer(const struct wire_announcement *a, const struct wire_announcement *than)
{
	return a->term != than->term ? a->term > than->term : a->serial > than->serial;
}

/* Counts the voters that this node knows, each once. */
static bool is_signed_by_majority(struct overlay *o, const struct msg_tree_update_req *m)
{
	const struct uplink *u = &o->uplink;
	size_t nr = 0;

	for (size_t i = 0; i < u->nr_voters && 2 * nr <= u->nr_voters; i++) {
		struct wire_reader r = wire_reader_of(&m->signatures);
		struct wire_voter_signature s;

		while (!wire_get_voter_signature(&r, &s)) {
			if (s.node != u->voters[i])
				continue;
			nr += o->ops->verify(o->ctx, config_node_by_id(u->config, s.node),
					     &m->announcement, &s);
			break;
		}
	}
	return 2 * nr > u->nr_voters;
}

static bool is_authentic(struct overlay *o, const struct overlay_view *v,
			 const struct msg_tree_update_req *m)
{
	if (m->announcement.cluster_id != v->config->cluster_id)
		return false;
	if (o->dialled == v->leader && m->announcement.leader == v->leader)
		return true;
	return is_newer(&m->announcement, &o->latest) && is_signed_by_majority(o, m);
}

/* The voters have changed, or were restored from a backup. Only they can sort that out. */
static void doubt(struct overlay *o, uint64_t now_ms)
{
	if (++o->nr_doubts >= DOUBTS_MAX)
		o->doubt_until_ms = now_ms + DOUBT_MS;
}

/* True if the cursor now has the configuration of the announcement. */
static bool take_config(struct overlay *o, const struct msg_tree_update_req *m)
{
	const struct wire_blob *sha256 = &m->announcement.sha256;
	struct config_cursor *cur = &o->cursor;

	if ((m->config.len || m->deltas.len) && config_cursor_take(cur, &m->config, &m->deltas) < 0)
		return false;
	cur->needs_whole = !cur->image || sha256->len != sizeof(cur->image->sha256) ||
			   memcmp(sha256->p, cur->image->sha256, sha256->len);
	return !cur->needs_whole;
}

const struct config *overlay_update(struct overlay *o, const struct overlay_view *v,
				    const struct msg_tree_update_req *m)
{
	const struct wire_announcement *a = &m->announcement;

	/* This node was stopped, and the message may be old. The next step dials again. */
	if (v->now_ms >= o->uplink.heard_ms + TIME_CONTACT_MS)
		return NULL;
	o->uplink.heard_ms = v->now_ms;
	if (m->no_tree)
		o->doubt_until_ms = v->now_ms + DOUBT_MS;
	if (!m->signatures.len || (a->term == o->latest.term && a->serial == o->latest.serial))
		return NULL;
	if (!is_authentic(o, v, m) || !take_config(o, m)) {
		o->must_subscribe = true;
		doubt(o, v->now_ms);
		return NULL;
	}
	if (a->version == o->latest.version && a->version < v->config->version)
		doubt(o, v->now_ms);
	else
		o->nr_doubts = 0;
	uplink_progress(&o->uplink, v->now_ms);
	config_feed_push(&o->feed, o->cursor.image, &m->deltas);
	publish(o, v, a, m->signatures);
	return o->feed.head->config;
}

/* ---- to the leader ---- */

void overlay_report_now(struct overlay *o)
{
	o->own_report_ms = 0;
}

static void pass_up(struct overlay *o, const struct overlay_view *v, struct wire_blob reports)
{
	struct wire_reader r = wire_reader_of(&reports);
	struct wire_node_report report;

	if (!o->reports.len)
		o->flush_ms = v->now_ms + (o->nr_children ? COLLECT_MS : 0);
	while (!wire_get_node_report(&r, &report)) {
		if (v->term)
			o->ops->gathered(o->ctx, &report);
		else if (report.hops++ < HOPS_MAX && o->is_connected)
			wire_put_node_report(&o->reports, &report);
	}
}

void overlay_report(struct overlay *o, const struct overlay_view *v, uint32_t node, void *conn,
		    const struct msg_tree_report_req *m)
{
	struct overlay_child *child = BY_ID_ADD(o->children, o->nr_children, node);

	if (!child)
		return;
	child->heard_ms = v->now_ms;
	if (m->subscribe || child->conn != conn) {
		child->conn = conn;
		child->base = m->base;
		send_update(o, v, child,
			    o->latest.leader && v->now_ms < o->latest_ms + KEEPALIVE_MS);
	}
	pass_up(o, v, m->reports);
}

void overlay_child_down(struct overlay *o, uint32_t node, const void *conn)
{
	const struct overlay_child *child = BY_ID_FIND(o->children, o->nr_children, node);

	if (child && child->conn == conn)
		BY_ID_REMOVE(o->children, o->nr_children, node);
}

static void add_own_report(struct overlay *o, const struct overlay_view *v)
{
	struct wire_writer w;

	o->own_report_ms = v->now_ms + TIME_ANNOUNCE_MS + REPORT_SLACK_MS;
	wire_writer_init(&w);
	o->ops->describe_self(o->ctx, &w);
	pass_up(o, v, wire_blob_of(&w));
	wire_writer_release(&w);
	if (o->must_subscribe)
		o->flush_ms = v->now_ms;
}

/* Reports are never kept for the next parent: an old one would make a dead node look alive. */
static void flush_reports(struct overlay *o, const struct overlay_view *v)
{
	const struct msg_tree_report_req m = { o->must_subscribe,
					       config_cursor_base(&o->cursor, v->config),
					       wire_blob_of(&o->reports) };

	if (o->is_connected)
		o->ops->send_report(o->ctx, &m);
	o->must_subscribe = false;
	wire_writer_release(&o->reports);
	wire_writer_init(&o->reports);
}

/* ---- steps: each returns when it is due again ---- */

static uint64_t step_reports(struct overlay *o, const struct overlay_view *v)
{
	if (!config_is_large(v->config))
		return UINT64_MAX;
	if (v->now_ms >= o->own_report_ms)
		add_own_report(o, v);
	if (o->reports.err || (o->reports.len && v->now_ms >= o->flush_ms))
		flush_reports(o, v);
	return o->reports.len ? MIN(o->flush_ms, o->own_report_ms) : o->own_report_ms;
}

static uint64_t step_parent(struct overlay *o, const struct overlay_view *v)
{
	struct uplink *u = &o->uplink;
	bool is_below_leader;

	/* A node that moved before it has passed the change on could become its own child's child.
	 */
	uplink_set_shape(u, overlay_leader(o, v->now_ms) ? o->feed.head->config : v->config);
	is_below_leader = u->is_voter || u->is_top || v->now_ms < o->doubt_until_ms;
	if (v->leader == u->self || !config_is_large(v->config))
		u->parent = 0;
	else
		uplink_choose(u, is_below_leader ? v->leader : 0, o->latest.leader, v->now_ms);
	if (u->parent != o->dialled) {
		o->dialled = u->parent;
		o->is_connected = false;
		o->ops->connect(o->ctx, u->parent);
	}
	return uplink_due(u, v->now_ms);
}

static uint64_t step_announcer(struct overlay *o, const struct overlay_view *v)
{
	struct announcer *a = &o->announcer;
	uint64_t term = config_is_large(v->config) ? v->term : 0;

	if (a->announcement.term != term)
		announcer_release(a);
	if (!term)
		return UINT64_MAX;
	switch (announcer_step(a, v->config, o->uplink.self, term, v->now_ms)) {
	case ANNOUNCER_ASK:
		o->ops->ask_voters(o->ctx, a);
		break;
	case ANNOUNCER_PUBLISH:
		config_image_set(&o->cursor.image, a->image);
		config_feed_push(&o->feed, a->image, NULL);
		publish(o, v, &a->announcement, wire_blob_of(&a->signatures));
		break;
	case ANNOUNCER_WAIT:
		break;
	}
	return announcer_due(a, v->config);
}

static uint64_t step_children(struct overlay *o, const struct overlay_view *v)
{
	if (o->nr_children && v->now_ms >= o->broadcast_ms + KEEPALIVE_MS)
		broadcast(o, v, false);
	return o->nr_children ? o->broadcast_ms + KEEPALIVE_MS : UINT64_MAX;
}

static uint64_t earlier(uint64_t a, uint64_t b)
{
	return MIN(a, b);
}

uint64_t overlay_step(struct overlay *o, const struct overlay_view *v)
{
	uint64_t due;

	if (o->uplink.config != v->config) {
		uplink_set_config(&o->uplink, v->config);
		o->needs_heartbeats = tree_needs_heartbeats(v->config, o->uplink.self);
		if (!config_is_large(v->config))
			broadcast(o, v, false);
	}
	due = step_parent(o, v);
	due = earlier(due, step_announcer(o, v));
	due = earlier(due, step_reports(o, v));
	return earlier(due, step_children(o, v));
}
