/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the simulation does not judge: the stay, fetching ahead, saved traffic and bad messages. */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "shm/core/member.h"
#include "shm/core/prefetch.h"

enum { PAGES = 1000 };

static struct shm_member *member;
static unsigned nr_wants, nr_updates, nr_releases;
static bool is_new;
static uint8_t contents; /* of every byte */

static void count(void *ctx, enum msg_type type, const void *msg)
{
	(void)ctx;
	if (type == MSG_shm_join)
		is_new = ((const struct msg_shm_join_req *)msg)->is_new;
	nr_wants += type == MSG_shm_want;
	nr_updates += type == MSG_shm_update;
	nr_releases += type == MSG_shm_release;
}

static void map_page(void *ctx, uint32_t page, const void *data, bool is_writable)
{
	(void)ctx, (void)page, (void)data, (void)is_writable;
}

static void set_writable(void *ctx, uint32_t page, bool is_writable)
{
	(void)ctx, (void)page, (void)is_writable;
}

static void read_page(void *ctx, uint32_t page, void *ret_data)
{
	(void)ctx, (void)page;
	memset(ret_data, contents, SHM_PAGE);
}

static void set_up(void)
{
	static const struct shm_member_ops ops = { count, NULL, map_page, set_writable, read_page };

	member = shm_member_new(
		&(struct shm_member_conf){ .id = 1, .nr_pages = PAGES, .ops = &ops });
	shm_member_connect(member, 0);
	shm_member_send_next(member);
}

static void tear_down(void)
{
	shm_member_free(member);
}

TestSuite(member, .init = set_up, .fini = tear_down);

static int grant(uint32_t page, uint64_t version, uint64_t now_us)
{
	struct msg_shm_grant_req msg = { page, SHM_WRITE, version };

	return shm_member_receive(member, MSG_shm_grant, &msg, now_us);
}

static int recall(uint32_t page)
{
	struct msg_shm_recall_req msg = { page, SHM_READ };

	return shm_member_receive(member, MSG_shm_recall, &msg, 0);
}

static void get_recalled_page(uint32_t page, uint64_t now_us)
{
	cr_assert_not(shm_member_fault(member, page, SHM_WRITE));
	cr_assert_eq(grant(page, 0, now_us), 0);
	cr_assert_eq(recall(page), 0);
}

Test(member, a_page_stays)
{
	get_recalled_page(5, 1000);
	cr_assert_eq(shm_member_expire(member, 999 + SHM_STAY_US), 1000 + SHM_STAY_US);
	cr_assert_eq(nr_releases, 0);
	cr_assert_eq(shm_member_expire(member, 1000 + SHM_STAY_US), 0);
	cr_assert_eq(nr_releases, 1);
}

Test(member, only_a_changed_page_is_sent)
{
	for (contents = 0; contents < 2; contents++) {
		get_recalled_page(contents, 0);
		shm_member_expire(member, SHM_STAY_US);
		cr_assert_eq(nr_updates, contents);
	}
}

Test(member, a_scan_fetches_ahead_up_to_the_end)
{
	unsigned nr_faults = 0;

	for (; nr_wants < PAGES; nr_faults++)
		shm_member_fault(member, nr_wants, SHM_READ);
	cr_assert_eq(nr_wants, PAGES);
	cr_assert_lt(nr_faults, PAGES / PREFETCH_MAX + 10);
}

Test(member, interleaved_scans_fetch_ahead)
{
	for (uint32_t page = 0; page < 4; page++) {
		shm_member_fault(member, page, SHM_READ);
		shm_member_fault(member, 500 + page, SHM_READ);
	}
	cr_assert_eq(nr_wants, 16);
}

Test(member, scattered_faults_fetch_nothing_else)
{
	for (uint32_t page = 0; page < PAGES; page += 2)
		shm_member_fault(member, page, SHM_WRITE);
	cr_assert_eq(nr_wants, PAGES / 2);
}

Test(member, is_not_new_once_it_can_have_been_expelled)
{
	shm_member_connect(member, 1000);
	cr_assert(is_new);
	shm_member_connect(member, SHM_EXPEL_MS * 1000);
	cr_assert_not(is_new);
}

Test(member, bad_messages)
{
	cr_assert_eq(grant(PAGES, 0, 0), -EPROTO);
	cr_assert_eq(recall(PAGES), -EPROTO);
	cr_assert_eq(grant(0, 0, 0), -EPROTO, "it was not wanted");
	cr_assert_eq(recall(0), -EPROTO, "it is not here");
	shm_member_fault(member, 0, SHM_WRITE);
	cr_assert_eq(grant(0, 1, 0), -EPROTO, "the data is missing");
}
