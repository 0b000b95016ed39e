/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Join tokens for several machines, and revocation. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "tests/lib/configs.h"

enum { NOW = 10, END = 100 };

static struct config *c;

static void setup(void)
{
	c = config_new();
	c->cluster_id = c->next_node_id = 1;
	c->level = CONFIG_TOKEN_USES_LEVEL;
	c->pid_bits = 21;
}

static void teardown(void)
{
	config_unref(c);
}

TestSuite(tokens, .init = setup, .fini = teardown);

#define APPLY(name, ...) configs_apply(c, CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })
#define HASH(number) ((struct wire_blob){ (uint32_t[8]){ number }, 32 })

static int add(uint32_t token, uint32_t uses)
{
	return APPLY(token_add_multi, HASH(token), END, NOW, uses);
}

static int join(uint32_t token, uint32_t machine)
{
	char name[CONFIG_NAME_MAX];

	snprintf(name, sizeof(name), "node%u", machine);
	return APPLY(node_join, name, name, 7480, HASH(token), HASH(machine), NOW);
}

Test(tokens, a_thousand_join_and_each_counts_once)
{
	cr_assert_eq(add(1, 1000), 0);
	for (uint32_t id = 1; id <= 1000; id++) {
		cr_assert_eq(join(1, id), (int)id);
		cr_assert_eq(join(1, id / 2 + 1), (int)(id / 2 + 1));
		cr_assert_eq(add(1, 1000), 0, "a repeated proposal");
	}
	cr_assert_eq(join(1, 1001), -EKEYEXPIRED);
	cr_assert_eq(c->nr_nodes, 1000);
}

Test(tokens, the_count_survives_encoding)
{
	_cleanup_config_ const struct config *read = NULL;
	_cleanup_free_ void *buf = NULL;
	size_t len;

	c->next_node_id = 5;
	cr_assert_eq(add(1, 3), 0);
	cr_assert_eq(join(1, 1), 5);
	cr_assert_eq(config_encode(c, &buf, &len), 0);
	cr_assert_eq(config_decode(buf, len, &read), 0);
	cr_assert(read->tokens[0].uses == 3 && read->tokens[0].nr_used == 1);
	cr_assert(read->tokens[0].first_node == 5 && !read->tokens[0].used);
}

Test(tokens, machines_of_one_name_do_not_replace_each_other)
{
	cr_assert_eq(add(1, 2), 0);
	cr_assert_eq(join(1, 1), 1);
	cr_assert_eq(APPLY(node_join, "node1", "other", 7480, HASH(1), HASH(2), NOW), -EEXIST);
	cr_assert_eq(c->tokens[0].nr_used, 1);
	cr_assert_eq(add(2, 2), 0);
	cr_assert_eq(APPLY(node_join, "node1", "other", 7480, HASH(2), HASH(2), NOW), 2);
}

Test(tokens, newer_tokens_do_not_push_it_out)
{
	cr_assert_eq(add(1, 2), 0);
	for (uint32_t i = 2; i < 3 * CONFIG_TOKENS_MAX; i++)
		cr_assert_eq(APPLY(token_add, HASH(i), END + i, NOW), 0);
	cr_assert_eq(join(1, 1), 1);
}

Test(tokens, revocation_expiry_and_removal_end_it)
{
	for (uint32_t token = 1; token <= 2; token++)
		cr_assert_eq(add(token, 9), 0);
	cr_assert_eq(join(1, 1), 1);
	cr_assert_eq(APPLY(token_revoke, HASH(7)), -ENOENT);
	cr_assert_eq(APPLY(token_revoke, HASH(1)), 0);
	cr_assert_eq(join(1, 1), 1, "a node that has joined may still fetch its certificate");
	cr_assert_eq(join(1, 2), -EKEYEXPIRED);
	cr_assert_eq(join(2, 2), 2);
	cr_assert_eq(config_token_check(c, HASH(2).p, HASH(3).p, END), -EKEYEXPIRED);
	cr_assert_eq(APPLY(token_revoke, { "", 0 }), 0);
	cr_assert_eq(join(2, 3), -EKEYEXPIRED);
	cr_assert_eq(add(3, 9), 0);
	cr_assert_eq(join(3, 3), 3);
	cr_assert_eq(APPLY(node_remove, 3), 0);
	cr_assert_eq(join(3, 3), -EKEYEXPIRED);
}

Test(tokens, limits)
{
	cr_assert_eq(add(1, 1), -EINVAL);
	cr_assert_eq(add(1, 1024), -EOVERFLOW);
	for (uint32_t token = 1; token <= CONFIG_MULTI_TOKENS_MAX; token++)
		cr_assert_eq(add(token, 1023), 0);
	cr_assert_eq(add(99, 2), -EMLINK);
	cr_assert_eq(APPLY(token_revoke, HASH(1)), 0);
	cr_assert_eq(add(99, 2), 0);
	c->level = LEVEL_FIRST;
	cr_assert_eq(add(100, 2), -EOPNOTSUPP);
	cr_assert_eq(APPLY(token_revoke, HASH(2)), -EOPNOTSUPP);
}
