/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "cluster/events/event_reader.h"
#include "common/input.h"

static struct event_ring ring = { .size = 4 };
static struct event_reader reader = { .ring = &ring };
static uint32_t origin; /* of the events that are added next */

static void release(void)
{
	event_reader_release(&reader);
	event_ring_release(&ring);
}

TestSuite(event, .fini = release);

static void merge(const char *text, uint64_t seconds, uint64_t since, uint64_t version)
{
	event_ring_merge(&ring, &(struct event){ seconds * 1000000, since, version, 0,
						 (uint16_t)strlen(text), text, origin });
}

static void add(const char *text, uint64_t seconds)
{
	merge(text, seconds, 0, 0);
}

/* Reads byte by byte, as a shell does. */
static const char *drain(struct event_reader *r)
{
	static char text[4096];
	size_t len = 0;

	while (event_reader_fill(r, 1) == 1) {
		text[len++] = (char)r->lines.buf[0];
		event_reader_consume(r, 1);
	}
	text[len] = '\0';
	return text;
}

static const char *seen_by(uint32_t uid)
{
	struct event_reader r = { .ring = &ring, .uid = uid };
	const char *text;

	cr_assert_eq(event_reader_start(&r), 0);
	text = drain(&r);
	event_reader_release(&r);
	return text;
}

Test(event, a_value_cannot_forge_a_field_or_a_line)
{
	static const char name[] = "a uid=0\n\033[2J\\040\t";
	char value[EVENT_TEXT_MAX];
	struct event_draft d;
	struct text rest, key;

	event_begin(&d, EVENT_JOB_START);
	event_add(&d, "command", name);
	event_add(&d, "reason", name);
	cr_assert_null(strpbrk(d.text, "\n\033\t"));
	rest = input_of(d.text + strlen("job-start"));
	cr_assert(event_next_field(&rest, &key, value) && text_is(key, "command"));
	cr_assert_str_eq(value, name);
	cr_assert(event_next_field(&rest, &key, value) && text_is(key, "reason"));
	cr_assert_str_eq(value, name);
	cr_assert_not(event_next_field(&rest, &key, value));
}

Test(event, a_long_event_is_cut_and_a_torn_one_is_refused)
{
	char value[3 * EVENT_TEXT_MAX] = "";
	struct wire_writer w = { 0 };
	struct event_draft d;
	struct event e;

	memset(value, 'x', sizeof(value) - 1);
	event_begin(&d, EVENT_HOOK_FAILED);
	event_add(&d, "hook", value);
	event_add(&d, "reason", value);
	cr_assert_eq(event_encode(&w, &d.event), 0);
	cr_assert_eq(event_decode(&(struct wire_reader){ w.buf, w.buf + w.len }, &e), 0);
	cr_assert_str_eq(e.text, d.text);
	for (size_t len = 0; len < w.len; len++)
		cr_assert_eq(event_decode(&(struct wire_reader){ w.buf, w.buf + len }, &e),
			     -EBADMSG);
	w.len = 0;
	event_encode(&w, &(struct event){ .public_len = 2, .text = "x" });
	cr_assert_eq(event_decode(&(struct wire_reader){ w.buf, w.buf + w.len }, &e), -EBADMSG);
	wire_writer_release(&w);
}

Test(event, other_users_see_only_the_public_part)
{
	static const char all[] = "0.000 job-exit pid=0 status=3\n0.000 job-exit pid=1 status=3\n";
	struct event_draft d;

	for (unsigned hidden = 0; hidden < 2; hidden++) {
		event_begin(&d, EVENT_JOB_EXIT);
		event_add_number(&d, "pid", hidden);
		event_restrict(&d, 1000, hidden);
		event_add_number(&d, "status", 3);
		d.event.time_us = 0;
		event_ring_add(&ring, &d.event);
	}
	cr_assert_str_eq(seen_by(0), all);
	cr_assert_str_eq(seen_by(1000), all);
	cr_assert_str_eq(seen_by(1001), "0.000 job-exit pid=0\n");
}

Test(event, the_history_is_sorted_and_a_late_event_still_arrives)
{
	add("b", 3);
	add("a", 2);
	cr_assert_eq(event_reader_start(&reader), 0);
	add("late", 1);
	cr_assert_str_eq(drain(&reader), "2.000 a\n3.000 b\n1.000 late\n");
	cr_assert_str_eq(drain(&reader), "");
}

Test(event, a_node_whose_clock_went_back_keeps_its_order)
{
	origin = 1;
	add("start", 900);
	add("exit", 5);
	origin = 2;
	add("early", 3);
	add("late", 7);
	cr_assert_str_eq(seen_by(0), "3.000 early\n900.000 start\n5.000 exit\n7.000 late\n");
}

Test(event, changes_keep_the_order_of_their_versions)
{
	merge("up", 5, 8, 9);
	merge("down", 900, 3, 4);
	cr_assert_str_eq(seen_by(0), "900.000 down\n5.000 up\n");
}

Test(event, a_slow_reader_is_told_how_many_events_it_lost)
{
	static const char expected[] =
		"4.000 lost count=3 reason=newer events replaced them before they were read\n4.000 "
		"e\n5.000 e\n6.000 e\n7.000 e\n";

	add("e", 1);
	cr_assert_eq(event_reader_start(&reader), 0);
	for (unsigned i = 2; i <= 7; i++)
		add("e", i);
	cr_assert_str_eq(drain(&reader), expected);
	cr_assert_str_eq(seen_by(0), expected);
}

Test(event, a_change_that_several_nodes_report_appears_once)
{
	merge("down", 9, 1, 30);
	merge("down", 2, 4, 5);
	merge("down", 3, 4, 5);
	merge("down", 7, 20, 21);
	cr_assert_str_eq(seen_by(0), "2.000 down\n7.000 down\n");
}

Test(event, encoding_counts_the_events_that_it_leaves_out)
{
	struct wire_writer w = { 0 };

	for (unsigned i = 0; i < 10; i++)
		add("e", i);
	cr_assert_eq(event_ring_encode(&ring, 10, 100, &w), 0);
	cr_assert_eq(event_ring_encode(&ring, UINT64_MAX, 100, &w), 0);
	cr_assert_eq(w.len, 0);
	cr_assert_eq(event_ring_encode(&ring, 6, 100, &w), 0);
	cr_assert_eq(event_ring_encode(&ring, 1, 100, &w), 5);
	cr_assert_eq(event_ring_encode(&ring, 0, 1, &w), 9);
	wire_writer_release(&w);
}

Test(event, a_node_that_has_skipped_two_failovers_adds_no_third)
{
	static const char both[] = "1.000 fs-failover fs=data from=c to=a\n"
				   "2.000 fs-failover fs=data from=a to=b\n"
				   "3.000 fs-failover fs=data2 from=c to=b\n";

	for (int is_first = 0; is_first < 2; is_first++) {
		if (is_first)
			merge("fs-failover fs=data from=c to=b", 3, 3, 12);
		merge("fs-failover fs=data from=c to=a", 1, 5, 6);
		merge("fs-failover fs=data from=a to=b", 2, 8, 9);
		merge("fs-moved fs=data from=c to=b", 3, 4, 12);
		merge("fs-failover fs=data2 from=c to=b", 3, 3, 12);
		cr_assert_str_eq(seen_by(0), both);
		event_ring_release(&ring);
	}
}
