/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/daemon/declared.h"

#include <errno.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/boot.h"
#include "common/cleanup.h"
#include "migrate/declared/daemon/keeper.h"
#include "migrate/declared/node_list.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/pair/standby.h"

/* ---- guests and moves ---- */

void declared_guest_spawned(struct guest *g)
{
	const struct copy_id id = copy_id_parse(g->job.id);
	struct declared *all = g->svc->declared;
	struct stay *stay;

	if (!id.job)
		return;
	DL_FOREACH(all->stays, stay)
		if (copy_id_equals(stay->id, id) && keeper_of(stay)->command && !g->job.moves)
			g->keeper = keeper_of(stay);
	g->keeper = g->keeper ?: keeper_new(all, id, STAY_ARRIVING);
	g->keeper->guest = g;
}

/* A move that waits for admission fails, unless the keeper has got it. */
static void release_stage(struct keeper *k)
{
	struct target *t = TAKE_PTR(k->target);

	if (!t)
		return;
	if (!k->is_admitted || k->is_killed)
		target_fail(
			t, "the cluster does not let the declared job run there: see cfs job list");
	target_stage_release(t);
}

void declared_guest_gone(struct guest *g)
{
	struct keeper *k = TAKE_PTR(g->keeper);

	if (!k)
		return;
	release_stage(k);
	keeper_guest_gone(k);
}

void declared_await_admission(struct target *t)
{
	struct keeper *k = t->guest ? t->guest->keeper : NULL;

	if (!k || k->is_admitted)
		return;
	k->target = t;
	target_stage_hold(t);
}

void declared_check_move(struct source *s)
{
	const struct keeper *k = s->p.guest && s->p.kind == SOURCE_MOVE ? s->p.guest->keeper : NULL;
	const struct config_job *job = k ? keeper_job(k) : NULL, *rival;

	if (!job)
		return;
	rival = config_copy_rival(s->svc->config, job, k->stay.id.index, s->p.target);
	if (!s->whole)
		source_fail(s, -EOPNOTSUPP,
			    "a declared job moves only as a whole: move its first process, %u",
			    s->p.guest->cpid);
	else if (!config_job_allows(job, s->p.target))
		source_fail(s, -EOPNOTSUPP, "the job %s may not run there: see cfs job set --nodes",
			    job->name);
	else if (rival == job)
		source_fail(s, -EOPNOTSUPP,
			    "another copy of the job %s runs there: choose another node",
			    job->name);
	else if (rival)
		source_fail(s, -EOPNOTSUPP,
			    "the job %s must stay apart from %s, which runs there: choose another "
			    "node",
			    job->name, rival->name);
}

/* ---- the standby of a pair is a holder, so that no new run begins before its takeover ---- */

static void list_standby(void *ctx, const char *job, uint64_t term)
{
	const struct copy_id id = copy_id_parse(job);
	struct declared *all = ctx;
	struct stay *stay;
	struct keeper *k;

	if (!id.job)
		return;
	DL_FOREACH(all->stays, stay)
		if (keeper_of(stay)->pair_term == term)
			break;
	k = stay ? keeper_of(stay) : keeper_new(all, id, STAY_ARRIVING);
	k->pair_term = term;
	k->is_listed = true;
}

static void follow_standbys(struct declared *all)
{
	struct stay *stay, *next;

	pair_standbys_list(all->svc, list_standby, all);
	DL_FOREACH_SAFE(all->stays, stay, next) {
		struct keeper *k = keeper_of(stay);

		if (k->pair_term && !k->is_listed)
			keeper_drop(k);
		k->is_listed = false;
	}
}

/* ---- the step ---- */

static void discard(struct keeper *k)
{
	if (k->pair_term)
		pair_standby_resign(k->all->svc, k->pair_term);
	else if (k->stay.state == STAY_ENDED)
		keeper_drop(k);
	else
		keeper_kill(k);
}

static void obey(struct keeper *k)
{
	const struct config_job *job = keeper_job(k);

	switch (k->stay.verdict) {
	case STAY_KEEP:
		break;
	case STAY_ADMIT:
		if (k->guest && !k->is_admitted)
			keeper_admit(k);
		release_stage(k);
		break;
	case STAY_DISCARD:
		discard(k);
		break;
	case STAY_STOP:
		keeper_stop(k, COPY_STOPPED,
			    config_copy_is_wanted(job, k->stay.id.index) ?
				    "it is stopped for a restart" :
				    "it is stopped on request");
		break;
	case STAY_MOVE:
		keeper_move(k);
		break;
	}
}

/* The agent learns the outcome from the configuration. */
static void ordered(void *ctx, int status, const void *rep)
{
	(void)ctx, (void)status, (void)rep;
}

static void step(uv_timer_t *timer)
{
	struct declared *all = timer->data;
	struct service *svc = all->svc;
	struct agent_input in = { svc->config, .now_ms = uv_now(svc->loop) };
	struct agent_output out;
	struct stay *stay, *next;
	char mount[PATH_MAX];

	if (!svc->config->last_job_id)
		return;
	follow_standbys(all);
	DL_FOREACH(all->stays, stay)
		keeper_refresh(keeper_of(stay));
	node_lease_update(&all->lease);
	in.stays = all->stays;
	in.wall = wall_clock_now();
	in.random = service_random();
	in.lease_epoch = all->lease.epoch;
	in.can_start = log_file_find_mount(mount) && !machine_is_stopping();
	agent_step(&all->agent, &in, &out);
	if (out.wants_lease && !in.lease_epoch)
		node_lease_acquire(&all->lease);
	if (out.wants_lease && !all->agent.leased_ms)
		out.wake_ms = MIN(out.wake_ms, in.now_ms + NODE_LEASE_LOOK_MS);
	/* First, because what follows may want an earlier step. */
	if (out.wake_ms != UINT64_MAX)
		uv_timer_start(timer, step, out.wake_ms - MIN(out.wake_ms, in.now_ms), 0);
	if (out.report.stamp)
		service_order(svc, CMD_jobs_report, &out.report, ordered, NULL);
	wire_writer_release(&out.reports);
	DL_FOREACH_SAFE(all->stays, stay, next)
		obey(keeper_of(stay));
	for (size_t i = 0; i < out.nr_starts; i++)
		keeper_start(all, out.starts[i]);
}

void declared_wake(struct service *svc)
{
	if (svc->declared)
		keeper_wake_agent(svc->declared);
}

static void renewed(void *ctx, int status, const void *rep)
{
	(void)status, (void)rep;
	((struct declared *)ctx)->is_renewing = false;
}

/* Corrects the definitions that name a node which is new or renamed. */
static void renew_node_lists(struct declared *all)
{
	const struct config *c = all->svc->config;
	const uint64_t stamp = node_list_stamp(c, all->agent.node);
	struct wire_writer changes = { 0 };

	if (all->is_renewing || stamp == all->settled_stamp)
		return;
	for (size_t i = 0; i < c->nr_jobs && changes.len < CONFIG_JOBS_COMMAND_MAX / 2; i++)
		node_list_put_change(c, &c->jobs[i], &changes);
	if (changes.len)
		all->is_renewing =
			!service_order(all->svc, CMD_jobs_change,
				       &(struct cmd_jobs_change){ service_random(),
								  wire_blob_of(&changes) },
				       renewed, all);
	else
		all->settled_stamp = stamp;
	wire_writer_release(&changes);
}

void declared_tick(struct service *svc)
{
	struct declared *all = svc->declared;
	struct stay *stay;

	if (!all->step || !svc->config->last_job_id)
		return;
	follow_standbys(all);
	renew_node_lists(all);
	stores_tick(&all->stores);
	DL_FOREACH(all->stays, stay) {
		struct keeper *k = keeper_of(stay);

		if (!k->guest)
			continue;
		keeper_watch_home(k);
		if (stay->verdict == STAY_MOVE ||
		    (stay->state == STAY_RUNNING && k->pair_revision != k->unit_revision))
			keeper_wake_agent(all);
	}
}

bool declared_needs_empty_cgroup(const struct service *svc)
{
	struct stay *stay;

	DL_FOREACH(svc->declared->stays, stay) {
		const struct keeper *k = keeper_of(stay);

		if (stay->state == STAY_RUNNING && k->guest && !k->exit_ms &&
		    unit_text(&k->unit, UNIT_MEMORY_MAX) && !guest_first_process(k->guest))
			return true;
	}
	return false;
}

void declared_adopt(struct service *svc)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g)
		if (!g->keeper)
			declared_guest_spawned(g);
	svc->declared->step = step;
	keeper_wake_agent(svc->declared);
}

void declared_start(struct service *svc)
{
	struct declared *all = calloc(1, sizeof(*all));

	if (!all)
		abort();
	all->svc = all->lease.svc = all->stores.svc = svc;
	all->agent.node = svc->conf.node_id;
	uv_timer_init(svc->loop, &all->timer);
	all->timer.data = all;
	svc->declared = all;
}
