/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The commands that replace keys, and the steps that nodes derive from them. */
#include "cluster/config/config_keys.h"

#include <criterion/criterion.h>
#include <errno.h>

#include "tests/lib/configs.h"

static struct config *c;

#define APPLY(name, ...) configs_apply(c, CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })
#define HASH(n) ((const uint8_t[32]){ n })
#define BLOB(n) ((struct wire_blob){ HASH(n), 32 })

enum { OLD_CA = 100, NEW_CA, OTHER_CA };

/* Node N has the key N. Three of the four vote. */
static void setup(void)
{
	c = config_new();
	c->cluster_id = 1;
	c->level = CONFIG_KEYS_LEVEL;
	c->next_node_id = 5;
	for (uint32_t id = 1; id <= 4; id++) {
		struct config_node *n = config_add_node(c, id);

		n->key[0] = (uint8_t)id;
		n->state = NODE_UP;
		n->voter = id > 1;
	}
	cr_assert_eq(APPLY(token_add, BLOB(9), 100, 0), 0);
}

static void teardown(void)
{
	_cleanup_config_ const struct config *decoded = NULL, *copy = config_copy(c);
	_cleanup_free_ void *bytes = NULL;
	size_t len;

	cr_assert_eq(config_encode(c, &bytes, &len), 0);
	cr_assert_eq(config_decode(bytes, len, &decoded), 0);
	cr_assert(configs_are_equal(c, decoded) && configs_are_equal(c, copy));
	cr_assert_eq(decoded->nr_former_keys, c->nr_former_keys);
	cr_assert_eq(config_decode(bytes, len - 1, &decoded), -EBADMSG);
	config_unref(c);
}

TestSuite(keys, .init = setup, .fini = teardown);

Test(keys, the_old_key_counts_until_the_new_one_is_recorded)
{
	struct tls_summary own = { .key = { 1 }, .ca = { OLD_CA } };
	struct cmd_key_record cmd;

	cr_assert_eq(config_key_step(c, 1, &own), KEY_STEP_NONE);
	cr_assert_eq(APPLY(key_order, 1), 0);
	cr_assert_eq(config_gate(c, 1, HASH(1)), 0);
	cr_assert_eq(config_key_step(c, 1, &own), KEY_STEP_REPLACE);
	own.key[0] = 11;
	cr_assert_eq(config_key_step(c, 1, &own), KEY_STEP_NONE, "not a successor");
	own.former = (struct former_keys){ { { 1 } }, 1 };
	cr_assert_eq(config_key_step(c, 1, &own), KEY_STEP_RECORD);
	cmd = config_key_record(c, 1, &own);
	cr_assert_eq(configs_apply(c, CMD_key_record, &cmd), 0);
	cr_assert_eq(config_key_step(c, 1, &own), KEY_STEP_NONE);
	cr_assert_eq(config_gate(c, 1, HASH(1)), -EKEYREJECTED);
	cr_assert_eq(config_gate(c, 1, HASH(11)), 0);
	cr_assert(config_key_is_former(c, 1, HASH(1)) && !config_key_is_former(c, 2, HASH(1)));
	cr_assert_not(c->tokens[0].used);
}

Test(keys, a_repeated_record_does_not_answer_a_later_order)
{
	cr_assert_eq(APPLY(key_record, 1, BLOB(1), BLOB(11), BLOB(OLD_CA)), 0);
	cr_assert_eq(APPLY(key_order, 1), 0);
	cr_assert_eq(APPLY(key_record, 1, BLOB(1), BLOB(11), BLOB(OLD_CA)), 0);
	cr_assert_eq(APPLY(key_record, 1, BLOB(1), BLOB(12), BLOB(OLD_CA)), -ESTALE);
	cr_assert(c->nodes[0].key_state == KEY_DUE && c->nr_former_keys == 1);
}

Test(keys, a_leak_ends_the_former_keys_of_that_node_and_all_tokens)
{
	cr_assert_eq(APPLY(key_record, 1, BLOB(1), BLOB(11), BLOB(OLD_CA)), 0);
	cr_assert_eq(APPLY(key_record, 2, BLOB(2), BLOB(12), BLOB(OLD_CA)), 0);
	cr_assert_eq(APPLY(key_order, 1, true), 0);
	cr_assert_eq(APPLY(key_order, 1, false), 0);
	cr_assert_eq(APPLY(key_record, 1, BLOB(11), BLOB(21), BLOB(OLD_CA)), 0);
	cr_assert(!config_key_is_former(c, 1, HASH(1)) && !config_key_is_former(c, 1, HASH(11)));
	cr_assert(config_key_is_former(c, 2, HASH(2)) && c->tokens[0].used);
}

Test(keys, former_keys_are_limited_and_go_with_their_node)
{
	cr_assert_eq(APPLY(key_record, 2, BLOB(2), BLOB(50), BLOB(OLD_CA)), 0);
	for (uint8_t key = 1; key <= (uint8_t)(FORMER_KEYS_MAX + 1); key++)
		cr_assert_eq(APPLY(key_record, 1, BLOB(key), BLOB((uint8_t)(key + 1)),
				   BLOB(OLD_CA)),
			     0);
	cr_assert(!config_key_is_former(c, 1, HASH(1)) && config_key_is_former(c, 1, HASH(2)));
	c->nodes[0].state = NODE_DOWN;
	cr_assert_eq(APPLY(node_remove, 1), 0);
	cr_assert(c->nr_former_keys == 1 && config_key_is_former(c, 2, HASH(2)));
}

Test(keys, one_candidate_becomes_the_ca_and_all_keys_are_due)
{
	const struct tls_summary own = { .ca = { OLD_CA },
					 .has_ca_key = true,
					 .ca_of_key = { OLD_CA } };

	cr_assert_eq(APPLY(ca_record, 1, BLOB(OLD_CA), BLOB(NEW_CA)), -ESTALE, "not ordered");
	cr_assert_eq(APPLY(key_order, 0, true), 0);
	cr_assert(config_ca_key_is_held(c, &own));
	cr_assert_eq(APPLY(ca_record, 1, BLOB(OLD_CA), BLOB(NEW_CA)), 0);
	cr_assert_eq(APPLY(ca_record, 1, BLOB(OLD_CA), BLOB(NEW_CA)), 0);
	cr_assert(!config_ca_key_is_held(c, &own) && config_ca(c, &own)[0] == NEW_CA);
	cr_assert(config_key_is_former(c, 0, HASH(OLD_CA)) && c->tokens[0].used && !c->ca_state);
	for (size_t i = 0; i < c->nr_nodes; i++)
		cr_assert_eq(c->nodes[i].key_state, KEY_LEAKED);
	cr_assert_eq(APPLY(key_order, 0), 0);
	cr_assert_eq(APPLY(ca_record, 1, BLOB(OLD_CA), BLOB(OTHER_CA)), -ESTALE,
		     "it came too late");
	cr_assert_eq(APPLY(key_record, 1, BLOB(1), BLOB(11), BLOB(OLD_CA)), 0);
	cr_assert_eq(c->nodes[0].key_state, KEY_DUE, "a certificate of the old CA");
	cr_assert_eq(APPLY(key_record, 1, BLOB(11), BLOB(21), BLOB(NEW_CA)), 0);
	cr_assert_eq(c->nodes[0].key_state, KEY_CURRENT);
}

Test(keys, voters_go_first_and_nobody_waits_for_a_node_that_is_down)
{
	for (uint32_t id = 1; id <= 4; id++)
		cr_assert_eq(APPLY(key_order, id), 0);
	cr_assert(config_key_turn(c, 2) == 0 && config_key_turn(c, 4) == 2);
	cr_assert_eq(config_key_turn(c, 1), 3);
	c->nodes[1].state = NODE_DOWN;
	cr_assert_eq(config_key_turn(c, 3), 0);
}

Test(keys, refusals)
{
	cr_assert_eq(APPLY(key_order, 7), -ENOENT);
	cr_assert_eq(APPLY(key_record, 7, BLOB(1), BLOB(11), BLOB(OLD_CA)), -ENOENT);
	cr_assert_eq(APPLY(key_record, 1, BLOB(1), { "short", 5 }, BLOB(OLD_CA)), -EINVAL);
	cr_assert_eq(APPLY(ca_record, 1, BLOB(OLD_CA), { "short", 5 }), -EINVAL);
	c->nodes[3].key[0] = 0;
	cr_assert_eq(APPLY(key_order, 4), -ENOKEY);
	cr_assert_eq(APPLY(key_order, 0), -ENOKEY);
	c->level = CONFIG_KEYS_LEVEL - 1;
	cr_assert_eq(APPLY(key_order, 1), -EOPNOTSUPP);
	cr_assert_eq(APPLY(key_record, 1, BLOB(1), BLOB(11), BLOB(OLD_CA)), -EOPNOTSUPP);
	cr_assert_eq(APPLY(ca_record, 1, BLOB(OLD_CA), BLOB(NEW_CA)), -EOPNOTSUPP);
	cr_assert_not(config_keys_are_used(c));
}
