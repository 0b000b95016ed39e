/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the kernel was given with a timeout, and when it is known to use it no more. */
#include "fuse/coherence/loans.h"

#include <criterion/criterion.h>

#include "wire/fileop.h"

enum { DIR_INO = 10, OTHER_DIR = 11, FILE_INO = 20, THREAD = 100, CHANGER = 101, MS = 70 };

static const struct loan_id file = { FILE_INO, FILE_INO, "" }, dir = { DIR_INO, DIR_INO, "" };
static const struct loan_id names[] = { { DIR_INO, DIR_INO, "a" }, { OTHER_DIR, OTHER_DIR, "b" } };

static struct loans *l;
static uint64_t now = 1000, ticket, told_number, given_up;
static uint32_t late; /* the thread that has not taken its reply */
static unsigned nr_attrs_ended;
static bool lacks_inode; /* The kernel has not made the inode yet. */
static uint64_t nr_vouches = UINT64_MAX; /* So many more times a thread is seen to have run. */
static struct loans_waiter waiter;

static uint64_t now_ms(void *ctx)
{
	(void)ctx;
	return now;
}

static bool went_on(void *ctx, uint32_t thread, bool first, uint64_t *mark)
{
	(void)ctx, (void)first, (void)mark;
	return thread != late && nr_vouches && nr_vouches--;
}

static bool end_attr(void *ctx, const struct loan_id *id)
{
	(void)ctx, (void)id;
	nr_attrs_ended += !lacks_inode;
	return !lacks_inode;
}

static void end_name(void *ctx, const struct loan_id *id, uint64_t number)
{
	(void)ctx;
	told_number = id->number;
	ticket = number;
}

static void gave_up(void *ctx, uint64_t ino)
{
	(void)ctx;
	given_up = ino;
}

static void up(void)
{
	cr_assert_eq(loans_new(&(struct loans_host){ now_ms, went_on, end_attr, end_name, gave_up }, NULL, &l), 0);
}

static void down(void)
{
	loans_free(l);
}

TestSuite(loans, .init = up, .fini = down);

static bool lend(const struct loan_id *id)
{
	return loans_lend(l, id, &(struct loan_terms){ .thread = THREAD, .ms = MS, .change = 5 });
}

static void pass(uint64_t ms)
{
	while (ms--) {
		now++;
		loans_turn(l);
	}
}

Test(loans, a_loan_runs_out_and_leaves_nothing)
{
	cr_assert(lend(&file) && lend(names));
	pass(2 * MS);
	cr_assert_eq(loans_next_turn(l), UINT64_MAX);
	cr_assert(!loans_recall_all(l, 0) && !nr_attrs_ended && !ticket);
}

Test(loans, nothing_is_lent_to_an_unseen_thread_or_under_two_numbers)
{
	cr_assert(!loans_lend(l, &file, &(struct loan_terms){ .ms = MS }));
	cr_assert(lend(&dir));
	cr_assert(!lend(&(struct loan_id){ DIR_INO, 99, "" }));
}

Test(loans, a_name_that_is_changed_under_another_number_ends_under_both)
{
	const struct loan_id changed = { DIR_INO, 99, "a" };

	cr_assert(lend(names));
	cr_assert_eq(loans_change_begins(l, CHANGER, &changed, 1), 0);
	pass(1);
	cr_assert_eq(told_number, DIR_INO);
	loans_name_ended(l, names, ticket);
	pass(1);
	cr_assert(told_number == 99 && loans_is_shut(l, DIR_INO));
	loans_name_ended(l, &changed, ticket);
	cr_assert(!loans_is_shut(l, DIR_INO));
}

Test(loans, attributes_end_at_once_and_are_not_lent_again_soon)
{
	lend(&file);
	cr_assert(!loans_recall(l, FILE_INO, TOKEN_DATA) && !nr_attrs_ended);
	cr_assert(!loans_recall(l, FILE_INO, TOKEN_ATTR) && nr_attrs_ended == 1);
	cr_assert(!lend(&file));
	pass(20);
	cr_assert(lend(&file));
}

Test(loans, attributes_end_with_their_listing)
{
	loans_lend(l, &file, &(struct loan_terms){ .thread = THREAD, .ms = MS, .listing = DIR_INO });
	cr_assert(!loans_recall(l, OTHER_DIR, TOKEN_LISTING) && !nr_attrs_ended);
	cr_assert(!loans_recall(l, DIR_INO, TOKEN_LISTING) && nr_attrs_ended == 1);
}

Test(loans, a_late_thread_is_waited_for)
{
	late = THREAD;
	lend(&file);
	pass(2 * MS);
	cr_assert(loans_recall(l, FILE_INO, TOKEN_ATTR));
	loans_wait(l, &waiter);
	pass(10);
	cr_assert(!loans_ready(l) && !nr_attrs_ended && !lend(&dir));
	loans_heard(l, THREAD);
	pass(1);
	cr_assert(loans_ready(l) == &waiter && nr_attrs_ended == 1);
}

static void recall_before_the_inode_is_made(void)
{
	lacks_inode = true;
	loans_lend(l, &file, &(struct loan_terms){ .thread = THREAD, .ms = MS, .first = true });
	pass(10);
	cr_assert(loans_recall(l, FILE_INO, TOKEN_ATTR));
	loans_wait(l, &waiter);
	pass(10);
	cr_assert(!loans_ready(l));
}

Test(loans, a_thread_that_only_seems_to_have_taken_a_new_inode_is_waited_for)
{
	recall_before_the_inode_is_made();
	lacks_inode = false;
	pass(1);
	cr_assert(loans_ready(l) == &waiter && nr_attrs_ended == 1 && !given_up);
}

Test(loans, an_inode_that_never_comes_is_given_up)
{
	recall_before_the_inode_is_made();
	pass(LOANS_LIMIT_MS - 20);
	cr_assert(loans_ready(l) == &waiter && given_up == FILE_INO);
}

Test(loans, but_not_for_ever)
{
	late = THREAD;
	lend(&file);
	cr_assert(loans_recall_all(l, 0));
	pass(LOANS_LIMIT_MS);
	cr_assert(!loans_recall_all(l, 0));
	cr_assert_eq(given_up, FILE_INO);
}

Test(loans, the_reader_of_a_listing_has_to_run_longer)
{
	for (uint64_t ino = FILE_INO; ino < FILE_INO + 100; ino++)
		cr_assert(lend(&(struct loan_id){ ino, ino, "" }));
	nr_vouches = 3;
	cr_assert(loans_recall(l, FILE_INO + 99, TOKEN_ATTR));
	pass(10);
	cr_assert_eq(nr_attrs_ended, 0);
	nr_vouches = 1;
	pass(1);
	cr_assert_eq(nr_attrs_ended, 1);
}

Test(loans, a_late_thread_is_not_reported_if_nobody_has_recalled_its_loan)
{
	late = THREAD;
	lend(&file);
	pass(LOANS_LIMIT_MS);
	cr_assert_eq(given_up, 0);
}

Test(loans, a_name_ends_when_the_kernel_was_told)
{
	lend(names);
	cr_assert(loans_recall(l, DIR_INO, TOKEN_NAMES));
	loans_wait(l, &waiter);
	cr_assert(!loans_ready(l) && !loans_is_shut(l, DIR_INO));
	loans_name_ended(l, names, ticket);
	cr_assert_eq(loans_next_turn(l), 0);
	cr_assert_eq(loans_ready(l), &waiter);
}

Test(loans, else_its_directory_is_shut_until_it_has_run_out)
{
	lend(names);
	lend(&dir);
	cr_assert(loans_recall(l, DIR_INO, TOKEN_NAMES));
	loans_wait(l, &waiter);
	pass(LOANS_GRACE_MS);
	cr_assert(loans_ready(l) && nr_attrs_ended == 1 && !lend(&dir));
	pass(MS - LOANS_GRACE_MS);
	cr_assert(loans_is_shut(l, DIR_INO));
	pass(1);
	cr_assert(!loans_is_shut(l, DIR_INO));
}

Test(loans, an_own_change_ends_older_attributes)
{
	lend(&file);
	loans_attr_changed(l, FILE_INO, 5);
	cr_assert_eq(nr_attrs_ended, 0);
	loans_attr_changed(l, FILE_INO, 6);
	cr_assert_eq(nr_attrs_ended, 1);
}

Test(loans, an_own_change_shuts_the_directory_of_a_late_lookup)
{
	late = THREAD;
	lend(&file);
	lend(names);
	loans_attr_changed(l, FILE_INO, 6);
	pass(20);
	cr_assert(loans_is_shut(l, DIR_INO) && nr_attrs_ended == 1);
	loans_heard(l, THREAD);
	pass(1);
	cr_assert_eq(nr_attrs_ended, 2);
	loans_name_ended(l, names, ticket);
	cr_assert(!loans_is_shut(l, DIR_INO));
}

Test(loans, an_own_change_leaves_the_name_of_a_finished_lookup_alone)
{
	lend(&file);
	lend(names);
	loans_attr_changed(l, FILE_INO, 6);
	cr_assert(!loans_is_shut(l, DIR_INO));
}

Test(loans, an_own_change_of_a_lent_name_shuts_its_directory_until_the_kernel_knows)
{
	loans_change_begins(l, CHANGER, names, 1);
	cr_assert(!loans_is_shut(l, DIR_INO));
	lend(names);
	lend(&dir);
	loans_change_begins(l, CHANGER, names, 1);
	cr_assert_eq(nr_attrs_ended, 1);
	pass(20);
	loans_change_ends(l, CHANGER, true);
	cr_assert(loans_is_shut(l, DIR_INO));
	loans_heard(l, CHANGER);
	cr_assert(!loans_is_shut(l, DIR_INO) && !ticket);
}

Test(loans, a_rename_takes_the_loan_and_its_late_thread_along)
{
	late = THREAD;
	lend(names);
	loans_change_begins(l, CHANGER, names, 2);
	loans_change_ends(l, CHANGER, true);
	pass(2 * MS);
	cr_assert(loans_recall(l, OTHER_DIR, TOKEN_NAMES) && !ticket);
	late = 0;
	pass(1);
	cr_assert(ticket);
}

Test(loans, a_rename_can_wait_for_the_timeout_that_it_takes_along)
{
	lend(names);
	loans_heard(l, THREAD);
	loans_change_begins(l, CHANGER, names, 2);
	late = CHANGER;
	loans_change_ends(l, CHANGER, false);
	waiter = (struct loans_waiter){ .dir = OTHER_DIR, .until_ms = loans_name_until(l, OTHER_DIR, names[1].name) };
	loans_wait(l, &waiter);
	pass(MS - 1);
	cr_assert(!loans_ready(l));
	pass(MS);
	cr_assert(loans_ready(l) == &waiter);
}

Test(loans, a_name_renamed_to_where_no_token_is_held_is_recalled)
{
	lend(names);
	loans_change_begins(l, THREAD, names, 2);
	loans_change_ends(l, THREAD, false);
	pass(20);
	cr_assert(loans_is_shut(l, OTHER_DIR) && ticket);
}

Test(loans, a_notification_from_before_a_rename_does_not_count)
{
	lend(&names[0]);
	lend(&names[1]);
	loans_recall(l, OTHER_DIR, TOKEN_NAMES);
	loans_change_begins(l, 0, names, 2);
	loans_name_ended(l, &names[1], ticket);
	cr_assert(loans_is_shut(l, OTHER_DIR));
}

Test(loans, what_was_dear_to_recall_is_not_lent_while_others_go_on_changing_it)
{
	lend(names);
	for (int i = 0; i < 500; i++) {
		loans_recall(l, DIR_INO, TOKEN_NAMES);
		pass(10);
		cr_assert(!lend(names));
	}
	pass(300);
	cr_assert(lend(names));
}

static bool lend_long(const struct loan_id *id)
{
	return loans_lend(l, id, &(struct loan_terms){ .thread = THREAD, .ms = 3000, .is_long = true });
}

Test(loans, a_long_loan_outlasts_freshness_but_not_the_session)
{
	cr_assert(lend_long(&file) && lend_long(names) && lend(&dir));
	pass(1000);
	cr_assert(!loans_recall_all(l, now) && !nr_attrs_ended && !ticket);
	loans_recall_all(l, 0);
	cr_assert(nr_attrs_ended == 1 && ticket && loans_is_shut(l, DIR_INO));
}

Test(loans, an_open_ends_only_a_long_loan_and_waits_for_a_late_thread)
{
	cr_assert(lend(&dir) && !loans_recall_long(l, DIR_INO) && !nr_attrs_ended);
	late = THREAD;
	cr_assert(lend_long(&file) && loans_recall_long(l, FILE_INO) && !nr_attrs_ended);
	late = 0;
	pass(1);
	cr_assert(!loans_recall_long(l, FILE_INO) && nr_attrs_ended == 1);
}

Test(loans, a_recall_or_a_change_ends_the_quiet_for_a_while)
{
	cr_assert(loans_is_quiet(l, DIR_INO) && loans_is_quiet(l, FILE_INO));
	loans_recall(l, FILE_INO, TOKEN_ATTR);
	cr_assert_eq(loans_change_begins(l, CHANGER, names, 1), 0);
	cr_assert(!loans_is_quiet(l, DIR_INO) && !loans_is_quiet(l, FILE_INO) && loans_is_quiet(l, OTHER_DIR));
	pass(LOANS_QUIET_MS);
	cr_assert(loans_is_quiet(l, DIR_INO) && loans_is_quiet(l, FILE_INO));
}

Test(loans, long_loans_are_bounded)
{
	uint64_t ino = 100;

	for (; loans_is_quiet(l, ino) && ino < 100 + 2 * LOANS_LONG_MAX; ino++) {
		cr_assert(lend_long(&(struct loan_id){ ino, ino, "" }));
		loans_heard(l, THREAD);
	}
	cr_assert_eq(ino, 100 + LOANS_LONG_MAX);
}

Test(loans, a_new_daemon_waits_for_the_long_loans_of_the_last)
{
	loans_inherit(l, 3000);
	waiter = (struct loans_waiter){ .dir = DIR_INO, .for_inherited = true };
	loans_wait(l, &waiter);
	pass(2999);
	cr_assert(!loans_ready(l) && !lend(&file));
	pass(1);
	cr_assert(loans_ready(l) == &waiter && lend(&file));
}
