/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs snapshot schedule. */
#include <inttypes.h>
#include <string.h>

#include "cli/snapshot/retention.h"
#include "cli/snapshot/snapshot.h"
#include "common/escape.h"
#include "fs/snapshot/schedule.h"

const char *const snapshot_period_names[SNAPSHOT_PERIODS] = { "minutely", "hourly", "daily",
							      "weekly", "monthly" };

json_t *schedule_json(const struct snapshot_table *t)
{
	json_t *counts = json_object();

	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++)
		json_object_set_new(counts, snapshot_period_names[i], json_integer(t->keep[i]));
	return counts;
}

bool schedule_is_on(const json_t *counts)
{
	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++)
		if (field_count(counts, snapshot_period_names[i]))
			return true;
	return false;
}

void schedule_print(const char *fs, const json_t *counts)
{
	const char *before = ": the schedule keeps";

	fputs(fs, stdout);
	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++) {
		uint64_t count = field_count(counts, snapshot_period_names[i]);

		if (!count)
			continue;
		printf("%s %" PRIu64 " %s", before, count, snapshot_period_names[i]);
		before = ",";
	}
	puts(schedule_is_on(counts) ? "" : " has no schedule");
}

static void show(const struct link *l, bool as_json)
{
	json_auto_t *counts = schedule_json(&l->table);

	if (as_json)
		cli_print_json(json_incref(counts));
	else
		schedule_print(l->name, counts);
}

/* A lower count asks for removals. Leaving a period out does not, nor does a first schedule. */
static bool check(const struct link *l, const struct snapshot_args *a,
		  const struct snapshot_table *planned)
{
	const size_t lacking = snapshot_schedule_shortfall(planned, 0);
	json_auto_t *counts = schedule_json(&l->table);
	struct snapshot_table requested = l->table;

	if (lacking) {
		print_error("cfs snapshot: filesystem %s: this schedule and the manual and held "
			    "snapshots would be %zu, and the limit is %d: give lower counts, or "
			    "remove snapshots\n",
			    l->name, SNAPSHOTS_MAX + lacking, SNAPSHOTS_MAX);
		return false;
	}
	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++)
		if (a->is_named[i] && schedule_is_on(counts))
			requested.keep[i] = a->keep[i];
	return a->force || retention_check_removals(l, planned, &requested);
}

static int replace(struct link *l, const struct snapshot_args *a)
{
	struct msg_snapshot_control_req req = { .action = SNAPSHOT_SCHEDULE,
						.keep.n = SNAPSHOT_PERIODS };
	const struct snapshot_table before = l->table;
	struct snapshot_table planned = l->table;
	FILE *notes = a->json ? stderr : stdout;
	int r;

	memcpy(req.keep.v, a->keep, sizeof(a->keep));
	memcpy(planned.keep, a->keep, sizeof(a->keep));
	if (!check(l, a, &planned))
		return 1;
	r = link_control(l, req);
	if (r < 0)
		return link_explain(l, "", r);
	show(l, a->json);
	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++)
		if (before.keep[i] && !a->keep[i])
			fprintf(notes, "%s: --%s %" PRIu32 " no longer applies\n", l->name,
				snapshot_period_names[i], before.keep[i]);
	return retention_finish(l, &planned, notes);
}

int snapshot_schedule(struct link *l, const struct snapshot_args *a)
{
	if (a->has_counts || a->off)
		return replace(l, a);
	show(l, a->json);
	retention_warn(l);
	return 0;
}
