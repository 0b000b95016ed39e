/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The configuration with which a survivor continues. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "cluster/config/config_recover.h"
#include "common/bytes.h"
#include "tests/lib/configs.h"

enum { ROOT = 1, HOME, INNER, NAS, SURVIVOR = 4 };

static struct config *old, *c;

static void add_fs(uint32_t id, const char *name, const char *parent)
{
	struct config_fs *fs = config_add_fs(old, id);

	*fs = (struct config_fs){ .id = id, .epoch = 1 };
	snprintf(fs->name, sizeof(fs->name), "%s", name);
	snprintf(fs->parent, sizeof(fs->parent), "%s", parent);
	if (id == NAS)
		return;
	fs->epoch = 7;
	fs->copies = 3;
	fs->chosen = true;
	fs->server = fs->in_sync[0] = fs->members[0] = 1;
	fs->want = fs->in_sync[1] = fs->members[1] = 2;
	fs->leaving[0] = fs->members[2] = SURVIVOR;
	fs->nr_members = 3;
	fs->nr_in_sync = 2;
	fs->nr_leaving = 1;
}

/* Nodes 1 to 3 vote. The survivor is drained, and its replicas are stale. */
static void setup(void)
{
	old = config_new();
	old->cluster_id = 77;
	old->version = 100;
	old->next_node_id = 1;
	for (uint32_t id = 1; id <= SURVIVOR; id++) {
		char name[] = { 'n', (char)('0' + id), 0 };

		cr_assert_eq(configs_join(old, name, "10.0.0.1", (uint16_t)(7000 + id)), (int)id);
		old->nodes[id - 1].state = NODE_UP;
		old->nodes[id - 1].voter = id != SURVIVOR;
		old->nodes[id - 1].key[0] = (uint8_t)id;
	}
	old->nodes[SURVIVOR - 1].use = NODE_DRAINED;
	old->tokens[old->nr_tokens++] = (struct config_token){ .sha256 = { 9 }, .expires = 1000 };
	add_fs(ROOT, "root", "/");
	add_fs(HOME, "home", "root");
	add_fs(INNER, "inner", "home");
	add_fs(NAS, "nas", "root");
}

static void teardown(void)
{
	config_unref(old);
	config_unref(c);
}

TestSuite(config_recover, .init = setup, .fini = teardown);

#define RECOVER(...) \
	config_recover(old, SURVIVOR, (uint32_t[]){ __VA_ARGS__ }, \
		       sizeof((uint32_t[]){ __VA_ARGS__ }) / sizeof(uint32_t), &c)

Test(config_recover, the_survivor_votes_and_stores_alone)
{
	cr_assert_eq(RECOVER(ROOT, HOME, INNER), 0);
	cr_assert_eq(c->nr_nodes, 1);
	cr_assert(c->nodes[0].voter && config_node_stores(c, SURVIVOR));
	cr_assert(node_state_may_follow(c->nodes[0].state, NODE_COMINGUP));
	for (uint32_t id = ROOT; id <= INNER; id++) {
		const struct config_fs *fs = config_fs_by_id(c, id);

		cr_assert(fs->server == SURVIVOR && fs->nr_members == 1 && fs->nr_in_sync == 1);
		cr_assert(config_fs_in_sync(fs, SURVIVOR) && config_fs_is_member(fs, SURVIVOR));
		cr_assert(!config_fs_is_leaving(c, fs, SURVIVOR) && !fs->want && !fs->chosen);
		cr_assert_eq(fs->copies, 3);
		cr_assert_gt(fs->epoch, 7);
		cr_assert_eq(fs->stale_epoch, fs->epoch);
		cr_assert_not(config_recover_starts_empty(fs));
	}
}

Test(config_recover, old_nodes_and_tokens_are_refused)
{
	cr_assert_eq(RECOVER(ROOT), 0);
	for (uint32_t id = 1; id <= SURVIVOR; id++)
		cr_assert_eq(config_gate(c, id, old->nodes[id - 1].key),
			     id == SURVIVOR ? 0 : -EKEYREVOKED);
	cr_assert_eq(config_token_check(old, (uint8_t[32]){ 9 }, (uint8_t[32]){ 1 }, 0), 0);
	cr_assert_eq(config_token_check(c, (uint8_t[32]){ 9 }, (uint8_t[32]){ 1 }, 0),
		     -EKEYEXPIRED);
}

Test(config_recover, a_node_that_the_old_majority_admits_is_refused)
{
	const uint8_t their_key[32] = { 1 };

	cr_assert_eq(RECOVER(ROOT), 0);
	cr_assert_eq(configs_join(old, "theirs", "10.0.0.2", 7000), SURVIVOR + 1);
	cr_assert_eq(config_gate(c, SURVIVOR + 1, their_key), -EAGAIN);
	cr_assert_eq(configs_join(c, "ours", "10.0.0.3", 7000), SURVIVOR + 1);
	c->nodes[1].key[0] = 2;
	cr_assert_eq(config_gate(c, SURVIVOR + 1, their_key), -EKEYREJECTED);
	cr_assert_gt(c->version, old->version + 1000000);
}

Test(config_recover, an_absent_filesystem_starts_empty_but_not_those_inside)
{
	cr_assert_eq(RECOVER(ROOT, INNER), 0);
	cr_assert(config_recover_starts_empty(config_fs_by_id(c, HOME)));
	cr_assert_str_eq(config_fs_by_id(c, HOME)->parent, "root");
	cr_assert_not(config_recover_starts_empty(config_fs_by_id(c, INNER)));
	cr_assert_str_eq(config_fs_by_id(c, INNER)->parent, CONFIG_NO_PARENT);
	cr_assert_arr_eq(config_fs_by_id(c, NAS), config_fs_by_id(old, NAS),
			 sizeof(struct config_fs));
	cr_assert_not(config_recover_starts_empty(config_fs_by_id(c, NAS)));
}

Test(config_recover, an_absent_root_starts_empty)
{
	cr_assert_eq(RECOVER(HOME, INNER), 0);
	cr_assert(config_recover_starts_empty(config_fs_by_id(c, ROOT)));
	cr_assert_eq(config_fs_by_id(c, ROOT)->stale_epoch, 0);
	cr_assert_str_eq(config_fs_by_id(c, HOME)->parent, CONFIG_NO_PARENT);
	cr_assert_str_eq(config_fs_by_id(c, NAS)->parent, CONFIG_NO_PARENT);
	cr_assert_str_eq(config_fs_by_id(c, INNER)->parent, "home");
}

Test(config_recover, a_node_without_files_or_membership_cannot_recover)
{
	cr_assert_eq(config_recover(old, SURVIVOR, NULL, 0, &c), -ENODATA);
	cr_assert_eq(RECOVER(NAS, 99), -ENODATA);
	cr_assert_eq(config_recover(old, 9, (uint32_t[]){ ROOT }, 1, &c), -ENOENT);
	cr_assert_null(c);
}

Test(config_recover, the_format_and_the_settings_stay)
{
	_cleanup_config_ const struct config *before = NULL, *decoded = NULL;
	_cleanup_free_ void *old_bytes = NULL, *new_bytes = NULL;
	size_t old_len, new_len;

	old->auto_balance = old->cluster_quota = old->fs[0].ack_copies = true;
	before = config_copy(old);
	cr_assert_eq(RECOVER(ROOT, HOME, INNER), 0);
	cr_assert(configs_are_equal(old, before));
	cr_assert_eq(config_encode(old, &old_bytes, &old_len), 0);
	cr_assert_eq(config_encode(c, &new_bytes, &new_len), 0);
	cr_assert_eq(get_le32(new_bytes), get_le32(old_bytes));
	cr_assert_eq(config_decode(new_bytes, new_len, &decoded), 0);
	cr_assert(decoded->auto_balance && decoded->cluster_quota && decoded->fs[0].ack_copies);
	cr_assert_eq(decoded->cluster_id, 77);
	cr_assert_eq(decoded->level, old->level);
	cr_assert_eq(decoded->pid_bits, old->pid_bits);
}

Test(config_recover, objects_that_the_survivor_cannot_account_for_are_not_swept)
{
	old->fs[INNER - 1].is_data = true;
	cr_assert_eq(RECOVER(INNER), -ENODATA);
	cr_assert_eq(RECOVER(ROOT, INNER), 0);
	cr_assert_eq(config_fs_by_id(c, HOME)->stale_epoch, CONFIG_RECOVER_EMPTIED);
	cr_assert_geq(c->last_fs_id, NAS + CONFIG_FS_MAX);
}
