/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Questions that the verbs of `cfs fs` have: to the cluster, and to their user. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/fs/fs.h"
#include "common/cleanup.h"
#include "common/escape.h"

int fs_refresh(struct cli_node *n)
{
	return cli_refresh(n, FS_ASK_MS);
}

static void *ask_node(const struct cli_node *n, uint32_t node, unsigned port_offset, enum msg_type type, const void *req)
{
	const struct config_node *cn = config_node_by_id(n->config, node);
	void *rep = NULL;

	if (!cn || cn->state != NODE_UP)
		return NULL;
	return cli_ask_node(n, cn, port_offset, type, req, FS_STAT_MS, &rep) < 0 ? NULL : rep;
}

struct msg_fs_stat_rep *fs_ask_stat(const struct cli_node *n, uint32_t node, uint32_t fs)
{
	return ask_node(n, node, PORT_FILES, MSG_fs_stat, &(struct msg_fs_stat_req){ fs });
}

int fs_ask_usages(const struct cli_node *n, struct usages *ret_all)
{
	_cleanup_config_ const struct config *c = NULL;
	_cleanup_free_ struct msg_usage_get_rep *rep = NULL;
	uint32_t leader = 0;

	*ret_all = (struct usages){ 0 };
	if (cli_ask_config(n, FS_ASK_MS, &c, &leader) > 0)
		rep = ask_node(n, leader, PORT_CLUSTER, MSG_usage_get, &(struct msg_usage_get_req){});
	return rep ? usages_unpack(&rep->rows, ret_all) : -EHOSTUNREACH;
}

const char *fs_node_name(const struct cli_node *n, uint32_t id)
{
	return node_name_or(n->config, id, "-");
}

const struct config_fs *fs_find_any(const struct cli_node *n, const char *name)
{
	const struct config_fs *fs = config_fs_by_name(n->config, name);

	if (!fs)
		print_error("cfs fs: there is no filesystem %s; cfs fs list shows the names\n", name);
	return fs;
}

const struct config_fs *fs_find(const struct cli_node *n, const char *name)
{
	const struct config_fs *fs = fs_find_any(n, name);

	if (!fs || !fs->is_data)
		return fs;
	print_error("cfs fs: %s is a data volume, which the cluster manages: change the filesystems that spread, or use cfs node drain\n", name);
	return NULL;
}

const struct config_fs *fs_find_own(const struct cli_node *n, const char *name)
{
	const struct config_fs *fs = fs_find(n, name);

	if (!fs || !config_shared_by_fs(n->config, fs->id))
		return fs;
	print_error("cfs fs: %s is an external filesystem, which has no server, replicas or settings in CFS; "
			"use the tools of its source\n", name);
	return NULL;
}

const struct config_node *fs_find_store(const struct cli_node *n, const char *name)
{
	const struct config_node *node = cli_node_find("fs", n, name);

	if (!node || (node->state == NODE_UP && node->use == NODE_STORES))
		return node;
	if (node->use == NODE_WITNESS)
		print_error("cfs fs: %s is a witness and stores nothing: choose another node, or run cfs node set %s use=stores\n", node->name,
			node->name);
	else if (node->use != NODE_STORES)
		print_error("cfs fs: %s is %s and stores nothing: choose another node, or run cfs node drain --undo %s\n", node->name,
			node_use_name(node->use), node->name);
	else
		print_error("cfs fs: %s is down: start it, or choose another node\n", node->name);
	return NULL;
}

void fs_pause(void)
{
	nanosleep(&(struct timespec){ 0, FS_LOOK_MS * 1000000L }, NULL);
}
