/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of replication and of leases. The wraps of the core also tell the run what each copy is worth. */
#include "cfsd/store/copy_state.h"
#include "cfsd/core/repl_internal.h"
#include "cluster/lease/lease.h"
#include "cluster/raft/raft_internal.h"
#include "cfsd/volume/volume.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

enum { IMPATIENT_MS = 50 };

static uint64_t yielded_ms[SIM_NODES + 1]; /* by node: when another one was asked for */

/* ---- copies that lost writes ---- */

WRAPS(copy_state_power_lost);
int __wrap_copy_state_power_lost(struct store *s, bool *ret_lost)
{
	int r = __real_copy_state_power_lost(s, ret_lost);

	*ret_lost = *ret_lost && !breaks_on(POWER_UNNOTICED);
	return r;
}

WRAPS(repl_new);
int __wrap_repl_new(const struct repl_conf *conf, const struct repl_log *log, uint32_t flags, struct repl **ret_r)
{
	const struct volume *v = (const void *)((const char *)ret_r - offsetof(struct volume, repl));
	bool survived = flags & REPL_ATTACH_SURVIVED;

	if (v->fs == SIM_FS)
		oracle_survived(survived ? repl_log_last(log) : (struct wire_logpos){ 0 });
	return __real_repl_new(conf, log, survived && breaks_on(TRUST_LOST) ? 0 : flags, ret_r);
}

WRAPS(store_loss);
struct wire_logpos __wrap_store_loss(const struct store *s)
{
	bool serves = node_server(((struct node *)os_self)->run)->store == s;

	return serves && breaks_on(LOSS_UNTOLD) ? (struct wire_logpos){ 0 } : __real_store_loss(s);
}

WRAPS(repl_waits_for);
bool __wrap_repl_waits_for(const struct repl *r, uint32_t node)
{
	return !breaks_on(SYNC_ALONE) && __real_repl_waits_for(r, node);
}

/* ---- steps of the core ---- */

WRAPS(repl_step);

/* The proposal goes out, and the core knows nothing of it. */
static void ask_and_serve_on(struct repl *r, const struct repl_event *ev, struct repl_actions *out)
{
	struct repl_action *a = &out->v[0];

	*a = (struct repl_action){ .type = REPL_ACT_CHANGE, .epoch = r->fs.epoch, .server = ev->node };
	for (size_t i = 0; i < r->fs.nr_in_sync; i++)
		if (ev->stays || r->fs.in_sync[i] != r->conf.self)
			a->in_sync[a->nr_in_sync++] = r->fs.in_sync[i];
	out->n = 1;
}

/* The member is not asked, and the core hears that it has synced. */
static void skip_syncs(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	struct repl_actions asked = *out, more;

	out->n = 0;
	for (size_t i = 0; i < asked.n; i++)
		if (asked.v[i].type != REPL_ACT_SYNC)
			out->v[out->n++] = asked.v[i];
	for (size_t i = 0; i < asked.n; i++) {
		if (asked.v[i].type != REPL_ACT_SYNC)
			continue;
		__real_repl_step(r, &(struct repl_event){ .type = REPL_EV_SYNCED, .now_ms = now_ms, .node = asked.v[i].node }, &more);
		for (size_t k = 0; k < more.n; k++)
			out->v[out->n++] = more.v[k];
	}
}

static void note_role(struct node *n, const struct repl *r)
{
	const bool is_in_sync = repl_copy(r) == LEASE_COPY_WHOLE && (r->role == REPL_SERVER || r->role == REPL_STANDBY);

	if (r->fs.id == SIM_FS)
		n->is_in_sync = is_in_sync;
	if (replica_index(r->fs.id) < REPLICAS_MAX)
		n->replicas[replica_index(r->fs.id)].is_in_sync = is_in_sync;
}

void __wrap_repl_step(struct repl *r, const struct repl_event *ev, struct repl_actions *out)
{
	if (ev->type == REPL_EV_YIELD)
		plot_server_yields(((struct node *)os_self)->run);
	if (ev->type == REPL_EV_YIELD && breaks_on(SERVE_ON)) {
		ask_and_serve_on(r, ev, out);
		return;
	}
	if (ev->type == REPL_EV_YIELD)
		yielded_ms[r->conf.self] = ev->now_ms;
	if (r->yields && ev->now_ms >= yielded_ms[r->conf.self] + IMPATIENT_MS && breaks_on(SERVE_AGAIN))
		r->yields = r->changing = false;
	__real_repl_step(r, ev, out);
	if (ev->type == REPL_EV_MADE && r->committed < r->last.lsn && breaks_on(ACK_EARLY))
		repl_emit(out, REPL_ACT_COMMIT)->pos.lsn = r->committed = r->last.lsn;
	if (breaks_on(JOIN_UNSYNCED))
		skip_syncs(r, ev->now_ms, out);
	note_role((struct node *)os_self, r);
}

/* ---- the consensus ---- */

WRAPS(raft_restored_refill);
void __wrap_raft_restored_refill(struct raft_core *rc, struct raft_message *m, struct raft_actions *out)
{
	if (!breaks_on(LOG_NOT_REFILLED))
		__real_raft_restored_refill(rc, m, out);
}

/* ---- the leader, who is told lies ---- */

WRAPS(lease_leader_step);

static uint32_t stale; /* while the leader decides: a living member that is not in sync */

/* Members that are away seem to say that they have no copy. */
static void speak_for_absent(struct lease_leader *l, struct lease_event ev, const struct config *c, struct lease_actions *out)
{
	struct lease_position none = { .fs = SIM_FS, .at = c->fs[0].epoch, .copy = LEASE_COPY_NONE };

	ev.pos = &none;
	for (ev.node = 1; ev.node <= SIM_NODES; ev.node++)
		if (!os_self->w->procs[ev.node].up) {
			__real_lease_leader_step(l, &ev, c, out);
			lease_actions_release(out);
		}
}

void __wrap_lease_leader_step(struct lease_leader *l, const struct lease_event *event, const struct config *c, struct lease_actions *out)
{
	bool survived = event->type == LEASE_HEARTBEAT && event->nr_pos == 1 && event->pos->copy == LEASE_COPY_SURVIVED;
	struct lease_event ev = *event;
	struct lease_position reversed, plain;

	if (survived && breaks_on(SURVIVOR_EARLY))
		speak_for_absent(l, ev, c, out);
	if (survived && breaks_on(SURVIVOR_SHORTEST)) {
		reversed = *ev.pos;
		reversed.lsn = ~reversed.lsn;
		ev.pos = &reversed;
	}
	if (ev.type == LEASE_HEARTBEAT && ev.nr_pos == 1 && breaks_on(COPIES_UNCOMPARED)) {
		plain = *ev.pos;
		plain.committed = (struct wire_logpos){ 0 };
		plain.unconfirmed = false;
		ev.pos = &plain;
	}
	for (size_t i = 0; i < l->nr_peers && breaks_on(EXIT_UNWAITED); i++)
		if (l->peers[i].exited_ms)
			l->peers[i].exited_ms = 1;
	for (uint32_t node = 1; node <= SIM_NODES && ev.reaches && breaks_on(RESET_IS_EXIT); node++)
		if (!ev.reaches(ev.ctx, node))
			__real_lease_leader_step(l, &(struct lease_event){ LEASE_EXITED, ev.now_ms, .asked_ms = ev.now_ms, .node = node }, c, out);
	if (breaks_on(NO_WAIT)) {
		l->times.serve_ms = l->times.lease_ms;
		l->times.margin_ms = 2 * l->times.heartbeat_ms - l->times.lease_ms; /* wraps: it waits for two heartbeats in all */
	}
	for (uint32_t node = 1; node <= SIM_NODES && c->nr_fs && breaks_on(PROMOTE_STALE); node++)
		if (!config_fs_in_sync(&c->fs[0], node) && lease_leader_alive(l, node, ev.now_ms))
			stale = node;
	__real_lease_leader_step(l, &ev, c, out);
	stale = 0;
}

WRAPS(config_cmd_encode);
int __wrap_config_cmd_encode(struct wire_writer *w, enum config_cmd type, const void *cmd)
{
	struct cmd_fs_change change;

	if (!stale || type != CMD_fs_change)
		return __real_config_cmd_encode(w, type, cmd);
	change = *(const struct cmd_fs_change *)cmd;
	change.server = stale;
	change.in_sync = (struct wire_u32s){ .n = 1, .v = { stale } };
	change.force = true;
	return __real_config_cmd_encode(w, type, &change);
}
