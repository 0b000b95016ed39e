/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>

#include "cluster/config/config_spread.h"
#include "tests/lib/configs.h"
#include "tests/lib/large_config.h"

static struct config *c;
static struct stripe set;

/* Each result goes through its bytes. */
static int apply(enum config_cmd type, const void *cmd)
{
	_cleanup_config_ const struct config *decoded = NULL;
	_cleanup_free_ void *bytes = NULL;
	const int r = configs_apply(c, type, cmd);
	size_t len;

	cr_assert_eq(config_encode(c, &bytes, &len), 0);
	cr_assert_eq(config_decode(bytes, len, &decoded), 0);
	cr_assert(configs_are_equal(c, decoded));
	set = (struct stripe){ 0 };
	config_stripe_next(c, &set);
	return r;
}

#define APPLY(name, ...) apply(CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })

static int make_set(uint32_t third)
{
	return APPLY(stripe_make, CODE_OF(2, 2), CLASS_ANY, 0, { 4, { 1, 2, third, 4 } });
}

static void set_lacking(unsigned slot, bool lacks)
{
	cr_assert_eq(APPLY(shard_set_lacking, set.slots[slot]->id, set.slots[slot]->epoch, lacks),
		     0);
}

static void setup(void)
{
	c = large_config_new(5);
}

static void teardown(void)
{
	config_unref(c);
}

TestSuite(stripe, .init = setup, .fini = teardown);

Test(stripe, a_set_needs_the_level_and_a_node_for_each_slot)
{
	c->level = CONFIG_STORAGE_LEVEL - 1;
	cr_assert_eq(make_set(3), -EOPNOTSUPP);
	c->level++;
	cr_assert_eq(make_set(2), -EINVAL);
	cr_assert_eq(make_set(9), -ENODEV);
	cr_assert(place_is_stripe((uint32_t)make_set(3)));
	cr_assert_eq(make_set(3), -EAGAIN);
}

Test(stripe, only_whole_slots_on_living_nodes_count)
{
	make_set(3);
	for (unsigned i = 0; i < 4; i++) {
		cr_assert_eq(config_stripe_faults(c, &set), i < 2 ? -1 : (int)i - 2);
		set_lacking(i, false);
	}
	cr_assert_eq(config_stripe_faults(c, &set), 2);
	c->nodes[0].state = NODE_DOWN;
	cr_assert_eq(config_stripe_faults(c, &set), 1);
}

Test(stripe, a_slot_is_replaced_only_if_the_others_can_rebuild_it)
{
	make_set(3);
	set_lacking(0, false);
	set_lacking(1, false);
	cr_assert_eq(APPLY(shard_make, set.id, 0, set.slots[0]->id, 5), -ENOTEMPTY);
	set_lacking(2, false);
	cr_assert_eq(APPLY(shard_make, set.id, 0, set.slots[0]->id, 2), -EEXIST);
	cr_assert_eq(APPLY(shard_make, set.id, 0, 0, 5), -EAGAIN);
	cr_assert_gt(APPLY(shard_make, set.id, 0, set.slots[0]->id, 5), 0);
	cr_assert(set.slots[0]->server == 5 && set.slots[0]->lacks_shards);
}

static void make_whole_set(void)
{
	make_set(3);
	for (unsigned i = 0; i < 4; i++)
		set_lacking(i, false);
}

/* Returns the former volume. */
static uint32_t replace_first_slot(uint32_t node)
{
	const uint32_t former = set.slots[0]->id;

	cr_assert_gt(APPLY(shard_make, set.id, 0, former, node), 0);
	return former;
}

static void restart(uint32_t node)
{
	c->nodes[node - 1].state = NODE_DOWN;
	cr_assert_eq(APPLY(node_set_state, node, NODE_COMINGUP), 0);
	cr_assert_eq(APPLY(node_set_state, node, NODE_UP), 0);
}

Test(stripe, a_former_volume_stays_until_its_successor_is_whole)
{
	uint32_t former;

	make_whole_set();
	former = replace_first_slot(5);
	cr_assert(config_shard_is_former(c, config_fs_by_id(c, former)));
	cr_assert_not(config_shard_is_former(c, set.slots[0]));
	cr_assert_eq(APPLY(shard_make, set.id, 1, set.slots[1]->id, 1), -EEXIST);
	set_lacking(0, true);
	cr_assert_eq(set.nr_volumes, 5);
	set_lacking(0, false);
	cr_assert_null(config_fs_by_id(c, former));
	cr_assert_eq(config_stripe_faults(c, &set), 2);
}

Test(stripe, a_former_volume_that_is_whole_gets_its_slot_back)
{
	uint32_t former;

	make_whole_set();
	former = replace_first_slot(5);
	c->nodes[2].state = c->nodes[3].state = NODE_DOWN;
	cr_assert_eq(config_stripe_faults(c, &set), 0);
	cr_assert(config_shard_is_spare(c, set.slots[0]));
	cr_assert_not(config_shard_is_spare(c, config_fs_by_id(c, former)));
	cr_assert_eq(APPLY(shard_set_lacking, former, 1, SHARDS_WHOLE), 0);
	cr_assert(set.slots[0]->id == former && set.nr_volumes == 4);
}

Test(stripe, of_too_many_twins_the_newest_goes)
{
	uint32_t first;

	make_whole_set();
	first = replace_first_slot(5);
	for (unsigned i = 0; i < SLOT_VOLUMES_MAX; i++)
		replace_first_slot(5);
	cr_assert_eq(set.nr_volumes, 3 + SLOT_VOLUMES_MAX);
	cr_assert_not_null(config_fs_by_id(c, first));
}

Test(stripe, the_shards_of_a_node_that_returns_are_unchecked)
{
	make_whole_set();
	set_lacking(1, true);
	restart(1);
	restart(2);
	cr_assert_eq(config_shard_stock(set.slots[0]), SHARDS_UNCHECKED);
	cr_assert_eq(config_shard_stock(set.slots[1]), SHARDS_LACKING);
	cr_assert_eq(config_stripe_faults(c, &set), 0);
	restart(3);
	cr_assert_eq(config_stripe_faults(c, &set), 0);
	set_lacking(0, true);
	set_lacking(2, true);
	cr_assert_eq(config_stripe_faults(c, &set), -1);
}

Test(stripe, level_10_has_neither_twins_nor_unchecked_volumes)
{
	c->level = CONFIG_STORAGE_LEVEL;
	make_whole_set();
	restart(2);
	cr_assert_eq(config_stripe_faults(c, &set), 2);
	cr_assert_null(config_fs_by_id(c, replace_first_slot(5)));
}
