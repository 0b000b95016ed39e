/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a node accepts from its parent. tests/sim/scale tests the tree as a whole. */
#include <criterion/criterion.h>

#include "cluster/config/times.h"
#include "cluster/tree/overlay.h"
#include "tests/lib/large_config.h"

enum { SELF = 20, PARENT = 17, LEADER = 1 };

static struct overlay o;
static struct overlay_view view;
static struct config_image *first, *second;

static void connect_parent(void *ctx, uint32_t node)
{
	(void)ctx, (void)node;
}

static void send_report(void *ctx, const struct msg_tree_report_req *m)
{
	(void)ctx, (void)m;
}

static bool verify(void *ctx, const struct config_node *voter, const struct wire_announcement *a,
		   const struct wire_voter_signature *s)
{
	(void)ctx, (void)voter, (void)a;
	return s->signature.len;
}

static void describe_self(void *ctx, struct wire_writer *w)
{
	(void)ctx;
	wire_put_node_report(w, &(struct wire_node_report){ .node = SELF });
}

static void begin(void)
{
	static const struct overlay_ops ops = { connect_parent, send_report, NULL, verify,
						describe_self };
	_cleanup_config_ const struct config *c = large_config_new(40),
					     *next = large_config_without(c, 30);

	cr_assert(!config_image_encode(c, &first) && !config_image_encode(next, &second));
	view = (struct overlay_view){ 10000, c };
	overlay_init(&o, SELF, &ops, NULL);
	overlay_step(&o, &view);
	cr_assert_eq(o.dialled, PARENT);
	overlay_parent_up(&o);
	overlay_step(&o, &view);
}

static void end(void)
{
	overlay_release(&o);
	config_image_set(&first, NULL);
	config_image_set(&second, NULL);
}

TestSuite(overlay, .init = begin, .fini = end);

/* Announces NAMED and sends SENT. SIGNERS has a digit for each node; '!' after it is a forgery. */
static bool accepts(uint64_t serial, const char *signers, const struct config_image *named,
		    const struct config_image *sent)
{
	struct msg_tree_update_req m = { .announcement = { 1,
							   1,
							   serial,
							   LEADER,
							   named->config->version,
							   { named->sha256, 32 } },
					 .config = sent->bytes };
	struct wire_writer w;
	bool is_accepted;

	wire_writer_init(&w);
	for (const char *s = signers; *s; s++)
		if (*s != '!')
			wire_put_voter_signature(&w, &(struct wire_voter_signature){
							     (uint32_t)(*s - '0'),
							     .signature = { "x", s[1] != '!' } });
	m.signatures = wire_blob_of(&w);
	is_accepted = overlay_update(&o, &view, &m);
	overlay_step(&o, &view);
	wire_writer_release(&w);
	return is_accepted;
}

Test(overlay, only_a_majority_of_the_voters_counts)
{
	cr_assert_not(accepts(1, "1", second, second));
	cr_assert_not(accepts(2, "111", second, second));
	cr_assert_not(accepts(3, "145", second, second));
	cr_assert_not(accepts(4, "12!3!", second, second));
	cr_assert(accepts(5, "31", second, second));
}

Test(overlay, the_configuration_must_be_the_announced_one)
{
	cr_assert_not(accepts(1, "123", first, second));
	cr_assert(accepts(2, "123", first, first));
}

Test(overlay, replays_are_no_contact_with_the_quorum)
{
	cr_assert(accepts(1, "12", first, first));
	cr_assert_eq(overlay_leader(&o, view.now_ms), 0, "the first may be old");
	cr_assert(accepts(2, "12", first, first));
	cr_assert_eq(overlay_leader(&o, view.now_ms), LEADER);
	for (unsigned i = 0; i < TIME_CONTACT_MS / 1000; i++) {
		view.now_ms += 1000;
		cr_assert_not(accepts(1 + i % 2, "12", first, first));
	}
	cr_assert_eq(overlay_leader(&o, view.now_ms), 0);
	cr_assert_neq(o.dialled, PARENT);
}

Test(overlay, what_arrived_while_the_node_was_stopped_is_ignored)
{
	view.now_ms += 60000;
	cr_assert_not(accepts(1, "12", first, first));
}

Test(overlay, after_a_restore_the_confirmed_leader_may_go_back)
{
	cr_assert(accepts(100, "12", first, first));
	for (uint64_t serial = 1; serial <= 3; serial++) {
		cr_assert_not(overlay_needs_voters(&o, view.now_ms));
		cr_assert_not(accepts(serial, "12", first, first));
	}
	cr_assert(overlay_needs_voters(&o, view.now_ms));
	view.leader = LEADER;
	overlay_step(&o, &view);
	cr_assert_eq(o.dialled, LEADER);
	overlay_parent_up(&o);
	cr_assert(accepts(4, "12", first, first));
}

Test(overlay, a_node_that_stays_ahead_of_the_leader_turns_to_the_voters)
{
	view.config = second->config;
	for (uint64_t serial = 1; serial <= 4; serial++) {
		cr_assert_not(overlay_needs_voters(&o, view.now_ms));
		cr_assert(accepts(serial, "12", first, first));
	}
	cr_assert(overlay_needs_voters(&o, view.now_ms));
}
