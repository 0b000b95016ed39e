/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs lost-files */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "backup/lost_files.h"
#include "cli/fs/fs.h"
#include "cli/lib/ask.h"
#include "cli/lib/integrity.h"
#include "cli/recovery/remote_keys.h"
#include "cli/tier/tier.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/config_stripe.h"
#include "common/escape.h"
#include "fs/inode/inode.h"

enum { ASK_MS = 10000 };

struct volume_reader {
	struct remote_keys keys;
	bool has_met_unserved;
};

static const struct fs_view *open_volume(void *ctx, uint32_t id)
{
	struct volume_reader *reader = ctx;
	struct remote_keys *volume = &reader->keys;
	const struct config *c = volume->node->config;
	const struct config_fs *known = config_fs_by_id(c, id);
	VIEW_VALUE(root);

	if (known && !node_is_up(c, known->server) && config_shard_is_spare(c, known))
		return NULL;
	remote_keys_init(volume, volume->node, id);
	if (!config_fs_by_id(volume->node->config, id) && !fs_refresh(volume->node) &&
	    !config_fs_by_id(volume->node->config, id))
		return NULL;
	if (!view_get(&volume->view, KEY_INODE(INODE_ROOT), &root))
		return &volume->view;
	print_error("cfs fs: data volume " CONFIG_ALL_VOLUMES "-%" PRIu32
		    " is not served, so any file that needs it is listed too: see cfs status\n",
		    id - CONFIG_VOLUME_BASE);
	reader->has_met_unserved = true;
	return NULL;
}

static int list_tier(void *ctx, uint32_t id, const char *after, struct wire_writer *names)
{
	const struct cli_node *n = ((struct volume_reader *)ctx)->keys.node;
	const struct config_tier *t = config_tier_by_id(n->config, id);

	return !t || tier_list_objects(n, t, after, names) ? 0 : -EHOSTUNREACH;
}

static int list_shards(void *ctx, uint32_t id, const char *after, struct wire_writer *names)
{
	const struct cli_node *n = ((struct volume_reader *)ctx)->keys.node;
	const struct config_fs *fs = config_fs_by_id(n->config, id);
	const struct config_node *primary = fs ? config_node_by_id(n->config, fs->server) : NULL;
	_cleanup_free_ struct msg_shard_list_rep *rep = NULL;

	if (!primary)
		return -EREMCHG;
	return cli_ask_node(n, primary, PORT_FILES, MSG_shard_list, &(struct msg_shard_list_req){ id, fs->epoch, after }, ASK_MS, (void *)&rep) ?:
		       wire_put_bytes(names, rep->names.p, rep->names.len);
}

static void print_path(void *ctx, const char *path)
{
	(void)ctx;
	puts(ESCAPED_PATH(path));
}

static void print_snapshot(void *ctx, const char *name)
{
	(void)ctx;
	print_error("cfs fs: snapshot %s keeps old data that lacks a part\n", name);
}

/* The search sees only names, and a volume that is being rebuilt may not have all their bytes. */
static int explain_empty_list(const struct data_account *account)
{
	if (account->coded_faults >= 0) {
		print_error("cfs fs: no file needs a volume that is not served\n");
		return 0;
	}
	print_error("cfs fs: no file was found to lack a part, but too few shard volumes are ready "
		    "to be sure: repeat the command when more are, see cfs status\n");
	return 1;
}

/*
 * Objects that are recorded as missing may have been put back, and shard volumes may have found
 * damage since the last check. A check waits for the salvage only of what an earlier one has found.
 */
static void check_objects(struct cli_node *n, uint32_t id, struct data_report *data)
{
	const struct data_account *a = &data->account;
	uint64_t known = 0;

	for (int round = 0; round < 2; round++) {
		const struct config_fs *fs = config_fs_by_id(n->config, id);

		if (!fs || data_report_ask(n, fs, data))
			return;
		if (a->missing <= known && (round || !a->coded || a->coded_faults < 0))
			return;
		known = a->missing;
		fs_check_objects(n, &(struct integrity){ .fs = id });
	}
}

int fs_lost_files(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *fs = fs_find_own(n, a->words[0]);
	struct remote_keys keys = { 0 };
	struct volume_reader volume = { .keys.node = n };
	struct lost_files lf = { fs ? fs->id : 0, &keys.view, open_volume,   print_path,
				 &volume,	  list_tier,  print_snapshot };
	_cleanup_config_ const struct config *c = NULL;
	DATA_REPORT(data);
	int r;

	if (!fs)
		return 1;
	check_objects(n, lf.fs, &data);
	lf.list_shards = n->config->level >= CONFIG_TWINS_LEVEL ? list_shards : NULL;
	lf.config = c = config_ref(n->config);
	remote_keys_init(&keys, n, lf.fs);
	r = n->config->level < CONFIG_SPREAD_LEVEL ? 0 : lost_files_find(&lf);
	fflush(stdout);
	if (r < 0)
		print_error("cfs fs: the list is incomplete, because a server %s: see cfs status\n",
			    integrity_err_text(r));
	else if (lf.nr_nameless)
		print_error("cfs fs: snapshots or removed files lack parts. To name them, run in "
			    "the top directory of %s: find .snapshots -type f -exec cat "
			    "{} + >/dev/null\n",
			    a->words[0]);
	else if (!lf.nr_named && volume.has_met_unserved)
		return explain_empty_list(&data.account);
	return r < 0 || lf.nr_named || lf.nr_nameless;
}
