/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The commands that change declared jobs (commands.def). */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/config/config_address.h"
#include "cluster/config/config_apply.h"
#include "cluster/config/config_job.h"
#include "common/array.h"
#include "common/by_id.h"

/* ---- by users ---- */

static int set_definition(struct config_job *job, const struct wire_blob *bytes)
{
	char addresses[WIRE_STR_MAX + 1] = "";
	int r;

	if (job->def)
		snprintf(addresses, sizeof(addresses), "%s", job->def->addresses);
	r = job_definition_set(&job->def, bytes);
	while (!r && job->nr_copies < job->def->count)
		r = ARRAY_ADD(job->copies, job->nr_copies, (struct config_copy){ 0 });
	for (size_t i = 0; !r && i < job->nr_copies; i++)
		if (strcmp(addresses, job->def->addresses) != 0)
			job->copies[i].addresses[0] = 0;
	return r;
}

/* A job is started although its wish stays: the copies that have ended for good run again. */
static void wake_copies(struct config_job *job)
{
	for (struct config_copy *copy = job->copies; copy < job->copies + job->nr_copies; copy++)
		if (!config_copy_is_active(copy) && copy->state != COPY_NEW)
			copy->generation = job->generation - 1;
}

static int find_or_add(struct config *c, const struct wire_job_change *change,
		       struct config_job **ret_job)
{
	struct config_job *job = (struct config_job *)config_job_by_name(c, change->owner,
									 change->job_name);

	if (job && job->revision != change->expected)
		return change->expected ? -EAGAIN : -EEXIST;
	if (!job && change->expected)
		return -ENOENT;
	if (!job && (!job_name_is_good(change->job_name) || !change->definition.len))
		return -EINVAL;
	job = job ?: BY_ID_ADD(c->jobs, c->nr_jobs, ++c->last_job_id);
	if (!job)
		return -ENOMEM;
	job->owner = change->owner;
	snprintf(job->name, sizeof(job->name), "%s", change->job_name);
	*ret_job = job;
	return 0;
}

static int change_job(struct config *c, const struct wire_job_change *change, uint64_t revision)
{
	struct config_job *job = NULL;
	int r = change->wish > JOB_WISH_REMOVE ? -EINVAL : find_or_add(c, change, &job);

	if (!r && change->definition.len)
		r = set_definition(job, &change->definition);
	if (r)
		return r;
	job->revision = revision;
	job->wish = change->wish;
	/* The copies of a job with a schedule wait for it, unless they are told to run now. */
	for (size_t i = 0; change->schedule_from && i < job->nr_copies; i++) {
		job->copies[i].occurrence = change->schedule_from;
		job->copies[i].generation = job->generation;
	}
	if (change->restarts)
		job->generation++;
	else if (!change->definition.len && job->wish == JOB_WISH_RUN &&
		 !config_job_is_scheduled(job->def))
		wake_copies(job);
	return 0;
}

/* What the jobs of ordinary users take, and of everybody. */
static int check_room(const struct config *c)
{
	size_t copies[2] = { 0 }, bytes[2] = { 0 };

	for (const struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++) {
		for (size_t i = !job->owner; i < 2; i++) {
			copies[i] += job->nr_copies;
			bytes[i] += job_definition_bytes(job->def).len;
		}
	}
	return copies[0] > CONFIG_JOB_COPIES_MAX / 2 || bytes[0] > CONFIG_JOB_BYTES_MAX / 2 ||
			       copies[1] > CONFIG_JOB_COPIES_MAX ||
			       bytes[1] > CONFIG_JOB_BYTES_MAX ?
		       -EMLINK :
		       0;
}

static int check_owner(const struct config *c, uint32_t owner)
{
	size_t copies = 0;

	for (size_t i = 0; owner && i < c->nr_jobs; i++)
		if (c->jobs[i].owner == owner && c->jobs[i].wish != JOB_WISH_REMOVE)
			copies += c->jobs[i].def->count;
	return copies > CONFIG_USER_COPIES_MAX ? -EDQUOT : 0;
}

static int change_all(struct config *c, const struct cmd_jobs_change *cmd)
{
	struct wire_reader r = wire_reader_of(&cmd->changes);
	struct wire_job_change change;
	int e = 0;

	while (!e && r.p != r.end) {
		e = wire_get_job_change(&r, &change) ?: change_job(c, &change, cmd->revision);
		/* After each, so that a command cannot make a voter allocate much. */
		e = e ?: check_owner(c, change.owner) ?: check_room(c);
	}
	return e;
}

static bool was_applied(const struct config *c, uint64_t revision)
{
	for (size_t i = 0; i < c->nr_jobs; i++)
		if (c->jobs[i].revision == revision)
			return true;
	return false;
}

int apply_jobs_change(struct config *c, const struct cmd_jobs_change *cmd)
{
	struct config next = { .last_job_id = c->last_job_id };
	int r;

	if (c->level < CONFIG_JOB_LEVEL)
		return -EOPNOTSUPP;
	if (!cmd->revision)
		return -EINVAL;
	if (was_applied(c, cmd->revision))
		return 0;
	r = config_jobs_copy(&next, c) ?: change_all(&next, cmd);
	config_jobs_free(r ? &next : c);
	if (r)
		return r;
	c->jobs = next.jobs;
	c->nr_jobs = next.nr_jobs;
	c->last_job_id = next.last_job_id;
	config_jobs_prune(c);
	return 0;
}

/* ---- by the nodes ---- */

static void set_state(struct config_copy *copy, uint8_t state, uint64_t date)
{
	if (copy->state != state)
		copy->since = date;
	copy->state = state;
}

static void claim(const struct config_job *job, struct config_copy *copy,
		  const struct cmd_jobs_report *cmd, const struct wire_copy_report *report)
{
	if (copy->generation != job->generation)
		copy->failures = 0;
	else if (!report->occurrence)
		copy->restarts += copy->state == COPY_FAILED || copy->state == COPY_LOST ||
				  copy->cause == COPY_CAUSE_HOME_DOWN;
	copy->lost_with = copy->state == COPY_LOST ? copy->node : 0;
	copy->run = report->run;
	copy->generation = job->generation;
	copy->holders[0] = copy->node = cmd->node;
	copy->cpid = 0;
	copy->is_failing = 0;
	copy->occurrence = report->occurrence ?: copy->occurrence;
	set_state(copy, COPY_STARTING, cmd->date);
}

static void join(struct config_copy *copy, uint32_t node)
{
	for (size_t i = 0; i < COPY_HOLDERS_MAX && !config_copy_is_held(copy, node); i++)
		if (!copy->holders[i])
			copy->holders[i] = node;
}

static void note_running(const struct config_job *job, struct config_copy *copy,
			 const struct cmd_jobs_report *cmd, const struct wire_copy_report *report)
{
	copy->node = cmd->node;
	copy->cpid = report->cpid;
	copy->is_failing = report->is_failing;
	set_state(copy, report->state == COPY_READY ? COPY_READY : COPY_RUNNING, cmd->date);
	/* A run of an earlier generation may have the addresses of an earlier definition. */
	if (copy->generation == job->generation)
		snprintf(copy->addresses, sizeof(copy->addresses), "%s", report->addresses);
}

static void note_end(struct config_copy *copy, const struct cmd_jobs_report *cmd,
		     const struct wire_copy_report *report)
{
	copy->node = cmd->node;
	copy->failures = (report->was_stable ? 0 : copy->failures) +
			 (report->state != COPY_STOPPED);
	set_state(copy, report->state, cmd->date);
	copy->cause = report->cause;
	snprintf(copy->reason, sizeof(copy->reason), "%s", report->reason);
}

static void take_report(struct config *c, const struct cmd_jobs_report *cmd,
			const struct wire_copy_report *report)
{
	const struct copy_id id = { report->job, report->index, report->run };
	const struct config_job *job = config_job_by_id(c, id.job);
	struct config_copy *copy = (struct config_copy *)config_copy_by_id(c, id);

	if (!copy)
		return;
	if (report->what == COPY_NEWS_CLAIM && id.run == copy->run + 1 &&
	    !config_copy_is_held(copy, 0) && config_copy_is_wanted(job, id.index) &&
	    config_job_allows(job, cmd->node) && !config_copy_rival(c, job, id.index, cmd->node))
		claim(job, copy, cmd, report);
	if (report->what == COPY_NEWS_JOIN && config_copy_may_join(c, id, cmd->node))
		join(copy, cmd->node);
	if (id.run != copy->run || !config_copy_is_held(copy, cmd->node))
		return;
	if (report->what == COPY_NEWS_RUNS && config_copy_is_active(copy))
		note_running(job, copy, cmd, report);
	if (report->what == COPY_NEWS_END && config_copy_is_active(copy) &&
	    report->state >= COPY_FINISHED && report->state <= COPY_STOPPED)
		note_end(copy, cmd, report);
	if (report->what == COPY_NEWS_END || report->what == COPY_NEWS_RELEASE)
		config_copy_release(copy, cmd->node, cmd->date);
}

/* Before the first job, the configuration has no bytes for what these commands change. */
static int find_node(struct config *c, uint32_t id, struct config_node **ret_node)
{
	*ret_node = BY_ID_FIND(c->nodes, c->nr_nodes, id);
	return c->level < CONFIG_JOB_LEVEL ? -EOPNOTSUPP :
	       *ret_node && c->last_job_id ? 0 :
					     -ENOENT;
}

int apply_jobs_report(struct config *c, const struct cmd_jobs_report *cmd)
{
	struct wire_reader r = wire_reader_of(&cmd->reports);
	struct wire_copy_report report;
	struct config_node *n;
	const int e = find_node(c, cmd->node, &n);

	if (e || n->job_stamp == cmd->stamp)
		return e;
	if (n->job_stamp != cmd->expected)
		return -EAGAIN;
	n->job_stamp = cmd->stamp;
	while (r.p != r.end && !wire_get_copy_report(&r, &report))
		take_report(c, cmd, &report);
	config_jobs_prune(c);
	return 0;
}

/* ---- by the leader ---- */

static void release_addresses(struct config *c, uint32_t node)
{
	size_t nr_kept = 0;

	for (size_t i = 0; i < c->nr_claims; i++)
		if (c->claims[i].node != node || !copy_id_parse(c->claims[i].job).job)
			c->claims[nr_kept++] = c->claims[i];
	c->nr_claims = nr_kept;
}

int apply_jobs_evict(struct config *c, const struct cmd_jobs_evict *cmd)
{
	struct config_node *n;
	const int e = find_node(c, cmd->node, &n);

	if (e || config_job_epoch(n) != cmd->expected)
		return e ?: -EAGAIN;
	n->nr_evictions++;
	for (struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++)
		for (size_t i = 0; i < job->nr_copies; i++)
			config_copy_release(&job->copies[i], n->id, 0);
	release_addresses(c, n->id);
	config_jobs_prune(c);
	return 0;
}
