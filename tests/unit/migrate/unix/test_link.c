/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Frames arrive once and in order, whatever happens to the packets or to one of the ends. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "migrate/unix/link.h"

enum { FRAMES = 300, BODY_MAX = 200000, FLIGHT_MAX = 64 };

struct side {
	struct link link;
	uint32_t put, taken;
	struct link_packet flight[FLIGHT_MAX]; /* on their way to the other side */
	size_t nr_flight;
};

static uint8_t pattern[BODY_MAX + FRAMES];

static struct wire_blob body_of(uint32_t nr)
{
	return (struct wire_blob){ pattern + nr, nr % 10 ? nr % 7 : nr * 7919 % BODY_MAX };
}

static void put_frame(struct side *s)
{
	link_put(&s->link, (uint8_t)s->put, s->put, (struct wire_blob){ 0 }, body_of(s->put));
	s->put++;
}

static void take_frames(struct side *s)
{
	struct link_frame f;

	for (; link_take(&s->link, &f); s->taken++) {
		struct wire_blob body = body_of(s->taken);

		cr_assert_eq(f.channel, s->taken);
		cr_assert_eq(f.body.end - f.body.p, body.len);
		cr_assert(!memcmp(f.body.p, body.p, body.len));
	}
}

static void send_all(struct side *s, uint64_t now_ms)
{
	struct link_packet p;

	while (s->nr_flight < FLIGHT_MAX && link_next(&s->link, now_ms, &p)) {
		void *copy = malloc(p.data.len + 1);

		if (p.data.len)
			memcpy(copy, p.data.p, p.data.len);
		link_sent(&s->link, now_ms, &p);
		cr_assert_lt(s->link.sent - s->link.acked, LINK_WINDOW + LINK_PACKET_MAX);
		p.data.p = copy;
		s->flight[s->nr_flight++] = p;
	}
}

static void drop(struct side *s, size_t i)
{
	free((void *)(uintptr_t)s->flight[i].data.p);
	memmove(s->flight + i, s->flight + i + 1, (--s->nr_flight - i) * sizeof(s->flight[0]));
}

static void deliver(struct side *from, size_t i, struct side *to, uint64_t now_ms)
{
	cr_assert_eq(link_receive(&to->link, now_ms, &from->flight[i]), 0);
	take_frames(to);
}

static void move_end(struct side *s)
{
	struct wire_writer image = { 0 };

	link_save(&s->link, &image);
	link_release(&s->link);
	s->link = (struct link){ 0 };
	cr_assert_eq(link_load(&s->link, &(struct wire_reader){ image.buf, image.buf + image.len }),
		     0);
	wire_writer_release(&image);
}

static void step(struct side *s, struct side *other, uint64_t now_ms, unsigned *seed)
{
	int dice = rand_r(seed) % 100;
	size_t i = dice < 5 && s->nr_flight ? (size_t)rand_r(seed) % s->nr_flight : 0;

	if (dice % 3 == 0 && s->put < FRAMES)
		put_frame(s);
	if (dice == 50)
		move_end(s);
	if (dice == 51)
		link_restart(&s->link);
	send_all(s, now_ms);
	if (s->nr_flight && dice < 90) /* else it is lost */
		deliver(s, i, other, now_ms);
	if (s->nr_flight && (dice < 10 || dice > 15)) /* else it comes twice */
		drop(s, i);
}

static void release(struct side *s)
{
	while (s->nr_flight)
		drop(s, 0);
	link_release(&s->link);
}

Test(link, loss_repetition_and_moves)
{
	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (uint8_t)(i * 31 + i / 251);
	for (unsigned run = 1; run <= 20; run++) {
		struct side a = { 0 }, b = { 0 };
		unsigned seed = run;
		uint64_t now_ms = 0;

		while (a.taken < FRAMES || b.taken < FRAMES || link_unacked(&a.link) ||
		       link_unacked(&b.link)) {
			cr_assert_lt(now_ms += 5, 1000000, "run %u makes no progress", run);
			step(&a, &b, now_ms, &seed);
			step(&b, &a, now_ms, &seed);
		}
		release(&a);
		release(&b);
	}
}

Test(link, a_lost_packet_is_sent_again_after_the_timeout)
{
	struct side a = { 0 };

	put_frame(&a);
	send_all(&a, 0);
	cr_assert_eq(link_deadline(&a.link), LINK_RESEND_MS);
	send_all(&a, LINK_RESEND_MS - 1);
	cr_assert_eq(a.nr_flight, 1);
	send_all(&a, LINK_RESEND_MS);
	cr_assert_eq(a.nr_flight, 2);
	cr_expect_eq(a.flight[1].offset, 0);
	cr_expect_eq(a.flight[1].data.len, a.flight[0].data.len);
	release(&a);
}

Test(link, an_acknowledgement_waits_for_data)
{
	struct side a = { 0 }, b = { 0 };

	send_all(&b, 0);
	put_frame(&a);
	send_all(&a, 0);
	deliver(&a, 0, &b, 100);
	cr_expect_eq(link_deadline(&b.link), 100 + LINK_ACK_MS);
	put_frame(&b);
	send_all(&b, 101);
	cr_expect_eq(b.flight[b.nr_flight - 1].ack, a.link.sent);
	release(&a);
	release(&b);
}

Test(link, an_acknowledgement_of_nothing_is_refused)
{
	struct link l = { 0 };

	cr_expect_eq(link_receive(&l, 0, &(struct link_packet){ .ack = 1 }), -EBADMSG);
}
