/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "wire/tcp/resend.h"

enum { START = 1000, T0 = 5000 };

static struct resend r;

static void up(void)
{
	resend_init(&r, START);
	cr_assert_eq(resend_append(&r, (const uint8_t *)"abcdefgh", 8), 0);
	resend_wrote(&r, 6, T0);
}

static void down(void)
{
	resend_release(&r);
}

TestSuite(resend, .init = up, .fini = down);

static bool look(size_t queued, bool is_owed, uint64_t now_ms)
{
	return resend_look(&r, &(struct resend_sample){ queued, is_owed }, now_ms);
}

Test(resend, another_socket_starts_at_the_first_byte_that_was_not_acknowledged)
{
	look(2, true, T0);
	cr_assert_eq(resend_rewind(&r, T0), START + 4);
	cr_assert_eq(resend_unwritten(&r).len, 4);
	cr_assert_arr_eq(resend_unwritten(&r).p, "efgh", 4);
}

Test(resend, older_bytes_in_the_socket_acknowledge_nothing)
{
	look(100, true, T0);
	cr_assert_eq(resend_rewind(&r, T0), START);
}

Test(resend, a_socket_stalls_only_without_progress)
{
	cr_assert_not(look(6, true, T0 + RESEND_STALL_MS - 1));
	cr_assert_not(look(5, true, T0 + RESEND_STALL_MS));
	cr_assert_not(look(5, true, T0 + 2 * RESEND_STALL_MS - 1));
	cr_assert(look(5, true, T0 + 2 * RESEND_STALL_MS));
}

Test(resend, a_peer_that_does_not_read_is_no_stall)
{
	cr_assert_not(look(6, false, T0 + 9000));
	cr_assert_eq(resend_silence_ms(&r, T0 + 9000), 0);
}

Test(resend, a_long_round_trip_gets_more_time)
{
	const struct resend_sample far = { 6, true, 100 };

	cr_assert_not(resend_look(&r, &far, T0 + 300));
	cr_assert(resend_look(&r, &far, T0 + 300 + RESEND_STALL_MS));
}

Test(resend, an_idle_time_does_not_count)
{
	look(0, false, T0 + 10);
	resend_wrote(&r, 2, T0 + 9000);
	cr_assert_not(look(2, true, T0 + 9010));
	cr_assert_eq(resend_silence_ms(&r, T0 + 9010), 10);
}

Test(resend, a_dead_machine_stays_silent_across_sockets)
{
	cr_assert(look(6, true, T0 + 100));
	resend_rewind(&r, T0 + 100);
	resend_wrote(&r, 8, T0 + 100);
	cr_assert_not(look(16, true, T0 + 150));
	cr_assert_eq(resend_silence_ms(&r, T0 + 150), 150);
}

Test(resend, acknowledged_bytes_leave_the_buffer)
{
	resend_wrote(&r, 2, T0);
	for (unsigned i = 0; i < 10000; i++) {
		cr_assert_eq(resend_append(&r, (const uint8_t *)"12345678", 8), 0);
		resend_wrote(&r, 8, T0);
		look(3, true, T0);
	}
	cr_assert_lt(r.kept.len, 64);
	resend_rewind(&r, T0);
	cr_assert_arr_eq(resend_unwritten(&r).p, "678", 3);
}
