/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Credits, and the moves between socket and queue pair. tests/lib/rdma_pair.h checks the bytes. */
#include <criterion/criterion.h>
#include <errno.h>

#include "common/bytes.h"
#include "tests/lib/rdma_pair.h"

static struct rdma_pair pair;
static struct fake_end *const a = &pair.ends[0], *const b = &pair.ends[1];

static void connect_pair(void)
{
	rdma_pair_init(&pair);
	rdma_pair_connect(&pair);
}

static void activate_pair(void)
{
	connect_pair();
	rdma_pair_settle(&pair);
	cr_assert(rdma_flow_is_active(&a->flow) && rdma_flow_is_active(&b->flow));
}

static void release_pair(void)
{
	rdma_pair_release(&pair);
}

TestSuite(probing, .init = connect_pair, .fini = release_pair);
TestSuite(active, .init = activate_pair, .fini = release_pair);

static void repeat(bool (*action)(struct fake_end *e), struct fake_end *e)
{
	while (action(e))
		continue;
}

Test(probing, messages_wait_for_earlier_bytes_on_the_socket)
{
	fake_write(a, 100);
	cr_expect_eq(a->socket.len, 105);
	for (int i = 0; i < 2; i++) {
		for (struct fake_end *e = a; e <= b; e++) {
			repeat(fake_poll, e);
			repeat(fake_transfer, e);
			repeat(fake_acknowledge, e);
		}
	}
	fake_write(a, 10);
	cr_expect_eq(a->socket.len, 105);
	cr_assert(fake_transfer(a));
	repeat(fake_poll, b);
	fake_read(b, 104);
	cr_expect_eq(b->nr_delivered, 104);
	fake_read(b, 1);
	cr_expect_eq(b->nr_delivered, 120);
}

Test(probing, a_path_that_works_one_way_is_never_used)
{
	b->is_cut = true;
	for (int i = 0; i < RDMA_PROBE_TICKS; i++) {
		cr_assert(a->has_flow);
		fake_write(a, 10);
		fake_write(b, 10);
		rdma_pair_settle(&pair);
		fake_tick(a);
	}
	rdma_pair_settle(&pair);
	cr_expect(!a->has_flow && !b->has_flow);
	cr_expect_eq(a->switchover.rdma_bytes, 0);
}

Test(active, the_sender_stops_at_the_window_until_the_receiver_runs)
{
	fake_write(a, 3 * RDMA_WINDOW * FAKE_PAYLOAD);
	cr_expect_eq(a->sends.nr, RDMA_WINDOW);
	repeat(fake_transfer, a);
	repeat(fake_acknowledge, a);
	repeat(fake_poll, a);
	cr_expect_eq(a->sends.nr, 0);
	cr_expect_not(rdma_flow_needs_ticks(&a->flow), "a stopped program is no failure");
	rdma_pair_settle(&pair);
	cr_expect_eq(a->socket.len + b->socket.len, 0);
	cr_expect_eq(b->switchover.rdma_bytes, a->stream.len);
}

Test(active, requests_and_replies_need_no_control_messages)
{
	for (int i = 0; i < 100; i++) {
		fake_write(&pair.ends[i % 2], 8);
		rdma_pair_settle(&pair);
	}
	cr_expect_eq(a->flow.nr_controls_sent + b->flow.nr_controls_sent, 2, "the probes");
}

Test(active, tiny_messages_in_one_direction_get_their_credits)
{
	for (int i = 0; i < 10 * RDMA_WINDOW; i++) {
		fake_write(a, 0);
		rdma_pair_settle(&pair);
	}
	cr_expect_eq(a->socket.len, 0);
}

Test(active, both_ends_can_fill_their_windows_at_once)
{
	fake_write(a, 60000);
	fake_write(b, 60000);
	rdma_pair_settle(&pair);
	cr_expect_eq(a->switchover.rdma_bytes, 2 * 60005ULL);
}

Test(active, credits_survive_the_wrap_of_their_32_bits)
{
	a->flow.nr_sent = a->flow.nr_credited = UINT32_MAX - 5;
	b->flow.nr_received = b->flow.nr_consumed = UINT32_MAX - 5;
	fake_write(a, 2000);
	rdma_pair_settle(&pair);
	cr_expect_gt(a->flow.nr_credited, UINT32_MAX);
	cr_expect_eq(a->socket.len, 0);
}

Test(active, a_failure_after_any_message_loses_and_repeats_nothing)
{
	for (unsigned arrived = 0; arrived <= RDMA_WINDOW; arrived++) {
		fake_write(a, 3000);
		fake_write(b, 50);
		for (unsigned i = 0; i < arrived; i++)
			fake_transfer(a);
		repeat(fake_poll, b);
		fake_fall_back(&pair.ends[arrived % 2]);
		fake_write(a, 20);
		while (fake_read(b, 1) || fake_read(a, 1))
			continue;
		cr_assert(!a->has_flow && !b->has_flow);
		cr_assert_eq(b->nr_delivered, a->stream.len);
		cr_assert_eq(a->nr_delivered, b->stream.len);
		rdma_pair_connect(&pair);
		rdma_pair_settle(&pair);
		cr_assert(rdma_flow_is_active(&a->flow));
	}
}

Test(active, a_silent_fabric_is_left_only_if_the_machine_answers)
{
	a->is_cut = true;
	fake_write(a, 10);
	for (int i = 0; i < 40; i++)
		fake_tick(a);
	cr_expect(a->has_flow);
	cr_expect_eq(rdma_flow_silence_ms(&a->flow), 40 * RDMA_TICK_MS);
	cr_expect_eq(a->socket.len, RDMA_MARKER_SIZE, "one check");
	fake_write(b, 10);
	cr_assert(fake_transfer(b) && fake_poll(a));
	cr_expect_eq(rdma_flow_silence_ms(&a->flow), 0, "a message is a sign of life");
	fake_read(b, SIZE_MAX);
	for (int i = 0; i < RDMA_FAIL_TICKS; i++) {
		cr_assert(a->has_flow);
		fake_tick(a);
		cr_expect_eq(rdma_flow_silence_ms(&a->flow), 0);
	}
	cr_expect_not(a->has_flow);
	rdma_pair_settle(&pair);
}

Test(active, a_slow_fabric_is_kept)
{
	fake_write(a, RDMA_WINDOW * FAKE_PAYLOAD);
	for (int message = 0; message < RDMA_WINDOW; message++) {
		for (int i = 0; i < RDMA_FAIL_TICKS; i++) {
			fake_tick(a);
			fake_read(b, SIZE_MAX);
		}
		cr_assert(fake_transfer(a) && fake_acknowledge(a) && fake_poll(a));
	}
	cr_expect(a->has_flow);
}

Test(active, a_refused_post_falls_back)
{
	a->refuses_posts = true;
	fake_write(a, 100);
	cr_expect_not(a->has_flow);
	rdma_pair_settle(&pair);
}

/* Lets A receive a message as if B had sent it. */
static int receive(size_t len, uint64_t offset, uint32_t credits, uint32_t controls)
{
	uint8_t *header = a->memory + (size_t)RDMA_DEPTH * FAKE_BUFFER_SIZE;

	put_le64(header, offset);
	put_le32(header + 8, credits);
	put_le32(header + 12, controls);
	return rdma_flow_complete(&a->flow, RDMA_DEPTH, len);
}

Test(active, messages_that_break_the_rules_are_refused)
{
	cr_expect_eq(receive(RDMA_HEADER_SIZE - 1, 0, 0, 1), -EPROTO);
	cr_expect_eq(receive(FAKE_BUFFER_SIZE + 1, 0, 0, 1), -EPROTO);
	cr_expect_eq(receive(FAKE_BUFFER_SIZE, 0, 1, 1), -EPROTO, "a credit for nothing");
	cr_expect_eq(receive(FAKE_BUFFER_SIZE, 0, 0, 2), -EPROTO);
	for (int i = 0; i < RDMA_WINDOW; i++)
		cr_expect_eq(receive(FAKE_BUFFER_SIZE, 1000, 0, 1), 0);
	cr_expect_eq(receive(FAKE_BUFFER_SIZE, 1000, 0, 1), -EPROTO, "beyond the window");
}

static int read_marker(struct rdma_switchover *s, uint8_t kind, uint8_t offset)
{
	const uint8_t marker[RDMA_MARKER_SIZE] = { 0xcf, kind, [8] = offset };
	struct wire_reader in = { marker, marker + sizeof(marker) };
	struct wire_blob bytes;
	int r = rdma_switchover_read(s, &in, &bytes);

	return bytes.len ? INT32_MAX : r;
}

Test(marker, needs_a_queue_pair_and_leaves_no_gap)
{
	struct rdma_switchover s = { .accepts_markers = true, .delivered = 9 };

	cr_expect_eq(read_marker(&s, RDMA_MARKER_CLOSING, 9), RDMA_MARKER_CLOSING);
	cr_expect_eq(read_marker(&s, RDMA_MARKER_FAILED, 10), -EPROTO);
	cr_expect_eq(read_marker(&s, 77, 0), -EPROTO);
	cr_expect_eq(read_marker(&(struct rdma_switchover){ 0 }, RDMA_MARKER_FAILED, 0), INT32_MAX,
		     "TLS gets it, and refuses it");
}
