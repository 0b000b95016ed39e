/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Declared jobs leave a drained node by themselves. The drain waits for that, and reports it. */
#include <stdio.h>

#include "cli/fs/drain.h"
#include "cli/fs/fs.h"
#include "cli/lib/job_state.h"
#include "cli/lib/lookup.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "migrate/declared/unit.h"

enum {
	REMIND_MS = 10000,
	/* For a run that only a move can take away, and for one that has left to become ready. */
	PATIENCE_MS = 120000,
};

struct leaver {
	struct copy_id id;
	char name[JOB_USER_MAX + CONFIG_NAME_MAX + 16];
	bool is_done;
};

static size_t find_leavers(const struct drain *d, struct leaver **ret_leavers)
{
	const struct config *c = d->cli->config;
	char user[JOB_USER_MAX], copy[16] = "";
	size_t nr = 0;

	for (const struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++) {
		for (uint32_t i = 0; i < job->nr_copies; i++) {
			struct leaver l = { { job->id, i, job->copies[i].run } };

			if (!config_copy_is_held(&job->copies[i], d->node.id))
				continue;
			snprintf(copy, sizeof(copy), " (copy %u)", i + 1);
			snprintf(l.name, sizeof(l.name), "%s%s%s%s",
				 job->owner ? job_user_name(job->owner, user) : "",
				 job->owner ? "/" : "", job->name, job->nr_copies > 1 ? copy : "");
			if (ARRAY_ADD(*ret_leavers, nr, l))
				abort();
		}
	}
	return nr;
}

static void conclude(struct drain *d, struct leaver *l, const char *state, uint32_t node,
		     const char *words, const char *detail)
{
	l->is_done = true;
	d->nr_declared_left += !strcmp(state, "stays");
	printf("  the job %s %s%s\n", l->name, words, detail);
	fflush(stdout);
	json_array_append_new(d->declared,
			      json_pack("{ss ss ss?}", "name", l->name, "state", state, "node",
					node ? fs_node_name(d->cli, node) : NULL));
}

static bool is_container(const struct config_job *job)
{
	_cleanup_unit_ struct unit u = { 0 };

	return unit_parse_job(&u, job, NULL) && unit_is_container(&u);
}

static void judge_present(struct drain *d, struct leaver *l, const struct config_job *job,
			  bool is_late)
{
	const struct config *c = d->cli->config;
	const struct config_copy *copy = &job->copies[l->id.index];
	const bool runs_here = copy->node == d->node.id && config_copy_is_wanted(job, l->id.index);

	if (runs_here && !copy_best_node(c, job, l->id.index, d->node.id) &&
	    !copy_has_stand_in(c, job, d->node.id))
		conclude(d, l, "stays", d->node.id, "stays: no other node can take it", "");
	else if (d->is_dry && is_container(job) && copy_may_restart(job))
		conclude(d, l, "movable", 0, "would be restarted on another node", "");
	else if (d->is_dry)
		conclude(d, l, "movable", 0, "would leave", "");
	else if (drain_is_overdue(d) || (is_late && !copy_may_restart(job)))
		conclude(d, l, "stays", d->node.id, "has not left yet: see cfs job logs", "");
}

static void judge(struct drain *d, struct leaver *l, bool is_late)
{
	const struct config *c = d->cli->config;
	const struct config_job *job = config_job_by_id(c, l->id.job);
	const struct config_copy *copy = config_copy_by_id(c, l->id);
	struct job_summary s;

	if (copy && config_copy_is_held(copy, d->node.id)) {
		judge_present(d, l, job, is_late);
		return;
	}
	s = copy ? job_copy_summary(c, job, l->id.index, wall_clock_now()) :
		   (struct job_summary){ PHASE_STOPPED };
	if (s.phase == PHASE_RUNNING && copy->run == l->id.run)
		conclude(d, l, "moved", copy->node, "continues on ",
			 fs_node_name(d->cli, copy->node));
	else if (s.phase == PHASE_RUNNING)
		conclude(d, l, "restarted", copy->node, "was restarted on ",
			 fs_node_name(d->cli, copy->node));
	else if (s.phase != PHASE_STARTING || is_late || drain_is_overdue(d))
		conclude(d, l, "ended", 0,
			 *s.why ? "has left, and does not run now: " : "has ended", s.why);
}

void drain_declared_jobs(struct drain *d, bool waits)
{
	_cleanup_free_ struct leaver *leavers = NULL;
	const size_t nr = find_leavers(d, &leavers);
	const uint64_t start_ms = monotonic_ms();
	uint64_t remind_ms = start_ms + REMIND_MS;

	if (nr && waits)
		printf("%s: its declared jobs (%zu):\n", d->node.name, nr);
	else if (nr)
		printf("%s: its declared jobs (%zu) leave it if another node can take them\n",
		       d->node.name, nr);
	while (waits && nr) {
		const struct leaver *pending = NULL;

		for (struct leaver *l = leavers; l < leavers + nr; l++) {
			if (!l->is_done)
				judge(d, l, monotonic_ms() >= start_ms + PATIENCE_MS);
			pending = l->is_done ? pending : l;
		}
		if (!pending)
			break;
		if (monotonic_ms() >= remind_ms) {
			printf("  waiting for the job %s\n", pending->name);
			fflush(stdout);
			remind_ms += REMIND_MS;
		}
		fs_pause();
		fs_refresh(d->cli);
	}
}
