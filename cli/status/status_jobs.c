/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs status says about declared jobs: how many there are, and which of root's are down. */
#include <stdio.h>

#include "cli/lib/json.h"
#include "cli/status/status.h"
#include "common/escape.h"

bool status_job_is_problem(const struct status *s, size_t job)
{
	return s->config->jobs[job].owner == 0 && s->jobs[job].is_down;
}

json_t *status_job_remedy(const char *name, enum job_phase phase)
{
	switch (phase) {
	case PHASE_FAILED:
		return json_sprintf("Read cfs job logs %s, and then run cfs job start %s as root.",
				    name, name);
	case PHASE_LOST:
		return json_string("Wait: CFS acts on it when the job's lease has ended.");
	case PHASE_WAITING:
		return json_sprintf("Provide what it waits for, or change it with cfs job set %s "
				    "as root.",
				    name);
	case PHASE_SCHEDULED:
		return json_sprintf(
			"Read cfs job logs %s as root, and remove the cause before the next run.",
			name);
	default:
		return json_sprintf("If that lasts, read cfs job logs %s as root.", name);
	}
}

static json_t *down_json(const struct config_job *job, const struct job_summary *sum)
{
	return json_pack("{s:s, s:s, s:I, s:I, s:s?, s:o}", "name", job->name, "state",
			 job_phase_name(sum->phase), "running", (json_int_t)sum->nr_running,
			 "wanted", (json_int_t)sum->nr_wanted, "reason",
			 *sum->why ? ESCAPED_PATH(sum->why) : NULL, "remedy",
			 status_job_remedy(job->name, sum->phase));
}

json_t *status_jobs_json(const struct status *s)
{
	json_auto_t *states = json_object(), *down = json_array();
	json_int_t nr_down_of_users = 0;

	if (!s->jobs)
		return json_null();
	for (enum job_phase phase = 0; phase <= PHASE_FAILED; phase++) {
		json_int_t nr = 0;

		for (size_t i = 0; i < s->config->nr_jobs; i++)
			nr += s->jobs[i].phase == phase;
		if (nr)
			json_object_set_new(states, job_phase_name(phase), json_integer(nr));
	}
	for (size_t i = 0; i < s->config->nr_jobs; i++) {
		if (status_job_is_problem(s, i))
			json_array_append_new(down, down_json(&s->config->jobs[i], &s->jobs[i]));
		else
			nr_down_of_users += s->jobs[i].is_down;
	}
	return json_pack("{s:I, s:O, s:O, s:I}", "count", (json_int_t)s->config->nr_jobs, "states",
			 states, "down", down, "down_of_users", nr_down_of_users);
}

static void print_down(const json_t *job)
{
	const char *reason = field_text(job, "reason");

	printf("JOB %s: %s (%s", field_integer(job, "running") ? "DEGRADED" : "DOWN",
	       field_text(job, "name"), field_text(job, "state"));
	if (field_integer(job, "wanted") > 1)
		printf(", %lld of %lld copies run", field_integer(job, "running"),
		       field_integer(job, "wanted"));
	printf(")%s%s. %s\n", *reason ? ": " : "", reason, field_text(job, "remedy"));
}

void status_print_jobs(const struct status *s, size_t max_shown)
{
	json_auto_t *jobs = status_jobs_json(s);
	const json_t *down = json_object_get(jobs, "down");
	const char *state, *separator = ":";
	json_t *count;

	if (!field_integer(jobs, "count"))
		return;
	printf("\ndeclared jobs");
	json_object_foreach(json_object_get(jobs, "states"), state, count) {
		printf("%s %lld %s", separator, json_integer_value(count), state);
		separator = ",";
	}
	if (field_integer(jobs, "down_of_users"))
		printf("; of ordinary users' jobs, %lld down",
		       field_integer(jobs, "down_of_users"));
	putchar('\n');
	for (size_t i = 0; i < json_array_size(down) && i < max_shown; i++)
		print_down(json_array_get(down, i));
	if (json_array_size(down) > max_shown)
		printf("and %zu more: see cfs job list\n", json_array_size(down) - max_shown);
}
