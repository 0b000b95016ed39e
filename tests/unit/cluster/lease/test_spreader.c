/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The spreader in a model of a cluster, where a replica comes into sync within a second. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "cluster/config/config_spread.h"
#include "cluster/lease/data_pool.h"
#include "cluster/lease/spreader.h"
#include "tests/lib/configs.h"

#define GIB (UINT64_C(1) << 30)
#define APPLY(name, ...) configs_apply(c, CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })

enum { NODES_MAX = 128, VOLUMES_MAX = 512 };

static struct config *c;
static struct spreader spreader;
static uint64_t now_ms, sizes[NODES_MAX], nr_disks[NODES_MAX], volume_bytes[VOLUMES_MAX];
static unsigned nr_moves;

static void add_nodes(unsigned nr, uint64_t gib)
{
	while (nr--) {
		struct config_node *n = config_add_node(c, c->next_node_id++);

		sprintf(n->name, "n%u", n->id);
		n->state = NODE_UP;
		sizes[n->id] = gib * GIB;
	}
}

static void begin(void)
{
	c = config_new();
	c->level = CONFIG_SPREAD_LEVEL;
	c->next_node_id = 1;
	add_nodes(3, 600);
	cr_assert_eq(APPLY(fs_make, "root", "/", 1, .copies = 3), 1);
	cr_assert_eq(APPLY(fs_set_spread, 1, SPREAD_AUTO), 0);
}

TestSuite(spreader, .init = begin);

static uint64_t *bytes_of(const struct config_fs *fs)
{
	return &volume_bytes[fs->is_data ? fs->id - CONFIG_VOLUME_BASE : 0];
}

struct tally {
	uint64_t bytes;
	unsigned replicas, served;
};

static struct tally tally(uint32_t node)
{
	struct tally t = { 0 };

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (fs->is_data && config_fs_is_member(fs, node)) {
			t.bytes += *bytes_of(fs);
			t.replicas++;
			t.served += fs->server == node;
		}
	}
	return t;
}

static bool give_order(void)
{
	static struct wire_usage rows[NODES_MAX + VOLUMES_MAX];
	struct usages all = { rows };
	struct spreader_order order;

	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		rows[all.nr++] = (struct wire_usage){ id, 0, tally(id).bytes, sizes[id],
						      nr_disks[id] };
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		rows[all.nr++] = (struct wire_usage){ fs->server, fs->id, *bytes_of(fs),
						      .files = 1 + *bytes_of(fs) / GIB };
	if (!spreader_step(&spreader, c, &all, now_ms, &order))
		return false;
	cr_assert_geq(configs_apply(c, order.type, &order.cmd), 0);
	nr_moves += order.type == CMD_fs_place;
	return true;
}

static void carry_out(struct placement *p, struct config_fs *fs)
{
	const struct placement_step step = placement_next(p, fs);

	if (step.what == PLACEMENT_ADD)
		APPLY(fs_add_member, fs->id, step.node);
	else if (step.what == PLACEMENT_SERVE)
		APPLY(fs_want, fs->id, fs->epoch, step.node);
	else if (step.what == PLACEMENT_DROP)
		APPLY(fs_drop_member, fs->id, fs->epoch, step.node);
	fs->nr_in_sync = 0;
	for (size_t i = 0; i < fs->nr_members; i++)
		if (!config_node_by_id(c, fs->members[i])->disk_full)
			fs->in_sync[fs->nr_in_sync++] = fs->members[i];
	if (config_fs_in_sync(fs, fs->want)) {
		fs->server = fs->want;
		fs->want = 0;
	}
}

static void pass(unsigned seconds)
{
	while (seconds--) {
		PLACEMENT_SCOPE(p);

		now_ms += 1000;
		for (int i = 0; give_order(); i++)
			cr_assert_lt(i, 500);
		cr_assert_eq(placement_init(&p, c, NULL, NULL, NULL), 0);
		for (size_t i = 0; i < c->nr_fs; i++)
			carry_out(&p, &c->fs[i]);
	}
}

static void settle(void)
{
	uint64_t version = 0;

	for (int i = 0; version != c->version; i++) {
		cr_assert_lt(i, 20, "the moves do not end");
		version = c->version;
		pass(SPREADER_STEADY_MS / 1000 + 5);
	}
}

/* Writes to all volumes in turn, each until one of its nodes is that full. The percentage used. */
static unsigned fill(unsigned percent)
{
	uint64_t used = 0, size = 1;

	for (bool has_written = true; has_written;) {
		has_written = false;
		for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
			bool fits = fs->is_data;

			for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members;
			     id++)
				fits &= tally(*id).bytes + GIB <= sizes[*id] / 100 * percent;
			*bytes_of(fs) += fits * GIB;
			has_written |= fits;
		}
	}
	for (uint32_t id = 1; id <= c->nr_nodes; id++) {
		used += tally(id).bytes;
		size += sizes[id];
	}
	return (unsigned)(100 * used / size);
}

static void assert_even(void)
{
	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		cr_assert(tally(id).replicas == POOL_DISK_REPLICAS && tally(id).served == 2,
			  "node %u of %zu: %u, %u", id, c->nr_nodes, tally(id).replicas,
			  tally(id).served);
}

Test(spreader, auto_waits_for_a_spare_disk_and_spares_single_and_chosen_replicas)
{
	APPLY(fs_make, "single", "root", 1, .copies = 1);
	APPLY(fs_make, "chosen", "root", 1, .copies = 2, .chosen = true);
	APPLY(fs_make, "old", "root", 1, .copies = 2);
	c->fs[1].spread = c->fs[2].spread = SPREAD_AUTO;
	settle();
	cr_assert_eq(config_nr_volumes(c, 0), 0);
	nr_disks[2] = 2;
	settle();
	cr_assert(c->fs[0].spread == SPREAD_ON && c->fs[1].spread == SPREAD_AUTO &&
		  c->fs[2].spread == SPREAD_AUTO && c->fs[3].spread == SPREAD_OFF);
	cr_assert_eq(config_nr_volumes(c, 0), 8);
}

Test(spreader, nodes_that_join_one_by_one_get_equal_shares)
{
	APPLY(fs_set_spread, 1, SPREAD_ON);
	for (; c->nr_nodes <= 16; add_nodes(1, 600)) {
		settle();
		assert_even();
	}
}

Test(spreader, equal_nodes_fill_evenly_with_varied_partners)
{
	unsigned partners = 0;

	add_nodes(9, 600);
	settle();
	assert_even();
	for (const struct config_fs *fs = c->fs + 1; fs < c->fs + c->nr_fs; fs++)
		for (size_t i = 0; i < fs->nr_members && config_fs_is_member(fs, 1); i++)
			partners |= 1u << fs->members[i];
	cr_assert_geq(__builtin_popcount(partners), 8);
	cr_assert_geq(fill(100), 98);
	settle();
	cr_assert_eq(nr_moves, 0);
}

Test(spreader, unequal_nodes_fill_in_proportion)
{
	add_nodes(2, 300);
	add_nodes(3, 1300);
	settle();
	cr_assert_geq(fill(100), 90);
}

Test(spreader, a_new_node_gets_data_after_a_while_and_one_replica_at_a_time)
{
	add_nodes(3, 600);
	settle();
	fill(80);
	add_nodes(1, 600);
	pass(SPREADER_STEADY_MS / 1000 - 2);
	cr_assert(tally(7).replicas && !tally(7).bytes);
	for (int i = 0; i < 30; i++) {
		const unsigned before = tally(7).replicas;

		pass(1);
		cr_assert_leq(tally(7).replicas, before + 1);
	}
	settle();
	cr_assert_geq(tally(7).bytes, 300 * GIB);
	cr_assert_leq(nr_moves, 10);
	cr_assert_geq(fill(100), 90);
}

Test(spreader, new_nodes_get_the_shards_of_a_code_that_auto_has_left)
{
	const uint32_t former = CODE_OF(2, 2);
	size_t nr;

	c->level = CONFIG_STORAGE_LEVEL;
	add_nodes(1, 600);
	cr_assert_eq(APPLY(fs_set_storage, 1, STORAGE_CODE, CODE_AUTO), 0);
	settle();
	nr = config_nr_shard_volumes(c, former, CLASS_ANY);
	for (struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		*bytes_of(fs) = fs->stripe ? GIB * 4 * 450 / nr : 0;
	add_nodes(3, 600);
	settle();
	cr_assert_eq(config_fs_code(c, c->fs), CODE_OF(4, 2));
	cr_assert_eq(config_nr_shard_volumes(c, former, CLASS_ANY), nr);
	for (uint32_t id = 1; id <= c->nr_nodes; id++)
		cr_assert(tally(id).bytes > 150 * GIB && tally(id).bytes < 350 * GIB,
			  "node %u has %u GiB", id, (unsigned)(tally(id).bytes / GIB));
}

Test(spreader, moves_end_in_random_clusters)
{
	for (unsigned i = 1, seed = 1; i <= 20; i++) {
		add_nodes(1, 50 + (unsigned)rand_r(&seed) % 1500);
		sprintf(c->nodes[(size_t)rand_r(&seed) % c->nr_nodes].rack, "r%d",
			rand_r(&seed) % 3);
		settle();
		fill(4 * i);
	}
}

static unsigned most_in_one_rack(void)
{
	unsigned most = 0;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		for (size_t i = 0; i < fs->nr_members; i++)
			if (config_rack_mates(c, fs, fs->members[i], 0) > most)
				most = config_rack_mates(c, fs, fs->members[i], 0);
	return most + 1;
}

Test(spreader, existing_replicas_move_to_different_racks)
{
	add_nodes(3, 600);
	settle();
	fill(30);
	for (uint32_t id = 1; id <= 6; id++)
		APPLY(node_set_rack, id, id <= 3 ? "a" : "b");
	settle();
	cr_assert_eq(most_in_one_rack(), 2);
	APPLY(node_set_rack, 3, "c");
	APPLY(node_set_rack, 4, "c");
	settle();
	cr_assert_eq(most_in_one_rack(), 1);
	assert_even();
	APPLY(node_set_use, 1, NODE_DRAINED);
	settle();
	cr_assert(most_in_one_rack() == 1 && !tally(1).replicas);
}

Test(spreader, replicas_and_wishes_leave_a_node_that_cannot_catch_up)
{
	add_nodes(3, 600);
	settle();
	c->nodes[5].disk_full = true;
	for (struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		fs->want = fs->server == 6 ? 6 : 0;
		fs->server = fs->members[0];
	}
	settle();
	cr_assert_eq(tally(6).replicas, 0);
}

static int64_t room_by_size(const void *ctx, const struct config_fs *fs,
			    const struct config_node *n, unsigned nr)
{
	(void)ctx, (void)fs, (void)nr;
	return (int64_t)sizes[n->id];
}

Test(spreader, a_replacement_goes_where_there_is_room)
{
	PLACEMENT_SCOPE(p);

	APPLY(volume_make, 1, 0, { 1, { 1 } });
	cr_assert_eq(placement_init(&p, c, NULL, NULL, NULL), 0);
	p.room = room_by_size;
	sizes[2] = GIB;
	cr_assert_eq(placement_replacement(&p, &c->fs[1]), 3);
	sizes[2] = sizes[3] = 0;
	cr_assert_eq(placement_replacement(&p, &c->fs[1]), 0);
}

Test(spreader, a_large_cluster_uses_further_nodes_when_it_needs_their_space)
{
	add_nodes(POOL_EAGER_NODES + 7, 600);
	pass(20);
	cr_assert(tally(POOL_EAGER_NODES).replicas && !tally(POOL_EAGER_NODES + 1).replicas);
	for (size_t i = 1; i < c->nr_fs; i++)
		*bytes_of(&c->fs[i]) = 70 * GIB;
	pass(5);
	cr_assert(tally(POOL_EAGER_NODES + 10).replicas);
}

Test(spreader, only_empty_volumes_of_an_unused_pool_go)
{
	APPLY(fs_set_spread, 1, SPREAD_ON);
	pass(SPREADER_RETIRE_MS / 1000 + 5);
	cr_assert_eq(APPLY(volume_retire, CONFIG_VOLUME_BASE + 1), -EBUSY);
	volume_bytes[1] = GIB;
	APPLY(fs_set_spread, 1, SPREAD_OFF);
	pass(SPREADER_RETIRE_MS / 1000 - 5);
	cr_assert_eq(config_nr_volumes(c, 0), 6);
	pass(10);
	cr_assert(config_nr_volumes(c, 0) == 1 && config_fs_by_name(c, ".data-1"));
	cr_assert(config_fs_was_destroyed(c, CONFIG_VOLUME_BASE + 6));
	cr_assert(!config_fs_was_destroyed(c, CONFIG_VOLUME_BASE + 7) &&
		  !config_fs_was_destroyed(c, 2));
}

Test(spreader, volumes_leave_ids_and_names_to_users)
{
	const uint32_t first = CONFIG_VOLUME_BASE + 1;
	uint32_t nr = 0;

	while (APPLY(volume_make, 1, nr, { 1, { 1 } }) > 0)
		nr++;
	cr_assert_eq(nr, CONFIG_VOLUMES_MAX);
	cr_assert_eq(APPLY(volume_make, 1, 0, { 1, { 1 } }), -EAGAIN);
	cr_assert_eq(APPLY(fs_make, "home", "root", 1, .copies = 1), 2);
	cr_assert_eq(APPLY(fs_make, ".data-1", "root", 1, .copies = 1), -EINVAL);
	cr_assert_eq(APPLY(fs_make, "below", ".data-1", 1, .copies = 1), -ENOENT);
	cr_assert_eq(APPLY(fs_rename, first, "mine"), -EPERM);
	cr_assert_eq(APPLY(fs_place, first, 2, 0), -EPERM);
	cr_assert_eq(APPLY(fs_set_copies, first, 2), -EINVAL);
	cr_assert_eq(APPLY(fs_set_spread, first, SPREAD_ON), -ENOENT);
}

Test(spreader, the_settings_are_encoded_and_need_the_level)
{
	_cleanup_config_ const struct config *copy = NULL;
	_cleanup_free_ uint8_t *bytes = NULL;
	size_t len;

	APPLY(volume_make, 3, 0, { 1, { 1 } });
	APPLY(fs_set_spread_after, 1, 90);
	APPLY(node_set_rack, 2, "top");
	cr_assert_eq(config_encode(c, (void **)&bytes, &len), 0);
	cr_assert_eq(config_decode(bytes, len, &copy), 0);
	cr_assert(copy->fs[0].spread == SPREAD_AUTO && copy->fs[0].spread_after_s == 90 &&
		  copy->fs[1].is_data && copy->nr_volumes_made == 1);
	cr_assert_str_eq(copy->nodes[1].rack, "top");
	bytes[0] = (uint8_t)--c->level;
	cr_assert_eq(config_decode(bytes, len, &copy), -EBADMSG);
	cr_assert_eq(APPLY(fs_set_spread, 1, SPREAD_ON), -EOPNOTSUPP);
	cr_assert_eq(APPLY(volume_make, 3, 1, { 1, { 1 } }), -EOPNOTSUPP);
	cr_assert_eq(APPLY(node_set_rack, 1, "a"), -EOPNOTSUPP);
}

static uint64_t bytes_of_first(uint32_t nr_nodes)
{
	uint64_t bytes = 0;

	for (uint32_t id = 1; id <= nr_nodes; id++)
		bytes += tally(id).bytes;
	return bytes;
}

Test(spreader, the_next_move_waits_for_the_space_that_the_last_has_freed)
{
	uint64_t before, first;

	add_nodes(3, 600);
	settle();
	fill(80);
	add_nodes(1, 600);
	before = bytes_of_first(6);
	for (unsigned s = 0; s < 100 && bytes_of_first(6) == before; s++)
		pass(1);
	first = tally(7).bytes;
	cr_assert_gt(first, 0);
	pass(SPREADER_FREED_MS / 1000);
	cr_assert_eq(tally(7).bytes, first);
	settle();
	cr_assert_gt(tally(7).bytes, first);
}

Test(spreader, a_node_that_is_back_from_a_drain_fills_at_once)
{
	add_nodes(2, 600);
	settle();
	fill(40);
	APPLY(node_set_use, 5, NODE_DRAINED);
	settle();
	cr_assert_eq(tally(5).replicas, 0);
	APPLY(node_set_use, 5, NODE_STORES);
	pass(SPREADER_STEADY_MS / 1000 - 2);
	cr_assert_geq(tally(5).replicas, 3);
	settle();
	cr_assert_geq(fill(100), 90);
}

Test(spreader, nearly_full_nodes_are_relieved_at_once)
{
	add_nodes(3, 600);
	settle();
	fill(89);
	add_nodes(1, 600);
	pass(SPREADER_STEADY_MS / 1000 / 2);
	cr_assert_gt(tally(7).bytes, 0);
	settle();
	cr_assert_leq(nr_moves, 10);
}
