/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/snapshot/retention.h"

#include <time.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/escape.h"
#include "fs/snapshot/schedule.h"

enum { LOOK_MS = 50, PATIENCE_MS = 120000 };

bool retention_check_removals(const struct link *l, const struct snapshot_table *planned,
			      const struct snapshot_table *requested)
{
	const uint64_t now_s = (uint64_t)time(NULL);
	const struct snapshot_set expiring = snapshot_schedule_expiring(planned, now_s);
	const struct snapshot_set expected = snapshot_schedule_expiring(requested, now_s);
	bool has_more = false;

	for (size_t i = 0; i < planned->nr; i++)
		has_more |= expiring.has[i] && !expected.has[i];
	if (!has_more)
		return true;
	print_error("cfs snapshot: filesystem %s: the schedule would then remove", l->name);
	for (size_t i = 0; i < planned->nr; i++)
		if (expiring.has[i])
			print_error(" %s,", planned->all[i].name);
	print_error(" so nothing was changed: let the schedule keep more, or give --force\n");
	return false;
}

bool retention_check_slots(const struct link *l, const struct snapshot_table *planned,
			   size_t nr_more)
{
	const size_t lacking = snapshot_schedule_shortfall(planned, nr_more);

	if (lacking <= snapshot_schedule_shortfall(&l->table, 0))
		return true;
	print_error("cfs snapshot: filesystem %s: the limit is %d snapshots, so the schedule would "
		    "have to give up %zu of its own: remove a manual or held snapshot, lower the "
		    "schedule's counts, or give --force\n",
		    l->name, SNAPSHOTS_MAX, lacking);
	return false;
}

void retention_warn(const struct link *l)
{
	const size_t lacking = snapshot_schedule_shortfall(&l->table, 0);

	if (lacking)
		print_error(
			"cfs snapshot: warning: filesystem %s: the limit is %d snapshots, so the "
			"schedule has to give up %zu of its own: remove manual or held snapshots\n",
			l->name, SNAPSHOTS_MAX, lacking);
}

int retention_finish(struct link *l, const struct snapshot_table *planned, FILE *out)
{
	const struct snapshot_set expiring = snapshot_schedule_expiring(planned,
									(uint64_t)time(NULL));
	const uint64_t until_ms = monotonic_ms() + PATIENCE_MS;
	int r = 0;

	while (!r && snapshot_schedule_expired(&l->table) && monotonic_ms() < until_ms) {
		usleep(LOOK_MS * 1000);
		r = link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_LIST });
	}
	for (size_t i = 0; i < planned->nr; i++) {
		const char *name = planned->all[i].name;

		if (expiring.has[i])
			fprintf(out, "%s: the schedule %s the snapshot %s\n", l->name,
				snapshot_by_name(&l->table, name) ? "is about to remove" :
								    "removed",
				name);
	}
	if (!r && !snapshot_schedule_expired(&l->table))
		return 0;
	print_error("cfs snapshot: filesystem %s: the change is made, but the schedule has not "
		    "removed all expired snapshots yet: see cfs status\n",
		    l->name);
	return 1;
}
