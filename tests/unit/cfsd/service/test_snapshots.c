/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Snapshots at the server: what they keep, what they free, and what a change waits for. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cfsd/volume/request.h"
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

	cr_assert_eq(unlink_name(c, "large"), 0);
	cr_assert_eq(primary_of(c)->serving->snapshots.saver.end.shadow, 0);
	cr_assert_eq(write_filled(c, ino, 0, 10, 0), -ESTALE);
	cr_assert_eq(tree_digest(c, id), digest);
	cr_assert_eq(space_of(id) / MIB, 3);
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
		struct snapshot s = snapshot_schedule_next(now);
		const struct snapshot *old;

		if (!snapshot_schedule_is_due(t, now))
			continue;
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
