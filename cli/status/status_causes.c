/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives each problem of a status its id, and finds the problem from which it follows. Pure. */
#include <errno.h>
#include <string.h>

#include "cli/lib/lookup.h"
#include "cli/status/disks.h"
#include "cli/status/problems.h"
#include "cli/status/status.h"
#include "cluster/config/config_tier.h"
#include "cluster/config/junction.h"
#include "common/bytes.h"

struct search {
	const struct status *s;
	json_t *by_id;
	json_t *first_of_kind;
};

static json_t *find(const struct search *x, const char *kind, const char *subject)
{
	json_auto_t *id = json_sprintf("%s:%s", kind, subject);

	return json_object_get(x->by_id, json_string_value(id));
}

static json_t *find_any(const struct search *x, const char *kind)
{
	return json_object_get(x->first_of_kind, kind);
}

static json_t *find_failed_disk(const struct search *x, const char *node, const char *fs)
{
	const json_t *disk = disks_find_failed(x->s->disks, node, fs);
	json_auto_t *subject = json_sprintf("%s:%s", node, field_text(disk, "dir"));

	return disk ? find(x, "disk_failed", json_string_value(subject)) : NULL;
}

/* Why a replica of FS is not usable. FS may be NULL. */
static json_t *find_replica_fault(const struct search *x, const struct config_fs *fs)
{
	json_t *cause = NULL;

	for (size_t i = 0; fs && !cause && i < fs->nr_members; i++) {
		const char *node = node_name_of(x->s->config, fs->members[i]);

		cause = find(x, "node_down", node) ?: find_failed_disk(x, node, fs->name);
		if (!cause && config_fs_in_sync(fs, fs->members[i]))
			cause = node_is_up(x->s->config, fs->server) ? NULL :
								       find(x, "corosync", node);
		else if (!cause)
			cause = find(x, "disk_full", node) ?: find(x, "unreachable", node);
	}
	return cause;
}

static json_t *cause_of_replicas(const struct search *x, const json_t *problem)
{
	const struct config *c = x->s->config;
	json_t *cause = find_replica_fault(x,
					   config_fs_by_name(c, field_text(problem, "filesystem")));
	const json_t *volume;
	size_t i;

	json_array_foreach(json_object_get(problem, "data_volumes"), i, volume)
		cause = cause ?:
				find_replica_fault(x,
						   config_fs_by_name(c, json_string_value(volume)));
	return cause;
}

static json_t *cause_of_shards(const struct search *x, const json_t *problem)
{
	const struct config *c = x->s->config;
	json_t *cause = NULL;

	(void)problem;
	for (const struct config_fs *fs = c->fs; !cause && fs < c->fs + c->nr_fs; fs++)
		cause = fs->stripe ? find_replica_fault(x, fs) : NULL;
	return cause;
}

static json_t *cause_of_silence(const struct search *x, const json_t *problem)
{
	const struct config *c = x->s->config;
	const struct config_fs *fs = config_fs_by_name(c, field_text(problem, "filesystem"));
	const char *node = fs ? node_name_of(c, fs->server) : field_text(problem, "node");

	return find(x, "unreachable", node) ?: cause_of_replicas(x, problem);
}

static json_t *cause_of_risk(const struct search *x, const json_t *problem)
{
	const struct health_report *h = &x->s->health;

	(void)problem;
	for (const struct health_risk *r = h->risks; r < h->risks + h->nr_risks; r++) {
		const char *other = node_name_of(x->s->config, r->other);
		json_t *cause = find(x, "node_down", other) ?: find(x, "unreachable", other);

		if (!r->fs && cause)
			return cause;
	}
	return find_any(x, "quorum_at_risk");
}

static json_t *cause_of_down_node(const struct search *x, const json_t *problem)
{
	(void)problem;
	return find_any(x, "no_quorum");
}

/* All who cannot reach one node, or all nodes that lack one external filesystem, are one fault. */
static json_t *cause_of_link(const struct search *x, const json_t *problem)
{
	return find(x, "node_down", field_text(problem, "other_node")) ?:
		       find(x, "unreachable", field_text(problem, "node"));
}

static json_t *cause_of_drift(const struct search *x, const json_t *problem)
{
	return find(x, "node_down", field_text(problem, "node")) ?:
		       find(x, "drift", field_text(problem, "filesystem"));
}

static json_t *cause_of_damage(const struct search *x, const json_t *problem)
{
	const char *fs = *field_text(problem, "filesystem") ? field_text(problem, "filesystem") :
							      STATUS_ALL_VOLUMES;

	return find(x, "loss", fs) ?: find(x, "missing", fs);
}

static json_t *cause_of_missing(const struct search *x, const json_t *problem)
{
	return find(x, "loss", field_text(problem, "filesystem")) ?:
		       find(x, "loss", STATUS_ALL_VOLUMES);
}

/* Filesystems share the disks, so they fill together. */
static json_t *cause_of_fullness(const struct search *x, const json_t *problem)
{
	(void)problem;
	return find_any(x, "disk_full") ?: find_any(x, "filesystem_full");
}

static json_t *cause_of_spreading(const struct search *x, const json_t *problem)
{
	const struct config *c = x->s->config;
	const struct config_fs *fs = config_fs_by_name(c, field_text(problem, "filesystem"));
	const struct config_tier *tier = config_tier_by_id(c, fs->tier);
	const int error = x->s->data.v[fs - c->fs].move_error;

	if (error == ENOSPC)
		return cause_of_fullness(x, problem);
	return (tier ? find(x, "tier", tier->name) : NULL) ?: find(x, "missing", fs->name);
}

static json_t *cause_of_schedule(const struct search *x, const json_t *problem)
{
	return find(x, "read_only", field_text(problem, "filesystem"));
}

/* A job that fails is a fault of its own. One that waits for a node or for its files is not. */
static json_t *cause_of_job(const struct search *x, const json_t *problem)
{
	const struct config *c = x->s->config;
	const struct config_job *job = config_job_by_name(c, 0, field_text(problem, "job"));
	const enum job_phase phase = x->s->jobs[job - c->jobs].phase;
	const struct config_fs *root = config_fs_by_id(c, JUNCTION_ROOT_FS);
	json_t *cause = root ? find(x, "not_served", root->name) : NULL;

	if (phase != PHASE_WAITING && phase != PHASE_LOST && phase != PHASE_STARTING)
		return NULL;
	for (size_t i = 0; !cause && i < job->nr_copies; i++)
		if (config_copy_is_wanted(job, (uint32_t)i))
			cause = find(x, "node_down", node_name_of(c, job->copies[i].node));
	return cause;
}

static json_t *cause_of(const struct search *x, const json_t *problem)
{
	static const struct {
		const char *kind;
		json_t *(*find)(const struct search *x, const json_t *problem);
	} rules[] = {
		{ "not_served", cause_of_replicas }, { "replicas", cause_of_replicas },
		{ "shards", cause_of_shards },	     { "no_answer", cause_of_silence },
		{ "quorum_at_risk", cause_of_risk }, { "node_down", cause_of_down_node },
		{ "unreachable", cause_of_link },    { "drift", cause_of_drift },
		{ "damage", cause_of_damage },	     { "missing", cause_of_missing },
		{ "spreading", cause_of_spreading }, { "snapshot_schedule", cause_of_schedule },
		{ "job_down", cause_of_job },	     { "filesystem_full", cause_of_fullness },
	};

	for (size_t i = 0; i < ARRAY_LEN(rules); i++)
		if (field_is(problem, "kind", rules[i].kind))
			return rules[i].find(x, problem);
	return NULL;
}

/* report() has set the id. A second problem with that id gets a number. */
static void add_to_index(struct search *x, json_t *problem, size_t index)
{
	if (json_object_get(x->by_id, field_text(problem, "id")))
		json_object_set_new(problem, "id",
				    json_sprintf("%s:%zu", field_text(problem, "id"), index));
	json_object_set(x->by_id, field_text(problem, "id"), problem);
	if (!find_any(x, field_text(problem, "kind")))
		json_object_set(x->first_of_kind, field_text(problem, "kind"), problem);
}

void status_find_causes(struct status *s)
{
	json_auto_t *by_id = json_object(), *first_of_kind = json_object();
	struct search x = { s, by_id, first_of_kind };
	json_t *problem;
	size_t i;

	json_array_foreach(s->problems, i, problem)
		add_to_index(&x, problem, i);
	/* A filesystem that waits for a node has the more exact remedy. That of the first remains.
	 */
	for (i = json_array_size(s->problems); i-- > 0;) {
		json_t *root = problem = json_array_get(s->problems, i);

		/* No rule leads back to an earlier kind, so this ends. */
		for (json_t *cause; (cause = cause_of(&x, root)) && cause != root;)
			root = cause;
		if (root == problem)
			continue;
		json_object_set(problem, "cause", json_object_get(root, "id"));
		if (problem_is_worse(problem, root) && field_is(root, "kind", "node_down"))
			json_object_set(root, "remedy", json_object_get(problem, "remedy"));
	}
	json_array_foreach(s->warnings, i, problem)
		if (field_is(problem, "kind", "filesystem_filling") &&
		    cause_of_fullness(&x, problem))
			json_object_set(problem, "cause",
					json_object_get(cause_of_fullness(&x, problem), "id"));
}
