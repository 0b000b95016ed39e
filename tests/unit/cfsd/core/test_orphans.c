/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A removed file is freed when no kernel refers to it, and not before. */
#include "cfsd/core/orphans.h"

#include <criterion/criterion.h>

enum { A = 1, B = 2, C = 3, NR_MOUNTS = 4, INO = 50, KNOWN_BELOW = 5000, EXPIRE_MS = 30000 };

static struct sessions *sessions;
static struct orphans *orphans;
static uint64_t now;
static struct mount {
	uint64_t round; /* of the question that it has; 0: none */
	size_t nr_questions, nr_inos;
	bool refers, is_silent;
} mounts[NR_MOUNTS];

static int ask(void *ctx, uint64_t session, uint64_t round, const struct orphan_id *ids, size_t nr)
{
	(void)ctx;
	(void)ids;
	cr_assert_eq(mounts[session].round, 0u, "one question at a time");
	mounts[session].round = round;
	mounts[session].nr_questions++;
	mounts[session].nr_inos += nr;
	return 0;
}

static void attach(uint64_t id)
{
	cr_assert_geq(session_attach(sessions, id, &mounts[id], NULL, 0), 0);
	session_kernel(sessions, id)->known_below = KNOWN_BELOW;
}

static void begin(void)
{
	const struct session_conf conf = { .expire_ms = EXPIRE_MS };

	cr_assert_eq(sessions_new(&conf, NULL, NULL, &sessions), 0);
	cr_assert_eq(orphans_new(sessions, EXPIRE_MS, ask, NULL, &orphans), 0);
	for (uint64_t id = A; id < NR_MOUNTS; id++)
		attach(id);
}

static void end(void)
{
	orphans_free(orphans);
	sessions_free(sessions);
}

TestSuite(orphans, .init = begin, .fini = end);

static void answer(uint64_t id)
{
	const uint64_t round = mounts[id].round;

	mounts[id].round = 0;
	if (mounts[id].refers)
		orphans_referred(orphans, id, round, INO);
	orphans_answered(orphans, id, round, true, now);
}

static void pass(uint64_t ms)
{
	for (const uint64_t until = now + ms; now < until;) {
		now += 20;
		session_tick(sessions, now);
		orphans_tick(orphans, now);
		for (uint64_t id = A; id < NR_MOUNTS; id++)
			if (mounts[id].round && !mounts[id].is_silent)
				answer(id);
	}
}

static void remove_file(uint64_t ino)
{
	cr_assert_eq(orphans_add(orphans, (struct orphan_id){ .ino = ino }, now), 0);
}

static void expect_unused(uint64_t ino)
{
	cr_assert_eq(orphans_take_unused(orphans), ino);
	cr_assert_eq(orphans_take_unused(orphans), 0u);
}

Test(orphans, many_files_cost_each_mount_few_questions)
{
	size_t nr_unused = 0;

	for (uint64_t ino = 1; ino <= 2 * (uint64_t)ORPHANS_ROUND_MAX; ino++)
		remove_file(ino);
	cr_assert(orphans_are_leaving(orphans, now));
	pass(40);
	while (orphans_take_unused(orphans))
		nr_unused++;
	cr_assert_eq(nr_unused, 2 * (size_t)ORPHANS_ROUND_MAX);
	cr_assert(mounts[B].nr_questions == 2 && mounts[B].nr_inos == nr_unused);
	cr_assert(!orphans_need_tick(orphans) && !orphans_are_leaving(orphans, now));
}

Test(orphans, a_file_stays_until_the_last_kernel_lets_go)
{
	mounts[A].refers = mounts[B].refers = true;
	remove_file(INO);
	pass(60000);
	expect_unused(0);
	cr_assert_eq(orphans_outlook(orphans, INO), ORPHAN_STAYS);
	cr_assert_eq(mounts[C].nr_questions, 1u);
	cr_assert_lt(mounts[A].nr_questions + mounts[B].nr_questions, 45u);
	mounts[B].refers = false;
	pass(10000);
	expect_unused(0);
	mounts[A].refers = false;
	pass(ORPHANS_PAUSE_MAX_MS + 60);
	expect_unused(INO);
}

Test(orphans, an_absent_mount_keeps_what_it_may_know_until_it_expires)
{
	session_detach(sessions, &mounts[B], now);
	remove_file(INO);
	remove_file(KNOWN_BELOW);
	pass(EXPIRE_MS - 100);
	expect_unused(KNOWN_BELOW);
	cr_assert(orphans_await_mount(orphans) && !orphans_are_leaving(orphans, now));
	cr_assert_eq(orphans_outlook(orphans, INO), ORPHAN_AWAITS_MOUNT);
	pass(1000);
	expect_unused(INO);
	cr_assert(!orphans_await_mount(orphans));
}

Test(orphans, a_mount_that_returns_is_asked)
{
	session_detach(sessions, &mounts[B], now);
	mounts[B].refers = true;
	remove_file(INO);
	pass(5000);
	attach(B);
	pass(2 * (uint64_t)EXPIRE_MS);
	expect_unused(0);
}

Test(orphans, a_silent_mount_is_waited_for_as_long_as_an_absent_one)
{
	mounts[B].is_silent = true;
	remove_file(INO);
	pass(EXPIRE_MS - 100);
	expect_unused(0);
	cr_assert_eq(orphans_outlook(orphans, INO), ORPHAN_AWAITS_MOUNT);
	pass(1000);
	expect_unused(INO);
	remove_file(INO + 1);
	pass(40);
	expect_unused(INO + 1);
	answer(B);
	mounts[B] = (struct mount){ .refers = true };
	remove_file(INO);
	pass(1000);
	expect_unused(0);
}

Test(orphans, a_failed_question_is_repeated)
{
	mounts[B].is_silent = true;
	remove_file(INO);
	pass(20);
	orphans_answered(orphans, B, mounts[B].round, false, now);
	expect_unused(0);
	mounts[B] = (struct mount){ .refers = true };
	pass(1000);
	expect_unused(0);
	cr_assert_gt(mounts[B].nr_questions, 0u);
}

Test(orphans, answers_from_before_a_second_removal_do_not_count)
{
	mounts[B].is_silent = true;
	remove_file(INO);
	pass(20);
	mounts[A].refers = true;
	remove_file(INO);
	answer(B);
	expect_unused(0);
	mounts[B].is_silent = false;
	pass(1000);
	expect_unused(0);
}

Test(orphans, nobody_is_asked_about_an_open_file)
{
	remove_file(INO);
	cr_assert_eq(session_hold(sessions, A, INO), 0);
	pass(100);
	expect_unused(0);
	cr_assert(!mounts[A].nr_questions && !orphans_need_tick(orphans));
}
