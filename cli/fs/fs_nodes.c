/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Nodes that shall have no copies: those that are drained, witnesses, and those that are given up. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/fs/drain.h"
#include "cli/fs/fs.h"
#include "cli/process/lazy_wait.h"
#include "cli/lib/removal.h"
#include "cli/service/state.h"
#include "cli/status/fit.h"
#include "cluster/config/config_spread.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"

enum { GIVE_UP_MS = 30000 };

/* ---- emptying ---- */

static bool is_on_node(const struct placement *p, const struct config_fs *fs, const void *node)
{
	return config_fs_is_leaving(p->c, fs, *(const uint32_t *)node);
}

/* Copies that are being made, but not those that wait for a node which is down. */
static bool is_filling(const struct placement *p, const struct config_fs *fs, const void *node_)
{
	const struct config_node *node = config_node_by_id(p->c, *(const uint32_t *)node_);

	if (!node || node->state != NODE_UP || node->use != NODE_STORES)
		return false;
	return config_fs_is_member(fs, node->id) ? !config_fs_in_sync(fs, node->id) : fs->nr_members < placement_due(p, fs);
}

static size_t nr_copies_on(const struct config *c, uint32_t node)
{
	size_t nr = 0;

	for (size_t i = 0; i < c->nr_fs; i++)
		nr += config_fs_is_member(&c->fs[i], node);
	return nr;
}

static void announce_leaving(const struct config *c, const struct config_node *node)
{
	char fewer[DRAIN_CLAUSE_MAX];
	size_t served = 0;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		served += fs->server == node->id;
	if (nr_copies_on(c, node->id))
		printf("%s: moving away its servers (%zu) and replicas (%zu); this continues in the background\n", node->name, served,
		       nr_copies_on(c, node->id));
	if (drain_describe_fewer(c, node, "will", fewer))
		printf("%s: %s\n", node->name, fewer);
	fflush(stdout);
}

static int empty(const char *verb, struct cli_node *n, uint32_t id, enum node_use use, uint64_t limit_s)
{
	const uint64_t begin_ms = monotonic_ms();

	if (fs_wait(n, &(struct fs_wait){ is_on_node, &id, limit_s * 1000 }) < 0) {
		print_error("cfs %s: the deadline has passed, and %s still has replicas (%zu). The "
			    "drain continues: cfs fs list and cfs fs volumes show the progress, and --undo cancels "
			    "it\n", verb,
			fs_node_name(n, id), nr_copies_on(n->config, id));
		return 1;
	}
	if (use == NODE_DRAINED && lazy_wait(verb, n, id, limit_s ? begin_ms + limit_s * 1000 : 0) < 0)
		return 1;
	if (use == NODE_DRAINED && services_wait_drained(n, id, limit_s ? begin_ms + limit_s * 1000 : 0) < 0)
		return 1;
	if (config_node_stores(n->config, id)) {
		print_error("cfs %s: another command has undone this request: %s stores replicas again\n", verb, fs_node_name(n, id));
		return 1;
	}
	if (use == NODE_WITNESS)
		printf("%s is a witness: it stores nothing\n", fs_node_name(n, id));
	else
		printf("%s is drained: it serves nothing and has no replicas. cfs node drain --undo %s "
		       "brings it back\n", fs_node_name(n, id), fs_node_name(n, id));
	return 0;
}

static int fill(const char *verb, struct cli_node *n, uint32_t id, bool no_wait, uint64_t limit_s)
{
	if (!no_wait && fs_wait(n, &(struct fs_wait){ is_filling, &id, limit_s * 1000 }) < 0) {
		print_error("cfs %s: the deadline has passed: %s stores replicas again, but they "
			    "are still being copied; cfs fs list shows the progress\n", verb,
			fs_node_name(n, id));
		return 1;
	}
	printf("%s may store replicas again, and has %zu. Replicas that moved to other nodes stay "
	       "there, unless cfs fs balance moves them\n", fs_node_name(n, id),
	       nr_copies_on(n->config, id));
	if (config_nr_volumes(n->config, 0))
		printf("Data volumes return by themselves\n");
	return 0;
}

static void describe_last_store(const struct config_node *node, char ret_why[FS_LINE_MAX])
{
	snprintf(ret_why, FS_LINE_MAX, "%s is the only node that stores files: join another node, or "
		 "bring a drained node back with cfs node drain --undo", node->name);
}

/* The node's slots would wait for ever for another node. */
static bool is_needed_for_code(const struct config *c, const struct config_node *node, char ret_why[FS_LINE_MAX])
{
	char code[CODE_TEXT_LEN];

	for (struct stripe set = { 0 }; node->state == NODE_UP && node->use == NODE_STORES && config_stripe_next(c, &set);) {
		for (const struct config_fs *fs = c->fs; set.width >= config_nr_stores(c) && fs < c->fs + c->nr_fs; fs++) {
			if (fs->storage[STORAGE_CODE] == CODE_AUTO || !config_fs_keeps_stripe(c, fs, &set))
				continue;
			snprintf(ret_why, FS_LINE_MAX, "filesystem %s has code=%s, which needs %u nodes that store files, and %zu would be left without %s: "
				 "join another node, or give it a smaller code. For a short repair, just stop the node",
				 fs->name, code_name(set.code, code), set.width, config_nr_stores(c) - 1, node->name);
			return true;
		}
	}
	return false;
}

/* False: the node has nothing to give up. The replicas of one that is down are rebuilt in any case. */
static bool plan_emptying(const struct config *c, const struct config_node *node, struct fit_change *change)
{
	change->node = node->id;
	fit_change_apply(change, CMD_node_set_use, &(struct cmd_node_set_use){ node->id, NODE_DRAINED });
	return node->state == NODE_UP && node->use == NODE_STORES && nr_copies_on(c, node->id);
}

int fs_use_node(const char *verb, struct cli_node *n, const char *name, enum node_use use, bool no_wait, uint64_t limit_s)
{
	const struct config_node *node = cli_node_find(verb, n, name);
	uint32_t id = node ? node->id : 0;
	FIT_CHANGE(change, n->config);
	char why[FS_LINE_MAX];
	int r;

	if (!node)
		return 1;
	/* A script that drains every node in turn must not make a witness store. */
	if (node->use == NODE_WITNESS && !strcmp(verb, "node drain")) {
		printf("%s is a witness and stays one: it stores nothing\n", node->name);
		use = NODE_WITNESS;
		if (!nr_copies_on(n->config, id))
			return 0;
	}
	if (use != NODE_STORES && is_needed_for_code(n->config, node, why)) {
		print_error("cfs %s: %s\n", verb, why);
		return 1;
	}
	if (use != NODE_STORES && plan_emptying(n->config, node, &change) && !fit_prepare(verb, n, &change))
		return 1;
	r = cli_order(n, CMD_node_set_use, &(struct cmd_node_set_use){ id, (uint8_t)use });
	if (r == -ENOSPC) {
		describe_last_store(node, why);
		print_error("cfs %s: %s\n", verb, why);
	} else if (r < 0 || (r = fs_refresh(n)) < 0) {
		cli_explain(verb, n, r);
	}
	if (r < 0 || !config_node_by_id(n->config, id))
		return 1;
	if (use == NODE_STORES)
		return fill(verb, n, id, no_wait, limit_s);
	announce_leaving(n->config, config_node_by_id(n->config, id));
	return no_wait ? 0 : empty(verb, n, id, use, limit_s);
}

int fs_wait_drained(struct cli_node *n, const struct config_node *node, uint64_t limit_s)
{
	if (node->use != NODE_WITNESS)
		return empty("node drain", n, node->id, NODE_DRAINED, limit_s);
	return nr_copies_on(n->config, node->id) ? empty("node drain", n, node->id, NODE_WITNESS, limit_s) : 0;
}

bool fs_refuses_drain(const struct cli_node *n, const struct config_node *node, char ret_why[FS_LINE_MAX])
{
	const struct config *c = n->config;
	FIT_CHANGE(change, c);

	if (node->use != NODE_STORES || node->state == NODE_NEVERUP || config_nr_stores(c) > 1)
		return is_needed_for_code(c, node, ret_why) || (plan_emptying(c, node, &change) && fit_refuses(n, &change, ret_why));
	describe_last_store(node, ret_why);
	return true;
}

int fs_witness(struct cli_node *n, const struct fs_args *a)
{
	return fs_use_node("fs", n, a->words[0], a->undo ? NODE_STORES : NODE_WITNESS, a->no_wait, 0);
}

/* ---- give-up ---- */

/* Of one that does not answer it is not known. */
static bool may_have_copy(const struct cli_node *n, const struct config_fs *fs, uint32_t node)
{
	_cleanup_free_ struct msg_fs_stat_rep *st = fs_ask_stat(n, node, fs->id);

	return !st || st->has_copy;
}

/* Another member with a copy, in sync or not as asked; one that is up if there is any. 0: none. */
static uint32_t other_member(const struct cli_node *n, const struct config_fs *fs, uint32_t node, bool in_sync)
{
	uint32_t other = 0;

	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++)
		if (*id != node && config_fs_in_sync(fs, *id) == in_sync && !node_is_up(n->config, other) && may_have_copy(n, fs, *id))
			other = *id;
	return other;
}

/* A filesystem that can go on without a dead member has dropped it from the set. False: this one could not go on at all. */
static bool tell_cost(const struct cli_node *n, const struct config_fs *fs, const struct config_node *node)
{
	uint32_t peer = other_member(n, fs, node->id, true), stale = other_member(n, fs, node->id, false);

	if (!config_fs_in_sync(fs, node->id))
		printf("  %s loses nothing: other replicas have all its data.\n", fs->name);
	else if (peer)
		printf("  %s continues with what the other replicas had on their disks. Changes of "
		       "the last half minute or so before they lost power\n"
		       "    may be LOST, unless they were synced.\n", fs->name);
	else if (node_is_up(n->config, stale))
		printf("  %s continues with an OLD replica. ALL changes since that replica fell "
		       "behind are LOST, even those that were synced.\n", fs->name);
	else if (stale)
		print_error("cfs node: %s has no other current replica, and its stale replicas are "
			    "on nodes that are down: start %s first\n", fs->name, fs_node_name(n, stale));
	else
		print_error("cfs node: %s has its only replica on %s, so all its files would be "
			    "lost: to accept that, run cfs fs destroy --force %s first\n", fs->name,
			node->name, fs->name);
	return !config_fs_in_sync(fs, node->id) || peer || node_is_up(n->config, stale);
}

static bool has_unchecked_sibling(const struct config *c, const struct config_fs *fs)
{
	for (const struct config_fs *other = NULL; (other = config_next_sibling(c, fs, other));)
		if (other->is_unchecked && config_shard_is_usable(c, other))
			return true;
	return false;
}

static bool may_give_up(const struct cli_node *n, const struct fs_args *a, const struct config_node *node)
{
	size_t nr_volumes = 0, nr_safe = 0;
	bool possible = true, is_unchecked = false;
	DATA_REPORTS(data);

	if (node->state != NODE_DOWN && node->state != NODE_NEVERUP) {
		print_error("cfs node: %s is %s, and only a node that is down can be given up: cfs node drain empties a running node\n", node->name,
			node_state_name(node->state));
		return false;
	}
	data_reports_ask(n, n->config, NULL, &data);
	printf("Giving up %s removes it from the cluster for good; what is on its disks is never used again.\n", node->name);
	for (const struct config_fs *fs = n->config->fs; fs < n->config->fs + n->config->nr_fs; fs++) {
		if (!config_fs_is_member(fs, node->id))
			continue;
		nr_volumes += fs->is_data;
		if (fs->is_data && (!config_fs_in_sync(fs, node->id) || config_shard_is_spare(n->config, fs))) {
			nr_safe++;
			is_unchecked |= has_unchecked_sibling(n->config, fs);
			continue;
		}
		possible &= tell_cost(n, fs, node);
		if (fs->is_data)
			fs_data_print_users(n, &data, fs);
	}
	if (nr_volumes)
		printf("  %zu of its %zu data volumes lose nothing.\n", nr_safe, nr_volumes);
	if (is_unchecked)
		printf("  That relies on shards that are not checked yet (see cfs fs volumes). If their node has returned from an old disk image, files may be LOST.\n");
	if (!possible || a->yes)
		return possible;
	return cli_confirm("node", "If the node can still be started, start it instead: then nothing is lost.", node->name);
}

static bool waits_for_node(const struct placement *p, const struct config_fs *fs, const void *node)
{
	return config_fs_in_sync(fs, *(const uint32_t *)node) && !config_shard_is_spare(p->c, fs);
}

int fs_give_up(struct cli_node *n, const struct fs_args *a)
{
	const struct config_node *found = cli_node_find("node", n, a->words[0]);
	struct config_node node;
	int r;

	if (!found || !may_give_up(n, a, found))
		return 1;
	node = *found;
	r = cli_order(n, CMD_node_set_use, &(struct cmd_node_set_use){ node.id, NODE_GIVEN_UP });
	if (r == -EBUSY)
		print_error("cfs node: %s has come back meanwhile, and is not given up\n", node.name);
	else if (r < 0)
		cli_explain("node", n, r);
	if (r < 0)
		return 1;
	if (fs_wait(n, &(struct fs_wait){ waits_for_node, &node.id, GIVE_UP_MS }) < 0) {
		print_error("cfs node: a filesystem cannot continue without %s: another of its nodes "
			    "is down, or has no usable replica; see cfs fs list. Repeat the "
			    "command after the repair, or run cfs node drain --undo %s to wait for the "
			    "node again\n", node.name, node.name);
		return 1;
	}
	if (cli_remove_node("node", n, node.id, node.name))
		return 1;
	printf("%s is given up, and was removed from cluster %s.\n", node.name, n->id.cluster_name);
	return 0;
}
