/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What an administrator wants is in the configuration, and the leader works towards it. A command only shows how that goes, and may be ended. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/lib/units.h"
#include "cli/status/disks.h"
#include "cluster/config/config_stripe.h"
#include "common/clock.h"

enum { SHOW_MS = 1000 };

/* ---- in words ---- */

static void describe_copying(const struct cli_node *n, const struct usages *all, const struct config_fs *fs, uint32_t node, char *text)
{
	const struct wire_usage *whole = usages_find(all, fs->id, fs->server), *got = usages_find(all, fs->id, node);
	const char *name = fs_node_name(n, node);
	char a[UNITS_LEN], b[UNITS_LEN];

	if (fs->nr_in_sync == 1 && disks_ask_has_failed(n, fs->server, fs->name))
		snprintf(text, FS_LINE_MAX, "waits for a failed disk of %s: see cfs disk list", fs_node_name(n, fs->server));
	else if (got && whole && got->bytes < whole->bytes)
		snprintf(text, FS_LINE_MAX, "copying to %s: %s of %s", name, units_size(got->bytes, a), units_size(whole->bytes, b));
	else if (got)
		snprintf(text, FS_LINE_MAX, "copying to %s: %s", name, units_size(got->bytes, a));
	else if (config_node_by_id(n->config, node)->disk_full)
		snprintf(text, FS_LINE_MAX, "waits for free space on the disk of %s", name);
	else
		snprintf(text, FS_LINE_MAX, "%s is about to copy it (if this lasts, the log of that node says why)", name);
}

/* A member that stays and is not in sync, one that is up if there is any; 0: none. */
static uint32_t stale_member(const struct cli_node *n, const struct config_fs *fs)
{
	uint32_t stale = 0;

	for (size_t i = 0; i < fs->nr_members; i++) {
		uint32_t id = fs->members[i];

		if (!config_fs_in_sync(fs, id) && !config_fs_is_leaving(n->config, fs, id) && !node_is_up(n->config, stale))
			stale = id;
	}
	return stale;
}

/* An in-sync member that is down; 0: none. */
static uint32_t absent_member(const struct cli_node *n, const struct config_fs *fs)
{
	for (size_t i = 0; i < fs->nr_in_sync; i++)
		if (!node_is_up(n->config, fs->in_sync[i]))
			return fs->in_sync[i];
	return 0;
}

static void describe_unsettled(const struct cli_node *n, const struct usages *all, const struct placement *p, const struct config_fs *fs, char *text)
{
	uint32_t stale = stale_member(n, fs), awaited = fs->want && !node_is_up(n->config, stale) ? fs->want : stale;
	size_t staying = 0;

	for (size_t i = 0; i < fs->nr_members; i++)
		staying += !config_fs_is_leaving(n->config, fs, fs->members[i]);
	if (config_shard_is_former(n->config, fs))
		snprintf(text, FS_LINE_MAX, "stays until another volume has rebuilt its shards");
	else if (fs->stripe && !node_is_up(n->config, fs->server))
		snprintf(text, FS_LINE_MAX, "waits for %s, which is down, or for a node that can take its slot", fs_node_name(n, fs->server));
	else if (!node_is_up(n->config, fs->server))
		snprintf(text, FS_LINE_MAX, "waits for its server %s, which is down", fs_node_name(n, fs->server));
	else if (awaited && !node_is_up(n->config, awaited) && !fs->want && staying == fs->nr_members)
		snprintf(text, FS_LINE_MAX, "continues without its replica on %s, which is down", fs_node_name(n, awaited));
	else if (awaited && !node_is_up(n->config, awaited))
		snprintf(text, FS_LINE_MAX, "waits for %s, which is down", fs_node_name(n, awaited));
	else if (absent_member(n, fs))
		snprintf(text, FS_LINE_MAX, "waits for %s, which is down", fs_node_name(n, absent_member(n, fs)));
	else if (stale)
		describe_copying(n, all, fs, stale, text);
	else if (fs->want)
		snprintf(text, FS_LINE_MAX, "moving to %s", fs_node_name(n, fs->want));
	else if (staying < placement_due(p, fs) && fs->is_data)
		snprintf(text, FS_LINE_MAX, "waits for a node that is up and has space for another replica");
	else if (staying < placement_due(p, fs))
		snprintf(text, FS_LINE_MAX, "waits for a node that is up and can take another replica");
	else
		snprintf(text, FS_LINE_MAX, "a replica is removed when the others are checked and repaired: see cfs scrub --status");
}

void fs_describe(const struct cli_node *n, const struct usages *all, const struct config_fs *fs, char ret_text[FS_LINE_MAX])
{
	PLACEMENT_SCOPE(p);

	*ret_text = 0;
	if (placement_init(&p, n->config, NULL, NULL, NULL) == 0 && !placement_is_settled(&p, fs))
		describe_unsettled(n, all, &p, fs, ret_text);
}

/* ---- waiting ---- */

/* How many are pending. RET_SHOWN is the one to tell of: one that is being copied, if there is any. */
static size_t count_pending(const struct cli_node *n, const struct fs_wait *w, const struct config_fs **ret_shown)
{
	const struct config *c = n->config;
	PLACEMENT_SCOPE(p);
	size_t nr = 0;

	*ret_shown = c->fs;
	if (placement_init(&p, c, NULL, NULL, NULL) < 0)
		return 1;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (w->is_pending(&p, fs, w->ctx) && (!nr++ || !node_is_up(n->config, stale_member(n, *ret_shown))))
			*ret_shown = fs;
	return nr;
}

static void word_progress(const struct cli_node *n, const struct config_fs *fs, size_t nr, char *line, size_t size)
{
	char text[FS_LINE_MAX];
	struct usages all;

	fs_ask_usages(n, &all);
	fs_describe(n, &all, fs, text);
	free(all.v);
	if (!*text)
		strcpy(text, "waits for its server, or for mounts");
	if (nr > 1)
		snprintf(line, size, "%zu filesystems to go; %s: %s", nr, fs->name, text);
	else
		snprintf(line, size, "%s: %s", fs->name, text);
}

int fs_wait(struct cli_node *n, const struct fs_wait *w)
{
	const uint64_t begin_ms = monotonic_ms();
	char line[2 * FS_LINE_MAX], last[2 * FS_LINE_MAX] = "";

	for (uint64_t show_ms = SHOW_MS;; fs_pause()) {
		const struct config_fs *fs = NULL;
		size_t nr = fs_refresh(n) < 0 ? SIZE_MAX : count_pending(n, w, &fs);
		uint64_t ms = monotonic_ms() - begin_ms;

		if (!nr)
			return 0;
		if (w->limit_ms && ms >= w->limit_ms)
			return -ETIMEDOUT;
		if (ms < show_ms)
			continue;
		show_ms = ms + SHOW_MS;
		if (fs)
			word_progress(n, fs, nr, line, sizeof(line));
		else
			strcpy(line, "the cluster does not answer, or has no quorum: waiting");
		if (strcmp(line, last))
			puts(strcpy(last, line));
		fflush(stdout);
	}
}

static bool is_unsettled(const struct placement *p, const struct config_fs *fs, const void *id)
{
	return fs->id == *(const uint32_t *)id && !placement_is_settled(p, fs);
}

int fs_wait_settled(struct cli_node *n, uint32_t id)
{
	return fs_wait(n, &(struct fs_wait){ is_unsettled, &id });
}
