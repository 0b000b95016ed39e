/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>

#include "cfsd/core/session.h"

static const char conn1, conn2; /* only their addresses */

struct let_go {
	uint64_t ino[16]; /* the first */
	size_t n;
};

static void note(void *ctx, uint64_t ino)
{
	struct let_go *l = ctx;

	if (l->n < 16)
		l->ino[l->n] = ino;
	l->n++;
}

static struct sessions *sessions(struct let_go *l)
{
	struct session_conf conf = { .expire_ms = 30000, .linger_ms = 1000 };
	struct sessions *s;

	*l = (struct let_go){ 0 };
	cr_assert_eq(sessions_new(&conf, note, l, &s), 0);
	return s;
}

static enum session_slot_state begin(struct sessions *s, uint64_t id, uint32_t slot, uint64_t seq)
{
	enum session_slot_state st;

	cr_assert_eq(session_slot_begin(s, id, slot, seq, &st), 0);
	return st;
}

Test(session, orphans_that_only_absent_mounts_keep)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_attach(s, 1, &conn1, (uint64_t[]){ 10, 11 }, 2);
	session_attach(s, 2, &conn2, (uint64_t[]){ 11, 12 }, 2);
	cr_assert(!sessions_any_absent(s) && !session_only_absent_hold(s, 12));
	session_detach(s, &conn2, 0);
	cr_assert(sessions_any_absent(s) && session_only_absent_hold(s, 12));
	cr_assert_not(session_only_absent_hold(s, 11), "a mount that is here has it open, too");
	cr_assert_not(session_only_absent_hold(s, 13));
	session_await(s, 2);
	cr_assert(session_only_absent_hold(s, 13), "it may have opened any file by itself");
	cr_assert_not(session_only_absent_hold(s, 10));
	session_tick(s, 30000);
	cr_assert(!sessions_any_absent(s) && !session_only_absent_hold(s, 12));
	sessions_free(s);
}

static bool is_conn(void *ctx, const void *conn)
{
	return ctx == conn;
}

Test(session, connected_mount_of_a_node_that_is_down_is_absent_for_a_while)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_attach(s, 1, &conn1, (uint64_t[]){ 10 }, 1);
	sessions_doubt(s, is_conn, (void *)&conn1, 100);
	cr_assert(sessions_any_absent(s) && session_only_absent_hold(s, 10));
	sessions_doubt(s, is_conn, NULL, 200);
	cr_assert_not(sessions_any_absent(s), "its node is back");
	sessions_doubt(s, is_conn, (void *)&conn1, 300);
	sessions_doubt(s, is_conn, (void *)&conn1, 299 + SESSION_DOUBT_MS);
	cr_assert(session_only_absent_hold(s, 10));
	sessions_doubt(s, is_conn, (void *)&conn1, 300 + SESSION_DOUBT_MS);
	cr_assert_not(session_only_absent_hold(s, 10), "only its node's cfsd has ended");
	sessions_free(s);
}

Test(session, slot_executes_each_change_once)
{
	enum session_slot_state st = SESSION_NEW;
	struct let_go l;
	struct sessions *s = sessions(&l);

	cr_assert_eq(session_slot_begin(s, 7, 0, 1, &st), -EREMCHG, "no such session");
	cr_assert_eq(session_attach(s, 7, &conn1, NULL, 0), 1);
	cr_assert_eq(begin(s, 7, 0, 1), SESSION_NEW);
	cr_assert_eq(begin(s, 7, 0, 1), SESSION_BUSY);
	cr_assert_eq(session_slot_begin(s, 7, 0, 2, &st), -EREMCHG, "the earlier one is not done");
	session_slot_done(s, 7, 0);
	cr_assert_eq(begin(s, 7, 0, 1), SESSION_REPLIED);
	cr_assert_eq(begin(s, 7, 0, 2), SESSION_NEW);
	session_slot_done(s, 7, 0);
	cr_assert_eq(session_slot_begin(s, 7, 0, 1, &st), -EINVAL, "its reply is gone");
	cr_assert_eq(session_slot_begin(s, 7, SESSION_SLOTS, 1, &st), -EINVAL);
	cr_assert_eq(session_slot_begin(s, 7, 1, 0, &st), -EINVAL);
	sessions_free(s);
}

Test(session, failed_change_may_come_again)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_attach(s, 7, &conn1, NULL, 0);
	cr_assert_eq(begin(s, 7, 3, 5), SESSION_NEW);
	session_slot_abort(s, 7, 3);
	cr_assert_eq(begin(s, 7, 3, 5), SESSION_NEW);
	session_slot_abort(s, 7, 3);
	cr_assert_eq(begin(s, 7, 3, 6), SESSION_NEW);
	sessions_free(s);
}

Test(session, restored_slots_answer_from_the_record)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_restore_slot(s, 7, 1, 9);
	cr_assert_eq(session_restore(s, 7, 0, 0, 0), 0);
	session_restore_slot(s, 7, 1, 9);
	session_restore_slot(s, 7, SESSION_SLOTS, 9);
	cr_assert_not(session_speaks(s, 7, NULL));
	cr_assert_eq(session_attach(s, 7, &conn1, NULL, 0), 0, "known");
	cr_assert_eq(begin(s, 7, 1, 9), SESSION_REPLIED);
	cr_assert_eq(begin(s, 7, 1, 10), SESSION_NEW);
	sessions_free(s);
}

Test(session, one_connection_speaks_for_it)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	cr_assert_eq(session_attach(s, 0, &conn1, NULL, 0), -EINVAL);
	session_attach(s, 7, &conn1, NULL, 0);
	cr_assert(session_speaks(s, 7, &conn1));
	cr_assert_not(session_speaks(s, 7, &conn2));
	cr_assert_eq(sessions_count(s), 1);
	session_attach(s, 7, &conn2, NULL, 0);
	cr_assert_not(session_speaks(s, 7, &conn1), "another took over");
	session_detach(s, &conn1, 0);
	cr_assert(session_speaks(s, 7, &conn2), "what the old one does is of no matter");
	session_detach(s, &conn2, 0);
	cr_assert_not(session_speaks(s, 7, &conn2));
	cr_assert_eq(sessions_count(s), 0);
	session_attach(s, 7, &conn2, NULL, 0);
	session_fence(s, 7, 0);
	cr_assert_not(session_speaks(s, 7, &conn2));
	cr_assert_null(session_conn(s, 7));
	sessions_free(s);
}

Test(session, last_hold_lets_go)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_attach(s, 7, &conn1, NULL, 0);
	session_attach(s, 8, &conn2, NULL, 0);
	cr_assert_eq(session_hold(s, 9, 100), -EREMCHG);
	cr_assert_eq(session_hold(s, 7, 100), 0);
	cr_assert_eq(session_hold(s, 7, 100), 0);
	cr_assert_eq(session_hold(s, 8, 100), 0);
	session_release(s, 7, 100);
	session_release(s, 7, 100);
	session_release(s, 7, 100);
	cr_assert(session_is_open(s, 100), "8 has it");
	cr_assert_eq(l.n, 0);
	session_release(s, 8, 100);
	cr_assert_not(session_is_open(s, 100));
	cr_assert_eq(l.n, 1);
	cr_assert_eq(l.ino[0], 100);
	sessions_free(s);
}

Test(session, attach_replaces_holds)
{
	uint64_t opens[] = { 100, 100, 102 };
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_attach(s, 7, &conn1, NULL, 0);
	session_hold(s, 7, 100);
	session_hold(s, 7, 101);
	cr_assert_eq(session_attach(s, 7, &conn2, opens, 3), 0);
	cr_assert_eq(l.n, 1);
	cr_assert_eq(l.ino[0], 101);
	session_release(s, 7, 100);
	cr_assert(session_is_open(s, 100), "twice open");
	session_release(s, 7, 100);
	cr_assert_not(session_is_open(s, 100));
	cr_assert(session_is_open(s, 102));
	sessions_free(s);
}

Test(session, expires_after_its_time_and_may_come_back)
{
	uint64_t opens[] = { 100 };
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_attach(s, 7, &conn1, opens, 1);
	cr_assert_eq(begin(s, 7, 0, 4), SESSION_NEW);
	session_slot_done(s, 7, 0);
	session_tick(s, 1000000);
	cr_assert(session_is_open(s, 100), "attached sessions do not expire");
	session_detach(s, &conn1, 1000000);
	session_tick(s, 1029999);
	cr_assert(session_is_open(s, 100));
	session_tick(s, 1030000);
	cr_assert_not(session_is_open(s, 100));
	cr_assert_eq(l.n, 1);
	session_tick(s, 1030001);
	cr_assert_eq(l.n, 1);
	cr_assert_eq(session_attach(s, 7, &conn1, NULL, 0), 0);
	cr_assert_eq(begin(s, 7, 0, 4), SESSION_REPLIED, "a late resend is still answered");
	sessions_free(s);
}

Test(session, unsettled_until_all_have_come_or_expired)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	cr_assert(sessions_settled(s));
	session_restore(s, 7, 0, 0, 0);
	session_restore(s, 8, 0, 0, 0);
	cr_assert_not(sessions_settled(s));
	session_attach(s, 7, &conn1, NULL, 0);
	cr_assert_not(sessions_settled(s));
	session_tick(s, 30000);
	cr_assert(sessions_settled(s));
	session_attach(s, 8, &conn2, NULL, 0);
	cr_assert(sessions_settled(s));
	sessions_free(s);
}

Test(session, close_forgets)
{
	uint64_t opens[] = { 100, 101 };
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_attach(s, 7, &conn1, opens, 2);
	cr_assert_eq(session_close(s, 7), 0);
	cr_assert_eq(l.n, 2);
	cr_assert_eq(session_close(s, 7), -ENOENT);
	cr_assert_eq(session_attach(s, 7, &conn1, NULL, 0), 1, "as if never seen");
	sessions_free(s);
	sessions_free(NULL);
}

/* Unlinked while somebody is on the way to it: it stays for a moment. */
Test(session, lingering_inode)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	cr_assert_eq(session_linger(s, 100, 5000), 0);
	cr_assert_eq(session_linger(s, 101, 5500), 0);
	cr_assert_eq(session_linger(s, 102, 5500), 0);
	cr_assert(session_is_open(s, 100));
	cr_assert_eq(session_attach(s, 7, &conn1, NULL, 0), 1);
	cr_assert_eq(session_hold(s, 7, 101), 0);
	session_tick(s, 5999);
	cr_assert_eq(l.n, 0);
	session_tick(s, 6000);
	cr_assert_eq(l.n, 1);
	cr_assert_eq(l.ino[0], 100);
	session_tick(s, 6500);
	cr_assert_eq(l.n, 2, "101 has been opened meanwhile");
	cr_assert_eq(l.ino[1], 102);
	session_release(s, 7, 101);
	cr_assert_eq(l.n, 3);
	cr_assert_eq(session_linger(s, 103, 7000), 0);
	sessions_free(s);
}

static bool is_even(void *ctx, uint64_t ino)
{
	(void)ctx;
	return !(ino % 2);
}

Test(session, a_removed_inode_outlasts_a_session_that_does_not_name_it_again)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	cr_assert_eq(session_attach(s, 7, &conn1, (uint64_t[]){ 100, 101 }, 2), 1);
	cr_assert_eq(session_linger_removed(s, 7, is_even, NULL, 5000), 0);
	cr_assert_eq(session_attach(s, 7, &conn1, NULL, 0), 0);
	cr_assert(session_is_open(s, 100));
	cr_assert_not(session_is_open(s, 101));
	session_tick(s, 6000);
	cr_assert_not(session_is_open(s, 100));
	sessions_free(s);
}

Test(session, limits)
{
	static uint64_t opens[SESSION_OPENS_MAX + 1];
	struct let_go l;
	struct sessions *s = sessions(&l);

	for (uint64_t i = 0; i < SESSION_OPENS_MAX; i++)
		opens[i] = i + 1;
	opens[SESSION_OPENS_MAX] = 1;
	cr_assert_eq(session_attach(s, 1, &conn1, opens, SESSION_OPENS_MAX + 1), 1, "twice the same is one");
	cr_assert_eq(session_hold(s, 1, 1), 0);
	cr_assert_eq(session_hold(s, 1, SESSION_OPENS_MAX + 1), -ENFILE);
	cr_assert_eq(session_close(s, 1), 0);
	for (uint64_t id = 1; id <= SESSIONS_MAX; id++)
		cr_assert_eq(session_attach(s, id, &conn1, NULL, 0), 1);
	cr_assert_eq(session_attach(s, SESSIONS_MAX + 1, &conn1, NULL, 0), -ENFILE);
	cr_assert_eq(session_attach(s, 5, &conn1, NULL, 0), 0, "a known one may always come back");
	sessions_free(s);
}

/* It has released one and opened another, and the release was on its way when the server died. */
Test(session, comes_back_with_one_open_too_many)
{
	static uint64_t opens[SESSION_OPENS_MAX + 1];
	enum session_slot_state state;
	struct let_go l;
	struct sessions *s = sessions(&l);

	for (uint64_t i = 0; i <= SESSION_OPENS_MAX; i++)
		opens[i] = i + 1;
	cr_assert_eq(session_restore(s, 1, 0, 0, 0), 0);
	session_restore_slot(s, 1, 3, 7);
	cr_assert_eq(session_attach(s, 1, &conn1, opens, SESSION_OPENS_MAX + 1), 0);
	cr_assert_eq(session_slot_begin(s, 1, 3, 7, &state), 0);
	cr_assert_eq(state, SESSION_REPLIED);
	cr_assert_eq(session_hold(s, 1, SESSION_OPENS_MAX + 2), -ENFILE);
	session_release(s, 1, 1);
	cr_assert_eq(session_hold(s, 1, SESSION_OPENS_MAX + 2), -ENFILE);
	session_release(s, 1, 2);
	cr_assert_eq(session_hold(s, 1, SESSION_OPENS_MAX + 2), 0);
	sessions_free(s);
}

Test(session, who_had_expired_is_not_awaited_by_the_next_server)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	session_attach(s, 7, &conn1, NULL, 0);
	session_attach(s, 8, &conn2, NULL, 0);
	session_detach(s, &conn1, 0);
	cr_assert_eq(session_note_expired(s), 0);
	session_tick(s, 30000);
	cr_assert_eq(session_note_expired(s), 7);
	cr_assert_eq(session_note_expired(s), 0, "once");
	sessions_free(s);
	s = sessions(&l);
	session_restore(s, 7, 600000, 0, 0);
	session_restore(s, 8, 0, 0, 0);
	cr_assert_not(sessions_settled(s));
	session_attach(s, 8, &conn2, NULL, 0);
	cr_assert(sessions_settled(s));
	cr_assert_eq(session_note_expired(s), 0, "the store says so");
	cr_assert_eq(session_attach(s, 7, &conn1, (uint64_t[]){ 5 }, 1), 0, "but it may come");
	cr_assert(session_is_open(s, 5));
	sessions_free(s);
}

Test(session, who_has_been_away_for_longest)
{
	struct let_go l;
	struct sessions *s = sessions(&l);

	cr_assert_eq(session_restore(s, 1, 0, 0, 5000), 0);
	cr_assert_eq(session_restore(s, 2, 600000, 0, 5000), 0);
	cr_assert_eq(session_attach(s, 3, &conn1, NULL, 0), 1);
	cr_assert_eq(session_longest_away(s), 2, "an earlier server has seen it go, and 1 may be about to come back");
	session_tick(s, 100000);
	cr_assert_eq(session_longest_away(s), 2);
	cr_assert_eq(session_attach(s, 2, &conn1, NULL, 0), 0);
	cr_assert_eq(session_longest_away(s), 1);
	cr_assert_eq(session_close(s, 1), 0);
	cr_assert_eq(session_longest_away(s), 0);
	/* A store with more of them than there are places is served, too. */
	for (uint64_t id = 10; id <= 10 + SESSIONS_MAX; id++)
		cr_assert_eq(session_restore(s, id, 0, 0, 0), 0);
	sessions_free(s);
}

/* Each server lives for 11 s: the time that they waited counts together, or what was unlinked while open would never go. */
Test(session, servers_in_a_row_wait_no_longer_than_one)
{
	unsigned noted = 0, parts, servers = 0;
	bool settled = false;

	for (; !settled && servers < 10; servers++) {
		struct let_go l;
		struct sessions *s = sessions(&l);

		cr_assert_eq(session_restore(s, 7, 0, noted, 0), 0);
		for (uint64_t now = 0; now <= 11000; now += 500) {
			session_tick(s, now);
			while (session_note_awaited(s, now, &parts) == 7)
				noted = parts;
		}
		settled = sessions_settled(s);
		sessions_free(s);
	}
	cr_expect_eq(servers, 3);
	cr_expect_eq(noted, SESSION_PARTS - 1);
}
