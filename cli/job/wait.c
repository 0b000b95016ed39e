/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/wait.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/escape.h"

enum { QUIET_MS = 2000, PAUSE_MIN_MS = 30, PAUSE_MAX_MS = 500 };
/* Without a check, only its survival shows that a command has found its files and its port. */
enum { UNCHECKED_MS = 2000 };
enum progress { REACHED, UNDER_WAY, MISSED };

static enum progress progress_of(const struct config *c, const struct config_job *job,
				 enum job_goal goal)
{
	const struct wall_clock now = wall_clock_now();
	enum progress worst = REACHED;

	for (uint32_t i = 0; i < job->nr_copies; i++) {
		const struct config_copy *copy = &job->copies[i];
		const bool is_current = copy->generation == job->generation;
		const bool is_wanted = config_copy_is_wanted(job, i);

		if (config_copy_is_held(copy, 0) && (!is_wanted || !is_current))
			worst = UNDER_WAY;
		if (is_wanted && is_current && copy->state == COPY_FAILED &&
		    (goal != GOAL_ENDED || i + 1 < job->def->count))
			return MISSED;
		if (goal == GOAL_ENDED || !is_wanted)
			continue;
		if (job_copy_summary(c, job, i, now).phase > PHASE_RUNNING ||
		    (config_copy_is_active(copy) &&
		     (config_job_is_scheduled(job->def) || !config_job_allows(job, copy->node))))
			worst = UNDER_WAY;
	}
	return worst;
}

/* The first job that has not reached the goal, or NULL. */
static const struct config_job *find_late(const struct config *c, const uint32_t *ids, size_t nr,
					  enum job_goal goal, size_t *ret_nr_late, bool *ret_missed)
{
	const struct config_job *late = NULL;

	*ret_nr_late = 0;
	*ret_missed = false;
	for (size_t i = 0; i < nr && !*ret_missed; i++) {
		const struct config_job *job = config_job_by_id(c, ids[i]);
		const enum progress progress = job ? progress_of(c, job, goal) : REACHED;

		*ret_nr_late += progress != REACHED;
		*ret_missed = progress == MISSED;
		late = *ret_missed || (!late && progress != REACHED) ? job : late;
	}
	return late;
}

static bool runs_unchecked(const struct config *c, const uint32_t *ids, size_t nr)
{
	for (size_t i = 0; i < nr; i++) {
		const struct config_job *job = config_job_by_id(c, ids[i]);

		if (job && job_summary(c, job, wall_clock_now()).nr_running && !job_has_check(job))
			return true;
	}
	return false;
}

static void describe(const struct config *c, const struct config_job *job, size_t nr_late,
		     char *ret_text, size_t size)
{
	const struct job_summary s = job_summary(c, job, wall_clock_now());
	char others[48] = "";

	if (nr_late > 1)
		snprintf(others, sizeof(others), " (and %zu more jobs)", nr_late - 1);
	snprintf(ret_text, size, "%s is %s%s%s%s", JOB_LABEL(job), job_phase_name(s.phase),
		 *s.why ? ": " : "", s.why, others);
}

bool job_wait(struct view *v, const uint32_t *ids, size_t nr, enum job_goal goal, uint64_t limit_s)
{
	const uint64_t start_ms = monotonic_ms();
	uint64_t reached_ms = UINT64_MAX;
	char text[JOB_WHY_MAX + 200], shown[sizeof(text)] = "";

	do {
		const uint64_t waited_ms = monotonic_ms() - start_ms;
		const bool is_over = waited_ms >= 1000 * limit_s;
		size_t nr_late;
		bool has_missed;
		const struct config_job *late = find_late(v->config, ids, nr, goal, &nr_late,
							  &has_missed);

		reached_ms = late ? UINT64_MAX : MIN(reached_ms, waited_ms);
		if (!late && (goal != GOAL_READY || waited_ms >= reached_ms + UNCHECKED_MS ||
			      !runs_unchecked(v->config, ids, nr)))
			return true;
		if (!late) {
			usleep(1000 * UNCHECKED_MS / 10);
			continue;
		}
		describe(v->config, late, nr_late, text, sizeof(text));
		if (has_missed) {
			print_error("cfs job: %s; see cfs job logs %s\n", text, JOB_LABEL(late));
			return goal == GOAL_GLANCE;
		}
		if (is_over && goal != GOAL_GLANCE)
			print_error("cfs job: the change is made, but after %" PRIu64 " s %s\n",
				    limit_s, text);
		else if ((is_over || waited_ms >= QUIET_MS) && strcmp(text, shown) != 0)
			print_error("cfs job: %s\n",
				    (const char *)memcpy(shown, text, sizeof(text)));
		if (is_over)
			return goal == GOAL_GLANCE;
		usleep(1000 * (unsigned)MIN(PAUSE_MIN_MS + waited_ms / 10, PAUSE_MAX_MS));
	} while (view_load(v));
	return goal == GOAL_GLANCE;
}
