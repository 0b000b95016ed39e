/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A seeded simulation of goal.h against a model of the sending QEMU. QEMU advances between any two
 * requests, its stream may break, and a move may be cancelled or lose its daemon at any step.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "migrate/vm/goal.h"

enum { SEEDS = 3000, MOVES = 4, STEPS_MAX = 1000 };

struct qemu {
	unsigned seed, random;
	struct vm_report state;
	bool converges, has_faults;
	bool is_live, was_running, may_switch;
	bool has_run; /* since the driver last saw it paused */
};

static bool chance(struct qemu *q, int one_in)
{
	return rand_r(&q->random) % one_in == 0;
}

static bool migration_is(const struct qemu *q, const char *status)
{
	return !strcmp(q->state.migration, status);
}

static bool guest_is(const struct qemu *q, const char *status)
{
	return !strcmp(q->state.guest, status);
}

static bool is_sending(const struct qemu *q)
{
	return migration_is(q, "setup") || migration_is(q, "active") ||
	       migration_is(q, "pre-switchover") || migration_is(q, "device");
}

static void copy_round(struct qemu *q)
{
	q->state.round++;
	q->was_running = guest_is(q, "running");
	if (q->was_running && !q->converges)
		return;
	q->state.guest = "finish-migrate";
	q->state.migration = q->is_live ? "pre-switchover" : "device";
}

/* One step of QEMU's migration thread. */
static void advance(struct qemu *q)
{
	if (is_sending(q) && q->has_faults && chance(q, 15))
		q->state.migration = "failed";
	else if (migration_is(q, "setup"))
		q->state.migration = "active";
	else if (migration_is(q, "active"))
		copy_round(q);
	else if (migration_is(q, "pre-switchover"))
		q->state.migration = q->may_switch ? "device" : "pre-switchover";
	else if (migration_is(q, "device"))
		q->state.migration = "completed";
	else if (guest_is(q, "finish-migrate"))
		q->state.guest = q->was_running && !migration_is(q, "completed") ? "running" :
										   "postmigrate";
	else if (migration_is(q, "cancelling"))
		q->state.migration = "cancelled";
	q->has_run |= guest_is(q, "running");
}

static void pass_time(struct qemu *q)
{
	while (chance(q, 3))
		advance(q);
}

static void migrate(struct qemu *q, bool is_live)
{
	cr_assert(!is_sending(q) && !migration_is(q, "cancelling"), "seed %u", q->seed);
	cr_assert(guest_is(q, is_live ? "running" : "paused"), "seed %u", q->seed);
	q->state = (struct vm_report){ "setup", q->state.guest, .has_stream = true };
	q->is_live = is_live;
	q->may_switch = false;
}

static void execute(struct qemu *q, enum vm_goal goal, enum vm_action action)
{
	if (action == VM_DO_CONT) {
		cr_assert(goal == VM_RUN && !is_sending(q) && !guest_is(q, "finish-migrate"),
			  "seed %u", q->seed);
		q->state.guest = "running";
	} else if (action == VM_DO_STOP && guest_is(q, "running")) {
		q->state.guest = "paused";
	} else if (action == VM_DO_CANCEL && is_sending(q)) {
		q->state.migration = "cancelling";
	} else if (action == VM_DO_SWITCH_OVER) {
		cr_assert(!q->may_switch, "seed %u: QEMU refuses a second migrate-continue",
			  q->seed);
		q->may_switch = q->state.has_switched_over = true;
	} else if (action == VM_DO_MIGRATE || action == VM_DO_MIGRATE_LIVE) {
		migrate(q, action == VM_DO_MIGRATE_LIVE);
	}
}

static bool pursue(struct qemu *q, enum vm_goal goal)
{
	for (int i = 0; i < STEPS_MAX; i++) {
		struct vm_report report = q->state;
		enum vm_action action;

		if (goal != VM_RUN && q->has_faults && chance(q, 15))
			return false;
		pass_time(q);
		report.guest = q->state.guest;
		action = vm_goal_step(goal, &report);
		if (action == VM_REACHED || action == VM_FAILED)
			return action == VM_REACHED;
		pass_time(q);
		execute(q, goal, action);
		pass_time(q);
	}
	cr_assert_fail("seed %u: goal %d does not end", q->seed, goal);
	return false;
}

static bool send_machine(struct qemu *q)
{
	q->state.has_stream = false;
	if (!pursue(q, chance(q, 2) ? VM_PRECOPY : VM_PAUSE))
		return false;
	q->has_run = guest_is(q, "running");
	return pursue(q, VM_SEND);
}

static void move_and_abort(struct qemu *q)
{
	bool is_sent;

	q->converges = chance(q, 2);
	q->has_faults = chance(q, 2);
	is_sent = send_machine(q);
	pass_time(q);
	cr_assert(is_sent || q->has_faults, "seed %u: the move fails without a fault", q->seed);
	if (is_sent)
		cr_assert(migration_is(q, "completed") && !q->has_run, "seed %u: the copy is stale",
			  q->seed);
	cr_assert(pursue(q, VM_RUN), "seed %u", q->seed);
	pass_time(q);
	cr_assert(guest_is(q, "running") && !is_sending(q), "seed %u: it does not go on", q->seed);
}

Test(vm_goal, a_sent_guest_has_stood_still_and_every_abort_resumes_it)
{
	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		struct qemu q = { seed, seed, { "", "running" } };

		for (int i = 0; i < MOVES; i++)
			move_and_abort(&q);
	}
}

Test(vm_goal, a_copy_is_loaded_only_when_it_is_complete_and_paused)
{
	cr_expect_eq(vm_goal_step(VM_LISTEN, &(struct vm_report){ "", "inmigrate" }), VM_DO_LISTEN);
	cr_expect_eq(vm_goal_step(VM_LOAD, &(struct vm_report){ "active", "paused" }), VM_WAIT);
	cr_expect_eq(vm_goal_step(VM_LOAD, &(struct vm_report){ "failed", "inmigrate" }),
		     VM_FAILED);
	cr_expect_eq(vm_goal_step(VM_LOAD, &(struct vm_report){ "completed", "running" }),
		     VM_FAILED);
	cr_expect_eq(vm_goal_step(VM_LOAD, &(struct vm_report){ "completed", "paused" }),
		     VM_REACHED);
}

Test(vm_goal, only_a_full_disk_is_tried_again)
{
	struct vm_report r = { "", "io-error", .may_retry_io = true };

	cr_expect_eq(vm_goal_step(VM_RUN, &r), VM_DISK_FAILED);
	r.was_disk_full = true;
	cr_expect_eq(vm_goal_step(VM_RUN, &r), VM_DO_CONT);
	r.may_retry_io = false;
	cr_expect_eq(vm_goal_step(VM_RUN, &r), VM_FAILED);
}

Test(vm_goal, the_disk_is_flushed_before_the_guest_resumes)
{
	const struct vm_report r = { "failed", "postmigrate", .needs_flush = true };

	cr_expect_eq(vm_goal_step(VM_RUN, &r), VM_DO_FLUSH);
}

Test(vm_goal, a_broken_guest_is_not_resumed)
{
	cr_expect_eq(vm_goal_step(VM_RUN, &(struct vm_report){ "", "internal-error" }), VM_FAILED);
}
