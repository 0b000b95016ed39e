/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The model of what cluster/member does on every node: it drives the tree, and sends heartbeats. */
#include <string.h>
#include <sys/param.h>

#include "common/cleanup.h"
#include "tests/sim/scale/scale.h"

/* The sizes and times of the product. */
enum { KEY_LEN = 91, SIGNATURE_WORDS = 9, LOAD_LEN = 300, LOAD_PERIOD_S = 5 };
enum { HANDSHAKE_MS = 3, LINGER_MS = 10000, ID_BITS = 16 };

static const uint8_t filler[LOAD_LEN];

bool node_votes(const struct node *n)
{
	return n->voter && (voter_leads(n) || config_node_by_id(n->config, n->id)->voter);
}

static uint32_t leader_of(const struct node *n)
{
	if (node_votes(n))
		return raft_core_leader(n->voter->core);
	return n->direct_until ? voices_leader(&n->voices, now_ms()) : 0;
}

static struct overlay_view view_of(const struct node *n)
{
	return (struct overlay_view){ now_ms(), n->config, leader_of(n), voter_term(n) };
}

static void tell_leases(struct node *n, struct lease_event ev)
{
	struct lease_actions out;

	ev.now_ms = now_ms();
	ev.sure = raft_core_leads(n->voter->core, ev.now_ms);
	lease_leader_step(&n->voter->leases, &ev, n->voter->applied, &out);
}

/* ---- heartbeats ---- */

static void send_heartbeat(struct node *n, uint32_t to)
{
	const struct config_fs *fs = &n->config->fs[0];
	const struct lease_position pos = { .fs = fs->id, .epoch = 1, .at = fs->epoch };
	uint8_t packed[LEASE_POSITION_LEN];
	const struct msg_heartbeat_req req = {
		.positions = lease_pack_positions(&pos, config_fs_is_member(fs, n->id), packed)
	};

	if (to)
		network_send((struct packet){ n, &sim.nodes[to], MSG_heartbeat, false, now_ms() },
			     &req);
}

static void step(struct node *n);

static void heartbeat(struct node *n, uint64_t unused)
{
	uint32_t leader = leader_of(n);

	if (sim.world.now >= n->direct_until) {
		n->direct_until = 0;
		config_cursor_release(&n->cursor);
		return;
	}
	voices_of(&n->voices, n->id, n->overlay.uplink.voters, n->overlay.uplink.nr_voters);
	/* In the product, that heartbeat times out. */
	for (size_t i = 0; i < n->voices.nr; i++)
		if (n->voices.v[i].voter == leader &&
		    now_ms() > n->voices.v[i].heard_ms + TIME_LEASE_MS)
			voices_silent(&n->voices, leader);
	send_heartbeat(n, leader);
	if (leader && !node_votes(n))
		send_heartbeat(n, voices_ask(&n->voices, now_ms()));
	for (size_t i = 0; !leader && i < n->voices.nr; i++)
		send_heartbeat(n, n->voices.v[i].voter);
	node_after(n, TIME_HEARTBEAT_MS * MS, heartbeat, unused);
	step(n);
}

static void need_voters(struct node *n)
{
	if (!n->direct_until)
		node_after(n, HANDSHAKE_MS * MS, heartbeat, 0);
	n->direct_until = sim.world.now + LINGER_MS * MS;
}

static void serve_heartbeat(const struct packet *p, const struct msg_heartbeat_req *req)
{
	struct lease_event ev = { .type = LEASE_HEARTBEAT, .node = p->from->id };
	_cleanup_free_ struct lease_position *pos = NULL;

	lease_unpack_positions(&req->positions, &pos, &ev.nr_pos);
	ev.pos = pos;
	if (voter_leads(p->to))
		tell_leases(p->to, ev);
	network_reply(p, &(struct msg_heartbeat_rep){ leader_of(p->to), p->to->config->version });
}

static void heartbeat_answered(const struct packet *p, const struct msg_heartbeat_rep *rep)
{
	struct node *n = p->to;
	struct msg_config_get_req req = { n->config->version };

	voices_name(&n->voices, p->from->id, rep->leader, p->tag);
	if (p->from->id != leader_of(n) || rep->config_version <= req.known)
		return;
	req.base = config_cursor_base(&n->cursor, n->config);
	network_send((struct packet){ n, p->from, MSG_config_get }, &req);
}

static void serve_config(const struct packet *p, const struct msg_config_get_req *req)
{
	struct msg_config_get_rep rep = { p->to->config->version };

	config_feed_advance(&p->to->voter->feed, p->to->config);
	config_feed_get(&p->to->voter->feed, req->base, &rep.config, &rep.deltas);
	network_reply(p, &rep);
}

static void config_answered(struct node *n, const struct msg_config_get_rep *rep)
{
	if (!config_cursor_take(&n->cursor, &rep->config, &rep->deltas))
		node_adopt(n, n->cursor.image->config);
}

/* ---- the tree ---- */

static void step_if_due(struct node *n, uint64_t at)
{
	if (at != n->step_at)
		return;
	n->step_at = UINT64_MAX;
	step(n);
}

static void step(struct node *n)
{
	const struct overlay_view v = view_of(n);
	uint64_t due = overlay_step(&n->overlay, &v);

	if (overlay_needs_voters(&n->overlay, v.now_ms))
		need_voters(n);
	if (!n->voter)
		sim.most_children = MAX(sim.most_children, n->overlay.nr_children);
	if (due >= n->step_at)
		return;
	n->step_at = MAX(due, v.now_ms + 1);
	node_after(n, n->step_at * MS - sim.world.now, step_if_due, n->step_at);
}

static uint64_t connection_of(const struct node *child)
{
	return child->dials << ID_BITS | child->id;
}

static void dial_failed(struct node *n, uint64_t dials)
{
	if (dials != n->dials)
		return;
	n->dials++;
	overlay_parent_down(&n->overlay, now_ms());
	step(n);
}

static void dialled(struct node *n, uint64_t dials)
{
	struct node *parent = &sim.nodes[n->overlay.dialled];

	if (dials != n->dials)
		return;
	if (!network_connects(n, parent)) {
		node_after(n, uplink_dial_ms(&n->overlay.uplink) * MS, dial_failed, dials);
		return;
	}
	network_count_handshake(n, parent);
	if (!config_node_by_id(parent->config, n->id)) {
		dial_failed(n, dials);
		return;
	}
	n->parent = parent;
	n->parent_boots = parent->boots;
	overlay_parent_up(&n->overlay);
	step(n);
}

static void connect_parent(void *ctx, uint32_t parent)
{
	struct node *n = ctx;

	world_log(&sim.world, 0, "node %u dials %u", n->id, parent);
	if (n->parent && network_connects(n, n->parent))
		overlay_child_down(&n->parent->overlay, n->id, (void *)connection_of(n));
	n->parent = NULL;
	n->dials++;
	if (parent)
		node_after(n, HANDSHAKE_MS * MS, dialled, n->dials);
}

static void send_report(void *ctx, const struct msg_tree_report_req *m)
{
	struct node *n = ctx;

	if (n->parent->boots == n->parent_boots)
		network_send((struct packet){ n, n->parent, MSG_tree_report, false,
					      connection_of(n) },
			     m);
}

static bool send_update(void *ctx, void *conn, const struct msg_tree_update_req *m)
{
	struct node *child = &sim.nodes[(uintptr_t)conn % (1u << ID_BITS)];

	network_send((struct packet){ ctx, child, MSG_tree_update, false, (uintptr_t)conn }, m);
	return true;
}

/* Valid until the next call. */
static struct wire_voter_signature sign(uint32_t node, const struct wire_announcement *a)
{
	static uint64_t words[SIGNATURE_WORDS];

	memcpy(words, (uint64_t[SIGNATURE_WORDS]){ node, a->term, a->serial, a->version },
	       sizeof(words));
	return (struct wire_voter_signature){ node, { filler, KEY_LEN }, { words, sizeof(words) } };
}

static bool verify(void *ctx, const struct config_node *voter, const struct wire_announcement *a,
		   const struct wire_voter_signature *s)
{
	(void)ctx;
	return !memcmp(sign(voter->id, a).signature.p, s->signature.p, s->signature.len);
}

static void describe_self(void *ctx, struct wire_writer *w)
{
	const struct node *n = ctx;
	bool has_load = (sim.world.now / SECOND + n->id) % LOAD_PERIOD_S == 0;

	wire_put_node_report(w,
			     &(struct wire_node_report){
				     .node = n->id, .load = { filler, has_load ? LOAD_LEN : 0 } });
}

static void gathered(void *ctx, const struct wire_node_report *report)
{
	tell_leases(ctx, (struct lease_event){ .type = LEASE_REPORT, .node = report->node });
}

static void ask_voters(void *ctx, struct announcer *a)
{
	struct node *n = ctx;
	const struct uplink *u = &n->overlay.uplink;

	for (size_t i = 0; i < u->nr_voters; i++)
		network_send((struct packet){ n, &sim.nodes[u->voters[i]], MSG_tree_sign, false,
					      a->announcement.serial },
			     &(struct msg_tree_sign_req){ a->announcement });
}

static void serve_sign(const struct packet *p, const struct msg_tree_sign_req *req)
{
	const struct voter *v = p->to->voter;

	if (v && raft_core_leader(v->core) == p->from->id &&
	    raft_core_term(v->core) == req->announcement.term)
		network_reply(p,
			      &(struct msg_tree_sign_rep){ sign(p->to->id, &req->announcement) });
}

/* ---- the node ---- */

void node_adopt(struct node *n, const struct config *c)
{
	if (!c || c->version <= n->config->version)
		return;
	if (n->is_healthy)
		sim.slowest_news = MAX(sim.slowest_news,
				       sim.world.now - sim.commit_times[n->config->version + 1]);
	config_set(&n->config, c);
	step(n);
}

static void take_reply(const struct packet *p, const void *msg)
{
	if (p->type == MSG_heartbeat)
		heartbeat_answered(p, msg);
	else if (p->type == MSG_config_get)
		config_answered(p->to, msg);
	else if (p->type == MSG_tree_sign)
		announcer_signed(&p->to->overlay.announcer, p->tag,
				 &((const struct msg_tree_sign_rep *)msg)->signature);
}

void node_receive(const struct packet *p, const void *msg)
{
	struct node *n = p->to;
	const struct overlay_view v = view_of(n);

	if (p->is_reply) {
		take_reply(p, msg);
	} else if (p->type == MSG_raft) {
		need_voters(n);
		voter_receive(n, p->from->id, &((const struct msg_raft_req *)msg)->message);
	} else if (p->type == MSG_heartbeat) {
		serve_heartbeat(p, msg);
	} else if (p->type == MSG_config_get) {
		serve_config(p, msg);
	} else if (p->type == MSG_tree_sign) {
		serve_sign(p, msg);
	} else if (p->type == MSG_tree_report) {
		overlay_report(&n->overlay, &v, p->from->id, (void *)p->tag, msg);
	} else if (p->tag == connection_of(n)) {
		node_adopt(n, overlay_update(&n->overlay, &v, msg));
	}
	step(n);
}

void node_start(struct node *n)
{
	static const struct overlay_ops ops = {
		connect_parent, send_report, send_update, verify,
		describe_self,	gathered,    ask_voters,
	};

	n->is_up = true;
	n->boots++;
	n->step_at = UINT64_MAX;
	overlay_init(&n->overlay, n->id, &ops, n);
	if (n->voter)
		voter_start(n);
	step(n);
}

void node_kill(struct node *n)
{
	n->is_up = n->is_healthy = false;
	n->direct_until = n->voices.nr = 0;
	n->parent = NULL;
	n->dials++;
	overlay_release(&n->overlay);
	config_cursor_release(&n->cursor);
	if (n->voter)
		voter_kill(n);
}
