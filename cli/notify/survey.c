/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/survey.h"

#include <errno.h>

#include "cli/lib/lookup.h"
#include "cli/status/disks.h"
#include "cli/status/problems.h"
#include "common/disk/filling.h"

/* More causes of one kind, as when a rack fails, are one alert. */
enum { OF_A_KIND_MAX = 8 };

static void add_unchecked(struct survey *survey, const char *subject, const char *name)
{
	json_auto_t *key = json_sprintf("%s:%s", subject, name);

	json_object_set_new(survey->unchecked, json_string_value(key), json_true());
}

static void survey_node(const struct status *s, size_t index, json_t *problems,
			struct survey *survey)
{
	const struct config_node *n = &s->config->nodes[index];
	json_t *filling;

	if (!status_node_is_up(s, index) ||
	    (!s->is_summarized && !disks_has_node(s->disks, n->name)))
		add_unchecked(survey, "node", n->name);
	if (!n->disk_full && !status_node_is_filling(s, n))
		return;
	filling = json_pack(
		"{so ss ss ss so so}", "id", json_sprintf("disk_filling:%s", n->name), "kind",
		"disk_filling", "severity", "warning", "node", n->name, "text",
		json_sprintf("a disk of %s is over %d %% full", n->name, DISK_FILLING_PERCENT),
		"remedy",
		json_sprintf("Delete files in /cluster, run cfs fs balance, or run cfs disk "
			     "add on %s.",
			     n->name));
	if (n->disk_full)
		json_object_set_new(filling, "cause", json_sprintf("disk_full:%s", n->name));
	json_array_append_new(problems, filling);
}

/* A scrub that has left damage is a problem of the status. Data volumes share one id. */
static void survey_fs(const struct status *s, size_t index, json_t *problems, struct survey *survey)
{
	const struct integrity *it = &s->integrity[index];
	const struct config_fs *fs = &s->config->fs[index];

	if (it->fs && it->err && it->err != -ENOSYS)
		add_unchecked(survey, "filesystem", fs->name);
	if (!it->last.read_errors || integrity_has_bad_blocks(it))
		return;
	json_array_append_new(problems,
			      json_pack("{so ss ss ss sI so so}", "id",
					json_sprintf("scrub_failed:%s",
						     fs->is_data ? STATUS_ALL_VOLUMES : fs->name),
					"kind", "scrub_failed", "severity", "warning", "filesystem",
					fs->name, "since", (json_int_t)it->last.ended_s, "text",
					json_sprintf("the last scrub of %s %s had read errors",
						     fs_noun(fs), fs->name),
					"remedy",
					json_sprintf("Check the disks, and run cfs scrub %s.",
						     fs->name)));
}

/* Disks and the filesystems on them fill together, and that is one alert. */
static void survey_warnings(const struct status *s, json_t *problems)
{
	json_t *first = NULL, *problem;
	size_t i;

	json_array_foreach(problems, i, problem)
		if (!first && field_is(problem, "kind", "disk_filling") &&
		    !*field_text(problem, "cause"))
			first = problem;
	json_array_foreach(s->warnings, i, problem) {
		json_t *copy = json_copy(problem);

		json_array_append_new(problems, copy);
		if (field_is(copy, "kind", "snapshot_removed"))
			json_object_set_new(copy, "at_once", json_true());
		else if (first && !*field_text(copy, "cause"))
			json_object_set(copy, "cause", json_object_get(first, "id"));
		else if (!*field_text(copy, "cause"))
			first = copy;
	}
}

/* Only the end of its next run shows whether a scheduled job works again. */
static void survey_jobs(const struct status *s, struct survey *survey)
{
	const struct config *c = s->config;
	json_t *group;
	size_t i;

	for (const struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++)
		if (!job->owner && config_job_is_scheduled(job->def) && job->nr_copies &&
		    config_copy_is_held(&job->copies[0], 0))
			add_unchecked(survey, "job", job->name);
	json_array_foreach(survey->groups, i, group) {
		const struct config_job *job = config_job_by_name(c, 0, field_text(group, "job"));

		if (job && s->jobs[job - c->jobs].phase == PHASE_SCHEDULED)
			json_object_set_new(group, "at_once", json_true());
	}
}

static json_t *join_groups(const json_t *groups)
{
	const json_t *first = json_array_get(groups, 0);
	json_t *all = json_pack("{so sO sO sO so}", "id",
				json_sprintf("%s:many", field_text(first, "kind")), "kind",
				json_object_get(first, "kind"), "severity",
				json_object_get(first, "severity"), "remedy",
				json_object_get(first, "remedy"), "text",
				json_sprintf("%s, and there are %zu more problems of this kind",
					     field_text(first, "text"),
					     json_array_size(groups) - 1));
	json_t *group, *member;
	size_t i, k;

	json_array_foreach(groups, i, group) {
		if (i)
			field_append(all, "consequences", group);
		field_append(all, "members", json_object_get(group, "id"));
		json_array_foreach(json_object_get(group, "members"), k, member)
			field_append(all, "members", member);
	}
	return all;
}

static json_t *group_by_cause(const json_t *problems)
{
	json_auto_t *groups = problems_group(problems), *by_kind = json_object();
	json_t *all = json_array(), *group, *list;
	const char *kind;
	size_t i;

	json_array_foreach(groups, i, group)
		field_append(by_kind, field_text(group, "kind"), group);
	json_object_foreach(by_kind, kind, list)
		if (json_array_size(list) > OF_A_KIND_MAX)
			json_array_append_new(all, join_groups(list));
		else
			json_array_extend(all, list);
	return all;
}

void survey_cluster(const struct status *s, struct survey *ret_survey)
{
	json_auto_t *problems = json_copy(s->problems);

	ret_survey->unchecked = json_object();
	for (size_t i = 0; i < s->config->nr_nodes; i++)
		survey_node(s, i, problems, ret_survey);
	for (size_t i = 0; i < s->config->nr_fs; i++)
		survey_fs(s, i, problems, ret_survey);
	survey_warnings(s, problems);
	ret_survey->groups = group_by_cause(problems);
	survey_jobs(s, ret_survey);
}

void survey_release(struct survey *survey)
{
	json_decref(survey->groups);
	json_decref(survey->unchecked);
}
