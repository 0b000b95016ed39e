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
	c->level--;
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
