/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Snapshots at the server: what they keep, what they free, and what a change waits for. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/snapshot/upkeep.h"
#include "cfsd/volume/request.h"
#include "cluster/config/junction.h"
#include "fs/snapshot/numbers.h"
#include "fs/snapshot/schedule.h"
#include "tests/lib/snapshot_world.h"

enum { MIB = 1 << 20, HOUR = 3600, DAY = 24 * HOUR };

static struct client *c;

static void up(void)
{
	c = snapshot_world_new(NODES);
}

static void down(void)
{
	world_free(c->w);
}

TestSuite(snapshots, .init = up, .fini = down);

static const struct snapshot_table *table(void)
{
	return primary_of(c)->serving->snapshots.table;
}

static void await_freeing(void)
{
	UNTIL(c->w, !snapshot_first_removed(table()));
}

static int act(enum snapshot_action action, const char *name)
{
	return control(c, (struct msg_snapshot_control_req){ .action = action, .name = name },
		       NULL);
}

static uint64_t file_of(const char *name, unsigned mib)
{
	uint64_t ino = make_file(c, INODE_ROOT, name);

	for (unsigned i = 0; i < mib; i++)
		cr_assert_eq(write_filled(c, ino, (uint64_t)i * MIB, MIB, i), 0);
	return ino;
}

static uint64_t space_of(uint32_t id)
{
	struct msg_snapshot_query_req req = { .what = SNAPSHOT_SPACE, .id = id };
	struct msg_snapshot_query_rep rep;

	cr_assert_eq(ask(c, MSG_snapshot_query, &req, &rep), 0);
	cr_assert_eq(rep.cursor.len, 0);
	return rep.bytes;
}

static void run_at_random(uint64_t seed)
{
	enum { KEPT = 7, ROUNDS = 30 };
	uint64_t digests[KEPT];
	uint32_t ids[KEPT] = { 0 };
	char names[KEPT][8];

	for (unsigned round = 0; round < ROUNDS; round++) {
		size_t place;

		for (unsigned i = 0; i < 25; i++)
			change_at_random(c, &seed);
		place = seed % KEPT;
		if (ids[place])
			remove_snapshot(c, names[place]);
		snprintf(names[place], sizeof(names[place]), "s%u", round);
		digests[place] = tree_digest(c, LIVE);
		ids[place] = seed >> 8 & 3 ? take_snapshot(c, names[place]) : 0;
		if (round == ROUNDS / 2) {
			fail_over(c->w);
			client_open(c, NULL, 0);
		}
		for (size_t i = 0; round % 3 == 2 && i < KEPT; i++)
			cr_assert(!ids[i] || tree_digest(c, ids[i]) == digests[i], "%s in round %u",
				  names[i], round);
	}
	for (size_t i = 0; i < KEPT; i++)
		if (ids[i])
			remove_snapshot(c, names[i]);
	await_freeing();
	cr_assert_eq(nr_snapshot_keys(c), 0);
}

Test(snapshots, each_stays_as_it_was_and_leaves_nothing)
{
	run_at_random(1);
}

Test(snapshots, each_stays_as_it_was_with_other_changes)
{
	run_at_random(2);
}

Test(snapshots, a_removed_file_is_not_copied_and_nobody_can_reach_it)
{
	uint64_t ino = file_of("large", 3), digest = tree_digest(c, LIVE);
	uint32_t id = take_snapshot(c, "s");
	struct msg_getattr_rep attr;

	cr_assert_eq(unlink_name(c, "large"), 0);
	/* It stays until the mounts have answered that no kernel refers to it. */
	UNTIL(c->w, getattr(c, ino, &attr) == -ESTALE);
	cr_assert_eq(primary_of(c)->serving->snapshots.saver.end.shadow, 0);
	cr_assert_eq(write_filled(c, ino, 0, 10, 0), -ESTALE);
	cr_assert_eq(tree_digest(c, id), digest);
	cr_assert_eq(space_of(id) / MIB, 3);
}

static bool is_stored(uint64_t ino)
{
	struct inode in;

	return !inode_load_stored(store_view(primary_of(c)->store), ino, &in);
}

static uint64_t open_file(const char *name)
{
	uint64_t ino;

	cr_assert_eq(create_at(c, next(c), name, &ino), 0);
	cr_assert_eq(write_filled(c, ino, 0, MIB, 1), 0);
	return ino;
}

Test(snapshots, a_file_that_was_only_open_is_not_kept)
{
	const uint64_t old = open_file("old"), digest = tree_digest(c, LIVE);
	const uint32_t first = take_snapshot(c, "first");
	const uint64_t temporary = open_file("temporary");

	cr_assert_eq(unlink_name(c, "old"), 0);
	cr_assert_eq(unlink_name(c, "temporary"), 0);
	take_snapshot(c, "second");
	cr_assert(is_stored(temporary));
	cr_assert_eq(release(c, old), 0);
	cr_assert_eq(release(c, temporary), 0);
	UNTIL(c->w, !is_stored(temporary));
	cr_assert_eq(tree_digest(c, first), digest);
	remove_snapshot(c, "first");
	await_freeing();
	cr_assert(!is_stored(old));
	remove_snapshot(c, "second");
	await_freeing();
	cr_assert_eq(nr_snapshot_keys(c), 0);
}

Test(snapshots, a_large_truncation_is_saved_in_steps)
{
	uint64_t ino = file_of("large", 11), digest = tree_digest(c, LIVE);
	uint32_t id = take_snapshot(c, "s");

	cr_assert_eq(ask(c, MSG_setattr,
			 &(struct msg_setattr_req){ .ino = ino, .valid = SETATTR_SIZE }, NULL),
		     0);
	cr_assert_eq(tree_digest(c, id), digest);
	cr_assert_eq(space_of(id) / MIB, 11);
}

Test(snapshots, space_that_two_share_is_freed_by_neither_alone)
{
	uint64_t ino = file_of("large", 2);
	uint32_t first = take_snapshot(c, "first"), second = take_snapshot(c, "second");

	cr_assert_eq(write_filled(c, ino, 0, MIB, 9), 0);
	cr_assert_eq(space_of(first), 0);
	cr_assert_eq(space_of(second), 0);
	remove_snapshot(c, "second");
	await_freeing();
	cr_assert_eq(space_of(first) / MIB, 1);
}

static void send_overwrite(uint64_t ino, struct call *written)
{
	const struct msg_write_req req = {
		.h = hdr(c, 0, next(c)), .ino = ino, .off = 8192, .data = { "new", 3 }
	};

	cr_assert_eq(rpc_call(c->conn, MSG_write, &req, 0, call_done, written), 0);
}

Test(snapshots, an_overwrite_waits_for_the_sync_and_a_new_primary_drops_what_was_pending)
{
	uint64_t ino = file_of("large", 1), digest = tree_digest(c, LIVE);
	uint32_t id = take_snapshot(c, "s");
	struct volume *old = primary_of(c);
	struct call written = { 0 };

	/* The sync does not begin. */
	old->serving->snapshots.retry_at_ms = UINT64_MAX;
	send_overwrite(ino, &written);
	UNTIL(c->w, old->queues[WAIT_SNAPSHOT] &&
			    old->serving->committed == store_position(old->store).lsn);
	cr_assert_eq(tree_digest(c, LIVE), digest);
	cr_assert_gt(nr_snapshot_keys(c), 0);
	fail_over(c->w);
	client_open(c, NULL, 0);
	cr_assert_eq(nr_snapshot_keys(c), 0);
	cr_assert_eq(write_filled(c, ino, 8192, 10, 5), 0);
	cr_assert_eq(tree_digest(c, id), digest);
}

static int take_for_checkpoint(unsigned nr)
{
	char name[32];

	snprintf(name, sizeof(name), "temporary-%u", nr);
	return control(c, (struct msg_snapshot_control_req){ .action = SNAPSHOT_CREATE, .name = name, .guid = nr, .flags = SNAPSHOT_TEMPORARY | SNAPSHOT_FOR_CHECKPOINT }, NULL) ?:
		       act(SNAPSHOT_CLAIM, name);
}

Test(snapshots, only_a_claimed_temporary_one_outlives_a_failover)
{
	cr_assert_eq(take_for_checkpoint(1), 0);
	cr_assert_eq(take_for_checkpoint(2), 0);
	fail_over(c->w);
	client_open(c, NULL, 0);
	cr_assert_eq(act(SNAPSHOT_CLAIM, "temporary-2"), 0);
	cr_assert_not_null(snapshot_by_name(table(), "temporary-1"));
	primary_of(c)->serving->snapshots.unclaimed_until_ms = 0;
	UNTIL(c->w, table()->nr == 1);
	cr_assert_eq(act(SNAPSHOT_CLAIM, "temporary-1"), -ENOENT);
	cr_assert_eq(act(SNAPSHOT_CLAIM, "temporary-2"), 0);
}

Test(snapshots, checkpoints_leave_room_and_the_name_of_the_directory)
{
	struct msg_snapshot_dirs_req exists = { .ino = INODE_ROOT, .entry = "." };

	for (unsigned nr = 1; nr <= 32; nr++)
		cr_assert_eq(take_for_checkpoint(nr), 0);
	cr_assert_eq(take_for_checkpoint(33), -EMLINK);
	cr_assert_eq(ask(c, MSG_snapshot_dirs, &exists, NULL), -ENODATA);
	take_snapshot(c, "s");
	cr_assert_eq(ask(c, MSG_snapshot_dirs, &exists, NULL), 0);
	remove_snapshot(c, "s");
	cr_assert_eq(ask(c, MSG_snapshot_dirs, &exists, NULL), -ENODATA);
}

Test(snapshots, names_holds_and_the_limit)
{
	struct msg_snapshot_control_req again = { .action = SNAPSHOT_CREATE,
						  .name = "a",
						  .guid = 77 };
	char name[8];

	cr_assert_eq(control(c, again, NULL), 0);
	cr_assert_eq(control(c, again, NULL), 0, "a command repeats it after a failover");
	cr_assert_eq(act(SNAPSHOT_CREATE, "a"), -EEXIST);
	cr_assert_eq(act(SNAPSHOT_CREATE, "a/b"), -EINVAL);
	cr_assert_eq(act(SNAPSHOT_CREATE, ".."), -EINVAL);
	cr_assert_eq(act(SNAPSHOT_REMOVE, "b"), -ENOENT);
	cr_assert_eq(act(SNAPSHOT_HOLD, "a"), 0);
	cr_assert_eq(act(SNAPSHOT_REMOVE, "a"), -EPERM);
	for (unsigned i = 1; i < SNAPSHOTS_MAX; i++) {
		snprintf(name, sizeof(name), "s%u", i);
		take_snapshot(c, name);
	}
	cr_assert_eq(act(SNAPSHOT_CREATE, "more"), -EMLINK);
	cr_assert_eq(act(SNAPSHOT_RELEASE, "a"), 0);
	remove_snapshot(c, "a");
	take_snapshot(c, "more");
}

Test(snapshots, only_the_restoring_connection_changes_files)
{
	struct client *other = client_new(c->w, 101);
	uint64_t session = c->session;

	take_snapshot(c, "base");
	cr_assert_eq(act(SNAPSHOT_RESTORE_BEGIN, "base"), 0);
	cr_assert_eq(control(other,
			     (struct msg_snapshot_control_req){ .action = SNAPSHOT_RESTORE_BEGIN },
			     NULL),
		     -EBUSY);
	cr_assert_eq(create_at(other, next(other), "f", NULL), -EROFS);
	c->session = other->session = 0;
	cr_assert_eq(make_file(other, INODE_ROOT, "f"), 0);
	cr_assert_neq(make_file(c, INODE_ROOT, "f"), 0);
	take_snapshot(c, "next");
	cr_assert_eq(act(SNAPSHOT_RESTORE_END, "next"), 0);
	cr_assert_eq(make_file(c, INODE_ROOT, "g"), 0);
	c->session = session;
	cr_assert_eq(create_at(c, next(c), "g", NULL), -EROFS);
	cr_assert_eq(act(SNAPSHOT_REMOVE, "next"), -EBUSY);
	cr_assert_eq(act(SNAPSHOT_MAKE_WRITABLE, NULL), 0);
	cr_assert_eq(create_at(c, next(c), "g", NULL), 0);
}

static void begin_unconfirmed(void)
{
	const struct msg_snapshot_control_req req = { .action = SNAPSHOT_RESTORE_BEGIN,
						      .name = "base",
						      .flags = SNAPSHOT_WILL_CONFIRM };

	cr_assert_eq(control(c, req, NULL), 0);
	cr_assert_eq(create_at(c, next(c), "f", NULL), -EROFS);
}

Test(snapshots, a_failover_cancels_a_restore_until_it_is_confirmed)
{
	take_snapshot(c, "base");
	begin_unconfirmed();
	take_snapshot(c, "before");
	fail_over(c->w);
	client_open(c, NULL, 0);
	cr_assert_eq(act(SNAPSHOT_RESTORE_CONFIRM, NULL), -ESTALE);
	cr_assert_eq(create_at(c, next(c), "f", NULL), 0);
}

Test(snapshots, a_confirmed_restore_outlasts_a_failover)
{
	take_snapshot(c, "base");
	begin_unconfirmed();
	cr_assert_eq(act(SNAPSHOT_RESTORE_CONFIRM, NULL), 0);
	fail_over(c->w);
	client_open(c, NULL, 0);
	cr_assert_eq(create_at(c, next(c), "f", NULL), -EROFS);
}

static void abandon_restore(uint64_t session, bool makes_change)
{
	struct client *command = client_new(c->w, session);

	cr_assert_eq(control(command,
			     (struct msg_snapshot_control_req){ .action = SNAPSHOT_RESTORE_BEGIN },
			     NULL),
		     0);
	command->session = 0;
	cr_assert(!makes_change || make_file(command, INODE_ROOT, "half"));
	rpc_conn_close(command->conn);
	command->conn = NULL;
	UNTIL(c->w, !primary_of(c)->serving->snapshots.restorer);
	cr_assert_eq(act(SNAPSHOT_LIST, NULL), 0);
}

Test(snapshots, an_abandoned_restore_stays_only_if_it_has_changed_a_file)
{
	abandon_restore(101, false);
	cr_assert_eq(create_at(c, next(c), "f", NULL), 0);
	abandon_restore(102, true);
	cr_assert_eq(create_at(c, next(c), "g", NULL), -EROFS);
	abandon_restore(103, false);
	cr_assert_eq(create_at(c, next(c), "g", NULL), -EROFS);
}

static uint32_t scheduled_id(void)
{
	const struct snapshot *s = snapshot_schedule_oldest(table());

	return s ? s->id : 0;
}

Test(snapshots, a_full_table_stops_the_schedule_only_without_a_snapshot_of_its_own)
{
	const struct msg_snapshot_control_req monthly = {
		.action = SNAPSHOT_SCHEDULE,
		.keep = { .n = SNAPSHOT_PERIODS, .v = { [SNAPSHOT_MONTHLY] = 1 } }
	};
	char name[8];
	uint32_t first;

	for (unsigned i = 0; i < SNAPSHOTS_MAX; i++) {
		snprintf(name, sizeof(name), "s%u", i);
		take_snapshot(c, name);
	}
	cr_assert_eq(control(c, monthly, NULL), 0);
	UNTIL(c->w, snapshot_schedule_problem(primary_of(c)));
	cr_assert(strstr(snapshot_schedule_problem(primary_of(c)), "127 snapshots"));
	remove_snapshot(c, "s0");
	UNTIL(c->w, scheduled_id());
	cr_assert_null(snapshot_schedule_problem(primary_of(c)));
	first = scheduled_id();
	/* The month ends. */
	primary_of(c)->serving->snapshots.table->scheduled_s = DAY;
	snapshot_by_id(table(), first)->time_s = DAY;
	UNTIL(c->w, scheduled_id() > first);
	cr_assert_eq(table()->nr, SNAPSHOTS_MAX);
}

Test(snapshots, the_old_permissions_of_the_parents_apply)
{
	struct msg_mknod_req dir = { .parent = INODE_ROOT, .entry = "d", .mode = S_IFDIR | 0700 };
	struct msg_snapshot_dirs_req enter = { .cred = { 1000, 1000 }, .entry = "s" };
	struct msg_mknod_rep outer, inner;

	cr_assert_eq(ask(c, MSG_mknod, &dir, &outer), 0);
	dir = (struct msg_mknod_req){ .parent = outer.attr.ino,
				      .entry = "d",
				      .mode = S_IFDIR | 0755 };
	cr_assert_eq(ask(c, MSG_mknod, &dir, &inner), 0);
	enter.ino = inner.attr.ino;
	take_snapshot(c, "s");
	cr_assert_eq(ask(c, MSG_setattr,
			 &(struct msg_setattr_req){
				 .ino = outer.attr.ino, .valid = SETATTR_MODE, .mode = 0755 },
			 NULL),
		     0);
	cr_assert_eq(ask(c, MSG_snapshot_dirs, &enter, NULL), -EACCES);
	enter.cred.uid = 0;
	cr_assert_eq(ask(c, MSG_snapshot_dirs, &enter, NULL), 0);
}

static void follow_schedule(struct snapshot_table *t, uint64_t from_s, uint64_t until_s)
{
	for (uint64_t now = from_s; now < until_s; now += 600) {
		struct snapshot s = snapshot_schedule_next(t, now);
		const struct snapshot *old;

		if (!snapshot_schedule_is_due(t, now))
			continue;
		if (t->nr == SNAPSHOTS_MAX)
			snapshot_table_delete(t, snapshot_schedule_replaced(t, now)->id);
		s.state = SNAPSHOT_READY;
		snapshot_table_add(t, s);
		t->scheduled_s = now;
		while ((old = snapshot_schedule_expired(t)))
			snapshot_table_delete(t, old->id);
	}
}

Test(schedule, keeps_the_first_of_each_period_and_survives_an_outage)
{
	struct snapshot_table t = { .keep = { [SNAPSHOT_HOURLY] = 3, [SNAPSHOT_DAILY] = 2 } };

	follow_schedule(&t, DAY, 5 * DAY + 10 * HOUR);
	cr_assert_eq(t.nr, 5);
	cr_assert_str_eq(t.all[0].name, "auto-1970-01-05-0000");
	cr_assert_str_eq(t.all[1].name, "auto-1970-01-06-0000");
	cr_assert_str_eq(t.all[2].name, "auto-1970-01-06-0700");
	t.all[0].flags |= SNAPSHOT_HELD;
	follow_schedule(&t, 400 * DAY, 400 * DAY + 1);
	cr_assert_eq(t.nr, 5);
	cr_assert_str_eq(snapshot_schedule_oldest(&t)->name, "auto-1970-01-06-0000");
}

static void add_manual(struct snapshot_table *t, size_t nr)
{
	while (nr--)
		snapshot_table_add(t, (struct snapshot){ .state = SNAPSHOT_READY });
}

Test(schedule, keeps_all_its_snapshots_if_they_just_fit)
{
	struct snapshot_table t = { .keep = { [SNAPSHOT_HOURLY] = 120 } };

	add_manual(&t, 7);
	follow_schedule(&t, DAY, 11 * DAY);
	cr_assert_str_eq(t.all[7].name, "auto-1970-01-07-0000");
	cr_assert_str_eq(t.all[126].name, "auto-1970-01-11-2300");
	cr_assert_eq(snapshot_schedule_shortfall(&t, 0), 0);
	t.all[7].flags |= SNAPSHOT_HELD;
	cr_assert_eq(snapshot_schedule_shortfall(&t, 1), 2);
}

Test(schedule, the_shortest_period_gives_way_but_not_to_a_temporary_snapshot)
{
	struct snapshot_table t = { .keep = { [SNAPSHOT_HOURLY] = 24, [SNAPSHOT_DAILY] = 3 } };

	add_manual(&t, SNAPSHOTS_MAX - 5);
	follow_schedule(&t, DAY, 5 * DAY + 10 * HOUR);
	cr_assert_str_eq(t.all[122].name, "auto-1970-01-04-0000");
	cr_assert_str_eq(t.all[124].name, "auto-1970-01-06-0000");
	cr_assert_str_eq(t.all[126].name, "auto-1970-01-06-0900");
	t.all[0].flags |= SNAPSHOT_TEMPORARY;
	cr_assert_null(snapshot_schedule_replaced(&t, 5 * DAY + 10 * HOUR));
}

Test(schedule, continues_after_the_clock_goes_back)
{
	struct snapshot_table t = { .keep = { [SNAPSHOT_HOURLY] = 3 } };

	follow_schedule(&t, DAY, DAY + 1);
	follow_schedule(&t, 900 * DAY, 900 * DAY + 1);
	follow_schedule(&t, DAY, DAY + 1);
	cr_assert_str_eq(t.all[2].name, "auto-1970-01-02-0000.2");
	follow_schedule(&t, DAY, DAY + 4 * HOUR);
	cr_assert_str_eq(t.all[0].name, "auto-1970-01-02-0100");
}

static int by_value(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(uint64_t));
}

Test(numbers, fit_a_double_and_differ_from_each_other_and_from_live_ones)
{
	static const uint32_t ids[] = { 1, 2, 8, 9, 128, 129, 512, 513, 4096 };
	static const uint64_t skips[] = { 0, 1, 15, 16, 63, 64, 255, 256, 1023, 2047 };
	static const uint64_t counts[] = { 1,	    2,	     (1 << 24) - 1, 1 << 24,
					   1 << 27, 1 << 30, UINT32_MAX };
	static const uint8_t slots[] = { 0, 1, 2, SNAPSHOTS_MAX };
	enum { INODES = 9 * 10 * 7 };
	uint64_t all[INODES * 5];
	size_t nr = 0;

	for (size_t i = 0; i < INODES; i++) {
		const uint32_t fs = ids[i % 9];
		const uint64_t skip = skips[i / 9 % 10], count = counts[i / 90],
			       ino = skip << 32 | count;
		const bool must_fit = (fs <= 8 && skip < 256) || (skip < 16 && count < 1 << 27) ||
				      (fs <= 512 && skip < 1024 && count < 1 << 24);

		all[nr++] = junction_st_ino(fs, ino);
		for (size_t k = 0; k < 4; k++) {
			all[nr++] = snapshot_st_ino(fs, slots[k], ino);
			cr_assert(!must_fit || !(all[nr - 1] >> 53));
		}
	}
	qsort(all, nr, sizeof(*all), by_value);
	for (size_t i = 1; i < nr; i++)
		cr_assert_neq(all[i - 1], all[i]);
}
