/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/removal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/lib/ask.h"
#include "cli/lib/reach.h"
#include "cluster/config/config_stripe.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { ASK_MS = 6000, PAUSE_MS = 250, TRIES_BUSY = 12, TRIES = 40 };

/* Filesystems of which node ID holds an in-sync copy, the last one if LAST. */
static void print_filesystems(const struct config *c, uint32_t id, bool last)
{
	for (size_t i = 0; i < c->nr_fs; i++) {
		const struct config_fs *fs = &c->fs[i];

		if (!config_shard_is_spare(c, fs) && (fs->server == id || config_fs_in_sync(fs, id)) && (!last || fs->nr_in_sync <= 1))
			print_error(" %s", fs->name);
	}
}

static void explain(const char *verb, const struct cli_node *n, const struct config *c, uint32_t id, const char *name, int err)
{
	const struct config_node *node = c ? config_node_by_id(c, id) : NULL;

	switch (err) {
	case -EBUSY:
		print_error("cfs %s: node %s is %s: stop cfsd on it first, or if it is dead, wait until the cluster has noticed\n",
			verb, name, node ? node_state_name(node->state) : "not down");
		break;
	case -ENOTEMPTY:
		print_error("cfs %s: node %s holds the last in-sync replica of filesystem", verb, name);
		if (c)
			print_filesystems(c, id, true);
		fprintf(stderr, ": start the node, and remove it when cfs status shows another "
				"node in sync; if it will never start again, see cfs node remove --give-up\n");
		break;
	case -EAGAIN:
		print_error("cfs %s: node %s still counts as an in-sync replica of filesystem", verb, name);
		if (c)
			print_filesystems(c, id, false);
		fprintf(stderr, ": no other node with an in-sync replica is up to take over, or "
				"all have lost power; if the node will never start again, see cfs "
				"node remove --give-up\n");
		break;
	default:
		cli_explain(verb, n, err);
	}
}

/* One that has just died still counts as up for a moment; one that answers is not dead. */
static bool is_alive(const struct cli_node *n, uint32_t id)
{
	_cleanup_config_ const struct config *c = NULL;
	_cleanup_free_ bool *answers = NULL;

	if (cli_ask_config(n, ASK_MS, &c, NULL) < 0 || cli_reach(n, c, &answers) < 0)
		return false;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].id == id)
			return answers[i];
	return false;
}

int cli_remove_node(const char *verb, const struct cli_node *n, uint32_t id, const char *name)
{
	struct msg_node_remove_req req = { id };
	_cleanup_config_ const struct config *c = NULL;
	int r = -EAGAIN;

	for (int i = 0; i < TRIES; i++) {
		r = cli_ask_as(n, id != n->id.id, MSG_node_remove, &req, ASK_MS, NULL);
		/* A death is noticed within a second. */
		if (r != -EAGAIN && (r != -EBUSY || i >= TRIES_BUSY))
			break;
		if (r == -EBUSY && !i && id != n->id.id && is_alive(n, id))
			break;
		if (i == 3 && isatty(STDERR_FILENO))
			print_error("waiting: node %s still counts as up or in sync ...\n", name);
		nanosleep(&(struct timespec){ 0, PAUSE_MS * 1000000L }, NULL);
	}
	/* Asked twice, the first answer being lost: then it is done, and the gate is closed. */
	if (r == -EKEYREVOKED && id == n->id.id)
		r = 0;
	if (r < 0) {
		cli_ask_config(n, ASK_MS, &c, NULL);
		explain(verb, n, c, id, name, r);
	}
	return r < 0;
}

int cli_remove_other(const char *verb, const char *name)
{
	_cleanup_node_ struct cli_node n = { 0 };
	const struct config_node *node;
	int status = 1;

	if (cli_node_load(verb, &n) < 0)
		return 1;
	node = cli_node_find(verb, &n, name);
	if (node && node->id == n.id.id)
		print_error("cfs %s: %s is this machine: use cfs leave\n", verb, node->name);
	else if (node)
		status = cli_remove_node(verb, &n, node->id, node->name);
	if (!status)
		printf("%s (node %u) was removed from cluster %s.\n", node->name, node->id, n.id.cluster_name);
	return status;
}

bool cli_confirm(const char *verb, const char *question, const char *word)
{
	char line[256];

	fflush(stdout);
	if (!isatty(STDIN_FILENO)) {
		print_error("cfs %s: nothing was done, because there is no terminal for the confirmation: add --yes\n", verb);
		return false;
	}
	print_error("%s%sType %s to continue: ", question, *question ? " " : "", word);
	if (fgets(line, sizeof(line), stdin) && text_is(input_trim(input_of(line)), word))
		return true;
	print_error("cfs %s: not confirmed, so nothing was done\n", verb);
	return false;
}
