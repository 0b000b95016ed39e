/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "cluster/config/config_tier.h"
#include "common/array.h"
#include "fs/objects/data_account.h"

enum { NODES = 30 };
#define COLD (PLACE_TIER | 2)

static struct config_fs fs = {
	.copies = 3, .in_sync = { 1, 2, 3 }, .nr_in_sync = 3, .spread = SPREAD_ON, .tier = 2
};
static struct wire_writer usages;
static struct data_account a;
static struct config *c;

static void set_up(void)
{
	c = config_new();
	for (uint32_t id = 1; id <= NODES; id++)
		config_add_node(c, id)->state = NODE_UP;
	c->last_tier_id = 2;
	cr_assert_eq(ARRAY_ADD(c->tiers, c->nr_tiers, (struct config_tier){ .id = 2 }), 0);
}

static void tear_down(void)
{
	data_account_release(&a);
	wire_writer_release(&usages);
	config_unref(c);
}

TestSuite(data_account, .init = set_up, .fini = tear_down);

static void recount(void)
{
	cr_assert_eq(data_account_fill(&a, c, &fs, wire_blob_of(&usages)), 0);
}

static void store(uint32_t place, uint64_t bytes, uint64_t garbage)
{
	wire_put_place_usage(&usages, &(struct wire_place_usage){ place, bytes, garbage });
	recount();
}

/* Its replicas are on the nodes from FIRST on. */
static uint32_t make_volume(uint8_t copies, uint32_t first)
{
	const uint32_t id = CONFIG_VOLUME_BASE + ++c->nr_volumes_made;
	struct config_fs *volume = config_add_fs(c, id);

	*volume =
		(struct config_fs){ .id = id, .is_data = true, .copies = copies, .server = first };
	for (uint32_t i = 0; i < copies; i++)
		volume->members[volume->nr_members++] = volume->in_sync[volume->nr_in_sync++] =
			first + i;
	return id;
}

Test(data_account, dead_nodes_count_where_the_filesystem_has_no_replica)
{
	for (uint32_t first = 4; first < NODES; first += 3)
		store(make_volume(3, first), 100, 0);
	cr_assert_eq(a.volumes.bytes, 900);
	cr_assert_eq(a.fewest_replicas, 3);
	cr_assert_eq(data_account_on_node(&a, c, 1), 0);
	cr_assert_eq(data_account_on_node(&a, c, 30), 100);

	c->nodes[3].state = c->nodes[4].state = c->nodes[29].state = NODE_DOWN;
	recount();
	cr_assert_eq(a.own_replicas, 3);
	cr_assert_eq(a.fewest_replicas, 1);
	cr_assert_eq(a.unserved, 100);
	cr_assert_eq(data_account_below(&a, 3), 200);
	cr_assert_eq(data_account_set_below(&a, 3), 0);
}

Test(data_account, bytes_lack_new_copies_until_they_have_moved)
{
	store(make_volume(2, 10), 70, 0);
	store(make_volume(3, 20), 30, 0);
	store(make_volume(4, 20), 5, 0);
	cr_assert_eq(a.fewest_replicas, 2);
	cr_assert_eq(data_account_set_below(&a, 3), 70);
	cr_assert_eq(data_account_leaving(&a), 75);
	cr_assert_eq(data_account_set_below(&a, 1), 0, "a single node owes one replica");
}

Test(data_account, garbage_needs_no_protection)
{
	store(make_volume(1, 10), 0, 50);
	cr_assert_eq(a.fewest_replicas, 3);
	cr_assert_eq(a.pools, 0);
	cr_assert_eq(a.volumes.garbage, 50);
}

Test(data_account, a_tier_is_left_without_spreading)
{
	store(COLD, 40, 0);
	cr_assert_eq(data_account_leaving(&a), 0);
	fs.spread = SPREAD_OFF;
	recount();
	cr_assert_eq(data_account_at(&a, COLD).leaving, 40);
}

Test(data_account, destroyed_places_and_absent_objects_are_missing)
{
	store(CONFIG_VOLUME_BASE + ++c->nr_volumes_made, 1, 0);
	store(PLACE_TIER | 1, 20, 0);
	store(PLACE_MISSING, 300, 0);
	cr_assert_eq(a.missing, 321);
	cr_assert_eq(a.volumes.bytes + a.tiers.bytes, 0);
}

Test(data_account, a_place_that_is_newer_than_the_configuration_is_not_missing)
{
	store(CONFIG_VOLUME_BASE + 1, 1, 0);
	store(PLACE_TIER | 3, 20, 0);
	cr_assert_eq(a.missing, 0);
	cr_assert_eq(a.volumes.bytes + a.tiers.bytes, 21);
}
