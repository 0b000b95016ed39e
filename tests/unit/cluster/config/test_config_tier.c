/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "cluster/config/config_recover.h"
#include "common/cleanup.h"
#include "tests/lib/tier_sample.h"

static struct config *c;

/* Each result goes through its bytes. */
static int apply(enum config_cmd type, const void *cmd)
{
	_cleanup_config_ const struct config *decoded = NULL;
	_cleanup_free_ void *bytes = NULL;
	struct wire_writer w = { 0 };
	size_t len;
	int r;

	cr_assert_eq(config_cmd_encode(&w, type, cmd), 0);
	r = config_apply(c, w.buf, w.len, c->version + 1);
	wire_writer_release(&w);
	cr_assert_eq(config_encode(c, &bytes, &len), 0);
	cr_assert_eq(config_decode(bytes, len - 1, &decoded), -EBADMSG);
	cr_assert_eq(config_decode(bytes, len, &decoded), 0);
	config_unref(c);
	c = config_copy(decoded);
	return r;
}

#define APPLY(name, ...) apply(CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })

static int add(const char *name, uint64_t folder)
{
	struct config_tier t = tier_sample();
	struct wire_writer w = { 0 };
	int r;

	snprintf(t.name, sizeof(t.name), "%s", name);
	t.folder = folder;
	t.cold_after_s = 60;
	config_tier_encode(&w, &t);
	r = APPLY(tier_add, wire_blob_of(&w));
	wire_writer_release(&w);
	return r;
}

static void start(void)
{
	c = config_new();
	c->next_node_id = 2;
	*config_add_node(c, 1) = (struct config_node){ 1, "a", "10.0.0.1", .state = NODE_UP };
	cr_assert_eq(APPLY(fs_create, "root", "/", 1), 1);
	cr_assert_eq(add("cold", 1), -EOPNOTSUPP);
	c->level = CONFIG_TIER_LEVEL;
	cr_assert_eq(add("cold", 1), 1);
}

static void stop(void)
{
	config_unref(c);
}

TestSuite(config_tier, .init = start, .fini = stop);

Test(config_tier, the_first_is_the_default)
{
	cr_assert_eq(add("cold", 1), 1);
	cr_assert_eq(add("cold", 2), -EEXIST);
	cr_assert_eq(add("none", 2), -EINVAL);
	cr_assert_eq(add("other", 2), 2);
	cr_assert_eq(APPLY(fs_create, "home", "root", 1), 2);
	for (size_t i = 0; i < 2; i++)
		cr_assert(c->fs[i].tier == 1 && c->fs[i].cold_after_s == 60);
	cr_assert_eq(c->fs[0].spread, SPREAD_OFF);
	cr_assert_eq(APPLY(fs_set_spread, 2, SPREAD_AUTO), 0);
	cr_assert_eq(c->fs[1].spread, SPREAD_ON);
}

Test(config_tier, a_filesystem_on_chosen_nodes_spreads_only_on_request)
{
	cr_assert_eq(APPLY(fs_make, "local", "root", 1, .copies = 1, .chosen = true), 2);
	cr_assert_eq(APPLY(fs_set_spread, 2, SPREAD_AUTO), 0);
	cr_assert_eq(c->fs[1].spread, SPREAD_AUTO);
}

Test(config_tier, a_use_in_between_voids_a_removal)
{
	uint64_t removal;

	cr_assert_eq(APPLY(tier_remove, 1, 0), -EAGAIN);
	cr_assert_eq(APPLY(tier_empty, 1), 0);
	removal = c->tiers[0].removal;
	cr_assert_eq(APPLY(fs_create, "home", "root", 1), 2);
	cr_assert(!c->fs[0].tier && !c->fs[1].tier);
	cr_assert_eq(APPLY(fs_set_tier, 1, 1), 0);
	cr_assert_eq(APPLY(tier_empty, 1), 0);
	cr_assert_eq(APPLY(tier_remove, 1, removal), -EAGAIN);
	cr_assert_eq(APPLY(tier_remove, 1, c->tiers[0].removal), 0);
	cr_assert_eq(APPLY(fs_set_tier, 1, 1), -ENOENT);
	cr_assert_eq(add("cold", 2), 2);
}

Test(config_tier, a_recovery_keeps_the_secrets_and_stops_writes)
{
	_cleanup_config_ struct config *recovered = NULL;
	const struct config_tier t = tier_sample();

	cr_assert_eq(config_recover(c, 1, (uint32_t[]){ 1 }, 1, &recovered), 0);
	cr_assert(recovered->tiers[0].is_read_only && !c->tiers[0].is_read_only);
	cr_assert_arr_eq(recovered->tiers[0].key, t.key, sizeof(t.key));
	cr_assert_str_eq(recovered->tiers[0].access.secret, t.access.secret);
}

Test(config_tier, at_level_10_one_command_adds_the_new_default)
{
	c->level = CONFIG_GRACE_LEVEL;
	cr_assert_eq(APPLY(fs_set_tier, 1, 0), 0);
	cr_assert_eq(add("other", 2), 2);
	cr_assert(!c->tiers[0].is_default && c->tiers[1].is_default);
	cr_assert_eq(c->fs[0].tier, 0);
}

static int set_grace(bool has_grace, uint32_t grace_s)
{
	struct config_tier t = c->tiers[0];
	struct wire_writer w = { 0 };
	int r;

	t.has_grace = has_grace;
	t.grace_s = grace_s;
	config_tier_encode(&w, &t);
	r = APPLY(tier_set, wire_blob_of(&w));
	wire_writer_release(&w);
	return r;
}

Test(config_tier, the_grace_time_can_change_from_level_10_on)
{
	cr_assert_eq(set_grace(true, 60), -EINVAL);
	cr_assert_eq(APPLY(level_raise, CONFIG_GRACE_LEVEL), 0);
	cr_assert_eq(config_tier_grace_s(c->tiers), 7 * 86400);
	cr_assert_eq(set_grace(true, 60), 0);
	cr_assert_eq(set_grace(false, 0), 0);
	cr_assert_eq(config_tier_grace_s(c->tiers), 60);
	cr_assert_eq(set_grace(true, 0), 0);
	cr_assert_eq(config_tier_grace_s(c->tiers), 0);
}
