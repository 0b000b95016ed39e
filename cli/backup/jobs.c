/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/jobs.h"

#include <errno.h>
#include <stdlib.h>

#include "cli/job/view.h"
#include "cli/lib/ask.h"
#include "cluster/client/primary_link.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "fs/stream/calls.h"
#include "migrate/declared/node_list.h"
#include "migrate/declared/schedule.h"
#include "wire/errors.h"

/* Its work is in the restored files, so it must not run once more. */
static bool has_ended(const struct config_job *job)
{
	for (const struct config_copy *c = job->copies; c < job->copies + job->def->count; c++)
		if (c->generation != job->generation ||
		    !((c->state == COPY_FINISHED && job->def->restart != JOB_RESTART_ALWAYS) ||
		      (c->state == COPY_FAILED && job->def->restart == JOB_RESTART_NEVER)))
			return false;
	return !config_job_is_scheduled(job->def);
}

/*
 * A node that C lacks gets an id that no node can have. It then counts as removed, and a machine
 * that joins with its name takes its place (node_list.h).
 */
static void map_nodes(const struct config *c, const struct config_job *job, const struct unit *u,
		      struct wire_u32s *ids)
{
	uint32_t i = 0;

	WORDS_FOREACH(name, &u->values[UNIT_NODES])
	{
		const struct config_node *node = config_node_by_name(c, name);

		if (!node)
			print_error("cfs backup: warning: the job %s names the node %s, which this "
				    "cluster lacks: add it, or run cfs job set --nodes\n",
				    JOB_LABEL(job), name);
		ids->v[i] = node ? node->id : UINT32_MAX - i;
		i++;
	}
}

static int declare(const struct cli_node *n, const struct config *old, const struct config_job *job)
{
	struct wire_job_change change = { job->owner, job->name, .wish = job->wish };
	struct wire_job_definition def = *job->def;
	_cleanup_unit_ struct unit u = { 0 };
	REPLY_SCOPE(text);
	REPLY_SCOPE(definition);
	REPLY_SCOPE(changes);

	if (!unit_parse_job(&u, job, NULL))
		return -EPROTONOSUPPORT;
	node_list_renew(old, job, &u, &def.nodes);
	map_nodes(n->config, job, &u, &def.nodes);
	unit_format(&u, &text);
	def.unit = wire_blob_of(&text);
	wire_put_job_definition(&definition, &def);
	change.definition = wire_blob_of(&definition);
	if (config_job_is_scheduled(&def))
		change.schedule_from = schedule_now(&def, wall_clock_now());
	else
		change.restarts = true;
	if (job->wish == JOB_WISH_RUN && has_ended(job)) {
		change.wish = JOB_WISH_STOP;
		printf("The job %s had ended, so it is restored as stopped.\n", JOB_LABEL(job));
	}
	wire_put_job_change(&changes, &change);
	if (text.err || definition.err || changes.err)
		return -ENOMEM;
	return cli_order(n, CMD_jobs_change,
			 &(struct cmd_jobs_change){ primary_link_random() | 1,
						    wire_blob_of(&changes) });
}

/* A job does not wait for one that is not declared yet. */
static bool must_wait(const struct config *old, const struct config_job *job, const bool *is_done)
{
	for (size_t i = 0; *job->def->after && i < old->nr_jobs; i++)
		if (!is_done[i] && old->jobs[i].owner == job->owner &&
		    job_names_have(job->def->after, old->jobs[i].name))
			return true;
	return false;
}

bool jobs_restore(const struct cli_node *n, const struct config *old)
{
	_cleanup_free_ bool *is_done = calloc(old->nr_jobs + 1, sizeof(*is_done));
	bool is_good = true, has_advanced = true;

	if (!is_done)
		abort();
	for (size_t i = 0; i < old->nr_jobs; i++)
		is_done[i] = old->jobs[i].wish == JOB_WISH_REMOVE ||
			     config_job_by_name(n->config, old->jobs[i].owner, old->jobs[i].name);
	while (has_advanced) {
		has_advanced = false;
		for (size_t i = 0; i < old->nr_jobs; i++) {
			const struct config_job *job = &old->jobs[i];
			int r;

			if (is_done[i] || must_wait(old, job, is_done))
				continue;
			r = declare(n, old, job);
			if (r < 0)
				print_error("cfs backup: the job %s could not be restored: %s\n",
					    JOB_LABEL(job), wire_error_text(r));
			is_good &= r >= 0;
			is_done[i] = has_advanced = true;
		}
	}
	return is_good;
}
