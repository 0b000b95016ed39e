/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs snapshot list. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "cli/snapshot/retention.h"
#include "cli/snapshot/snapshot.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "fs/snapshot/freed_space.h"

/* -ESTALE: it has just been removed. */
static int add_snapshot(struct link *l, const struct snapshot *s, bool has_space, json_t *rows)
{
	const struct msg_snapshot_query_req req = { .what = SNAPSHOT_SPACE, .id = s->id };
	char guid[17];
	struct shared_object *shared = NULL;
	uint64_t bytes = 0;
	int r = has_space ? fs_call_query(&l->calls, req, shared_objects_add, &shared, &bytes) : 0;

	bytes += shared_objects_end(shared);
	if (r < 0)
		return r;
	snprintf(guid, sizeof(guid), "%016" PRIx64, s->guid);
	return json_array_append_new(rows, json_pack("{ss ss sI so sb sb sb}", "name", s->name,
						     "id", guid, "created", (json_int_t)s->time_s,
						     "frees_bytes",
						     has_space ? json_integer((json_int_t)bytes) :
								 json_null(),
						     "scheduled", s->flags & SNAPSHOT_SCHEDULED,
						     "held", s->flags & SNAPSHOT_HELD, "in_doubt",
						     s->flags & SNAPSHOT_IN_DOUBT));
}

static int add_filesystem(struct cli_node *n, const char *name, const struct snapshot_args *a,
			  json_t *list)
{
	const char *only = a->nr_names ? a->names[0] : NULL;
	json_auto_t *rows = json_array();
	const struct snapshot *base;
	size_t nr_removed = 0, nr_temporary = 0;
	LINK_SCOPE(l);

	if (link_open(n, name, &l) < 0 || (only && !link_find(l, only)))
		return 1;
	for (const struct snapshot *s = l->table.all; s < l->table.all + l->table.nr; s++) {
		const bool is_wanted = snapshot_is_listed(s) && (!only || !strcmp(s->name, only));
		int r = is_wanted ? add_snapshot(l, s, !a->no_space, rows) : 0;

		if (r < 0 && r != -ESTALE)
			return link_explain(l, s->name, r);
		nr_removed += s->state == SNAPSHOT_REMOVED;
		nr_temporary += s->state != SNAPSHOT_REMOVED && s->flags & SNAPSHOT_TEMPORARY;
	}
	retention_warn(l);
	base = snapshot_by_id(&l->table, l->table.base);
	json_array_append_new(list, json_pack("{ss ss ss? so sI sI sO}", "name", l->name, "mode",
					      snapshot_mode_name(l->table.mode), "base",
					      base ? base->name : NULL, "schedule",
					      schedule_json(&l->table), "being_freed",
					      (json_int_t)nr_removed, "temporary",
					      (json_int_t)nr_temporary, "snapshots", rows));
	return 0;
}

static void print_row(const char *fs, const json_t *row)
{
	const json_t *bytes = json_object_get(row, "frees_bytes");
	char date[UNITS_LEN], size[UNITS_LEN];

	printf("%-34s %-12s %-19s %10s%s%s%s\n", field_text(row, "name"), fs,
	       units_date((time_t)field_integer(row, "created"), true, date),
	       json_is_null(bytes) ? "-" : units_size(field_count(row, "frees_bytes"), size),
	       json_is_true(json_object_get(row, "scheduled")) ? " scheduled" : "",
	       json_is_true(json_object_get(row, "held")) ? " held" : "",
	       json_is_true(json_object_get(row, "in_doubt")) ? " IN DOUBT" : "");
}

static void print_notes(const json_t *fs)
{
	const char *name = field_text(fs, "name");
	const json_t *counts = json_object_get(fs, "schedule");

	if (schedule_is_on(counts) || field_count(fs, "being_freed") ||
	    field_count(fs, "temporary") || !field_is(fs, "mode", "writable"))
		putchar('\n');
	if (schedule_is_on(counts))
		schedule_print(name, counts);
	if (field_count(fs, "being_freed"))
		printf("%s: the space of removed snapshots is being freed\n", name);
	if (field_count(fs, "temporary"))
		printf("%s: running checkpoints and commands keep %lld more\n", name,
		       field_integer(fs, "temporary"));
	if (field_is(fs, "mode", "received"))
		printf("%s is read-only, and equals the snapshot %s\n", name,
		       field_text(fs, "base"));
	if (field_is(fs, "mode", "restoring"))
		printf("%s is read-only: a receive or a rollback is running or unfinished\n", name);
}

static void print_list(const json_t *list)
{
	const json_t *fs, *row;
	size_t i, j;

	printf("%-34s %-12s %-19s %10s\n", "SNAPSHOT", "FILESYSTEM", "TAKEN", "FREES");
	json_array_foreach(list, i, fs)
		json_array_foreach(json_object_get(fs, "snapshots"), j, row)
			print_row(field_text(fs, "name"), row);
	json_array_foreach(list, i, fs)
		print_notes(fs);
}

int snapshot_list(struct cli_node *n, const struct snapshot_args *a)
{
	json_auto_t *list = json_array(), *names = json_array();
	const json_t *name;
	int status = 0;
	size_t i;

	/* A link may replace the configuration. */
	for (i = 0; !a->fs && i < n->config->nr_fs; i++)
		if (n->config->fs[i].copies && !n->config->fs[i].is_data &&
		    (n->config->level >= SNAPSHOT_LEVEL || !i))
			json_array_append_new(names, json_string(n->config->fs[i].name));
	if (a->fs && add_filesystem(n, a->fs, a, list))
		return 1;
	json_array_foreach(names, i, name)
		status |= add_filesystem(n, json_string_value(name), a, list);
	if (a->json)
		cli_print_json(json_pack("{sO}", "filesystems", list));
	else if (json_array_size(list))
		print_list(list);
	return status;
}
