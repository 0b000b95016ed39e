/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "fs/objects/space.h"
#include "fs/quota/room.h"

enum { NODES = 6, MIB = 1 << 20, DISK_MIB = 1000, NOW_MS = 5000 };

static const struct config_fs user = { .copies = 3, .in_sync = { 1, 2, 3 }, .nr_in_sync = 3 };
static struct volume_space space;
static struct config *c;

static void set_free(uint32_t node, uint64_t mib)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (config_fs_is_member(&c->fs[i], node))
			space_note_disk(&space, c->fs[i].id, node, 0, (uint64_t)DISK_MIB * MIB,
					mib * MIB);
}

/* Volume N is on node N and the next two. */
static void set_up(void)
{
	c = config_new();
	for (uint32_t id = 1; id <= NODES; id++) {
		const uint32_t nodes[] = { id, id % NODES + 1, (id + 1) % NODES + 1 };
		struct config_fs *fs = config_add_fs(c, id);

		config_add_node(c, id)->state = NODE_UP;
		*fs = (struct config_fs){ .id = id, .is_data = true, .copies = 3, .server = id };
		config_ids_set(fs->members, &fs->nr_members, CONFIG_MEMBERS_MAX, nodes, 3);
		config_ids_set(fs->in_sync, &fs->nr_in_sync, CONFIG_MEMBERS_MAX, nodes, 3);
	}
	for (uint32_t id = 1; id <= NODES; id++)
		set_free(id, DISK_MIB);
}

static void tear_down(void)
{
	volume_space_release(&space);
	config_unref(c);
}

TestSuite(space, .init = set_up, .fini = tear_down);

static uint32_t choose(bool frees_own)
{
	return space_choose_volume(&space, c, &(struct space_wish){ &user, MIB, frees_own },
				   NOW_MS);
}

static uint64_t free_mib(void)
{
	uint64_t total, left;

	space_capacity(&space, c, &user, CODE_OFF, &total, &left);
	return left / MIB;
}

static uint64_t fill(void)
{
	uint64_t mib = 0;

	for (uint32_t volume; (volume = choose(false)); mib++)
		space_note_put(&space, config_fs_by_id(c, volume), MIB);
	return mib;
}

Test(space, equal_disks_fill_up_to_their_reserve)
{
	cr_assert_eq(free_mib(), 1800);
	cr_assert_geq(fill(), 1790);
}

Test(space, the_capacity_is_what_can_be_written_beside_a_full_disk)
{
	set_free(1, 50);
	cr_assert_eq(free_mib(), 900);
	cr_assert_eq(fill(), 900);
}

/* The volumes lie on any three of NR_NODES nodes, and the first NR_DOWN of those are down. */
static void deal_volumes(unsigned *seed, uint32_t nr_nodes, uint32_t nr_down)
{
	tear_down();
	space = (struct volume_space){ 0 };
	c = config_new();
	for (uint32_t id = 1; id <= nr_nodes; id++)
		config_add_node(c, id)->state = id > nr_down ? NODE_UP : NODE_DOWN;
	for (uint32_t id = 1; id <= 2 * nr_nodes; id++) {
		struct config_fs *v = config_add_fs(c, id);

		*v = (struct config_fs){ .id = id, .is_data = true, .copies = 3 };
		for (uint32_t node = id % nr_nodes + 1; v->nr_members < 3;
		     node = (uint32_t)rand_r(seed) % nr_nodes + 1) {
			if (config_fs_is_member(v, node))
				continue;
			v->members[v->nr_members++] = node;
			if (node > nr_down)
				v->in_sync[v->nr_in_sync++] = v->server = node;
		}
	}
}

Test(space, the_capacity_is_what_can_be_written_in_any_layout)
{
	for (unsigned round = 0, seed = 1; round < 600; round++) {
		const uint32_t nr_nodes = 5 + round % 4;
		uint64_t shown, written;

		deal_volumes(&seed, nr_nodes, round % 3);
		for (uint32_t id = 1; id <= nr_nodes; id++)
			set_free(id, round % 5 ? DISK_MIB : 200 + (unsigned)rand_r(&seed) % 800);
		shown = free_mib();
		written = fill();
		cr_assert_geq(written, shown * 9 / 10, "round %u", round);
	}
}

Test(space, the_mover_may_use_the_reserve_of_the_disks_that_it_frees)
{
	for (uint32_t node = 1; node <= 4; node++)
		set_free(node, 50);
	cr_assert_eq(choose(false), 0);
	cr_assert_geq(choose(true), 5);
	set_free(6, 50);
	cr_assert_eq(choose(true), 0);
}

Test(space, degraded_volumes_come_last_and_a_single_replica_never)
{
	for (size_t i = 0; i < NODES; i++)
		c->fs[i].nr_in_sync = 1;
	cr_assert_eq(choose(false), 0);
	c->fs[0].nr_in_sync = 2;
	cr_assert_eq(choose(false), 1);
	c->fs[3].nr_in_sync = 3;
	set_free(4, 200);
	cr_assert_eq(choose(false), 4);
	c->nodes[4].state = NODE_DOWN;
	cr_assert_eq(choose(false), 1);
}

Test(space, a_reader_tries_its_own_node_first_and_a_dead_one_last)
{
	c->nodes[0].state = NODE_DOWN;
	cr_assert_eq(space_choose_replica(&space, c, &c->fs[0], 3, 0, NOW_MS), 2);
	cr_assert_eq(space_choose_replica(&space, c, &c->fs[0], 3, 4, NOW_MS), 1);
	cr_assert_eq(space_choose_replica(&space, c, &c->fs[0], 3, 6, NOW_MS), 0);
	cr_assert_eq(space_choose_replica(&space, c, &c->fs[0], 3, 7, NOW_MS), -1);
}

Test(space, a_preferred_primary_gives_way_when_its_disks_fill)
{
	const struct space_wish wish = { .fs = &user, .size = MIB, .primary = 5 };

	cr_assert_eq(space_choose_volume(&space, c, &wish, NOW_MS), 5);
	set_free(5, 200);
	cr_assert_neq(space_choose_volume(&space, c, &wish, NOW_MS), 5);
}

Test(space, a_single_node_stores_each_byte_once)
{
	const struct config_fs alone = { .copies = 3, .members = { 1 }, .nr_members = 1 };
	uint64_t total, left;

	c->nr_fs = 1;
	c->fs[0].nr_members = c->fs[0].nr_in_sync = 1;
	set_free(1, DISK_MIB - 300);
	space_capacity(&space, c, &alone, CODE_OFF, &total, &left);
	cr_assert_eq((total - left) / MIB, 300);
}

/* One set with a slot on each node. Returns a filesystem that uses it. */
static struct config_fs add_stripe_set(uint8_t copies)
{
	const uint32_t code = CODE_OF(4, 2);

	for (uint32_t id = 1; id <= NODES; id++) {
		struct config_fs *fs = config_add_fs(c, NODES + id);

		*fs = (struct config_fs){ .id = NODES + id,
					  .is_data = true,
					  .copies = 1,
					  .server = id,
					  .members = { id },
					  .nr_members = 1,
					  .in_sync = { id },
					  .nr_in_sync = 1,
					  .storage[STORAGE_CODE] = code,
					  .stripe = PLACE_STRIPE | 1,
					  .slot = (uint8_t)(id - 1) };
		set_free(id, DISK_MIB);
	}
	return (struct config_fs){ .copies = copies,
				   .spread = SPREAD_ON,
				   .storage[STORAGE_CODE] = code };
}

static uint64_t coded_mib(const struct config_fs *fs)
{
	uint64_t total, left;

	space_capacity(&space, c, fs, fs->storage[STORAGE_CODE], &total, &left);
	return left / MIB;
}

Test(space, a_code_gains_space_only_while_all_its_slots_have_some)
{
	const struct config_fs fs = add_stripe_set(3);

	cr_assert_eq(coded_mib(&fs), 3600);
	set_free(1, 200);
	cr_assert_float_eq((double)coded_mib(&fs), 400 + 800, 1);
	c->nodes[0].state = NODE_DOWN;
	cr_assert_eq(coded_mib(&fs), free_mib());
}

Test(space, shards_use_the_reserve_only_where_they_free_space)
{
	struct config_fs fs = add_stripe_set(3);
	struct stripe_wish wish = { &fs, 4 * MIB, .from = 1 };

	set_free(1, 50);
	cr_assert_neq(space_choose_stripe(&space, c, &wish, NOW_MS), 0);
	wish.from = 2;
	cr_assert_eq(space_choose_stripe(&space, c, &wish, NOW_MS), 0);
	wish.from = 1;
	fs.copies = c->fs[0].copies = 1;
	cr_assert_eq(space_choose_stripe(&space, c, &wish, NOW_MS), 0);
}

Test(space, the_own_disks_add_what_they_have_when_the_volumes_are_full)
{
	const uint64_t mib = MIB;
	struct room_left own = { 2000 * mib, 280 * mib, 240 * mib, .users = 180 * mib };

	cr_assert_eq(space_with_own(500 * mib, &own, true), 700 * mib);
	cr_assert_eq(space_with_own(500 * mib, &own, false), 600 * mib);
	own.fullest_total = 400 * mib;
	cr_assert_eq(space_with_own(500 * mib, &own, false), 540 * mib);
}

Test(space, replicas_that_move_leave_the_capacity_as_it_is)
{
	for (struct config_fs *fs = c->fs; fs < c->fs + NODES; fs++) {
		const uint32_t nodes[] = { fs->id, fs->id % NODES + 1, (fs->id + 1) % NODES + 1,
					   (fs->id + 2) % NODES + 1 };

		config_ids_set(fs->members, &fs->nr_members, CONFIG_MEMBERS_MAX, nodes, 4);
		config_ids_set(fs->in_sync, &fs->nr_in_sync, CONFIG_MEMBERS_MAX, nodes, 4);
		fs->leaving[fs->nr_leaving++] = fs->id;
	}
	cr_assert_eq(free_mib(), 1800);
}
