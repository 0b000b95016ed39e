/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/agent.h"

#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/config/times.h"
#include "common/array.h"
#include "common/cleanup.h"

enum {
	CLOCK_LOOK_S = 30, /* somebody may set the wall clock */
	UNABLE_LOOK_MS = 250,
	/* After a power failure the configuration shows copies as ready until they are evicted. */
	DOUBT_MS = TIME_JOB_LEASE_MS + TIME_JOB_MARGIN_MS + 1000,
};

struct vacancy {
	struct copy_id id; /* with the last run */
	uint64_t since_ms;
};

struct step {
	struct agent *a;
	const struct agent_input *in;
	struct agent_output *out;
	const struct config *c;
	const struct config_node *self;
	bool is_settled; /* the configuration has the stamp of the last report */
	bool has_lease;
};

static void wake_at(struct step *s, uint64_t ms)
{
	s->out->wake_ms = MIN(s->out->wake_ms, ms);
}

static void report(struct step *s, struct copy_id id, enum copy_news what,
		   struct wire_copy_report r)
{
	r.job = id.job;
	r.index = id.index;
	r.run = id.run;
	r.what = (uint8_t)what;
	r.addresses = r.addresses ?: "";
	r.reason = r.reason ?: "";
	/* The rest follows with the next report. */
	if (s->out->reports.len < CONFIG_JOBS_COMMAND_MAX / 2)
		wire_put_copy_report(&s->out->reports, &r);
}

/* NULL unless this node is a holder of that run. */
static const struct config_copy *held_copy(const struct step *s, struct copy_id id)
{
	const struct config_copy *copy = config_copy_by_id(s->c, id);

	return copy && copy->run == id.run && config_copy_is_held(copy, s->a->node) ? copy : NULL;
}

/* ---- the runs that this node has ---- */

/* The copy would stay suspended until that node returns, and keep the job from starting again. */
static bool has_lost_source(const struct step *s, const struct stay *stay)
{
	const struct config_node *source = config_node_by_id(s->c, stay->source);

	return stay->source && (!source || source->state != NODE_UP) &&
	       !config_copy_is_held(config_copy_by_id(s->c, stay->id), stay->source);
}

static enum stay_verdict judge_arrival(struct step *s, const struct stay *stay)
{
	if (!config_copy_may_join(s->c, stay->id, s->a->node) || has_lost_source(s, stay))
		return STAY_DISCARD;
	if (s->has_lease && !held_copy(s, stay->id))
		report(s, stay->id, COPY_NEWS_JOIN, (struct wire_copy_report){ 0 });
	return s->has_lease && held_copy(s, stay->id) ? STAY_ADMIT : STAY_KEEP;
}

static void report_running(struct step *s, const struct stay *stay, const struct config_copy *copy)
{
	const uint8_t state = stay->is_ready || copy->state == COPY_READY ? COPY_READY :
									    COPY_RUNNING;

	if (copy->state != state || copy->node != s->a->node || copy->cpid != stay->cpid ||
	    copy->is_failing != stay->is_failing)
		report(s, stay->id, COPY_NEWS_RUNS,
		       (struct wire_copy_report){ .state = state,
						  .cpid = stay->cpid,
						  .addresses = stay->addresses,
						  .is_failing = stay->is_failing });
}

static enum stay_verdict judge_run(struct step *s, struct stay *stay)
{
	const struct config_job *job = config_job_by_id(s->c, stay->id.job);
	const struct config_copy *copy = held_copy(s, stay->id);
	const uint32_t index = stay->id.index;

	if (!copy || !config_copy_is_active(copy))
		return STAY_DISCARD;
	if (stay->state == STAY_RUNNING)
		report_running(s, stay, copy);
	if (copy_must_stop(s->c, job, index))
		return STAY_STOP;
	if (stay->state != STAY_RUNNING || !copy_must_leave(s->c, job, index, s->self))
		return STAY_KEEP;
	stay->target = copy_best_node(s->c, job, index, s->a->node);
	/* A drain does not take the last copy of a service away. */
	if (!stay->target && s->self->use == NODE_DRAINED &&
	    !copy_has_stand_in(s->c, job, s->a->node))
		return STAY_KEEP;
	return STAY_MOVE;
}

static enum stay_verdict judge_end(struct step *s, const struct stay *stay)
{
	const struct config_copy *copy = held_copy(s, stay->id);

	if (!copy || !config_copy_is_active(copy))
		return STAY_DISCARD;
	report(s, stay->id, COPY_NEWS_END,
	       (struct wire_copy_report){ .state = (uint8_t)stay->end.state,
					  .cause = (uint8_t)stay->end.cause,
					  .was_stable = stay->end.was_stable,
					  .reason = stay->end.reason });
	return STAY_KEEP;
}

static int compare_ids(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct copy_id));
}

/* Releases each copy of which the node has nothing. */
static void release_unused(struct step *s, struct copy_id *used, size_t nr_used)
{
	qsort(used, nr_used, sizeof(*used), compare_ids);
	for (const struct config_job *job = s->c->jobs; job < s->c->jobs + s->c->nr_jobs; job++) {
		for (uint32_t i = 0; i < job->nr_copies; i++) {
			const struct copy_id id = { job->id, i, job->copies[i].run };

			if (config_copy_is_held(&job->copies[i], s->a->node) &&
			    !bsearch(&id, used, nr_used, sizeof(*used), compare_ids))
				report(s, id, COPY_NEWS_RELEASE, (struct wire_copy_report){ 0 });
		}
	}
}

static bool has_processes(const struct step *s, struct copy_id id)
{
	const struct stay *stay;

	DL_FOREACH(s->in->stays, stay)
		if (copy_id_equals(stay->id, id) && stay->state != STAY_ENDED)
			return true;
	return false;
}

static void judge_stays(struct step *s)
{
	_cleanup_free_ struct copy_id *used = NULL;
	size_t nr_used = 0, nr_stays;
	struct stay *stay;

	DL_COUNT(s->in->stays, stay, nr_stays);
	used = calloc(nr_stays + AGENT_CLAIMS_MAX, sizeof(*used));
	if (!used) {
		wake_at(s, s->in->now_ms + AGENT_RETRY_MS);
		return;
	}
	DL_FOREACH(s->in->stays, stay) {
		if (stay->state == STAY_ARRIVING)
			stay->verdict = judge_arrival(s, stay);
		else if (stay->state == STAY_ENDED && !has_processes(s, stay->id))
			stay->verdict = judge_end(s, stay);
		else if (stay->state == STAY_STARTING || stay->state == STAY_RUNNING)
			stay->verdict = judge_run(s, stay);
		if (stay->state != STAY_ENDED || stay->verdict != STAY_DISCARD)
			used[nr_used++] = stay->id;
	}
	for (size_t i = 0; i < s->out->nr_starts; i++)
		used[nr_used++] = s->out->starts[i];
	release_unused(s, used, nr_used);
}

/* ---- new runs ---- */

static void start_claimed(struct step *s)
{
	for (size_t i = 0; i < s->a->nr_claims; i++) {
		const struct config_copy *copy = held_copy(s, s->a->claims[i]);

		/* Another node may have won, and the run may be on its way here. */
		if (copy && copy->state == COPY_STARTING && copy->node == s->a->node &&
		    s->has_lease)
			s->out->starts[s->out->nr_starts++] = s->a->claims[i];
	}
	s->a->nr_claims = 0;
}

/* When the node is next in line for the copy. It is the placer's last one. */
static uint64_t turn_of(const struct step *s, const struct config_job *job, const struct vacancy *v,
			uint32_t rank)
{
	const struct config_copy *copy = &job->copies[v->id.index];
	uint64_t from_ms = v->since_ms + copy_delay_ms(job, copy);

	if (*job->def->after && copy->state == COPY_LOST && s->has_lease)
		from_ms = MAX(from_ms, s->a->leased_ms + DOUBT_MS);
	return from_ms + (uint64_t)rank * AGENT_TURN_MS;
}

static void claim(struct step *s, struct copy_id id)
{
	const struct config_job *job = config_job_by_id(s->c, id.job);
	const struct config_copy *copy = &job->copies[id.index];
	const uint64_t now_s = schedule_now(job->def, s->in->wall);
	struct wire_copy_report r = { 0 };

	if (config_job_is_scheduled(job->def) && now_s >= schedule_next(job, copy, s->in->wall))
		r.occurrence = schedule_occurrence(job, copy, now_s);
	id.run++;
	report(s, id, COPY_NEWS_CLAIM, r);
	s->a->claims[s->a->nr_claims++] = id;
}

static void wait_for_schedule(struct step *s, const struct config_job *job, uint32_t index)
{
	const uint64_t left_s = schedule_next(job, &job->copies[index], s->in->wall) -
				schedule_now(job->def, s->in->wall);

	/* The wall clock has whole seconds. */
	wake_at(s, s->in->now_ms + (left_s > 1 ? MIN(left_s - 1, CLOCK_LOOK_S) * 1000 : 100));
}

static bool is_before(struct copy_id a, struct copy_id b)
{
	return a.job != b.job ? a.job < b.job : a.index < b.index;
}

/* Returns false without memory. */
static bool find_vacancies(struct step *s)
{
	struct agent *a = s->a;
	struct vacancy *found = NULL;
	size_t nr = 0, old = 0;

	for (const struct config_job *job = s->c->jobs; job < s->c->jobs + s->c->nr_jobs; job++) {
		for (uint32_t i = 0; i < job->def->count; i++) {
			const enum copy_need need = copy_need(s->c, job, i, s->in->wall);
			struct vacancy v = { { job->id, i, job->copies[i].run }, s->in->now_ms };

			if (need == COPY_NEED_TIME)
				wait_for_schedule(s, job, i);
			if (need != COPY_NEED_NODE)
				continue;
			while (old < a->nr_vacancies && is_before(a->vacancies[old].id, v.id))
				old++;
			if (old < a->nr_vacancies && copy_id_equals(a->vacancies[old].id, v.id))
				v = a->vacancies[old];
			if (ARRAY_ADD(found, nr, v)) {
				free(found);
				return false;
			}
		}
	}
	free(a->vacancies);
	a->vacancies = found;
	a->nr_vacancies = nr;
	return true;
}

struct choice {
	struct copy_id v[AGENT_CLAIMS_MAX];
	size_t nr;
};

/* The copies of slower nodes come after its own. False: it is not in line for any copy. */
static bool choose(struct step *s, struct copy_placer *placer, struct choice *ret_choice)
{
	struct choice own = { 0 }, others = { 0 };
	bool is_in_line = false;

	for (size_t i = 0; i < s->a->nr_vacancies && own.nr < AGENT_CLAIMS_MAX; i++) {
		const struct vacancy *v = &s->a->vacancies[i];
		const struct config_job *job = config_job_by_id(s->c, v->id.job);
		struct choice *list;
		uint64_t turn_ms;
		uint32_t rank;

		copy_place(placer, job, v->id.index, 0);
		rank = copy_placer_rank(placer, s->self);
		if (rank == UINT32_MAX)
			continue;
		turn_ms = turn_of(s, job, v, rank);
		is_in_line |= !rank || s->in->now_ms >= turn_ms;
		list = rank ? &others : &own;
		if (s->in->now_ms < turn_ms)
			wake_at(s, turn_ms);
		else if (list->nr < AGENT_CLAIMS_MAX)
			list->v[list->nr++] = v->id;
	}
	*ret_choice = own.nr ? own : others;
	return is_in_line;
}

/* Returns true if it would claim a copy. It does so only when it is settled. */
static bool claim_vacancies(struct step *s)
{
	struct copy_placer placer;
	struct choice choice;
	bool is_in_line;

	if (!find_vacancies(s) || copy_placer_init(&placer, s->c)) {
		wake_at(s, s->in->now_ms + AGENT_RETRY_MS);
		return false;
	}
	is_in_line = choose(s, &placer, &choice);
	copy_placer_release(&placer);
	if (is_in_line && !s->in->can_start)
		wake_at(s, s->in->now_ms + UNABLE_LOOK_MS);
	if (!is_in_line || !s->in->can_start)
		return false;
	s->out->wants_lease = true;
	for (size_t i = 0; s->is_settled && s->has_lease && i < choice.nr; i++)
		claim(s, choice.v[i]);
	return true;
}

/* ---- the step ---- */

static void propose(struct step *s)
{
	/* With a new stamp, a node whose reports are slow would never see its last one. */
	if (!s->a->stamp || s->a->expected != s->self->job_stamp)
		s->a->stamp = s->in->random;
	s->a->expected = s->self->job_stamp;
	s->a->sent_ms = s->in->now_ms;
	s->out->report = (struct cmd_jobs_report){ s->a->node, s->self->job_stamp, s->a->stamp,
						   s->in->wall.utc_s,
						   wire_blob_of(&s->out->reports) };
	wake_at(s, s->in->now_ms + AGENT_RETRY_MS);
}

/* An empty report finds out what has become of the earlier ones. */
static void settle(struct step *s)
{
	const uint64_t retry_ms = s->a->sent_ms + AGENT_RETRY_MS;
	const bool would_claim = claim_vacancies(s);

	if (s->a->stamp && s->in->now_ms < retry_ms)
		wake_at(s, retry_ms);
	else if (would_claim || s->a->stamp || s->in->stays || s->self->nr_copies)
		propose(s);
}

void agent_step(struct agent *a, const struct agent_input *in, struct agent_output *out)
{
	struct step s = { a, in, out, in->config, config_node_by_id(in->config, a->node) };
	struct stay *stay;

	*out = (struct agent_output){ .wake_ms = UINT64_MAX };
	DL_FOREACH(in->stays, stay) {
		stay->verdict = STAY_KEEP;
		out->wants_lease |= stay->state == STAY_ARRIVING;
	}
	if (!s.self || !s.c->last_job_id)
		return;
	s.is_settled = a->stamp && s.self->job_stamp == a->stamp;
	s.has_lease = in->lease_epoch == config_job_epoch(s.self);
	if (!s.has_lease || !a->leased_ms)
		a->leased_ms = s.has_lease ? in->now_ms : 0;
	if (!s.is_settled) {
		settle(&s);
		return;
	}
	start_claimed(&s);
	judge_stays(&s);
	claim_vacancies(&s);
	if (out->reports.len || out->reports.err)
		propose(&s);
}

void agent_release(struct agent *a)
{
	free(a->vacancies);
}
