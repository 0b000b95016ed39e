/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs move, copies: who serves a filesystem, and who has its copies. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/fs/fs_spread.h"
#include "cli/status/fit.h"
#include "cluster/config/config_spread.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { ORDER_MS = 2000, ORDER_LOOK_MS = 20 };

/* ---- move ---- */

struct moving {
	uint32_t to;
	size_t nr;
	struct moved {
		uint32_t fs, was;
	} v[];
};

static bool may_move(const struct cli_node *n, const struct config_fs *fs, const struct config_node *to)
{
	if (!to || fs->server == to->id)
		return true;
	if (to->state != NODE_UP)
		print_error("cfs fs: %s is down: %s stays on %s\n", to->name, fs->name, fs_node_name(n, fs->server));
	else if (!site_quorum_allows(to->site_quorum))
		print_error("cfs fs: %s may not serve %s: %s. %s\n", to->name, fs->name, site_quorum_reason(to->site_quorum),
			    site_quorum_remedy(to->site_quorum));
	else if (!fs_find_store(n, to->name))
		return false;
	else if (config_fs_is_leaving(n->config, fs, to->id))
		print_error("cfs fs: the replica of %s on %s is being removed: cfs fs copies add "
			    "%s %s keeps it\n", fs->name, to->name, fs->name, to->name);
	else if (fs->nr_members == CONFIG_MEMBERS_MAX && !config_fs_is_member(fs, to->id))
		print_error("cfs fs: %s has no replica of %s, which already has the maximum number "
			    "of replicas: remove a replica first\n", to->name, fs->name);
	else
		return true;
	return false;
}

/* What has to happen before it serves. */
static void announce(const struct cli_node *n, const struct config_fs *fs, const struct config_node *to)
{
	if (config_fs_in_sync(fs, to->id))
		printf("%s: %s has a replica in sync; moving from %s\n", fs->name, to->name, fs_node_name(n, fs->server));
	else
		printf("%s: %s has no replica in sync: copying (^C does not stop the move; cfs fs "
		       "move %s --cancel does)\n", fs->name, to->name, fs->name);
	fflush(stdout);
}

static int wish(const struct cli_node *n, const struct config_fs *fs, const struct config_node *to)
{
	int r;

	if (to && fs->server != to->id)
		announce(n, fs, to);
	r = cli_ask_files(n, MSG_fs_want, &(struct msg_fs_want_req){ .fs = fs->id, .node = to ? to->id : 0 }, FS_WANT_MS, NULL);
	if (r == -EHOSTDOWN && to)
		print_error("cfs fs: %s is down: %s stays on %s\n", to->name, fs->name, fs_node_name(n, fs->server));
	else if (r < 0)
		cli_explain("fs", n, r);
	else if (!to)
		printf("%s stays on %s\n", fs->name, fs_node_name(n, fs->server));
	return r;
}

static bool is_moving(const struct placement *p, const struct config_fs *fs, const void *ctx)
{
	const struct moving *m = ctx;

	(void)p;
	for (size_t i = 0; i < m->nr; i++)
		if (m->v[i].fs == fs->id)
			return fs->want == m->to;
	return false;
}

static int report(const struct cli_node *n, const struct moved *m, uint32_t to)
{
	const struct config_fs *fs = config_fs_by_id(n->config, m->fs);
	_cleanup_free_ struct msg_fs_stat_rep *st = m->was == to ? NULL : fs_ask_stat(n, m->was, m->fs);

	if (!fs)
		fprintf(stderr, "cfs fs: one of the named filesystems was destroyed during its move: see cfs fs list\n");
	else if (fs->server != to)
		print_error("cfs fs: the move was cancelled or replaced meanwhile: %s stays on %s\n", fs->name, fs_node_name(n, fs->server));
	else if (st && st->pause_ms)
		printf("%s is served by %s (requests paused for %u ms)\n", fs->name, fs_node_name(n, to), st->pause_ms);
	else
		printf("%s is served by %s\n", fs->name, fs_node_name(n, to));
	return !fs || fs->server != to;
}

/* The primary has recorded the move, but this node's configuration can lag behind. */
static void await_order(struct cli_node *n, uint32_t id, uint32_t to)
{
	for (unsigned ms = 0; ms < ORDER_MS; ms += ORDER_LOOK_MS) {
		const struct config_fs *fs = config_fs_by_id(n->config, id);

		if (!fs || fs->want == to || fs->server == to)
			return;
		poll(NULL, 0, ms ? ORDER_LOOK_MS : 0);
		fs_refresh(n);
	}
}

static bool all_fit(const struct cli_node *n, char **names, size_t nr, uint32_t to)
{
	FIT_CHANGE(change, n->config);
	bool copies = false;

	for (size_t i = 0; i < nr; i++) {
		const struct config_fs *fs = fs_find(n, names[i]);

		copies |= !config_fs_is_member(fs, to);
		fit_change_apply(&change, CMD_fs_add_member, &(struct cmd_fs_add_member){ fs->id, to });
	}
	return !copies || fit_prepare("fs", n, &change);
}

/* All move at once, and none unless all can. */
int fs_move(struct cli_node *n, const struct fs_args *a)
{
	size_t nr = a->nr_words - !a->cancel;
	_cleanup_free_ struct moving *m = calloc(1, sizeof(*m) + nr * sizeof(m->v[0]));
	const struct config_node *to = NULL;
	int status = 0;

	for (size_t i = 0; i < nr; i++)
		if (!fs_find_own(n, a->words[i]))
			return 1;
	if (!m || (!a->cancel && !(to = cli_node_find("fs", n, a->words[nr]))))
		return 1;
	for (size_t i = 0; i < nr; i++)
		if (!may_move(n, fs_find(n, a->words[i]), to))
			return 1;
	if (to && !all_fit(n, a->words, nr, to->id))
		return 1;
	for (; m->nr < nr; m->nr++) {
		const struct config_fs *fs = fs_find(n, a->words[m->nr]);

		m->v[m->nr] = (struct moved){ fs->id, fs->server };
		if (wish(n, fs, to) < 0)
			return 1;
	}
	if (!to || a->no_wait)
		return 0;
	m->to = to->id;
	for (size_t i = 0; i < nr; i++)
		await_order(n, m->v[i].fs, m->to);
	fs_wait(n, &(struct fs_wait){ is_moving, m });
	for (size_t i = 0; i < nr; i++)
		status |= report(n, &m->v[i], m->to);
	return status;
}

/* ---- copies ---- */

static bool is_placing(const struct placement *p, const struct config_fs *fs, const void *ctx)
{
	const struct cmd_fs_place *cmd = ctx;

	if (fs->id != cmd->fs)
		return false;
	if (cmd->remove)
		return config_fs_is_leaving(p->c, fs, cmd->remove);
	return config_fs_is_member(fs, cmd->add) && !config_fs_in_sync(fs, cmd->add);
}

static int report_placed(const struct cli_node *n, const struct cmd_fs_place *cmd)
{
	const struct config_fs *fs = config_fs_by_id(n->config, cmd->fs);
	uint32_t node = cmd->add ? cmd->add : cmd->remove;

	if (fs && cmd->add && !config_fs_is_member(fs, node) && config_rack_mates(n->config, fs, node, 0)) {
		print_error("cfs fs: the new replica of %s has left %s again, because another replica is in that rack: see cfs fs list\n",
			    fs->name, fs_node_name(n, node));
		return 1;
	}
	if (!fs || config_fs_is_member(fs, node) != !!cmd->add) {
		fprintf(stderr, "cfs fs: the filesystem was destroyed, or its replicas were changed meanwhile: see cfs fs list\n");
		return 1;
	}
	printf("%s has %s on %s, and %zu in sync%s\n", fs->name,
	       cmd->add ? "a verified replica" : "no replica any more", fs_node_name(n, node), fs->nr_in_sync,
	       fs->nr_in_sync == 1 ? ": if the server's disk fails, the files are lost" : "");
	fs_spread_check_copies(fs);
	return 0;
}

static int place(struct cli_node *n, const struct config_fs *fs, struct cmd_fs_place cmd, bool no_wait)
{
	const char *node = fs_node_name(n, cmd.add ? cmd.add : cmd.remove);
	FIT_CHANGE(change, n->config);
	char why[FIT_WHY_MAX];
	int r;

	fit_change_apply(&change, CMD_fs_place, &cmd);
	if (fit_refuses(n, &change, why)) {
		print_error("cfs fs: nothing was changed, because %s\n", why);
		return 1;
	}
	r = cli_order(n, CMD_fs_place, &cmd);
	if (r == -EMLINK)
		print_error("cfs fs: %s has the maximum of %d replicas: remove a replica first\n", fs->name, CONFIG_MEMBERS_MAX);
	else if (r == -ENOTEMPTY)
		print_error("cfs fs: %s would have no replica without the one on %s: add another "
			    "replica first, or use cfs fs destroy\n", fs->name, node);
	else if (r < 0)
		cli_explain("fs", n, r);
	if (r < 0)
		return 1;
	printf("%s: %s %s; this continues in the background\n", fs->name, cmd.add ? "creating a replica on" : "removing the replica on", node);
	fflush(stdout);
	if (no_wait)
		return 0;
	fs_wait(n, &(struct fs_wait){ is_placing, &cmd });
	return fs_data_wait(n, cmd.fs, cmd.add) || report_placed(n, &cmd);
}

/* A data volume keeps its number of replicas. */
static int exchange(struct cli_node *n, const struct config_fs *fs, uint32_t node, bool no_wait)
{
	PLACEMENT_SCOPE(p);
	const uint32_t other = placement_init(&p, n->config, NULL, NULL, NULL) < 0 ? 0 : placement_replacement(&p, fs);

	if (config_fs_is_leaving(n->config, fs, node))
		return no_wait ? 0 : fs_wait_settled(n, fs->id);
	if (other)
		return place(n, fs, (struct cmd_fs_place){ fs->id, other, node }, no_wait);
	print_error("cfs fs: no other node can take this replica of %s: join one, or use cfs node drain\n", fs->name);
	return 1;
}

/* The leader would move a new replica on to a node that has the class (cluster/lease/class_plan.h). */
static bool refuses_class(const struct config *c, const struct config_fs *fs, const struct config_node *to)
{
	const enum disk_class wanted = config_fs_class(fs);

	if (fs->chosen || config_fs_is_member(fs, to->id) || !to->classes || config_node_has_class(to, wanted))
		return false;
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (n->state != NODE_UP || n->use != NODE_STORES || config_fs_is_member(fs, n->id) || !config_node_has_class(n, wanted) ||
		    config_rack_mates(c, fs, n->id, 0) > config_rack_mates(c, fs, to->id, 0))
			continue;
		print_error("cfs fs: nothing was changed, because %s has no disk of the class of %s: name %s, or run cfs fs set %s class=any\n",
			    to->name, fs->name, n->name, fs->name);
		return true;
	}
	return false;
}

int fs_copies(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *named = config_fs_by_name(n->config, a->words[1]);
	bool adds = !strcmp(a->words[0], "add");
	const struct config_fs *fs = named && named->is_data && !adds ? named : fs_find_own(n, a->words[1]);
	const struct config_node *node = !fs ? NULL : adds ? fs_find_store(n, a->words[2]) : cli_node_find("fs", n, a->words[2]);

	if (!node)
		return 1;
	if (adds ? config_fs_in_sync(fs, node->id) && !config_fs_is_leaving(n->config, fs, node->id) : !config_fs_is_member(fs, node->id)) {
		printf("%s has %s on %s\n", fs->name, adds ? "a replica already" : "no replica", node->name);
		return a->no_wait ? 0 : fs_data_wait(n, fs->id, adds);
	}
	if (adds && refuses_class(n->config, fs, node))
		return 1;
	if (fs->is_data)
		return exchange(n, fs, node->id, a->no_wait);
	return place(n, fs, (struct cmd_fs_place){ fs->id, adds ? node->id : 0, adds ? 0 : node->id }, a->no_wait);
}
