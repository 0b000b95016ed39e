/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What administrators order, what the leader makes of it (placement.h), and what balance.h proposes. Copies come into sync at once. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "cluster/config/config_rebuild.h"
#include "cluster/lease/balance.h"
#include "cluster/lease/placement.h"
#include "tests/lib/configs.h"

static int apply(struct config *c, enum config_cmd type, const void *cmd)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	cr_assert_eq(config_cmd_encode(&w, type, cmd), 0);
	r = config_apply(c, w.buf, w.len, c->version + 1);
	wire_writer_release(&w);
	return r;
}
#define APPLY(c, name, ...) apply(c, CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })

static bool is_up(const struct config *c, uint32_t node)
{
	return config_node_by_id(c, node)->state == NODE_UP;
}

/* What its server does: members that are up come into sync, and the wanted one takes over. */
static bool serve(struct config *c, const struct config_fs *fs)
{
	struct wire_u32s set = { 0 };
	uint32_t server = fs->want && config_fs_in_sync(fs, fs->want) ? fs->want : fs->server;

	for (size_t i = 0; i < fs->nr_members; i++)
		if (is_up(c, fs->members[i]))
			set.v[set.n++] = fs->members[i];
	if (!is_up(c, fs->server) || (set.n == fs->nr_in_sync && server == fs->server))
		return false;
	cr_assert_eq(APPLY(c, fs_change, fs->id, fs->epoch, server, set), 0);
	return true;
}

static uint32_t lost; /* bits 1 << node */

static bool is_lost(const void *ctx, uint32_t node)
{
	(void)ctx;
	return lost >> node & 1;
}

static bool is_damaged;

static bool may_be_damaged(const void *ctx, const struct config_fs *fs)
{
	(void)ctx, (void)fs;
	return is_damaged;
}

static uint32_t only_checked; /* 0: every replica is */
static uint32_t empty;

static bool is_checked(const void *ctx, const struct config_fs *fs, uint32_t node)
{
	(void)ctx, (void)fs;
	return !only_checked || node == only_checked;
}

static bool is_empty(const void *ctx, const struct config_fs *fs, uint32_t node)
{
	(void)ctx, (void)fs;
	return node == empty;
}

/* One tick of the leader; the number of steps. */
static unsigned lead(struct config *c)
{
	PLACEMENT_SCOPE(p);
	unsigned steps = 0;

	cr_assert_eq(placement_init(&p, c, NULL, NULL, NULL), 0);
	p.is_lost = is_lost;
	p.may_be_damaged = may_be_damaged;
	p.is_checked = is_checked;
	p.is_empty = is_empty;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		struct placement_step s = placement_next(&p, fs);

		steps += s.what != PLACEMENT_STAY;
		if (s.what == PLACEMENT_ADD)
			cr_assert_eq(APPLY(c, fs_add_member, fs->id, s.node), 0);
		else if (s.what == PLACEMENT_SERVE)
			cr_assert_eq(APPLY(c, fs_want, fs->id, fs->epoch, s.node), 0);
		else if (s.what == PLACEMENT_DROP)
			cr_assert_eq(APPLY(c, fs_drop_member, fs->id, fs->epoch, s.node), 0);
	}
	return steps;
}

static void settle(struct config *c)
{
	for (unsigned busy = 1, rounds = 0; busy; rounds++) {
		cr_assert_lt(rounds, 100, "it never comes to rest");
		busy = lead(c);
		for (size_t i = 0; i < c->nr_fs; i++)
			busy += serve(c, &c->fs[i]);
	}
}

static void add_fs(struct config *c, uint32_t server, uint8_t copies)
{
	char name[16];

	snprintf(name, sizeof(name), "f%zu", c->nr_fs + 1);
	cr_assert_gt(APPLY(c, fs_make, c->nr_fs ? name : "root", c->nr_fs ? "root" : "/", server, .copies = copies), 0);
}

/* All are served by node 1. */
static struct config *make(uint32_t nodes, unsigned filesystems, uint8_t copies)
{
	struct config *c = config_new();

	c->cluster_id = c->next_node_id = 1;
	for (uint32_t i = 1; i <= nodes; i++) {
		char name[16];

		snprintf(name, sizeof(name), "n%u", i);
		cr_assert_gt(configs_join(c, name, name, 1), 0);
		c->nodes[i - 1].state = NODE_UP;
	}
	while (c->nr_fs < filesystems)
		add_fs(c, 1, copies);
	settle(c);
	return c;
}

/* As digits: 124 for the nodes 1, 2 and 4. */
static unsigned members(const struct config *c, uint32_t id)
{
	const struct config_fs *fs = config_fs_by_id(c, id);
	unsigned digits = 0;

	for (size_t i = 0; i < fs->nr_members; i++)
		digits = 10 * digits + fs->members[i];
	return digits;
}

static unsigned copies_on(const struct config *c, uint32_t node)
{
	unsigned nr = 0;

	for (size_t i = 0; i < c->nr_fs; i++)
		nr += config_fs_is_member(&c->fs[i], node);
	return nr;
}

/* ---- rebuilding ---- */

static void lose(struct config *c, uint32_t node)
{
	c->nodes[node - 1].state = NODE_DOWN;
	lost |= 1u << node;
}

Test(placement, a_lost_copy_stays_until_its_replacement_is_in_sync)
{
	_cleanup_config_ struct config *c = make(4, 1, 3);

	c->nodes[2].state = NODE_DOWN;
	settle(c);
	cr_assert_eq(members(c, 1), 123, "it has not been down for long");
	lose(c, 3);
	cr_assert_eq(lead(c), 1);
	lost = 0; /* a new leader */
	cr_assert_eq(lead(c), 0);
	cr_assert_eq(members(c, 1), 1234);
	settle(c);
	cr_assert_eq(members(c, 1), 124);
}

Test(placement, a_lost_copy_stays_while_damage_is_not_repaired)
{
	_cleanup_config_ struct config *c = make(4, 1, 3);

	is_damaged = true;
	c->nodes[2].state = NODE_DOWN;
	settle(c);
	lose(c, 3);
	settle(c);
	cr_assert_eq(members(c, 1), 1234);
	is_damaged = false;
	settle(c);
	cr_assert_eq(members(c, 1), 124);
}

Test(placement, a_copy_goes_only_when_one_that_stays_is_checked)
{
	_cleanup_config_ struct config *c = make(3, 1, 3);

	only_checked = 3;
	cr_assert_not(placement_has_surplus(c, c->fs));
	cr_assert_eq(APPLY(c, fs_place, 1, 0, 3), 0);
	cr_assert(placement_has_surplus(c, c->fs));
	settle(c);
	cr_assert_eq(members(c, 1), 123);
	only_checked = 2;
	settle(c);
	cr_assert_eq(members(c, 1), 12);

	cr_assert_eq(APPLY(c, fs_set_copies, 1, 1), 0);
	cr_assert(placement_has_surplus(c, c->fs));
	settle(c);
	cr_assert_eq(members(c, 1), 12);
	only_checked = 1;
	settle(c);
	cr_assert_eq(members(c, 1), 1);
}

Test(placement, a_dead_copy_needs_that_check_unless_it_is_empty_or_given_up)
{
	_cleanup_config_ struct config *c = make(3, 1, 3);

	only_checked = 99;
	c->nodes[1].state = c->nodes[2].state = NODE_DOWN;
	cr_assert_eq(APPLY(c, fs_place, 1, 0, 3), 0);
	settle(c);
	cr_assert_eq(members(c, 1), 123);
	empty = 3;
	settle(c);
	cr_assert_eq(members(c, 1), 12);
	cr_assert_eq(APPLY(c, node_set_use, 2, NODE_GIVEN_UP), 0);
	settle(c);
	cr_assert_eq(members(c, 1), 1);
}

Test(placement, a_lost_copy_that_still_counts_as_in_sync_is_replaced)
{
	_cleanup_config_ struct config *c = make(4, 1, 3);

	lose(c, 3);
	cr_assert_eq(lead(c), 1);
	cr_assert_eq(APPLY(c, fs_change, 1, c->fs[0].epoch, 1, { 4, { 1, 2, 3, 4 } }), 0);
	cr_assert_eq(lead(c), 1);
	cr_assert_eq(members(c, 1), 124);
}

Test(placement, a_node_that_returns_during_a_rebuild_leaves_no_extra_copy)
{
	_cleanup_config_ struct config *c = make(4, 1, 3);

	lose(c, 3);
	serve(c, &c->fs[0]);
	cr_assert_eq(lead(c), 1);
	c->nodes[2].state = NODE_UP;
	lost = 0;
	settle(c);
	cr_assert(c->fs[0].nr_members == 3 && c->fs[0].nr_in_sync == 3);
}

Test(placement, two_lost_copies_and_one_free_node)
{
	_cleanup_config_ struct config *c = make(4, 1, 3);

	lose(c, 2);
	lose(c, 3);
	settle(c);
	cr_assert(c->fs[0].nr_members == 3 && c->fs[0].nr_in_sync == 2 && config_fs_in_sync(&c->fs[0], 4));
}

Test(placement, no_rebuild_without_a_source_a_place_or_permission)
{
	_cleanup_config_ struct config *c = make(3, 1, 2);

	lose(c, 2);
	c->fs[0].chosen = true;
	cr_assert_eq(lead(c), 0, "the administrator has named the nodes");
	c->fs[0].chosen = false;
	c->nodes[2].disk_full = true;
	cr_assert_eq(lead(c), 0, "the free node is full");
	c->nodes[2].disk_full = false;
	lose(c, 1);
	cr_assert_eq(lead(c), 0, "no copy is left to read");
}

Test(placement, the_time_of_a_rebuild_is_stored_from_level_8_on)
{
	_cleanup_config_ struct config *c = make(2, 1, 2);
	_cleanup_config_ const struct config *d = NULL;
	_cleanup_free_ void *buf = NULL;
	size_t len;

	cr_assert_eq(config_rebuild_after_s(c), CONFIG_REBUILD_NEVER);
	cr_assert_eq(APPLY(c, rebuild_after, 60), -EOPNOTSUPP);
	cr_assert_eq(APPLY(c, level_raise, 8), 0);
	cr_assert_eq(config_rebuild_after_s(c), 3600);
	cr_assert_eq(APPLY(c, rebuild_after, 60), 0);
	cr_assert(!config_encode(c, &buf, &len) && !config_decode(buf, len, &d));
	cr_assert_eq(config_rebuild_after_s(d), 60);
}

/* ---- orders ---- */

Test(placement, ids_of_destroyed_filesystems_are_not_used_again)
{
	_cleanup_config_ struct config *c = make(1, 3, 1);
	_cleanup_config_ const struct config *d = NULL;
	_cleanup_free_ void *buf = NULL;
	size_t len;

	cr_assert_eq(APPLY(c, fs_destroy, 1), -EPERM);
	cr_assert_eq(APPLY(c, fs_destroy, 4), -ENOENT);
	cr_assert_eq(APPLY(c, fs_destroy, 3), 0);
	cr_assert_eq(APPLY(c, fs_destroy, 3), 0, "proposed twice");
	cr_assert(!config_encode(c, &buf, &len) && !config_decode(buf, len, &d));
	cr_assert(config_fs_was_destroyed(d, 3) && !config_fs_was_destroyed(d, 2) && !config_fs_was_destroyed(d, 4));
	cr_assert_eq(APPLY(c, fs_make, "f3", "f2", 1, .copies = 1), 4);
	cr_assert_eq(APPLY(c, fs_rename, 2, "f3"), -EEXIST);
	cr_assert_eq(APPLY(c, fs_rename, 2, "g"), 0);
	cr_assert_eq(APPLY(c, fs_destroy, 2), -EBUSY, "its child has followed the name");
}

Test(placement, an_order_that_is_repeated_changes_nothing_more)
{
	_cleanup_config_ struct config *c = make(4, 1, 2);

	for (int i = 0; i < 2; i++)
		cr_assert_eq(APPLY(c, fs_place, 1, .add = 4), 0);
	settle(c);
	cr_assert_eq(members(c, 1), 124);
	for (int i = 0; i < 2; i++)
		cr_assert_eq(APPLY(c, fs_place, 1, .remove = 1), 0);
	cr_assert_eq(APPLY(c, fs_want, 1, c->fs[0].epoch, 2), 0);
	settle(c);
	cr_assert_eq(APPLY(c, fs_place, 1, .remove = 1), 0);
	cr_assert(members(c, 1) == 24 && c->fs[0].copies == 2);
	cr_assert_eq(APPLY(c, fs_place, 1, .remove = 4), 0);
	cr_assert_eq(APPLY(c, fs_place, 1, .remove = 2), -ENOTEMPTY);
}

Test(placement, two_exchanges_for_one_node_do_not_cost_a_replica)
{
	_cleanup_config_ struct config *c = make(3, 1, 2);

	c->level = 9;
	for (int i = 0; i < 2; i++)
		cr_assert_eq(APPLY(c, fs_place, 1, .add = 3, .remove = 1), 0);
	cr_assert_eq(APPLY(c, fs_place, 1, .add = 3, .remove = 2), -EAGAIN);
	settle(c);
	cr_assert(members(c, 1) == 23 && c->fs[0].copies == 2);
}

Test(placement, a_removed_copy_does_not_come_back_in_a_small_cluster)
{
	_cleanup_config_ struct config *c = make(2, 1, 3);

	cr_assert_eq(APPLY(c, fs_place, 1, .remove = 2), 0);
	settle(c);
	cr_assert_eq(members(c, 1), 1);
}

Test(placement, eight_copies_are_the_most_and_can_be_drained)
{
	_cleanup_config_ struct config *c = make(9, 1, 8);

	cr_assert_eq(APPLY(c, fs_place, 1, .add = 9), -EMLINK);
	cr_assert_eq(APPLY(c, fs_want, 1, c->fs[0].epoch, 9), -EMLINK);
	cr_assert_eq(APPLY(c, node_set_use, 1, NODE_DRAINED), 0);
	settle(c);
	cr_assert_eq(members(c, 1), 23456789);
}

/* ---- the leader ---- */

Test(placement, copies_are_spread)
{
	_cleanup_config_ struct config *c = make(5, 8, 2);

	for (uint32_t node = 2; node <= 5; node++)
		cr_assert_eq(copies_on(c, node), 2);
}

Test(placement, a_drained_copy_stays_until_its_replacement_is_in_sync)
{
	_cleanup_config_ struct config *c = make(4, 1, 3);

	cr_assert_eq(APPLY(c, node_set_use, 2, NODE_DRAINED), 0);
	while (lead(c))
		;
	cr_assert_eq(members(c, 1), 1234);
	settle(c);
	cr_assert_eq(members(c, 1), 134);
}

Test(placement, a_drain_waits_for_a_node_that_is_down_but_not_for_one_that_is_not_there)
{
	_cleanup_config_ struct config *c = make(3, 1, 3);

	c->nodes[2].state = NODE_DOWN;
	cr_assert_eq(APPLY(c, node_set_use, 1, NODE_DRAINED), 0);
	settle(c);
	cr_assert(members(c, 1) == 123 && c->fs[0].server == 2);
	c->nodes[2].state = NODE_UP;
	settle(c);
	cr_assert_eq(members(c, 1), 23);
	cr_assert_eq(APPLY(c, node_set_use, 2, NODE_WITNESS), 0);
	cr_assert_eq(APPLY(c, node_set_use, 3, NODE_DRAINED), -ENOSPC);
	cr_assert_eq(APPLY(c, node_set_use, 1, NODE_STORES), 0);
	settle(c);
	cr_assert_eq(members(c, 1), 13);
	cr_assert_eq(APPLY(c, fs_want, 1, c->fs[0].epoch, 2), -ENODEV);
	cr_assert_eq(APPLY(c, fs_place, 1, .add = 2), -ENODEV);
}

Test(placement, a_node_makes_few_replacements_at_a_time)
{
	_cleanup_config_ struct config *c = make(2, 20, 1);

	cr_assert_eq(APPLY(c, node_set_use, 1, NODE_DRAINED), 0);
	while (lead(c))
		;
	cr_assert_eq(copies_on(c, 2), PLACEMENT_MAKING_MAX);
	settle(c);
	cr_assert(copies_on(c, 1) == 0 && copies_on(c, 2) == 20);
}

/* ---- balance ---- */

enum { MOST = 32 };

struct scene {
	struct config *c;
	struct wire_usage of[MOST]; /* by filesystem */
	uint64_t used[MOST];	    /* of 1000, by node */
	struct balance_move moves[MOST];
	struct balancer balancer;
	uint64_t now_ms;
};

static struct usages usages_of(const struct scene *s)
{
	struct usages all;
	struct wire_writer w;

	wire_writer_init(&w);
	for (const struct config_fs *fs = s->c->fs; fs < s->c->fs + s->c->nr_fs; fs++) {
		struct wire_usage u = s->of[fs->id];

		u.fs = fs->id;
		u.node = fs->server;
		wire_put_usage(&w, &u);
	}
	for (uint32_t node = 1; node <= s->c->nr_nodes; node++)
		wire_put_usage(&w, &(struct wire_usage){ .node = node, .bytes = s->used[node], .size = 1000 });
	cr_assert_eq(usages_unpack(&(struct wire_blob){ w.buf, (uint32_t)w.len }, &all), 0);
	wire_writer_release(&w);
	return all;
}

static int plan(struct scene *s)
{
	struct usages all = usages_of(s);
	int nr = balance_plan(s->c, &all, s->moves, MOST);

	free(all.v);
	return nr;
}

static void make_move(struct scene *s, const struct balance_move *m)
{
	if (m->why == BALANCE_DISK)
		cr_assert_eq(APPLY(s->c, fs_place, m->fs, m->to, m->from), 0);
	else
		cr_assert_eq(APPLY(s->c, fs_want, m->fs, config_fs_by_id(s->c, m->fs)->epoch, m->to), 0);
	settle(s->c);
}

/* How many moves the leader makes in so many seconds. */
static unsigned run(struct scene *s, unsigned seconds)
{
	unsigned made = 0;

	while (seconds--) {
		struct usages all = usages_of(s);
		struct balance_move m;

		s->now_ms += 1000;
		if (balancer_step(&s->balancer, s->c, &all, s->now_ms, &m)) {
			make_move(s, &m);
			made++;
		}
		free(all.v);
	}
	return made;
}

Test(balance, idle_filesystems_are_spread_by_their_number)
{
	_cleanup_config_ struct config *c = make(3, 6, 3);
	struct scene s = { c };

	cr_assert_eq(plan(&s), 4);
	cr_assert_str_eq(s.moves[0].reason, "n1 serves 6 filesystems, and n3 serves 0.");
	for (int i = 0; i < 4; i++)
		make_move(&s, &s.moves[i]);
	cr_assert(plan(&s) == 0 && c->fs[0].server == 1);
}

Test(balance, a_filesystem_goes_to_its_caller_unless_its_nodes_were_chosen)
{
	_cleanup_config_ struct config *c = make(3, 1, 2);
	struct scene s = { c, .of[1] = { .load = 500, .caller = 3, .caller_percent = 90 } };

	cr_assert(plan(&s) == 1 && s.moves[0].why == BALANCE_LOCALITY && s.moves[0].to == 3);
	c->fs[0].chosen = true;
	cr_assert_eq(plan(&s), 0);
	c->fs[0].chosen = false;
	s.of[1].caller_percent = 60;
	cr_assert_eq(plan(&s), 0);
}

Test(balance, a_full_disk_gives_the_largest_copy_that_fits)
{
	_cleanup_config_ struct config *c = make(2, 3, 1);
	struct scene s = { c, .of = { [1] = { .bytes = 50 }, [2] = { .bytes = 200 }, [3] = { .bytes = 650 } }, .used = { 0, 900, 100 } };

	cr_assert(plan(&s) >= 1 && s.moves[0].why == BALANCE_DISK && s.moves[0].fs == 2);
	cr_assert_str_eq(s.moves[0].reason, "The disk of n1 is 90 % full, and that of n2 will be 30 % with this copy.");
	s.used[2] = 690;
	cr_assert_eq(plan(&s), 0);
}

Test(balance, by_itself_only_what_lasts_and_never_during_a_repair)
{
	_cleanup_config_ struct config *c = make(4, 2, 3);
	struct scene s = { c };
	uint32_t member = c->fs[1].members[2];

	cr_assert_eq(run(&s, 200), 0, "the policy is manual");
	cr_assert_eq(APPLY(c, auto_balance, 1), 0);
	cr_assert_eq(run(&s, 50), 0);
	c->nodes[member - 1].state = NODE_DOWN;
	settle(c);
	cr_assert_eq(run(&s, 200), 0, "a copy is missing");
	c->nodes[member - 1].state = NODE_UP;
	settle(c);
	cr_assert_eq(run(&s, 55), 0, "it counts anew");
	cr_assert_eq(run(&s, 10), 1);
}

Test(balance, a_caller_that_changes_all_the_time_is_not_run_after)
{
	_cleanup_config_ struct config *c = make(3, 1, 3);
	struct scene s = { c, .of[1] = { .load = 500, .caller_percent = 100 } };
	unsigned made = 0;

	cr_assert_eq(APPLY(c, auto_balance, 1), 0);
	for (uint32_t i = 0; i < 20; i++) {
		s.of[1].caller = 2 + i % 2;
		made += run(&s, 40);
	}
	cr_assert_eq(made, 0);
	for (uint32_t i = 0; i < 6; i++) {
		s.of[1].caller = 2 + i % 2;
		made += run(&s, 100);
	}
	cr_assert_eq(made, 1, "then it rests");
}

Test(balance, steady_loads_come_to_rest)
{
	for (unsigned seed = 1; seed <= 100; seed++) {
		unsigned state = seed;
		_cleanup_config_ struct config *c = make(2 + seed % 5, 2 + seed % 13, (uint8_t)(1 + seed % 3));
		struct scene s = { c };
		unsigned made = 0;

		for (size_t i = 1; i <= c->nr_fs; i++)
			s.of[i] = (struct wire_usage){ .load = rand_r(&state) % 2 ? (uint32_t)rand_r(&state) % 2000 : 0,
						       .caller = 1 + (uint32_t)rand_r(&state) % (uint32_t)c->nr_nodes,
						       .caller_percent = rand_r(&state) % 2 ? 95 : 40 };
		for (; plan(&s); made++) {
			cr_assert_lt(made, 3 * c->nr_fs, "seed %u: %s", seed, s.moves[0].reason);
			make_move(&s, &s.moves[0]);
		}
	}
}

/* A busy node drops out of sync for moments. A drain must not take that moment for leaving the filesystem with one copy. */
Test(placement, a_copy_that_can_catch_up_stays_while_the_others_are_too_few)
{
	_cleanup_config_ struct config *c = make(3, 1, 3);

	c->nodes[2].state = NODE_DOWN;
	cr_assert_eq(APPLY(c, fs_change, 1, c->fs[0].epoch, 1, { 1, { 1 } }), 0);
	cr_assert_eq(APPLY(c, node_set_use, 2, NODE_DRAINED), 0);
	settle(c);
	cr_assert_eq(members(c, 1), 123);
	c->nodes[2].state = NODE_UP;
	settle(c);
	cr_assert_eq(members(c, 1), 13);
}
