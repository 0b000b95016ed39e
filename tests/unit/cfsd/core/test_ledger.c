/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When the root's server grants, recalls and refuses. Filesystem 1 asks, and filesystem 2 holds most of a limit of 100 blocks. */
#include <criterion/criterion.h>

#include "cfsd/core/ledger.h"

static struct ledger ledger;
static struct account *account;
static struct pool pool = { .id = { QUOTA_USER, 1000 }, .limits[QUOTA_BLOCKS].hard = 100 };
static bool in_force = true;
static uint64_t now_ms = 1;

static void begin(void)
{
	account = ledger_open(&ledger, pool.id);
	cr_assert_eq(pool_take_back(&pool, 2, (uint64_t[QUOTA_AMOUNTS]){ 90, 0 }), 0);
}

static void end(void)
{
	ledger_release(&ledger);
	pool_release(&pool);
}

TestSuite(ledger, .init = begin, .fini = end);

static enum ledger_verdict judge(uint64_t more, uint64_t since)
{
	return account_judge(account, &pool, in_force, &(struct pool_ask){ .fs = 1, .more[QUOTA_BLOCKS] = more }, since, now_ms);
}

static void recall(uint32_t fs)
{
	cr_assert(account_begin(account, &pool, now_ms));
	cr_assert(account_recall(account, fs));
}

static bool answer(uint32_t fs, uint64_t used)
{
	account_answered(account, fs, (uint64_t[QUOTA_AMOUNTS]){ used, 0 });
	return account_collect(account, &pool, now_ms);
}

static bool stay_silent(uint32_t fs)
{
	account_answered(account, fs, NULL);
	return account_collect(account, &pool, now_ms);
}

Test(ledger, what_others_do_not_use_is_recalled_and_granted)
{
	cr_assert_eq(judge(10, 0), LEDGER_GRANT);
	cr_assert_eq(judge(11, 0), LEDGER_ROUND);
	recall(2);
	cr_assert_eq(judge(11, 0), LEDGER_WAIT);
	cr_assert(answer(2, 89));
	cr_assert_eq(judge(11, 0), LEDGER_GRANT);
}

Test(ledger, a_refusal_takes_two_rounds_of_which_one_began_after_the_ask)
{
	recall(2);
	cr_assert(answer(2, 90));
	cr_assert_eq(judge(11, 0), LEDGER_ROUND);
	recall(2);
	cr_assert(answer(2, 90));
	cr_assert_eq(judge(11, 1), LEDGER_EXACT);
	cr_assert_eq(judge(11, 2), LEDGER_ROUND);
}

Test(ledger, nothing_is_granted_to_a_filesystem_that_owes_an_answer)
{
	recall(1);
	cr_assert_eq(judge(1, 0), LEDGER_WAIT);
}

Test(ledger, a_grant_spoils_the_round_and_has_to_leave_before_the_next)
{
	recall(2);
	account_granted(account, 7);
	cr_assert_not(answer(2, 90));
	account->is_asked = true;
	ledger_tick(&ledger, 6, now_ms);
	cr_assert_not(account_begin(account, &pool, now_ms));
	ledger_tick(&ledger, 7, now_ms);
	cr_assert(account_begin(account, &pool, now_ms));
}

Test(ledger, a_silent_filesystem_keeps_its_share_and_nobody_is_refused)
{
	for (int i = 0; i < 3; i++, now_ms += 1000) {
		recall(2);
		cr_assert_not(stay_silent(2));
		cr_assert_eq(judge(11, 0), LEDGER_ROUND);
		cr_assert_eq(judge(10, 0), LEDGER_GRANT);
		cr_assert_not(account_begin(account, &pool, now_ms));
	}
}

Test(ledger, a_silent_filesystem_is_probed_alone_and_that_counts_nothing)
{
	recall(2);
	stay_silent(2);
	now_ms += 1000;
	recall(2);
	cr_assert_eq(account->probed, 2);
	cr_assert_not(answer(2, 90));
	recall(2);
	cr_assert_eq(account->probed, 0);
	cr_assert(answer(2, 90));
}

Test(ledger, a_new_limit_grants_after_one_round_and_is_not_counted_by_an_older_one)
{
	in_force = false;
	recall(2);
	pool.set_lsn++;
	cr_assert_not(answer(2, 90));
	cr_assert_eq(judge(1, 0), LEDGER_ROUND);
	recall(2);
	cr_assert_not(stay_silent(2));
	cr_assert_eq(judge(1, 0), LEDGER_GRANT);
}

Test(ledger, an_account_goes_when_nobody_needs_it)
{
	recall(2);
	ledger_tick(&ledger, 0, now_ms);
	cr_assert(answer(2, 90));
	ledger_tick(&ledger, 0, now_ms);
	cr_assert_null(ledger.accounts);
}
