/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <sys/stat.h>

#include "fuse/kernel/walk.h"

static struct walk_refusals refusals;
static struct walks *w;

static void setup(void)
{
	cr_assert_eq(walks_new(&refusals, 1, &w), 0);
}

static void teardown(void)
{
	walks_free(w);
}

TestSuite(walk, .init = setup, .fini = teardown);

Test(walk, what_a_thread_was_told)
{
	cr_assert_eq(walk_seen(w, 5, 1, "a"), 0);
	walk_told(w, 5, 1, "a", 10);
	walk_told(w, 6, 1, "a", 20);
	walk_told(w, 5, 2, "b", 11);
	cr_assert_eq(walk_seen(w, 5, 1, "a"), 10, "not what the other was told");
	cr_assert_eq(walk_seen(w, 5, 2, "b"), 11, "a rename has two names");
	cr_assert_eq(walk_seen(w, 5, 2, "a"), 0);
	walk_told(w, 5, 2, "b", 12);
	cr_assert_eq(walk_seen(w, 5, 2, "b"), 12);
	cr_assert_eq(walk_seen(w, 5, 1, "a"), 10);
	walk_told(w, 5 + 4096, 1, "a", 30);
	cr_assert_eq(walk_seen(w, 5, 1, "a"), 0, "forgotten, not confused");
}

Test(walk, threads_of_other_namespaces_are_not_told_apart)
{
	struct wire_attr found = { .ino = 10 };

	walk_told(w, 0, 1, "a", 10);
	cr_assert_eq(walk_seen(w, 0, 1, "a"), 0);
	walk_refused(w, 0, 1, "a", &found, 100);
	cr_assert_not(walk_found(w, 0, 1, "a", 100, &found));
}

Test(walk, what_a_second_attempt_is_to_find_is_awaited)
{
	struct wire_attr found = { .ino = 10, .mode = S_IFREG };
	uint64_t inos[WALK_PLACES];

	cr_assert_eq(walks_awaited(w, 100, inos), 0);
	walk_refused(w, 5, 1, "a", &found, 100);
	cr_assert_eq(walks_awaited(w, 5000, inos), 1);
	cr_assert_eq(inos[0], 10);
	cr_assert_eq(walks_awaited(w, 10100, inos), 0, "it never came");
	walk_arrived(w, 5, 10);
	cr_assert_eq(walks_awaited(w, 5000, inos), 0);
}

Test(walk, second_attempt)
{
	struct wire_attr found = { .ino = 10, .mode = S_IFREG }, dir = { .ino = 11, .mode = S_IFDIR }, got;

	walk_refused(w, 5, 1, "a", &found, 100);
	cr_assert_not(walk_found(w, 5, 1, "b", 200, &got));
	cr_assert_not(walk_found(w, 6, 1, "a", 200, &got));
	cr_assert(walk_found(w, 5, 1, "a", 200, &got));
	cr_assert_eq(got.ino, 10);
	walk_arrived(w, 5, 1);
	cr_assert(walk_found(w, 5, 1, "a", 200, &got), "the kernel knew another file of that name, and asks once more");
	walk_arrived(w, 5, 10);
	cr_assert_not(walk_found(w, 5, 1, "a", 200, &got), "the next system call finds what is there then");
	walk_refused(w, 5, 1, "a", &dir, 100);
	cr_assert(walk_found(w, 5, 1, "a", 200, &got));
	cr_assert_not(walk_found(w, 5, 1, "a", 200, &got), "a directory is not opened");
	walk_refused(w, 5, 1, "a", &found, 100);
	cr_assert_not(walk_found(w, 5, 1, "a", 10100, &got), "it never came");
}

Test(walk, the_call_after_a_failed_second_attempt_finds_what_is_there)
{
	struct wire_attr found = { .ino = 10, .mode = S_IFREG }, got;

	walk_stale(w, 5);
	walk_refused(w, 5, 1, "a", &found, 100);
	walk_stale(w, 5);
	cr_assert_not(walk_found(w, 5, 1, "a", 200, &got));
	walk_opens(w, 5);
	walk_refused(w, 5, 1, "a", &found, 300);
	walk_stale(w, 5);
	cr_assert(walk_found(w, 5, 1, "a", 400, &got), "a later open has its second attempt");
	walk_opens(w, 5);
	cr_assert_not(walk_found(w, 5, 1, "a", 400, &got), "whichever file it has opened");
}

Test(walk, an_open_after_one_that_ended_with_eacces_has_its_second_attempt)
{
	struct wire_attr found = { .ino = 10, .mode = S_IFREG }, got;

	for (uint64_t now = 100; now < 400; now += 100, found.ino++) {
		walk_refused(w, 5, 1, "a", &found, now);
		walk_stale(w, 5);
		cr_assert(walk_found(w, 5, 1, "a", now, &got));
		cr_assert_eq(got.ino, found.ino);
		walk_arrived(w, 5, found.ino);
	}
}

Test(walk, a_second_attempt_that_finds_its_inode_gone_has_no_third)
{
	struct wire_attr found = { .ino = 10, .mode = S_IFREG }, got;

	walk_refused(w, 5, 1, "a", &found, 100);
	walk_stale(w, 5);
	walk_found_is_gone(w, 5);
	cr_assert_not(walk_found(w, 5, 1, "a", 100, &got));
	walk_refused(w, 5, 1, "a", &found, 100);
	cr_assert_not(walk_found(w, 5, 1, "a", 100, &got));
}

Test(walk, the_next_daemon_knows_what_was_refused)
{
	struct wire_attr found = { .ino = 10, .mode = S_IFREG }, got;

	walk_refused(w, 5, 1, "a", &found, 100);
	walks_free(w);
	cr_assert_eq(walks_new(&refusals, 2, &w), 0);
	cr_assert_not(walk_found(w, 5, 1, "a", 200, &got), "that is another filesystem");
	walks_free(w);
	cr_assert_eq(walks_new(&refusals, 1, &w), 0);
	cr_assert(walk_found(w, 5, 1, "a", 200, &got));
	cr_assert_eq(got.ino, 10);
}

/* mv of a directory that another node has moved: the kernel's first look-up fails, inside of it. */
Test(walk, directory_that_was_moved_elsewhere)
{
	struct walk_place p = { 0 };

	walk_place_found(&p, 1, "x", 5, 100);
	walk_place_found(&p, 1, "x", 5, 100);
	cr_assert_eq(p.number, 0, "it is where it was");
	walk_place_found(&p, 2, "y", 5, 100);
	cr_assert_eq(p.number, 0, "an ordinary look-up moves it");
	walk_place_found(&p, 2, "y", 5, 101);
	cr_assert_eq(p.number, 1, "which did not work: the same again");
	walk_place_found(&p, 2, "y", 5, 102);
	cr_assert_eq(p.number, 1, "and now it is there");
	walk_place_found(&p, 3, "z", 5, 200);
	walk_place_found(&p, 3, "z", 6, 201);
	walk_place_found(&p, 3, "z", 5, 202);
	cr_assert_eq(p.number, 1, "others have found it");
	walk_place_set(&p, 4, "w");
	walk_place_found(&p, 4, "w", 5, 300);
	walk_place_found(&p, 4, "w", 5, 300);
	cr_assert_eq(p.number, 1, "moved by ourselves");
	walk_place_lives(&p);
	cr_assert_eq(p.number, 2);
}

Test(walk, a_lent_name_is_seen_without_a_look_up)
{
	struct walks *all;

	cr_assert_eq(walks_new(&refusals, 1, &all), 0);
	walk_told(all, 5, 1, "x", 10);
	walk_told_all(all, 1, "x", 11);
	cr_assert_eq(walk_seen(all, 5, 1, "x"), 11);
	walk_told(all, 5, 1, "x", 12);
	cr_assert_eq(walk_seen(all, 5, 1, "x"), 12);
	cr_assert_eq(walk_seen(all, 6, 1, "x"), 11);
	walks_free(all);
}
