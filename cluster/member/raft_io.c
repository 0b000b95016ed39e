/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Drives the consensus core: disk (raft_store), peers (links), timer. Cluster thread only. Messages that a vote or term
 * must precede to the disk are held until it is there; entries are written while their messages leave.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <utlist.h>

#include "cluster/config/config_tier.h"
#include "cluster/config/tree_shape.h"
#include "cluster/member/internal.h"
#include "cluster/identity/origin.h"
#include "cluster/identity/recovery.h"
#include "common/log.h"
#include "common/worker.h"

/* What one job of the disk will have written. */
struct written {
	struct cluster *cl;
	unsigned nr_votes;
	uint64_t index, term; /* of the last entry; 0: none */
	uint64_t installed;   /* 0: none */
};

static void step(struct cluster *cl, struct raft_core_event *ev);

/* ---- sending ---- */

static void send_now(struct cluster *cl, uint32_t to, const void *data, size_t len)
{
	struct rpc_conn *conn = link_conn(cl, to);
	struct msg_raft_req msg = { { data, (uint32_t)len } };

	/* What cannot be sent is lost; the core sends again. */
	if (conn && level_may_replicate_to(cl, conn))
		rpc_send(conn, MSG_raft, &msg);
}

static void send_action(struct cluster *cl, struct raft_action *a)
{
	struct held_send *h;

	if (cl->is_withdrawn)
		return;
	if (!cl->nr_unsynced_votes) {
		send_now(cl, a->to, a->data, a->len);
		return;
	}
	h = malloc(sizeof(*h));
	if (!h)
		return;
	*h = (struct held_send){ .to = a->to, .len = a->len, .data = a->data };
	a->data = NULL;
	*cl->held_tail = h;
	cl->held_tail = &h->next;
}

static void release_held(struct cluster *cl, bool send)
{
	while (cl->held) {
		struct held_send *h = cl->held;

		cl->held = h->next;
		if (send)
			send_now(cl, h->to, h->data, h->len);
		free(h->data);
		free(h);
	}
	cl->held_tail = &cl->held;
}

/* ---- the disk ---- */

static void job_done(void *arg)
{
	struct written *w = arg;
	struct cluster *cl = w->cl;

	if (!cl->store) { /* stopped */
		free(w);
		return;
	}
	cl->nr_unsynced_votes -= w->nr_votes;
	if (!cl->nr_unsynced_votes)
		release_held(cl, true);
	if (w->index)
		step(cl, &(struct raft_core_event){ .kind = RAFT_EV_PERSISTED, .index = w->index, .term = w->term });
	if (w->installed)
		step(cl, &(struct raft_core_event){ .kind = RAFT_EV_INSTALLED, .index = w->installed });
	free(w);
}

static int add_entries(struct cluster *cl, struct raft_job *job, const struct raft_action *a)
{
	int r = 0;

	if (a->index <= cl->disk_last)
		raft_job_truncate(job, a->index, cl->disk_last);
	for (uint32_t i = 0; i < a->nr && !r; i++) {
		struct raft_core_entry e = raft_core_entry(cl->core, a->index + i);

		r = raft_job_entry(job, a->index + i, &e);
	}
	cl->disk_last = a->index + a->nr - 1;
	return r;
}

static int add_to_job(struct cluster *cl, struct raft_job *job, struct written *w, const struct raft_action *a)
{
	int r = 0;

	switch (a->kind) {
	case RAFT_ACT_HARD_STATE:
		raft_job_hard_state(job, a->term, a->vote);
		w->nr_votes++;
		break;
	case RAFT_ACT_ENTRIES:
		r = add_entries(cl, job, a);
		w->index = cl->disk_last;
		w->term = a->term;
		break;
	case RAFT_ACT_SNAPSHOT:
		r = raft_job_snapshot(job, &a->snapshot, cl->disk_first, a->cut - 1);
		if (a->cut > cl->disk_first)
			cl->disk_first = a->cut;
		break;
	default: /* SNAPSHOT_INSTALL */
		r = raft_job_snapshot(job, &a->snapshot, cl->disk_first, cl->disk_last);
		w->installed = cl->disk_last = a->index;
		cl->disk_first = a->index + 1;
	}
	return r;
}

static bool is_write(const struct raft_action *a)
{
	return a->kind == RAFT_ACT_HARD_STATE || a->kind == RAFT_ACT_ENTRIES || a->kind == RAFT_ACT_SNAPSHOT ||
	       a->kind == RAFT_ACT_SNAPSHOT_INSTALL;
}

/* All writes of one step are one job. Out of memory: the node ends, as it could not keep its promises. */
static void write_actions(struct cluster *cl, const struct raft_actions *acts)
{
	struct raft_job *job = NULL;
	struct written *w = NULL;
	int r = 0;

	for (size_t i = 0; i < acts->nr && !r; i++) {
		if (!is_write(&acts->v[i]))
			continue;
		if (!job) {
			job = raft_job_new();
			w = calloc(1, sizeof(*w));
			r = job && w ? 0 : -ENOMEM;
		}
		if (!r)
			r = add_to_job(cl, job, w, &acts->v[i]);
	}
	if (r < 0) {
		log_error("cluster", "the raft log cannot be written: %s", strerror(-r));
		abort();
	}
	if (!job)
		return;
	w->cl = cl;
	cl->nr_unsynced_votes += w->nr_votes;
	raft_store_write(cl->store, job, job_done, w);
}

/* ---- actions ---- */

/* A node that went on without a part of the log would differ from the others for ever. */
static void cannot_apply(const struct raft_action *a, const char *what, int err)
{
	log_error("cluster", "the %s at index %llu of the raft log cannot be read: %s",
		  what, (unsigned long long)a->index, strerror(-err));
	abort();
}

static void publish_applied(struct cluster *cl)
{
	_cleanup_config_ const struct config *c = NULL;

	if (cl->applied->version <= cl->config->version)
		return;
	c = config_copy(cl->applied);
	if (!c)
		cannot_apply(&(struct raft_action){ .index = cl->applied->version }, "entry", -ENOMEM);
	config_adopt(cl, c);
}

static void apply(struct cluster *cl, const struct raft_action *a)
{
	int r = config_apply(cl->applied, a->data, a->len, a->index);

	if (r == -EPROTONOSUPPORT || r == -ENOMEM)
		cannot_apply(a, "entry", r);
	propose_applied(cl, a->index, a->term, r);
	/* A large configuration is published once for all entries of a step. */
	if (!config_is_large(cl->applied))
		publish_applied(cl);
}

static void restore(struct cluster *cl, const struct raft_action *a)
{
	_cleanup_config_ const struct config *c = NULL;
	int r = config_decode(a->data, a->len, &c);

	config_unref(cl->applied);
	cl->applied = r < 0 ? NULL : config_copy(c);
	if (!cl->applied)
		cannot_apply(a, "snapshot", r < 0 ? r : -ENOMEM);
	config_adopt(cl, c);
}

static void act(struct cluster *cl, struct raft_action *a, bool *want_state)
{
	switch (a->kind) {
	case RAFT_ACT_SEND:
		send_action(cl, a);
		break;
	case RAFT_ACT_APPLY:
		apply(cl, a);
		break;
	case RAFT_ACT_RESTORE:
		restore(cl, a);
		break;
	case RAFT_ACT_WANT_STATE:
		*want_state = true;
		break;
	case RAFT_ACT_LEAD:
		log_info("cluster", "node %u leads the cluster in term %llu", cl->id.id,
			 (unsigned long long)raft_core_term(cl->core));
		heartbeat_lead(cl, true);
		break;
	case RAFT_ACT_FOLLOW:
		log_info("cluster", "node %u is no longer the leader", cl->id.id);
		heartbeat_lead(cl, false);
		propose_lost(cl);
		break;
	case RAFT_ACT_PEER_WENT_BACK:
		log_warn("cluster", "node %u has lost entries of the consensus log, as after a restore from a backup; "
			 "they are sent again", a->to);
		break;
	case RAFT_ACT_FATAL:
		log_error("cluster", "aborting: the raft log of node %u contradicts what the cluster agreed on, or memory ran out",
			  cl->id.id);
		abort();
	default:
		break;
	}
}

static void raft_due(uv_timer_t *t)
{
	step(t->data, &(struct raft_core_event){ .kind = RAFT_EV_TIMEOUT });
}

static void rearm(struct cluster *cl)
{
	uint64_t now = cluster_now_ms(), at = raft_core_timeout(cl->core);
	size_t nr;

	/* A node with an empty log only waits for a leader's message. */
	if (!raft_core_leader(cl->core) && !cluster_votes_by_log(cl, &nr) && !nr)
		return;
	uv_update_time(&cl->loop);
	uv_timer_start(&cl->raft_timer, raft_due, at > now ? at - now : 0, 0);
}

/* On the worker, which ends before the cluster does. */
static void claim_log(void *arg)
{
	const struct cluster *cl = arg;
	char dir[PATH_MAX];

	snprintf(dir, sizeof(dir), "%s/cluster", cl->state_dir);
	origin_claim(dir);
}

/* Until all tiers are read-only, another start must find the directory restored again. */
static void claim_log_if_protected(void *ctx, int status, uint32_t result)
{
	struct cluster *cl = ctx;

	(void)result;
	for (size_t i = 0; i < cl->applied->nr_tiers; i++)
		if (!cl->applied->tiers[i].is_read_only)
			return;
	if (!status)
		worker_do(cl->worker, claim_log, cl);
}

/*
 * A restored node leads only if no voter has a newer log. The cluster then continues from a backup, and the original
 * may still need the objects in the tiers. These commands precede those that let restored replicas be served.
 */
static void protect_tiers(struct cluster *cl)
{
	claim_log_if_protected(cl, 0, 0);
	for (size_t i = 0; i < cl->applied->nr_tiers; i++) {
		struct config_tier t = cl->applied->tiers[i];
		struct wire_writer tier = { 0 }, cmd = { 0 };

		if (t.is_read_only)
			continue;
		log_warn("cluster", "the cluster continues from a restored directory, so the tier %s becomes read-only. "
			 "If the original cluster is gone for good, run cfs tier set %s --claim", t.name, t.name);
		t.is_read_only = true;
		config_tier_encode(&tier, &t);
		if (tier.err || config_cmd_encode(&cmd, CMD_tier_set, &(struct cmd_tier_set){ wire_blob_of(&tier) }) < 0)
			abort(); /* out of memory: the tier would stay writable */
		propose_as_leader(cl, cmd.buf, cmd.len, claim_log_if_protected, cl);
		wire_writer_release(&tier);
		wire_writer_release(&cmd);
	}
}

static void end_restore(struct cluster *cl)
{
	cl->log_restored = false;
	if (raft_core_is_leader(cl->core))
		protect_tiers(cl);
	else
		cl->log_restored = worker_do(cl->worker, claim_log, cl) < 0;
}

static void consume(struct cluster *cl, struct raft_actions *acts)
{
	bool want_state = false;
	void *buf;
	size_t len;

	cl->raft_depth++;
	write_actions(cl, acts);
	for (size_t i = 0; i < acts->nr; i++)
		act(cl, &acts->v[i], &want_state);
	publish_applied(cl);
	if (want_state && config_encode(cl->applied, &buf, &len) == 0) {
		step(cl, &(struct raft_core_event){ .kind = RAFT_EV_STATE, .data = buf, .len = len });
		free(buf);
	}
	if (--cl->raft_depth)
		return;
	if (cl->log_restored && !raft_core_is_restored(cl->core))
		end_restore(cl);
	rearm(cl);
	propose_complete(cl);
}

static int step_for(struct cluster *cl, struct raft_core_event *ev, uint64_t *ret_index, uint64_t *ret_term)
{
	struct raft_actions acts;
	int r;

	raft_actions_init(&acts);
	ev->now_ms = cluster_now_ms();
	r = raft_core_step(cl->core, ev, &acts, ret_index, ret_term);
	consume(cl, &acts);
	raft_actions_release(&acts);
	return r;
}

static void step(struct cluster *cl, struct raft_core_event *ev)
{
	step_for(cl, ev, NULL, NULL);
}

/* ---- for the others ---- */

int raft_io_submit(struct cluster *cl, const void *cmd, size_t len, uint64_t *ret_index, uint64_t *ret_term)
{
	return step_for(cl, &(struct raft_core_event){ .kind = RAFT_EV_SUBMIT, .data = cmd, .len = len }, ret_index, ret_term);
}

void raft_io_members(struct cluster *cl, const uint32_t *ids, size_t nr)
{
	step(cl, &(struct raft_core_event){ .kind = RAFT_EV_MEMBERS, .ids = ids, .nr_ids = nr });
}

int raft_io_transfer(struct cluster *cl, uint32_t to)
{
	return step_for(cl, &(struct raft_core_event){ .kind = RAFT_EV_TRANSFER, .from = to }, NULL, NULL);
}

void raft_io_exited(struct cluster *cl, uint32_t node, uint64_t asked_ms)
{
	step(cl, &(struct raft_core_event){ .kind = RAFT_EV_EXITED, .from = node, .asked_ms = asked_ms });
}

static void serve_raft(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct cluster *cl = ctx;
	const struct msg_raft_req *m = msg;
	uint32_t from = rpc_conn_peer(conn)->node_id;
	uint64_t seq = (uint64_t)(uintptr_t)rpc_conn_data(conn);
	struct link *l = link_of(cl, from);
	bool voted, votes;
	size_t nr;

	(void)rq;
	/* G13: what is left in an older connection of the same peer comes too late. */
	if (!l || seq < l->in_seq)
		return;
	l->in_seq = seq;
	pace_need_voters(cl);
	/* The log brings the configuration, and votes. A leader sends again until we know that it leads. */
	if (raft_core_is_leaders(m->message.p, m->message.len) && !cluster_votes(cl) &&
	    !voices_follow(&cl->voices, from, cluster_now_ms()))
		return;
	voted = cluster_votes_by_log(cl, &nr);
	step(cl, &(struct raft_core_event){ .kind = RAFT_EV_RECEIVE, .from = from, .data = m->message.p, .len = m->message.len });
	votes = cluster_votes_by_log(cl, &nr);
	cl->made_voter = votes && (cl->made_voter || !voted);
}

void raft_io_serve(struct cluster *cl)
{
	rpc_handle(cl->rpc, MSG_raft, serve_raft, cl);
}

int raft_io_open(struct cluster *cl)
{
	char *dir;
	int r;

	if (recovery_is_unfinished(cl->state_dir)) {
		log_error("cluster", "cfs recover was interrupted in %s: run it again", cl->state_dir);
		return -EINPROGRESS;
	}
	if (asprintf(&dir, "%s/cluster", cl->state_dir) < 0)
		return -ENOMEM;
	r = raft_store_open(dir, &cl->store);
	cl->log_restored = !r && origin_is_elsewhere(dir);
	if (cl->log_restored)
		log_warn("cluster", "%s was restored or copied. Until it has caught up, "
			 "this node votes only when all voters are running. If a voter is gone for good, see BACKUPS in cfsd(8)", dir);
	else if (!r)
		origin_claim(dir);
	free(dir);
	return r;
}

static int new_core(struct cluster *cl, const struct raft_core_disk *disk, struct raft_actions *acts)
{
	struct raft_core_conf conf = { .id = cl->id.id,
				       .election_ms = cl->times.raft_election_ms,
				       .heartbeat_ms = cl->times.raft_heartbeat_ms,
				       .restored = cl->log_restored };

	while (getrandom(&conf.seed, sizeof(conf.seed), 0) < 0)
		;
	cl->disk_first = disk->start_index;
	cl->disk_last = disk->start_index + disk->nr_entries - 1;
	return raft_core_new(&conf, cluster_now_ms(), disk, acts, &cl->core);
}

void raft_io_replace_log(struct cluster *cl, uint64_t term, const struct raft_core_snapshot *snapshot)
{
	struct raft_core_disk disk = { .term = term, .snapshot = *snapshot, .start_index = snapshot->index + 1 };
	struct raft_action writes[] = {
		{ .kind = RAFT_ACT_HARD_STATE, .term = term },
		{ .kind = RAFT_ACT_SNAPSHOT_INSTALL, .index = snapshot->index, .snapshot = *snapshot },
	};
	struct raft_actions acts;

	heartbeat_lead(cl, false);
	propose_lost(cl);
	write_actions(cl, &(struct raft_actions){ .v = writes, .nr = 2 });
	raft_core_free(cl->core);
	config_unref(cl->applied);
	cl->applied = config_new();
	raft_actions_init(&acts);
	if (!cl->applied || new_core(cl, &disk, &acts) < 0)
		cannot_apply(&writes[1], "snapshot", -ENOMEM);
	consume(cl, &acts);
	raft_actions_release(&acts);
}

int raft_io_start(struct cluster *cl)
{
	const struct raft_core_disk *disk;
	struct raft_actions acts;
	int r;

	cl->held_tail = &cl->held;
	uv_timer_init(&cl->loop, &cl->raft_timer);
	cl->raft_timer.data = cl;
	r = raft_store_load(cl->store, &disk);
	if (r < 0)
		return r;
	r = raft_store_start(cl->store, cl->mb);
	raft_actions_init(&acts);
	if (!r)
		r = new_core(cl, disk, &acts);
	raft_store_unload(cl->store);
	if (!r)
		consume(cl, &acts);
	raft_actions_release(&acts);
	return r;
}

void raft_io_stop(struct cluster *cl)
{
	uv_close((uv_handle_t *)&cl->raft_timer, NULL);
	raft_store_close(cl->store);
	cl->store = NULL; /* what the writer still reported is dropped */
	release_held(cl, false);
	raft_core_free(cl->core);
	cl->core = NULL;
}
