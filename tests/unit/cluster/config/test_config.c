/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The configuration: its bytes, and the commands that change it. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/config/config.h"
#include "tests/lib/configs.h"

static uint64_t next_index = 10;

static int apply(struct config *c, enum config_cmd type, const void *cmd)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	cr_assert_eq(config_cmd_encode(&w, type, cmd), 0);
	r = config_apply(c, w.buf, w.len, next_index++);
	wire_writer_release(&w);
	return r;
}
#define APPLY(c, name, ...) apply(c, CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })

static struct wire_blob sha(uint8_t fill)
{
	static uint8_t bytes[256][32];

	memset(bytes[fill], fill, sizeof(bytes[fill]));
	return (struct wire_blob){ bytes[fill], 32 };
}

/* Nodes 1..NR, all UP, root filesystem on node 1 with all of them as members and in sync. */
static struct config *make(uint32_t nr)
{
	struct config *c = config_new();
	struct wire_u32s all = { 0 };

	c->cluster_id = 77;
	c->next_node_id = 1;
	for (uint32_t i = 1; i <= nr; i++) {
		char name[] = { 'n', (char)('0' + i), 0 };

		cr_assert_eq(configs_join(c, name, "10.0.0.1", (uint16_t)(7479 + i)), (int)i);
		cr_assert_eq(APPLY(c, node_set_state, i, NODE_COMINGUP), 0);
		cr_assert_eq(APPLY(c, node_set_state, i, NODE_UP), 0);
		all.v[all.n++] = i;
	}
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "root", .parent = "/", .server = 1), 1);
	cr_assert_eq(APPLY(c, fs_set_members, .fs = 1, .expected = 1, .members = all), 0);
	cr_assert_eq(APPLY(c, fs_change, .fs = 1, .expected = 1, .server = 1, .in_sync = all), 0);
	return c;
}

Test(config, bytes_round_trip_and_every_truncation_is_refused)
{
	_cleanup_config_ struct config *c = make(3);
	_cleanup_config_ const struct config *d = NULL;
	void *buf, *again;
	size_t len, len2;

	cr_assert_eq(APPLY(c, token_add, .sha256 = sha(1), .expires = 50, .now = 1), 0);
	cr_assert_eq(config_encode(c, &buf, &len), 0);
	for (size_t i = 0; i < len; i++)
		cr_assert_eq(config_decode(buf, i, &d), -EBADMSG, "%zu of %zu bytes", i, len);
	cr_assert_null(d, "written only on success");
	cr_assert_eq(config_decode(buf, len, &d), 0);
	cr_assert_eq(config_encode(d, &again, &len2), 0);
	cr_assert_eq(len2, len);
	cr_assert_eq(memcmp(buf, again, len), 0);
	cr_assert_str_eq(d->nodes[2].name, "n3");
	cr_assert_eq(d->fs[0].epoch, 2);
	buf = realloc(buf, len + 1);
	cr_assert_eq(config_decode(buf, len + 1, &d), -EBADMSG, "trailing bytes");
	((uint8_t *)buf)[0] = LEVEL_NEWEST + 1;
	cr_assert_eq(config_decode(buf, len, &d), -EPROTONOSUPPORT, "a newer format");
	free(buf);
	free(again);
}

Test(config, lookups)
{
	_cleanup_config_ struct config *c = make(2);

	cr_assert_eq(config_node_by_id(c, 2), &c->nodes[1]);
	cr_assert_null(config_node_by_id(c, 3));
	cr_assert_eq(config_node_by_name(c, "n1"), &c->nodes[0]);
	cr_assert_null(config_node_by_name(c, "n"));
	cr_assert_eq(config_node_called(c, "n2"), &c->nodes[1]);
	cr_assert_eq(config_node_called(c, "2"), &c->nodes[1]);
	strcpy(c->nodes[0].name, "2");
	cr_assert_eq(config_node_called(c, "2"), &c->nodes[0], "a name comes first");
	cr_assert_null(config_node_called(c, "4294967298"));
	cr_assert_null(config_node_called(c, "1x"));
	cr_assert_null(config_node_called(c, ""));
	strcpy(c->nodes[0].name, "n1");
	cr_assert_eq(config_fs_by_name(c, "root"), config_fs_by_id(c, 1));
	cr_assert_null(config_fs_by_id(c, 2));
	cr_assert(config_fs_in_sync(&c->fs[0], 2));
	cr_assert_not(config_fs_is_member(&c->fs[0], 3));
	cr_assert_str_eq(node_state_name(NODE_KCLEANUP), "KCLEANUP");
	cr_assert_str_eq(node_state_name((enum node_state)99), "UNKNOWN");
}

Test(config, ids_are_sorted_without_doubles)
{
	uint32_t ids[4];
	size_t n = 9;

	cr_assert_eq(config_ids_set(ids, &n, 4, (uint32_t[]){ 5, 1, 5, 3 }, 4), 0);
	cr_assert_eq(n, 3);
	cr_assert(ids[0] == 1 && ids[1] == 3 && ids[2] == 5);
	cr_assert_eq(config_ids_set(ids, &n, 2, (uint32_t[]){ 1, 2, 3 }, 3), -E2BIG);
	cr_assert_eq(n, 3);
}

Test(config, bootstrap_once)
{
	_cleanup_config_ struct config *c = make(1), *d = config_new();
	struct cmd_bootstrap cmd;
	void *buf;
	size_t len;

	cr_assert_eq(config_encode(c, &buf, &len), 0);
	cmd.config = (struct wire_blob){ buf, (uint32_t)len };
	cr_assert_eq(apply(d, CMD_bootstrap, &cmd), 0);
	cr_assert_eq(d->cluster_id, 77);
	cr_assert_eq(d->version, next_index - 1);
	cr_assert_eq(apply(d, CMD_bootstrap, &cmd), -EEXIST);
	free(buf);
}

Test(config, node_names_and_addresses_are_checked)
{
	_cleanup_config_ struct config *c = make(1);
	char longname[CONFIG_NAME_MAX + 1];

	memset(longname, 'x', sizeof(longname) - 1);
	longname[sizeof(longname) - 1] = 0;
	cr_assert_eq(configs_join(c, "n1", "h", 1), -EEXIST);
	cr_assert_eq(configs_join(c, "", "h", 1), -EINVAL);
	cr_assert_eq(configs_join(c, "a b", "h", 1), -EINVAL);
	cr_assert_eq(configs_join(c, "a/b", "h", 1), -EINVAL);
	cr_assert_eq(configs_join(c, "..", "h", 1), -EINVAL);
	cr_assert_eq(configs_join(c, longname, "h", 1), -EINVAL);
	cr_assert_eq(configs_join(c, "b", "", 1), -EINVAL);
	cr_assert_eq(configs_join(c, "b", "h", 0), -EINVAL);
	cr_assert_eq(APPLY(c, node_set_voter, 1, 1), 0);
	cr_assert(c->nodes[0].voter);
	cr_assert_eq(APPLY(c, node_set_voter, 9, 1), -ENOENT);
}

Test(config, a_node_is_not_called_what_means_another)
{
	static const char *const bad[] = { "home", "none", "", "a b", "a/b", "a,b", ".a", "-a", "42" };
	static const char *const good[] = { "node1", "1a", "homes", "Home", "4-2" };

	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		cr_assert_not(config_node_name_is_good(bad[i]), "%s", bad[i]);
	for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++)
		cr_assert(config_node_name_is_good(good[i]), "%s", good[i]);
}

Test(config, a_node_that_never_came_up_may_join_again_under_a_new_id)
{
	_cleanup_config_ struct config *c = make(1);

	cr_assert_eq(configs_join(c, "b", "h", 1), 2);
	cr_assert_eq(configs_join(c, "b", "i", 1), 3);
	cr_assert_eq(c->nr_nodes, 2);
	cr_assert_null(config_node_by_id(c, 2));
	cr_assert_str_eq(config_node_by_name(c, "b")->host, "i");
}

Test(config, cluster_full)
{
	_cleanup_config_ struct config *c = make(1);

	for (int i = 1; i < 511; i++) {
		char name[16];

		snprintf(name, sizeof(name), "m%d", i);
		cr_assert_gt(configs_join(c, name, "h", 1), 0);
	}
	cr_assert_eq(configs_join(c, "more", "h", 1), -EOVERFLOW);
}

Test(config, only_the_legal_changes_of_node_state)
{
	/* from -> to, by OpenSSI; everything else is refused */
	static const char legal[8][8] = {
		[NODE_NEVERUP][NODE_COMINGUP] = 1, [NODE_COMINGUP][NODE_UP] = 1,
		[NODE_COMINGUP][NODE_KCLEANUP] = 1, [NODE_UP][NODE_SHUTDOWN] = 1,
		[NODE_UP][NODE_GOINGDOWN] = 1,	    [NODE_UP][NODE_KCLEANUP] = 1,
		[NODE_SHUTDOWN][NODE_UP] = 1,	    [NODE_SHUTDOWN][NODE_GOINGDOWN] = 1,
		[NODE_SHUTDOWN][NODE_KCLEANUP] = 1, [NODE_GOINGDOWN][NODE_KCLEANUP] = 1,
		[NODE_KCLEANUP][NODE_UCLEANUP] = 1, [NODE_UCLEANUP][NODE_DOWN] = 1,
		[NODE_DOWN][NODE_COMINGUP] = 1,
	};
	_cleanup_config_ struct config *c = make(1);

	for (uint8_t from = 0; from < 9; from++)
		for (uint8_t to = 0; to < 9; to++) {
			bool ok = from < 8 && to < 8 && legal[from][to];

			c->nodes[0].state = from;
			cr_assert_eq(APPLY(c, node_set_state, 1, to), ok ? 0 : -EINVAL, "%u -> %u", from, to);
			cr_assert_eq(c->nodes[0].state, ok ? to : from);
		}
	cr_assert_eq(APPLY(c, node_set_state, 4, NODE_UP), -ENOENT);
}

Test(config, filesystems_have_their_own_name_and_place)
{
	_cleanup_config_ struct config *c = make(2);

	cr_assert_eq(APPLY(c, fs_create, .fs_name = "root", .parent = "root", .server = 1), -EEXIST);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "x", .parent = "/", .server = 1), -ENOENT);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "x/y", .parent = "root", .server = 1), -EINVAL);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "x", .parent = "root", .server = 9), -ENOENT);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "x", .parent = "root", .server = 2), 2);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "x", .parent = "root", .server = 1), 2, "asked for again");
	cr_assert_eq(c->fs[1].epoch, 1);
	cr_assert(config_fs_in_sync(&c->fs[1], 2));
	for (int i = 2; i < (int)CONFIG_FS_MAX; i++) {
		char name[16];

		snprintf(name, sizeof(name), "f%d", i);
		cr_assert_gt(APPLY(c, fs_create, .fs_name = name, .parent = "root", .server = 1), 0);
	}
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "more", .parent = "root", .server = 1), -ENOSPC);

	/* Ids go on, and pass over those whose tag is in use. */
	cr_assert_eq(APPLY(c, fs_destroy, .fs = 7), 0);
	cr_assert_eq(APPLY(c, fs_destroy, .fs = 9), 0);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "more", .parent = "root", .server = 1), 4096);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "yet", .parent = "root", .server = 1), 4096 + 7);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "too-many", .parent = "root", .server = 1), -ENOSPC);
	cr_assert(config_fs_was_destroyed(c, 7) && !config_fs_was_destroyed(c, 4096 + 7));
}

Test(config, ack_is_kept_until_it_is_set_again)
{
	_cleanup_config_ struct config *c = make(3);
	_cleanup_config_ const struct config *d = NULL;
	struct wire_u32s all = { 3, { 1, 2, 3 } };
	size_t len;
	void *buf;

	cr_assert_eq(APPLY(c, fs_set_ack, 9, 1), -ENOENT);
	cr_assert_eq(APPLY(c, fs_set_ack, 1, 1), 0);
	cr_assert(c->fs[0].ack_copies && c->fs[0].epoch == 2, "clients are not disturbed");
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 2, all, 0), 0);
	cr_assert_eq(APPLY(c, fs_create, .fs_name = "x", .parent = "root", .server = 1), 2);
	cr_assert_eq(config_encode(c, &buf, &len), 0);
	cr_assert_eq(config_decode(buf, len, &d), 0);
	cr_assert(d->fs[0].ack_copies && !d->fs[1].ack_copies);
	cr_assert_eq(APPLY(c, fs_set_ack, 1, 0), 0);
	cr_assert_not(c->fs[0].ack_copies);
	free(buf);
}

Test(config, a_wish_lasts_until_it_is_fulfilled_or_its_node_is_gone)
{
	_cleanup_config_ struct config *c = make(3);
	struct wire_u32s all = { 3, { 1, 2, 3 } }, two = { 2, { 1, 2 } };
	const struct config_fs *fs = &c->fs[0];

	cr_assert_eq(APPLY(c, fs_want, 1, 1, 2), -EAGAIN);
	cr_assert_eq(APPLY(c, fs_want, 1, 2, 9), -ENOENT);
	cr_assert_eq(APPLY(c, fs_want, 9, 2, 1), -ENOENT);
	cr_assert_eq(APPLY(c, fs_want, 1, 2, 2), 0);
	cr_assert(fs->want == 2 && fs->epoch == 2, "clients are not disturbed");
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, all, 0), 0);
	cr_assert_eq(fs->want, 2u);
	cr_assert_eq(APPLY(c, fs_change, 1, 3, 2, all, 0), 0);
	cr_assert_eq(fs->want, 0u);
	cr_assert_eq(APPLY(c, fs_want, 1, 4, 2), 0);
	cr_assert_eq(fs->want, 0u, "it is so");

	cr_assert_eq(APPLY(c, fs_want, 1, 4, 3), 0);
	cr_assert_eq(APPLY(c, fs_drop_member, 1, 4, 3), -EINVAL, "it shall serve");
	cr_assert_eq(APPLY(c, fs_drop_member, 1, 4, 2), -EINVAL, "it serves");
	cr_assert_eq(APPLY(c, fs_change, 1, 4, 2, two, 0), 0);
	c->nodes[2].state = NODE_DOWN;
	cr_assert_eq(APPLY(c, node_remove, 3), 0);
	cr_assert_eq(fs->want, 0u);
	cr_assert_eq(APPLY(c, fs_drop_member, 1, 5, 1), 0);
	cr_assert(fs->nr_members == 1 && fs->nr_in_sync == 1 && fs->epoch == 6, "its server hears of it");
}

Test(config, fs_change_is_a_compare_and_swap)
{
	_cleanup_config_ struct config *c = make(3);
	uint64_t version = c->version;
	struct wire_u32s one_two = { 2, { 2, 1 } }, three = { 1, { 3 } }, four = { 2, { 1, 4 } }, none = { 0 };

	cr_assert_eq(APPLY(c, fs_change, 1, 1, 1, one_two, 0), -EAGAIN, "an old epoch");
	cr_assert_eq(APPLY(c, fs_change, 1, 3, 1, one_two, 0), -EAGAIN, "a later epoch");
	cr_assert_eq(APPLY(c, fs_change, 2, 2, 1, one_two, 0), -ENOENT);
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, four, 0), -EINVAL, "not a member");
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, three, 0), -EINVAL, "the server must be in sync");
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, none, 0), -EINVAL);
	cr_assert_eq(c->version, version, "a refused command changes nothing");
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 2, one_two, 0), 0);
	cr_assert_eq(c->version, next_index - 1);
	cr_assert_eq(c->fs[0].epoch, 3);
	cr_assert_eq(c->fs[0].server, 2);
	cr_assert_eq(c->fs[0].nr_in_sync, 2);
	cr_assert_eq(c->fs[0].in_sync[0], 1, "sorted");
}

Test(config, a_stale_member_is_promoted_by_force_only)
{
	_cleanup_config_ struct config *c = make(3);
	struct wire_u32s one_two = { 2, { 1, 2 } }, three = { 1, { 3 } };

	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, one_two, 0), 0);
	cr_assert_eq(APPLY(c, fs_change, 1, 3, 3, three, 0), -EINVAL);
	cr_assert_eq(APPLY(c, fs_change, 1, 3, 3, three, 1), 0);
	cr_assert_eq(c->fs[0].server, 3);
}

static void takes_over(uint32_t node, uint8_t force, bool forgets, bool has_synced)
{
	_cleanup_config_ struct config *c = make(3);
	const struct config *decoded = NULL;
	struct wire_u32s one_two = { 2, { 1, 2 } }, one = { 1, { 1 } }, stale = { 1, { node } };
	size_t len;
	void *buf;

	c->level = CONFIG_DEPARTED_LEVEL;
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, one_two, 0), 0);
	cr_assert_eq(APPLY(c, fs_forget_departed, 1, 2), -EAGAIN);
	if (forgets)
		cr_assert_eq(APPLY(c, fs_forget_departed, 1, 3), 0);
	cr_assert_eq(APPLY(c, fs_change, 1, 3, 1, one, 0), 0);
	cr_assert_eq(APPLY(c, fs_change, 1, 4, node, stale, force), 0);
	cr_assert_eq(config_encode(c, &buf, &len), 0);
	cr_assert_eq(config_decode(buf, len, &decoded), 0);
	cr_assert_eq(decoded->fs[0].stale_epoch, 5);
	cr_assert_eq(decoded->fs[0].stale_has_synced, has_synced);
	cr_assert_eq(decoded->fs[0].nr_departed, !has_synced ? 0 : forgets ? 1 : 2);
	config_unref(decoded);
	free(buf);
}

Test(config, a_stale_member_has_all_synced_data_only_if_it_has_just_left)
{
	takes_over(3, FS_FORCE_OVER_SURVIVORS, false, true);
	takes_over(3, FS_FORCE_OVER_SURVIVORS, true, false);
	takes_over(2, FS_FORCE_OVER_SURVIVORS, true, true);
	takes_over(2, FS_FORCE_ANY, false, false);
}

Test(config, members_keep_the_in_sync_ones_and_the_epoch)
{
	_cleanup_config_ struct config *c = make(3);
	struct wire_u32s two = { 2, { 1, 2 } }, three = { 3, { 3, 2, 1 } }, unknown = { 4, { 1, 2, 3, 9 } };

	cr_assert_eq(APPLY(c, fs_set_members, 1, 2, two), -EINVAL, "3 is in sync");
	cr_assert_eq(APPLY(c, fs_set_members, 1, 1, three), -EAGAIN);
	cr_assert_eq(APPLY(c, fs_set_members, 7, 1, three), -ENOENT);
	cr_assert_eq(APPLY(c, fs_set_members, 1, 2, unknown), -ENOENT);
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, two, 0), 0);
	cr_assert_eq(APPLY(c, fs_set_members, 1, 3, two), 0);
	cr_assert_eq(c->fs[0].nr_members, 2);
	cr_assert_eq(c->fs[0].epoch, 3);
}

static int join_as(struct config *c, const char *name, uint8_t token, uint8_t key, uint64_t now)
{
	return APPLY(c, node_join, name, "h", 1, sha(token), sha(key), now);
}

Test(config, a_token_is_good_once_and_for_its_time)
{
	_cleanup_config_ struct config *c = make(1);

	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 100), -EINVAL, "expired when made");
	cr_assert_eq(APPLY(c, token_add, (struct wire_blob){ "x", 1 }, 100, 1), -EINVAL);
	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 10), 0);
	cr_assert_eq(APPLY(c, token_add, sha(2), 100, 10), 0);
	cr_assert_eq(join_as(c, "n2", 3, 90, 20), -EKEYREJECTED);
	cr_assert_eq(config_token_check(c, sha(3).p, sha(90).p, 20), -EKEYREJECTED);
	cr_assert_eq(config_token_check(c, sha(1).p, sha(90).p, 100), -EKEYEXPIRED);
	cr_assert_eq(config_token_check(c, sha(1).p, sha(90).p, 99), 0);
	cr_assert_eq(APPLY(c, node_join, "n2", "h", 1, (struct wire_blob){ "x", 1 }, sha(90), 20), -EKEYREJECTED);
	cr_assert_eq(join_as(c, "n2", 1, 90, 100), -EKEYEXPIRED, "too late");
	cr_assert_eq(join_as(c, "joined", 1, 90, 99), 2);
	cr_assert_eq(join_as(c, "n2", 1, 91, 99), -EKEYEXPIRED, "a second time");
	cr_assert_eq(join_as(c, "n2", 1, 72, 50), -EKEYEXPIRED);
	cr_assert_eq(join_as(c, "n2", 9, 72, 50), -EKEYREJECTED);
	cr_assert_eq(join_as(c, "n1", 2, 71, 50), -EEXIST);
	cr_assert_eq(join_as(c, "n2", 2, 72, 50), 3, "a refused join leaves the token good");
	cr_assert_eq(join_as(c, "n3", 2, 73, 50), -EKEYEXPIRED);
}

Test(config, the_clock_only_goes_on)
{
	_cleanup_config_ struct config *c = make(1);
	_cleanup_config_ const struct config *d = NULL;
	void *buf;
	size_t len;

	cr_assert_eq(c->clock, 0);
	cr_assert_eq(APPLY(c, clock, 10), 0);
	cr_assert_eq(APPLY(c, clock, 5), 0);
	cr_assert_eq(c->clock, 10);
	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 20), 0);
	cr_assert_eq(c->clock, 20, "whoever proposes has counted on");
	cr_assert_eq(config_encode(c, &buf, &len), 0);
	cr_assert_eq(config_decode(buf, len, &d), 0);
	cr_assert_eq(d->clock, 20);
	free(buf);
}

Test(config, who_joined_with_a_token_may_ask_for_the_answer_again_and_nobody_else)
{
	_cleanup_config_ struct config *c = make(1);

	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 10), 0);
	cr_assert_eq(APPLY(c, node_join, "n2", "h", 1, sha(1), (struct wire_blob){ "x", 1 }, 20), -EINVAL, "no key");
	cr_assert_eq(join_as(c, "n1", 1, 90, 20), -EEXIST, "and the token is still good");
	cr_assert_eq(join_as(c, "n2", 1, 90, 20), 2);
	cr_assert_eq(join_as(c, "n2", 1, 90, 21), 2, "the same again");
	cr_assert_eq(config_token_check(c, sha(1).p, sha(90).p, 21), 0);
	cr_assert_eq(join_as(c, "n2", 1, 91, 21), -EKEYEXPIRED, "another key");
	cr_assert_eq(config_token_check(c, sha(1).p, sha(91).p, 21), -EKEYEXPIRED);
	cr_assert_eq(join_as(c, "n3", 1, 90, 22), 2, "under another name");
	cr_assert_null(config_node_by_name(c, "n2"));
	cr_assert_str_eq(config_node_by_id(c, 2)->name, "n3");
	cr_assert_eq(join_as(c, "n1", 1, 90, 22), -EEXIST);
	cr_assert_eq(join_as(c, "n3", 1, 90, 100), -EKEYEXPIRED, "too late");
	cr_assert_eq(c->nr_nodes, 2);
	cr_assert_eq(APPLY(c, node_set_state, 2, NODE_COMINGUP), 0);
	cr_assert_eq(join_as(c, "n3", 1, 90, 22), -EKEYEXPIRED, "it is there: this is another one with its key");
}

Test(config, an_address_belongs_to_one_node)
{
	_cleanup_config_ struct config *c = make(1);

	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 10), 0);
	cr_assert_eq(APPLY(c, node_join, "n2", "10.0.0.1", 7480, sha(1), sha(90), 20), -EADDRINUSE);
	cr_assert_eq(APPLY(c, node_join, "n2", "10.0.0.1", 7490, sha(1), sha(90), 20), 2);
	cr_assert_eq(APPLY(c, token_add, sha(2), 100, 10), 0);
	cr_assert_eq(APPLY(c, node_join, "n3", "10.0.0.1", 7490, sha(2), sha(91), 20), 3, "n2 never came up");
}

Test(config, a_join_of_a_name_that_another_join_has_taken_meanwhile)
{
	_cleanup_config_ struct config *c = make(1);

	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 10), 0);
	cr_assert_eq(APPLY(c, token_add, sha(2), 100, 10), 0);
	cr_assert_eq(join_as(c, "n2", 1, 90, 20), 2);
	cr_assert_eq(join_as(c, "n2", 2, 91, 20), 3, "the first never came up");
	cr_assert_eq(join_as(c, "n2", 1, 90, 20), -EKEYEXPIRED);
	cr_assert(config_node_was_removed(c, 2), "and its certificate is void");
}

Test(config, a_token_proposed_twice_is_good_once)
{
	_cleanup_config_ struct config *c = make(1);

	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 10), 0);
	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 10), 0);
	cr_assert_eq(c->nr_tokens, 1);
	cr_assert_eq(join_as(c, "n2", 1, 90, 20), 2);
	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 10), 0);
	cr_assert_eq(join_as(c, "n3", 1, 91, 20), -EKEYEXPIRED);
}

Test(config, what_an_older_version_wrote_can_be_read)
{
	_cleanup_config_ struct config *c = make(2);
	_cleanup_config_ const struct config *d = NULL;
	void *buf;
	size_t len, since_5 = 2, since_4 = since_5 + sizeof(uint32_t), since_3 = since_4 + sizeof(uint64_t) + 2 * (1 + sizeof(uint32_t) + 32), extra = since_3 + sizeof(uint32_t) + sizeof(uint32_t) + 32;

	cr_assert_eq(APPLY(c, token_add, sha(1), 50, 1), 0);
	cr_assert_eq(APPLY(c, fs_set_ack, 1, 1), 0);
	cr_assert_eq(config_encode(c, &buf, &len), 0);
	/* Format 6 ends before all about placement. */
	((uint8_t *)buf)[0] = 6;
	cr_assert_eq(config_decode(buf, len, &d), -EBADMSG);
	while (len && config_decode(buf, len, &d) < 0)
		len--;
	cr_assert(d && d->fs[0].ack_copies && d->fs[0].copies == CONFIG_COPIES && d->nodes[1].use == NODE_STORES);
	/* Format 5 has no ack_copies. */
	((uint8_t *)buf)[0] = 5;
	cr_assert_eq(config_decode(buf, len, &d), -EBADMSG);
	cr_assert_eq(config_decode(buf, len - 1, &d), 0);
	cr_assert_not(d->fs[0].ack_copies);
	/* Format 4 has no pid_bits. */
	((uint8_t *)buf)[0] = 4;
	cr_assert_eq(config_decode(buf, len - since_5, &d), 0);
	cr_assert_eq(d->pid_bits, 22);
	/* Format 3 has no wishes. */
	((uint8_t *)buf)[0] = 3;
	cr_assert_eq(config_decode(buf, len, &d), -EBADMSG);
	cr_assert_eq(config_decode(buf, len - since_4, &d), 0);
	cr_assert_eq(config_fs_by_id(d, 1)->want, 0u);
	/* Format 2 has no clock, no flags of disks and no keys, format 1 ends after the last token's flag. */
	((uint8_t *)buf)[0] = 2;
	cr_assert_eq(config_decode(buf, len, &d), -EBADMSG);
	cr_assert_eq(config_decode(buf, len - since_3, &d), 0);
	cr_assert_eq(config_token_check(d, sha(1).p, sha(90).p, d->clock), -EKEYEXPIRED, "its end was a date");
	((uint8_t *)buf)[0] = 1;
	cr_assert_eq(config_decode(buf, len, &d), -EBADMSG);
	cr_assert_eq(config_decode(buf, len - extra, &d), 0);
	cr_assert(d->nr_tokens == 1 && d->tokens[0].expires == 50 && !d->tokens[0].node);
	free(buf);
}

/* ---- who is let in ---- */

static struct config *with_key_of_2(void)
{
	struct config *c = make(1);

	cr_assert_eq(APPLY(c, token_add, sha(1), 100, 10), 0);
	cr_assert_eq(join_as(c, "n2", 1, 90, 20), 2);
	return c;
}

Test(config, a_node_is_let_in_with_the_key_it_joined_with)
{
	_cleanup_config_ struct config *c = with_key_of_2();

	cr_assert_eq(config_gate(c, 2, sha(90).p), 0);
	cr_assert_eq(config_gate(c, 2, sha(91).p), -EKEYREJECTED);
	cr_assert_eq(config_gate(c, 3, sha(90).p), -EAGAIN, "it may have joined a moment ago");
	cr_assert_eq(config_gate(NULL, 2, sha(90).p), -EAGAIN);
	cr_assert_eq(APPLY(c, token_add, sha(2), 100, 10), 0);
	cr_assert_eq(APPLY(c, node_remove, 2), 0);
	cr_assert_eq(config_gate(c, 2, sha(90).p), -EKEYREVOKED);
	cr_assert_eq(join_as(c, "n2", 2, 90, 20), -EKEYEXPIRED, "it may have known this one");
}

Test(config, a_node_of_an_older_version_tells_its_key_once)
{
	_cleanup_config_ struct config *c = with_key_of_2();

	cr_assert_eq(config_gate(c, 1, sha(80).p), 0, "not known");
	cr_assert_eq(APPLY(c, node_set_key, 9, sha(80)), -ENOENT);
	cr_assert_eq(APPLY(c, node_set_key, 1, (struct wire_blob){ "x", 1 }), -EINVAL);
	cr_assert_eq(APPLY(c, node_set_key, 1, sha(80)), 0);
	cr_assert_eq(APPLY(c, node_set_key, 1, sha(80)), 0, "proposed twice");
	cr_assert_eq(APPLY(c, node_set_key, 1, sha(81)), -EEXIST);
	cr_assert_eq(APPLY(c, node_set_key, 2, sha(81)), -EEXIST);
	cr_assert_eq(config_gate(c, 1, sha(80).p), 0);
	cr_assert_eq(config_gate(c, 1, sha(81).p), -EKEYREJECTED);
}

/* ---- nodes that go for good ---- */

static void down(struct config *c, uint32_t id)
{
	cr_assert_eq(APPLY(c, node_set_state, id, NODE_KCLEANUP), 0);
	cr_assert_eq(APPLY(c, node_set_state, id, NODE_UCLEANUP), 0);
	cr_assert_eq(APPLY(c, node_set_state, id, NODE_DOWN), 0);
}

Test(config, a_node_that_is_down_is_removed_and_known_to_be_gone)
{
	_cleanup_config_ struct config *c = make(3), *before = NULL;
	struct wire_u32s one_two = { 2, { 1, 2 } };

	cr_assert_eq(APPLY(c, node_remove, 9), -ENOENT);
	cr_assert_eq(APPLY(c, node_remove, 3), -EBUSY, "it is up");
	down(c, 3);
	before = config_copy(c);
	cr_assert_eq(APPLY(c, node_remove, 3), -EAGAIN, "it counts as in sync");
	cr_assert(configs_are_equal(before, c), "a refusal changes nothing");
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, one_two, 0), 0);
	cr_assert_eq(APPLY(c, node_remove, 3), 0);
	cr_assert_null(config_node_by_id(c, 3));
	cr_assert_eq(c->nr_nodes, 2);
	cr_assert_not(config_fs_is_member(&c->fs[0], 3));
	cr_assert_eq(c->fs[0].epoch, 3, "members are not of the epoch");
	cr_assert_eq(APPLY(c, node_remove, 3), 0, "done already");
	cr_assert(config_node_was_removed(c, 3));
	cr_assert_not(config_node_was_removed(c, 2));
	cr_assert_not(config_node_was_removed(c, 4), "not given out yet, as far as this configuration knows");
	cr_assert_not(config_node_was_removed(c, 0));
	cr_assert_eq(configs_join(c, "n3", "h", 1), 4, "a new number for an old name");
}

Test(config, the_last_copy_is_not_removed)
{
	_cleanup_config_ struct config *c = make(2);
	struct wire_u32s one = { 1, { 1 } };

	cr_assert_eq(APPLY(c, fs_create, .fs_name = "x", .parent = "root", .server = 1), 2);
	down(c, 1);
	cr_assert_eq(APPLY(c, node_remove, 1), -ENOTEMPTY, "root could be taken over, x not");
	cr_assert_eq(APPLY(c, fs_change, 1, 2, 1, one, 0), 0);
	cr_assert_eq(APPLY(c, node_remove, 1), -ENOTEMPTY);
	cr_assert_eq(c->nr_nodes, 2);
}

Test(config, a_join_that_was_never_finished_can_be_removed)
{
	_cleanup_config_ struct config *c = make(2);

	cr_assert_eq(configs_join(c, "n3", "h", 1), 3);
	cr_assert_eq(configs_join(c, "n4", "h", 1), 4);
	cr_assert_eq(APPLY(c, node_remove, 3), 0);
	cr_assert_eq(c->nr_nodes, 3);
	cr_assert_str_eq(c->nodes[2].name, "n4");
}

Test(config, old_tokens_are_forgotten_and_the_table_has_a_limit)
{
	_cleanup_config_ struct config *c = make(1);

	cr_assert_eq(APPLY(c, token_add, sha(200), 5, 1), 0);
	for (uint8_t i = 0; i < CONFIG_TOKENS_MAX; i++)
		cr_assert_eq(APPLY(c, token_add, sha(i), 1000u + i, 1), 0);
	cr_assert_eq(c->nr_tokens, CONFIG_TOKENS_MAX);
	cr_assert_eq(join_as(c, "n2", 200, 90, 2), -EKEYREJECTED, "made room: it would have ended first");
	cr_assert_eq(join_as(c, "n2", 0, 90, 2), 2);
	cr_assert_eq(APPLY(c, token_add, sha(201), 200000, 100000), 0);
	cr_assert_eq(c->nr_tokens, 1, "a day after their end all others are gone");
}

Test(config, torn_and_unknown_commands_change_nothing)
{
	_cleanup_config_ struct config *c = make(2), *before = config_copy(c);
	struct cmd_fs_change cmd = { .fs = 1, .expected = 2, .server = 2, .in_sync = { 1, { 2 } } };
	struct wire_writer w;

	wire_writer_init(&w);
	cr_assert_eq(config_cmd_encode(&w, CMD_fs_change, &cmd), 0);
	for (size_t i = 0; i < w.len; i++)
		cr_assert_eq(config_apply(c, w.buf, i, 99), -EBADMSG);
	wire_reserve(&w, 1);
	w.buf[w.len - 1] = 0;
	cr_assert_eq(config_apply(c, w.buf, w.len, 99), -EBADMSG, "trailing byte");
	w.buf[0] = 200;
	cr_assert_eq(config_apply(c, w.buf, w.len - 1, 99), -EBADMSG, "unknown command");
	cr_assert_eq(c->version, before->version);
	cr_assert_eq(c->fs[0].epoch, before->fs[0].epoch);
	cr_assert_eq(config_cmd_decode(w.buf, w.len - 1, CMD_fs_change, &cmd), -EBADMSG);
	wire_writer_release(&w);
}

Test(config, a_shared_filesystem_is_made_once_and_goes_with_its_name)
{
	_cleanup_config_ struct config *c = make(3);
	_cleanup_config_ const struct config *d = NULL;
	size_t len;
	void *buf;

	for (int again = 0; again < 2; again++)
		cr_assert_eq(APPLY(c, fs_share, "nas", "root", "nfs:a:/b", "ro", "up", "down"), 2);
	cr_assert_eq(APPLY(c, fs_share, "nas", "root", "nfs:a:/b", "rw", "up", "down"), -EEXIST);
	cr_assert_eq(APPLY(c, fs_share, "root", "/", "nfs:a:/c", "", "", ""), -EEXIST);
	cr_assert_eq(APPLY(c, fs_share, "other", "root", "nfs:a:/b", "", "", ""), -EADDRINUSE);
	cr_assert_eq(APPLY(c, fs_create, "nas", "root", 1), -EEXIST);
	cr_assert_eq(config_encode(c, &buf, &len), 0);
	for (size_t cut = 0; cut < len; cut++)
		cr_assert_eq(config_decode(buf, cut, &d), -EBADMSG);
	cr_assert_eq(config_decode(buf, len, &d), 0);
	free(buf);
	cr_assert_str_eq(config_shared_by_fs(d, 2)->after, "down");
	cr_assert_eq(config_fs_by_id(d, 2)->copies, 0);
	cr_assert_eq(APPLY(c, fs_destroy, 2), 0);
	cr_assert_eq(c->nr_shared, 0);
}

Test(config, the_level_only_rises_and_is_the_format)
{
	struct config *c = make(3);
	const struct config *read = NULL;
	void *before, *after;
	size_t before_len, after_len;

	cr_assert_eq(c->level, 7);
	cr_assert_eq(config_encode(c, &before, &before_len), 0);
	cr_assert(!memcmp(before, "\7\0\0\0", 4), "19acdda reads no other format");
	cr_assert_eq(APPLY(c, level_raise, LEVEL_NEWEST + 1), -EPROTONOSUPPORT);
	cr_assert_eq(c->level, 7);
	cr_assert_eq(APPLY(c, level_raise, 8), 0);
	cr_assert_eq(APPLY(c, level_raise, 8), 0, "twice is harmless");
	cr_assert_eq(APPLY(c, level_raise, 7), 0);
	cr_assert_eq(c->level, 8);
	cr_assert_eq(config_encode(c, &after, &after_len), 0);
	cr_assert(!memcmp(after, "\10\0\0\0", 4));
	cr_assert_eq(config_decode(after, after_len, &read), 0);
	cr_assert_eq(read->level, 8);
	cr_assert_eq(config_decode(before, before_len, &read), 0);
	cr_assert_eq(read->level, 7);
	free(before);
	free(after);
	config_unref(read);
	config_unref(c);
}
