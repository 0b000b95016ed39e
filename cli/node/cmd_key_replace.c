/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs key replace: marks keys as due, and watches their nodes replace them. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/node/own_key.h"
#include "cluster/config/config_keys.h"
#include "common/clock.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "wire/errors.h"

enum { ASK_MS = 5000, PAUSE_US = 200000, STALL_MS = 60000, ORDER_TRIES = 5, NAMED_MAX = 10 };

struct args {
	char **names;
	size_t nr_names;
	bool ca, leaked, no_wait;
};

struct watch {
	struct cli_node *n;
	uint32_t *pending; /* nodes that still have their old key */
	size_t nr_pending, nr_all;
	bool ca_is_pending;
	bool is_own_work; /* this node is pending, and no cfsd runs here */
	int own_err;
	uint64_t progress_ms;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	if (key == ARGP_KEY_ARG) {
		for (char *name; (name = strsep(&arg, ", "));)
			if (*name && ARRAY_ADD(a->names, a->nr_names, name))
				return ENOMEM;
	} else if (key == ARGP_KEY_END && a->ca && a->nr_names) {
		argp_error(state, "--ca replaces the keys of all nodes too: name none");
	} else if (key == ARGP_KEY_END && !a->ca && !a->nr_names) {
		argp_error(state, "name a node, or give --ca");
	} else {
		return ARGP_ERR_UNKNOWN;
	}
	return 0;
}

static bool is_pending(const struct watch *w, uint32_t node)
{
	for (size_t i = 0; i < w->nr_pending; i++)
		if (w->pending[i] == node)
			return true;
	return false;
}

/* False after a message. */
static bool choose_nodes(struct watch *w, const struct args *a)
{
	const struct config *c = w->n->config;

	for (size_t i = 0; i < (a->ca ? c->nr_nodes : a->nr_names); i++) {
		const struct config_node *node = a->ca ? &c->nodes[i] :
							 cli_node_find("key", w->n, a->names[i]);

		if (!node)
			return false;
		if (!config_key_is_known(node)) {
			print_error(
				"cfs key: an older version of CFS did not record the key of %s: "
				"start cfsd there once, or remove the node\n",
				node->name);
			return false;
		}
		if (a->ca || !is_pending(w, node->id))
			w->pending[w->nr_pending++] = node->id;
	}
	w->nr_all = w->nr_pending;
	w->ca_is_pending = a->ca;
	return true;
}

static bool cfsd_runs_here(const struct cli_node *n)
{
	const struct config_node *self = config_node_by_id(n->config, n->id.id);

	return self && cli_ask_node(n, self, PORT_CLUSTER, MSG_ping, &(struct msg_ping_req){ 0 },
				    ASK_MS, NULL) == 0;
}

/* The result of an earlier order can close the connection of this one. */
static int order(const struct cli_node *n, uint32_t node, bool leaked)
{
	int r = -ECONNRESET;

	for (int i = 0; i < ORDER_TRIES && (r == -ECONNRESET || r == -EKEYREJECTED); i++)
		r = cli_order(n, CMD_key_order, &(struct cmd_key_order){ node, leaked });
	return r;
}

static int order_all(const struct watch *w, const struct args *a)
{
	int r = a->ca ? order(w->n, 0, a->leaked) : 0;

	for (size_t i = 0; !r && !a->ca && i < w->nr_pending; i++)
		r = order(w->n, w->pending[i], a->leaked);
	return r;
}

/* Prints what is new in the configuration. True: something is left that a running node will do. */
static bool take_news(struct watch *w)
{
	const struct config *c = w->n->config;
	size_t nr_done = w->nr_all - w->nr_pending, kept = 0;
	bool is_under_way = false;

	if (w->ca_is_pending && c->ca_state)
		return true;
	if (w->ca_is_pending)
		puts("The cluster has a new CA. Earlier join tokens are no longer valid.");
	w->ca_is_pending = false;
	for (size_t i = 0; i < w->nr_pending; i++) {
		const struct config_node *node = config_node_by_id(c, w->pending[i]);

		if (node && node->key_state) {
			w->pending[kept++] = node->id;
			is_under_way |= node->state == NODE_UP ||
					(w->is_own_work && node->id == w->n->id.id);
		} else if (node) {
			printf("%s has a new key (%zu of %zu)\n", node->name, ++nr_done, w->nr_all);
			w->progress_ms = monotonic_ms();
		}
	}
	w->nr_pending = kept;
	fflush(stdout);
	return is_under_way;
}

/* Others may help with these, so trying again makes sense. */
static bool may_pass(int err)
{
	return err != -ENOSPC && err != -EROFS && err != -EACCES && err != -EIO && err != -EDQUOT;
}

/* 0, or why the cluster no longer answers. */
static int wait_for_nodes(struct watch *w, uint64_t ordered_after)
{
	int r = 0;

	w->progress_ms = monotonic_ms();
	while (monotonic_ms() < w->progress_ms + STALL_MS && may_pass(w->own_err)) {
		usleep(PAUSE_US);
		r = cli_refresh(w->n, ASK_MS);
		if (r < 0 || w->n->config->version <= ordered_after)
			continue;
		if (!take_news(w))
			break;
		if (w->is_own_work && !w->n->config->ca_state)
			w->own_err = own_key_step(w->n);
	}
	return r;
}

static void explain_node(const struct watch *w, const struct config_node *node)
{
	if (w->is_own_work && node->id == w->n->id.id)
		print_error("cfs key: cannot replace the key in %s/tls: %s. Repeat this command "
			    "when that is solved\n",
			    w->n->state_dir, wire_error_text(w->own_err ?: -ETIMEDOUT));
	else if (node->state == NODE_UP)
		print_error("cfs key: %s still has its old key, and keeps trying: see the log of "
			    "cfsd there. If no voter has the CA's key, run cfs key replace --ca\n",
			    node->name);
	else
		print_error(
			"cfs key: %s is not up, so its old key stays valid until cfsd starts "
			"there. If it only mounts, run cfs key replace %s on it; if it is lost, "
			"remove it\n",
			node->name, node->name);
}

static void explain_rest(const struct watch *w)
{
	if (w->ca_is_pending) {
		print_error("cfs key: no voter has made the new CA yet: see the logs of cfsd on "
			    "the voters, which keep trying\n");
		return;
	}
	for (size_t i = 0; i < w->nr_pending && i < NAMED_MAX; i++) {
		const struct config_node *node = config_node_by_id(w->n->config, w->pending[i]);

		if (node)
			explain_node(w, node);
	}
	if (w->nr_pending > NAMED_MAX)
		print_error("cfs key: %zu more nodes have their old keys: see cfs key list\n",
			    w->nr_pending - NAMED_MAX);
}

static int replace(struct watch *w, const struct args *a)
{
	const uint64_t version = w->n->config->version;
	int r;

	w->is_own_work = is_pending(w, w->n->id.id) && !cfsd_runs_here(w->n);
	r = order_all(w, a);
	if (!r && a->no_wait && !w->is_own_work) {
		puts("The nodes replace the keys in the background: see cfs key list.");
		return 0;
	}
	if (!r)
		r = wait_for_nodes(w, version);
	if (r < 0)
		cli_explain("key", w->n, r);
	else
		explain_rest(w);
	return r < 0 || w->nr_pending;
}

int cmd_key_replace(int argc, char **argv)
{
	_cleanup_free_ char **names = NULL;
	struct args a = { 0 };
	const struct cli_option options[] = {
		{ "ca", 'c', NULL, 0, "Replace the CA, and with it the keys of all nodes",
		  .flag = &a.ca },
		{ "leaked", 'l', NULL, 0,
		  "Also refuse the checkpoints that the old keys have signed, and unused tokens",
		  .flag = &a.leaked },
		{ "no-wait", 'W', NULL, 0, "Return at once; the nodes go on in the background",
		  .flag = &a.no_wait },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };
	_cleanup_free_ uint32_t *pending = NULL;
	struct watch w = { .n = &n };

	cli_parse(argc, argv, options, parse,
		  "Gives nodes, or the cluster's CA, new keys while everything keeps running.\v"
		  "A node that is down gets its key when it returns. On a machine that only "
		  "mounts, run the command there.",
		  &a);
	names = a.names;
	if (cli_connect("key", &n, ASK_MS) < 0)
		return 1;
	if (n.config->level < CONFIG_KEYS_LEVEL) {
		print_error("cfs key: keys can be replaced only from cluster level %u on: run cfs "
			    "upgrade\n",
			    CONFIG_KEYS_LEVEL);
		return 1;
	}
	w.pending = pending = calloc(n.config->nr_nodes, sizeof(*pending));
	if (!pending)
		abort();
	return choose_nodes(&w, &a) ? replace(&w, &a) : 1;
}
