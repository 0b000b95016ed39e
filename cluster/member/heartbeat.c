/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Heartbeats and leases: the node's side (send, hold what was granted, tell who asks) and, on the leader, the answers
 * and the duties. Cluster thread only; cluster_lease_valid() reads what heartbeat_publish() writes.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/identity/own_address.h"
#include "cluster/lease/withdrawal.h"
#include "cluster/member/internal.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/log.h"

enum { HURRY_MS = 10, LEADERLESS_MS = 700, LEADERLESS_PERIOD_MS = 250 };

struct beat {
	struct cluster *cl;
	uint64_t sent_ms;
	uint32_t asked;
	bool leaving;
};

/* ---- what other threads see ---- */

static struct cluster_lease *find_lease(struct cluster *cl, uint32_t fs)
{
	struct cluster_lease *l = cl->leases[fs % CLUSTER_LEASE_CHAINS];

	while (l && l->fs != fs)
		l = l->next;
	return l;
}

static void publish_lease(struct cluster *cl, uint32_t fs, uint64_t epoch, uint64_t until_ms)
{
	struct cluster_lease *l = find_lease(cl, fs);

	if (!l) {
		l = calloc(1, sizeof(*l));
		if (!l)
			return; /* the filesystem is not served before the next heartbeat */
		l->fs = fs;
		l->next = cl->leases[fs % CLUSTER_LEASE_CHAINS];
		cl->leases[fs % CLUSTER_LEASE_CHAINS] = l;
	}
	/* The old epoch's time goes first, so no reader finds it under the new epoch. */
	if (l->epoch != epoch) {
		l->until_ms = 0;
		l->epoch = epoch;
	}
	l->until_ms = until_ms;
}

void heartbeat_publish(struct cluster *cl)
{
	for (size_t i = 0; i < cl->lease_node.nr_held; i++) {
		uint32_t id = cl->lease_node.held[i].fs;
		const struct config_fs *fs = config_fs_by_id(cl->config, id);

		publish_lease(cl, id, fs ? fs->epoch : 0, lease_node_until(&cl->lease_node, cl->config, id));
	}
}

uint64_t heartbeat_lease_end(struct cluster *cl, uint32_t fs, uint64_t epoch)
{
	struct cluster_lease *l = find_lease(cl, fs);
	uint64_t until_ms;

	if (!l || l->epoch != epoch)
		return 0;
	until_ms = l->until_ms;
	/* An epoch never comes back: if it is still the same, the time belongs to it. */
	return l->epoch == epoch ? until_ms : 0;
}

uint32_t cluster_patience_ms(const struct cluster *cl)
{
	return cl->patience_ms;
}

struct wire_logpos cluster_floor(struct cluster *cl, uint32_t fs, uint64_t epoch)
{
	LOCK_SCOPE(&cl->lock);
	const struct lease_floor *f = BY_ID_FIND(cl->floors, cl->nr_floors, fs);

	return f && f->epoch == epoch ? f->pos : (struct wire_logpos){ 0 };
}

static void publish_floors(struct cluster *cl, const struct lease_floor *floors, size_t nr)
{
	LOCK_SCOPE(&cl->lock);

	cl->nr_floors = 0;
	for (size_t i = 0; i < nr; i++) {
		struct lease_floor *f = BY_ID_ADD(cl->floors, cl->nr_floors, floors[i].fs);

		if (f)
			*f = floors[i];
	}
}

struct news {
	struct cluster *cl;
	uint32_t fs;
};

static void news_letter(void *arg)
{
	struct news *n = arg;

	if (!n->cl->stopped && n->cl->events->lease)
		n->cl->events->lease(n->cl->ctx, n->fs);
	cluster_unref(n->cl);
	free(n);
}

static void tell_news(struct cluster *cl, uint64_t now)
{
	uint32_t fs;

	while ((fs = lease_node_news(&cl->lease_node, cl->config, now))) {
		struct news *n = malloc(sizeof(*n));
		const struct config_fs *f = config_fs_by_id(cl->config, fs);

		/* Not when another one was named, as a rule by us. */
		if (!cl->leaving && f && f->server == cl->id.id && now >= lease_node_until(&cl->lease_node, cl->config, fs))
			log_warn("lease", "node %u may not serve filesystem %u any more: its lease has expired", cl->id.id, fs);
		if (!n)
			continue; /* cluster_lease_valid() says it, too */
		*n = (struct news){ cluster_ref(cl), fs };
		mailbox_post(cl->user_mb, news_letter, n);
	}
}

/* ---- sending ---- */

static void granted(struct cluster *cl, const struct beat *b, const struct lease_grant *grants, size_t nr)
{
	/* What was on its way when we said goodbye is not for us any more. */
	if (cl->leaving || !site_quorum_may_serve(cl))
		return;
	lease_node_granted(&cl->lease_node, b->sent_ms, grants, nr);
	heartbeat_publish(cl);
	/* Whoever has just been named as server is waited for. */
	tell_news(cl, cluster_now_ms());
}

static void jobs_granted(struct cluster *cl, const struct beat *b, uint32_t epoch)
{
	if (epoch && cl->renew_job_lease && site_quorum_may_serve(cl))
		cl->renew_job_lease(epoch, b->sent_ms + TIME_JOB_LEASE_MS);
}

/* For the caller to free(). Without memory the heartbeat goes out without them. */
static size_t copy_positions(struct cluster *cl, struct lease_position **ret)
{
	LOCK_SCOPE(&cl->lock);
	struct lease_position *copy = cl->nr_pos ? calloc(cl->nr_pos, sizeof(*copy)) : NULL;

	if (!copy)
		return 0;
	*ret = memcpy(copy, cl->pos, cl->nr_pos * sizeof(*copy));
	return cl->nr_pos;
}

static void answered(const struct beat *b, int status, const struct msg_heartbeat_history_rep *rep)
{
	struct cluster *cl = b->cl;
	_cleanup_free_ struct lease_grant *grants = NULL;
	_cleanup_free_ struct lease_floor *floors = NULL;
	size_t nr;

	if (status)
		voices_silent(&cl->voices, b->asked);
	else
		voices_name(&cl->voices, b->asked, rep->leader, b->sent_ms);
	if (status || rep->leader != b->asked || b->asked != cluster_leader(cl))
		return;
	/* While we are behind we may not know yet who was removed. */
	if (rep->config_version <= cl->config->version)
		cl->leader_heard_ms = b->sent_ms;
	else
		config_fetch(cl);
	cl->goodbye_said |= b->leaving;
	cl->patience_ms = MIN(rep->patience_ms, TIME_PATIENCE_MAX_MS);
	jobs_granted(cl, b, rep->job_epoch);
	if (!lease_unpack_floors(&rep->floors, &floors, &nr))
		publish_floors(cl, floors, nr);
	if (!lease_unpack_grants(&rep->grants, &grants, &nr))
		granted(cl, b, grants, nr);
}

static void call(struct cluster *cl, uint32_t node, enum msg_type type, const void *req, rpc_done done)
{
	struct rpc_conn *conn = link_conn(cl, node);
	struct beat *b = conn ? malloc(sizeof(*b)) : NULL;

	if (!b)
		return;
	*b = (struct beat){ cl, cluster_now_ms(), node, cl->leaving };
	if (rpc_call(conn, type, req, cl->times.lease_ms, done, b) < 0)
		free(b);
}

static void plain_done(void *ctx, int status, const void *msg)
{
	const struct msg_heartbeat_rep *m = msg;
	struct msg_heartbeat_history_rep rep = { 0 };

	if (!status)
		rep = (struct msg_heartbeat_history_rep){ m->leader, m->config_version, m->grants, { 0 } };
	answered(ctx, status, &rep);
	free(ctx);
}

/* For a node of an older version. Nothing is remembered, so its upgrade takes effect at once. */
static void send_plain(struct cluster *cl, uint32_t node)
{
	_cleanup_free_ struct lease_position *pos = NULL;
	size_t nr = copy_positions(cl, &pos);
	_cleanup_free_ uint8_t *packed = calloc(nr, LEASE_POSITION_LEN);
	struct msg_heartbeat_req req = { .leaving = cl->leaving, .config_version = cl->config->version };

	req.positions = lease_pack_positions(pos, packed ? nr : 0, packed);
	call(cl, node, MSG_heartbeat, &req, plain_done);
}

static void beat_done(void *ctx, int status, const void *msg)
{
	struct beat *b = ctx;

	if (status == -ENOSYS)
		send_plain(b->cl, b->asked);
	else
		answered(b, status, msg);
	free(b);
}

/* EV has what the node said. The leader answers itself, too. */
static void answer(struct cluster *cl, struct lease_event ev, struct lease_actions *out)
{
	ev.type = LEASE_HEARTBEAT;
	ev.now_ms = cluster_now_ms();
	ev.sure = raft_core_leads(cl->core, ev.now_ms) && !cl->transferring;
	ev.log_index = raft_core_last(cl->core);
	lease_leader_step(&cl->lease_leader, &ev, cl->applied, out);
}

static void send_to(struct cluster *cl, uint32_t node, const struct msg_heartbeat_history_req *req)
{
	call(cl, node, MSG_heartbeat_history, req, beat_done);
}

/* To the leader. Who does not know it from the consensus asks the voters: all, or now and then one that has not said so lately. */
static void send_to_others(struct cluster *cl, const struct msg_heartbeat_history_req *req)
{
	uint32_t leader = cluster_leader(cl);

	if (link_conn(cl, leader)) {
		send_to(cl, leader, req);
		if (!cluster_votes(cl))
			send_to(cl, voices_ask(&cl->voices, cluster_now_ms()), req);
		return;
	}
	for (size_t i = 0; i < cl->voices.nr; i++)
		send_to(cl, cl->voices.v[i].voter, req);
}

void heartbeat_send(struct cluster *cl)
{
	_cleanup_free_ struct lease_position *pos = NULL;
	_cleanup_free_ uint8_t *packed = NULL, *histories = NULL;
	size_t nr = copy_positions(cl, &pos);
	struct msg_heartbeat_history_req req = { .leaving = cl->leaving, .config_version = cl->config->version };
	struct beat now = { cl, cluster_now_ms(), 0, cl->leaving };

	trust_tick(cl, now.sent_ms);
	if (cl->is_withdrawn)
		return;
	/* Nobody could reach this node, so it must not count as up, nor get a lease. */
	if (own_address_has_moved(cl->config, &cl->id))
		return;
	if (raft_core_is_leader(cl->core)) {
		struct lease_event ev = { .node = cl->id.id, .leaving = cl->leaving, .pos = pos, .nr_pos = nr,
					  .tells_history = true, .config_version = req.config_version };
		struct lease_actions out;

		cl->led_ms = now.sent_ms;
		answer(cl, ev, &out);
		publish_floors(cl, out.floors, out.nr_floors);
		cl->goodbye_said |= cl->leaving && cl->lease_leader.leading;
		if (cl->lease_leader.leading)
			cl->patience_ms = out.patience_ms;
		jobs_granted(cl, &now, out.job_epoch);
		granted(cl, &now, out.grants, out.nr_grants);
		return;
	}
	packed = calloc(nr, LEASE_POSITION_LEN);
	histories = calloc(nr, LEASE_HISTORY_LEN);
	if (!packed || !histories)
		nr = 0;
	req.positions = lease_pack_positions(pos, nr, packed);
	req.histories = lease_pack_histories(pos, nr, histories);
	send_to_others(cl, &req);
}

/* Named as server, and without its lease in AHEAD_MS from now: everybody waits for us. */
static bool is_waited_for(const struct cluster *cl, uint32_t ahead_ms)
{
	for (size_t i = 0; i < cl->config->nr_fs; i++)
		if (cl->config->fs[i].server == cl->id.id &&
		    cluster_now_ms() + ahead_ms >= lease_node_until(&cl->lease_node, cl->config, cl->config->fs[i].id))
			return true;
	return false;
}

/* Each heartbeat then goes to all voters. Those of many nodes can keep the voters too busy to elect a leader. */
static bool has_long_had_no_leader(const struct cluster *cl)
{
	return !raft_core_is_leader(cl->core) && !cluster_leader(cl) &&
	       cluster_now_ms() >= MAX(cl->leader_heard_ms, cl->led_ms) + LEADERLESS_MS;
}

static uint32_t period_ms(const struct cluster *cl)
{
	if (has_long_had_no_leader(cl))
		return LEADERLESS_PERIOD_MS;
	for (size_t i = 0; i < cl->config->nr_fs; i++)
		if (cl->config->fs[i].server == cl->id.id)
			return cl->times.server_heartbeat_ms;
	return cl->times.heartbeat_ms;
}

static void due(uv_timer_t *t)
{
	struct cluster *cl = t->data;

	if (!cl->is_direct) {
		uv_timer_stop(t);
		return;
	}
	heartbeat_send(cl);
	uv_timer_start(t, due, period_ms(cl), period_ms(cl));
	heartbeat_hurry(cl, HURRY_MS);
	if (!uv_is_active((uv_handle_t *)&cl->tick))
		pace_tick_now(cl);
}

void heartbeat_hurry(struct cluster *cl, uint32_t ms)
{
	/* A filesystem that comes back finds the rest of its old lease, which may end before the next heartbeat. */
	const uint32_t ahead_ms = ms ? 0 : cl->times.heartbeat_ms + cl->times.server_heartbeat_ms;

	/* The log may tell of the configuration before the first heartbeat. */
	if (cl->heartbeat_timer.data && !cl->leaving && site_quorum_may_serve(cl) && is_waited_for(cl, ahead_ms) &&
	    !has_long_had_no_leader(cl))
		uv_timer_start(&cl->heartbeat_timer, due, ms, cl->times.heartbeat_ms);
}

void heartbeat_start(struct cluster *cl)
{
	uv_timer_init(&cl->loop, &cl->heartbeat_timer);
	cl->heartbeat_timer.data = cl;
	cl->led_ms = cluster_now_ms();
	uv_timer_start(&cl->heartbeat_timer, due, 0, cl->times.heartbeat_ms);
}

/* ---- the leader ---- */

void heartbeat_lead(struct cluster *cl, bool leads)
{
	struct lease_event ev = { .type = leads ? LEASE_LEAD : LEASE_FOLLOW, .now_ms = cluster_now_ms(), .patience_ms = cl->patience_ms };
	struct lease_actions out;

	if (leads)
		ev.node = raft_core_exited_predecessor(cl->core, &ev.exited_ms);
	lease_leader_step(&cl->lease_leader, &ev, cl->applied, &out);
	director_leader_release(&cl->directors);
	cl->lead_tick_ms = 0;
	cl->transferring = cl->told_ahead = false;
	pace_tick_now(cl);
}

static void describe_state(struct cluster *cl, const struct cmd_node_set_state *st)
{
	const struct config_node *n = config_node_by_id(cl->applied, st->node);

	log_info("lease", "node %s is %s", n ? n->name : "?", node_state_name(st->state));
}

static void describe_states(struct cluster *cl, const struct wire_blob *states)
{
	struct wire_reader r = wire_reader_of(states);
	struct cmd_node_set_state st;
	size_t nr = 0;

	while (!wire_get_u32(&r, &st.node) && !wire_get_u8(&r, &st.state))
		if (nr++ < LEASE_PROPOSALS_MAX)
			describe_state(cl, &st);
	if (nr > LEASE_PROPOSALS_MAX)
		log_info("lease", "%zu more nodes change their state: see cfs status", nr - LEASE_PROPOSALS_MAX);
}

static void describe(struct cluster *cl, const struct wire_writer *w)
{
	struct cmd_fs_change fs;
	struct cmd_node_set_state st;
	struct cmd_nodes_set_state many;
	struct cmd_jobs_evict evict;
	const struct config_fs *old;

	if (config_cmd_decode(w->buf, w->len, CMD_fs_change, &fs) == 0) {
		log_info("lease", "filesystem %u: node %u takes over at epoch %llu", fs.fs, fs.server,
			 (unsigned long long)fs.expected + 1);
		old = config_fs_by_id(cl->applied, fs.fs);
		if (old && lease_leader_saw_exit(&cl->lease_leader, old->server, cluster_now_ms()))
			log_info("lease", "filesystem %u: the cfsd of node %u has exited, so its lease was not waited for", fs.fs,
				 old->server);
	} else if (config_cmd_decode(w->buf, w->len, CMD_node_set_state, &st) == 0) {
		describe_state(cl, &st);
	} else if (config_cmd_decode(w->buf, w->len, CMD_nodes_set_state, &many) == 0) {
		describe_states(cl, &many.states);
	} else if (config_cmd_decode(w->buf, w->len, CMD_jobs_evict, &evict) == 0) {
		log_info("lease", "node %u has lost the lease for its declared jobs, so other nodes start them", evict.node);
	}
}

static void tell_ahead(struct cluster *cl, uint64_t now)
{
	const struct lease_ahead *a = &cl->lease_leader.ahead;
	const struct config_node *n = config_node_by_id(cl->applied, a->node);
	bool is_due = n && now >= a->until_ms;

	if (is_due && !cl->told_ahead && a->fs)
		log_error("cluster", "the voters went back in time, and lack filesystem %u, which node %s has. "
			  "No filesystem is served. See BACKUPS in cfsd(8)", a->fs, n->name);
	else if (is_due && !cl->told_ahead)
		log_error("cluster", "the voters went back in time, and lack changes of the configuration that "
			  "node %s knows. Those are lost; files are taken from the longest copies. See BACKUPS "
			  "in cfsd(8)", n->name);
	cl->told_ahead = is_due;
}

static bool reaches(void *ctx, uint32_t node)
{
	struct cluster *cl = ctx;

	/* An only voter that is ending has one chance to hand its vote over, so it tries anyway. */
	return cl->leaving || node == cl->id.id || link_conn(cl, node);
}

static void lead_tick(struct cluster *cl, uint64_t now)
{
	uint32_t voters[RAFT_CORE_SERVERS_MAX];
	struct lease_actions out;
	struct lease_event ev = { .type = LEASE_TICK, .now_ms = now, .voters = voters,
				  .reaches = reaches, .ctx = cl, .usages = &cl->spread_usages };

	tell_ahead(cl, now);
	ev.nr_voters = raft_core_voters(cl->core, true, voters);
	lease_leader_step(&cl->lease_leader, &ev, cl->applied, &out);
	for (size_t i = 0; i < out.nr_proposals; i++) {
		describe(cl, &out.proposals[i]);
		propose_as_leader(cl, out.proposals[i].buf, out.proposals[i].len, propose_ignore, NULL);
	}
	if (cl->lease_leader.leading) {
		cl->vote_goes = out.nr_voters == 1 && out.voters[0] != cl->id.id;
		raft_io_members(cl, out.voters, out.nr_voters);
	}
	if (cl->lease_leader.leading && out.successor && !out.nr_proposals && !cl->proposals && !cl->leaving) {
		log_info("lease", "passing the lead to node %u, which serves nothing", out.successor);
		raft_io_transfer(cl, out.successor);
	}
	lease_actions_release(&out);
}

static void check_withdrawal(struct cluster *cl)
{
	uint64_t hang_ms = cl->state_hang_ms ? cl->state_hang_ms(cl->disks) : 0;

	if (cl->is_withdrawn == withdrawal_is_due(cl->config, cl->id.id, hang_ms))
		return;
	cl->is_withdrawn = !cl->is_withdrawn;
	if (cl->is_withdrawn)
		log_error("cluster", "the disk of %s has not answered for %u s, so node %s counts as down until it does: "
			  "check that disk", cl->state_dir, (unsigned)(hang_ms / 1000), cl->id.name);
	else
		log_info("cluster", "node %s takes part in the cluster again", cl->id.name);
}

void heartbeat_tick(struct cluster *cl, uint64_t now)
{
	check_withdrawal(cl);
	if (cl->is_direct && !uv_is_active((uv_handle_t *)&cl->heartbeat_timer))
		uv_timer_start(&cl->heartbeat_timer, due, CLUSTER_TICK_MS, cl->times.heartbeat_ms);
	tell_news(cl, now);
	sole_voter_tick(cl, now);
	if (now < cl->lead_tick_ms)
		return;
	cl->lead_tick_ms = now + CLUSTER_LEAD_TICK_MS;
	if (cl->lease_leader.leading)
		lead_tick(cl, now);
}

/* A plain heartbeat has no histories, and its answer no floors. */
static void serve_either(struct cluster *cl, struct rpc_conn *conn, struct rpc_req *rq,
			 const struct msg_heartbeat_history_req *req, bool is_plain)
{
	struct msg_heartbeat_history_rep rep = { .leader = cluster_leader_to_tell(cl), .config_version = cl->config->version };
	struct lease_event ev = { .node = rpc_conn_peer(conn)->node_id, .leaving = req->leaving,
				  .tells_history = !is_plain, .config_version = req->config_version };
	_cleanup_free_ struct lease_position *pos = NULL;
	_cleanup_free_ uint8_t *grants = NULL, *floors = NULL;
	struct lease_actions out = { 0 };
	int r = lease_unpack_positions(&req->positions, &pos, &ev.nr_pos);

	if (!r && !is_plain)
		r = lease_unpack_histories(&req->histories, pos, ev.nr_pos);
	ev.pos = pos;
	ev.connected_ms = cluster_now_ms() - rpc_conn_age_ms(conn);
	if (!r && cl->lease_leader.leading)
		answer(cl, ev, &out);
	grants = calloc(out.nr_grants, LEASE_GRANT_LEN);
	rep.grants = lease_pack_grants(out.grants, grants ? out.nr_grants : 0, grants);
	floors = calloc(out.nr_floors, LEASE_FLOOR_LEN);
	rep.floors = lease_pack_floors(out.floors, floors ? out.nr_floors : 0, floors);
	rep.job_epoch = out.job_epoch;
	rep.patience_ms = cl->lease_leader.leading ? out.patience_ms : cl->patience_ms;
	/* One that leaves is not made to wait for the tick. */
	if (!r && req->leaving)
		cl->lead_tick_ms = 0;
	if (is_plain)
		rpc_reply(rq, r, &(struct msg_heartbeat_rep){ rep.leader, rep.config_version, rep.grants });
	else
		rpc_reply(rq, r, &rep);
}

static void serve(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	serve_either(ctx, conn, rq, msg, false);
}

static void serve_plain(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_heartbeat_req *m = msg;
	struct msg_heartbeat_history_req req = { m->leaving, m->config_version, m->positions, { 0 } };

	serve_either(ctx, conn, rq, &req, true);
}

void heartbeat_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_heartbeat_history, serve, cl);
	rpc_handle(cl->rpc, MSG_heartbeat, serve_plain, cl);
}
