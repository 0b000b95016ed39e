/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/job_state.h"

#include <pwd.h>
#include <stdio.h>
#include <time.h>

#include "cli/lib/lookup.h"
#include "cli/lib/units.h"
#include "common/escape.h"
#include "migrate/declared/unit.h"

enum { AHEAD_S = 86400 }; /* more than time zones explain */

struct subject {
	const struct config *c;
	const struct config_job *job;
	uint32_t index;
	const struct config_copy *copy;
	const char *node;
	struct job_summary *out;
};

const char *job_phase_name(enum job_phase phase)
{
	static const char *const names[] = { "stopped",	   "finished", "scheduled", "running",
					     "stopping",   "starting", "waiting",   "lost",
					     "restarting", "failed" };

	return names[phase];
}

const char *job_user_name(uint32_t uid, char ret_name[JOB_USER_MAX])
{
	const struct passwd *user = getpwuid(uid);

	if (user)
		format_line(ret_name, JOB_USER_MAX, "%s", user->pw_name);
	else
		snprintf(ret_name, JOB_USER_MAX, "%u", uid);
	return ret_name;
}

static bool has_runner(const struct config_job *job)
{
	_cleanup_unit_ struct unit unit = { 0 };

	return unit_parse_job(&unit, job, NULL) && unit_has_runner(&unit) &&
	       !unit_is_oneshot(&unit);
}

bool job_has_check(const struct config_job *job)
{
	_cleanup_unit_ struct unit unit = { 0 };

	return unit_parse_job(&unit, job, NULL) && unit_text(&unit, UNIT_CHECK);
}

/* Adds a clause to the reason. */
__attribute__((format(printf, 3, 4))) static void say(const struct subject *s, enum job_phase phase,
						      const char *fmt, ...)
{
	char *why = s->out->why;
	size_t len = strlen(why);
	va_list ap;

	s->out->phase = phase;
	if (len && len < JOB_WHY_MAX - 3)
		len = (size_t)(stpcpy(why + len, "; ") - why);
	va_start(ap, fmt);
	vformat_line(why + len, JOB_WHY_MAX - len, fmt, ap);
	va_end(ap);
}

static bool has_holder_up(const struct subject *s)
{
	for (size_t i = 0; i < COPY_HOLDERS_MAX; i++)
		if (node_is_up(s->c, s->copy->holders[i]))
			return true;
	return false;
}

static void describe_held(const struct subject *s)
{
	const struct config_copy *copy = s->copy;
	const struct config_fs *fs = copy_unserved_fs(s->c);

	if (!has_holder_up(s)) {
		say(s, PHASE_LOST, "%s is down, and the job's lease there ends within seconds",
		    s->node);
	} else if (!config_copy_is_active(copy) || copy_must_stop(s->c, s->job, s->index)) {
		s->out->phase = PHASE_STOPPING;
	} else if (!config_copy_is_held(copy, copy->node) || !node_is_up(s->c, copy->node)) {
		say(s, PHASE_STARTING, "another node is taking it over from %s", s->node);
	} else if (copy->state == COPY_READY) {
		s->out->phase = PHASE_RUNNING;
		if (copy->is_failing)
			say(s, PHASE_RUNNING, "its check is failing on %s: see cfs job logs",
			    s->node);
	} else {
		s->out->phase = PHASE_STARTING;
		if (fs)
			say(s, PHASE_STARTING, "the filesystem %s has no server", fs->name);
		else if (copy->state == COPY_RUNNING)
			say(s, PHASE_STARTING,
			    job_has_check(s->job) ? "its check has not passed yet" :
			    has_runner(s->job)	  ? "it has not started yet: see cfs job logs" :
						    "it has not finished yet");
		if (copy->failures && *copy->reason)
			say(s, PHASE_STARTING, "last time %s", copy->reason);
	}
}

/* Returns whether the last run has failed. */
static bool describe_failure(const struct subject *s, enum job_phase phase)
{
	if (s->copy->generation != s->job->generation)
		return false;
	if (s->copy->state == COPY_FAILED)
		say(s, phase, "on %s %s", s->node, s->copy->reason);
	else if (s->copy->state == COPY_LOST)
		say(s, phase, "it was lost on %s", s->node);
	return s->copy->state == COPY_FAILED || s->copy->state == COPY_LOST;
}

static void describe_schedule(const struct subject *s, struct wall_clock now)
{
	const uint64_t next_s = schedule_next(s->job, s->copy, now),
		       now_s = schedule_now(s->job->def, now);
	char text[UNITS_LEN];

	s->out->is_down = describe_failure(s, PHASE_SCHEDULED);
	if (!now_s) {
		say(s, PHASE_SCHEDULED, "this node lacks its time zone: install tzdata");
	} else if (s->copy->occurrence > now_s + AHEAD_S) {
		s->out->is_down = true;
		say(s, PHASE_WAITING,
		    "its last run is dated in the future: correct the clock of %s, then stop and "
		    "start the job",
		    s->node);
	} else if (next_s == SCHEDULE_NEVER) {
		say(s, PHASE_FINISHED, "its calendar has no further time");
	} else {
		say(s, PHASE_SCHEDULED, "the next run is in %s", units_time(next_s - now_s, text));
	}
}

static void describe_no_node(const struct subject *s)
{
	const struct config_job *rival = NULL;

	for (const struct config_node *n = s->c->nodes; n < s->c->nodes + s->c->nr_nodes; n++)
		if (!rival && n->state == NODE_UP && n->use != NODE_DRAINED &&
		    config_job_allows(s->job, n->id))
			rival = config_copy_rival(s->c, s->job, s->index, n->id);
	if (rival == s->job)
		say(s, PHASE_WAITING, "each node that could take it has a copy already");
	else if (rival)
		say(s, PHASE_WAITING, "it must stay apart from %s, and no other node can take it",
		    rival->name);
	else
		say(s, PHASE_WAITING, "%s is up and not drained",
		    s->job->def->nodes.n ? "none of its nodes" : "no node");
}

static void describe_due(const struct subject *s)
{
	const uint32_t delay_ms = copy_delay_ms(s->job, s->copy);

	if (!copy_best_node(s->c, s->job, s->index, 0)) {
		describe_no_node(s);
	} else if (delay_ms) {
		if (!describe_failure(s, PHASE_RESTARTING))
			say(s, PHASE_RESTARTING, "on %s %s", s->node, s->copy->reason);
		say(s, PHASE_RESTARTING, "the restart follows after %u s", delay_ms / 1000);
	} else {
		describe_failure(s, PHASE_STARTING);
		say(s, PHASE_STARTING, "a node that has /cluster mounted is to start it");
	}
}

static void describe_idle(const struct subject *s, struct wall_clock now)
{
	const struct text awaited = copy_awaited_job(s->c, s->job);

	switch (copy_need(s->c, s->job, s->index, now)) {
	case COPY_NEED_NOTHING:
		if (!config_copy_is_wanted(s->job, s->index))
			s->out->phase = PHASE_STOPPED;
		else if (describe_failure(s, PHASE_FAILED))
			say(s, PHASE_FAILED, "it is set not to restart");
		else
			say(s, PHASE_FINISHED, "on %s %s", s->node, s->copy->reason);
		break;
	case COPY_NEED_TIME:
		describe_schedule(s, now);
		break;
	case COPY_NEED_FILES:
		say(s, PHASE_WAITING, "the filesystem %s has no server", s->c->fs[0].name);
		break;
	case COPY_NEED_JOB:
		say(s, PHASE_WAITING, "it starts after %.*s, which is not ready",
		    (int)text_len(awaited), awaited.p);
		break;
	case COPY_NEED_NODE:
		describe_due(s);
		break;
	}
}

/* A job with a schedule starts all the time, and a oneshot is starting until it has finished. */
static bool is_starting_normally(const struct subject *s)
{
	_cleanup_unit_ struct unit unit = { 0 };

	if (config_job_is_scheduled(s->job->def))
		return s->out->phase <= PHASE_STARTING;
	return s->out->phase == PHASE_STARTING && s->copy->state == COPY_RUNNING &&
	       !s->copy->failures && unit_parse_job(&unit, s->job, NULL) && unit_is_oneshot(&unit);
}

struct job_summary job_copy_summary(const struct config *c, const struct config_job *job,
				    uint32_t index, struct wall_clock now)
{
	struct job_summary out = { .nr_wanted = config_copy_is_wanted(job, index) };
	const struct config_copy *copy = &job->copies[index];
	const struct subject s = {
		c, job, index, copy, node_name_or(c, copy->node, "a removed node"), &out
	};

	if (config_copy_is_held(copy, 0))
		describe_held(&s);
	else
		describe_idle(&s, now);
	out.nr_running = out.phase == PHASE_RUNNING;
	out.is_down |= out.nr_wanted && out.phase > PHASE_RUNNING && !is_starting_normally(&s);
	return out;
}

struct job_summary job_summary(const struct config *c, const struct config_job *job,
			       struct wall_clock now)
{
	struct job_summary all = job_copy_summary(c, job, 0, now);

	for (uint32_t i = 1; i < job->nr_copies; i++) {
		const struct job_summary one = job_copy_summary(c, job, i, now);

		all.nr_running += one.nr_running;
		all.nr_wanted += one.nr_wanted;
		all.is_down |= one.is_down;
		if (one.phase > all.phase || (one.phase == all.phase && !*all.why)) {
			all.phase = one.phase;
			memcpy(all.why, one.why, sizeof(all.why));
		}
	}
	return all;
}
