/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/subjects.h"

#include <string.h>

#include "cluster/config/config_job.h"

void subjects_remember(const struct config *c, json_t *alerts)
{
	const char *id;
	json_t *alert;

	json_object_foreach(alerts, id, alert) {
		const struct config_node *node = config_node_by_name(c, field_text(alert, "node"));
		const struct config_fs *fs = config_fs_by_name(c, field_text(alert, "filesystem"));

		if (node && !json_object_get(alert, "node_id"))
			json_object_set_new(alert, "node_id", json_integer(node->id));
		if (fs && !json_object_get(alert, "filesystem_id"))
			json_object_set_new(alert, "filesystem_id", json_integer(fs->id));
	}
}

/* TEXT with NEW in place of the first OLD that follows BEFORE and is a whole name. */
static json_t *replace_name(const char *text, char before, const char *old, const char *new)
{
	const size_t len = strlen(old);

	for (const char *p = text; (p = strchr(p, before));)
		if (!strncmp(++p, old, len) && strchr(" :,", p[len]))
			return json_sprintf("%.*s%s%s", (int)(p - text), text, new, p + len);
	return json_string(text);
}

/* Replaces *ID too. */
static void rename_subject(json_t *alert, const char *field, const char *new, json_t **id)
{
	const char *old = field_text(alert, field);
	json_auto_t *former = json_incref(*id);

	if (!strcmp(old, new))
		return;
	json_decref(*id);
	*id = replace_name(json_string_value(former), ':', old, new);
	json_object_set_new(alert, "text", replace_name(field_text(alert, "text"), ' ', old, new));
	json_object_set_new(alert, field, json_string(new));
}

void subjects_follow_renames(const struct config *c, json_t *alerts)
{
	json_auto_t *renamed = json_object();
	const char *key;
	json_t *alert;

	json_object_foreach(alerts, key, alert) {
		const struct config_node *node =
			config_node_by_id(c, (uint32_t)field_count(alert, "node_id"));
		const struct config_fs *fs =
			config_fs_by_id(c, (uint32_t)field_count(alert, "filesystem_id"));
		json_auto_t *id = json_string(key);

		if (node)
			rename_subject(alert, "node", node->name, &id);
		if (fs)
			rename_subject(alert, "filesystem", fs->name, &id);
		if (!field_count(alert, "ended") ||
		    !json_object_get(renamed, json_string_value(id)))
			json_object_set(renamed, json_string_value(id), alert);
	}
	json_object_clear(alerts);
	json_object_update(alerts, renamed);
}

static const char *outcome_of(const struct config *c, const json_t *alert)
{
	const uint32_t node = (uint32_t)field_count(alert, "node_id");
	const uint32_t fs = (uint32_t)field_count(alert, "filesystem_id");
	const struct config_job *job = config_job_by_name(c, 0, field_text(alert, "job"));

	if (node && !config_node_by_id(c, node))
		return "The node was removed from the cluster.";
	if (fs && !config_fs_by_id(c, fs))
		return "The filesystem was destroyed.";
	if (*field_text(alert, "job") && (!job || job->wish == JOB_WISH_REMOVE))
		return "The job was removed.";
	return job && job->wish == JOB_WISH_STOP ? "The job was stopped." : NULL;
}

void subjects_explain_ends(const struct config *c, json_t *ended)
{
	json_t *alert;
	size_t i;

	json_array_foreach(ended, i, alert)
		if (outcome_of(c, alert))
			json_object_set_new(alert, "outcome", json_string(outcome_of(c, alert)));
}
