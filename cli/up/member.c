/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs up: this machine becomes a node, or is one already. */
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/mount_point.h"
#include "cli/up/steps.h"
#include "cluster/config/config_keys.h"
#include "cluster/local/cpid.h"
#include "common/bytes.h"
#include "common/escape.h"

#define STATE STATE_DIR_DEFAULT

enum { ASK_MS = 3000 };

/* ---- a machine that is no node yet ---- */

static bool exists(const char *path)
{
	return access(path, F_OK) == 0;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st, (void)type, (void)ftw;
	return remove(path);
}

static int remove_tree(const char *path)
{
	if (nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0 || errno == ENOENT)
		return 0;
	print_error("cfs up: cannot remove %s, which an interrupted run has left: %s\n", path,
		    strerror(errno));
	return 1;
}

/*
 * init and join write the file `node` last, so a directory without it is from an interrupted run,
 * unless cfsd has run there. A join keeps the node's key: the cluster may have spent the token on
 * that key already, and accepts the token again only with it.
 */
static int clear_remains(bool joins)
{
	/* ca.key goes last, because it tells an interrupted init from an interrupted join. */
	static const char *const remains[] = { STATE "/cluster", STATE "/config",
					       STATE "/tls/node.crt", STATE "/tls/ca.crt",
					       STATE "/tls/ca.key" };
	bool was_init = exists(STATE "/tls/ca.key");
	int status = 0;

	if (exists(STATE "/cfsd.lock") || exists(STATE "/fs")) {
		print_error("cfs up: " STATE
			    " holds a node's data, but its file `node` is missing: "
			    "restore that file or, to discard the data, empty the directory\n");
		return 1;
	}
	if (!joins && !was_init && exists(STATE "/tls/node.key")) {
		print_error("cfs up: this machine's last attempt to join a cluster failed or was "
			    "interrupted: join with cfs up TOKEN or, to create a new cluster "
			    "instead, empty " STATE "\n");
		return 1;
	}
	if (was_init)
		status = remove_tree(STATE "/tls/node.key");
	for (size_t i = 0; !status && i < ARRAY_LEN(remains); i++)
		status = remove_tree(remains[i]);
	return status;
}

static void print_node(const struct node_identity *id, const char *verb, bool is_witness)
{
	printf("%s %s cluster %s, at %s port %u%s.\n", id->name, verb, id->cluster_name,
	       HOSTS_TEXT(id), id->port, is_witness ? ", and is a witness" : "");
}

int up_become_member(const struct new_node *a, const struct join_token *token)
{
	struct node_identity id;
	int status;

	if (a->witness && !token) {
		print_error("cfs up: the first node cannot be a witness, because it stores the "
			    "files: give --witness with the TOKEN of a cluster\n");
		return EXIT_USAGE;
	}
	if (a->peer) {
		print_error("cfs up: --peer is for a node, and this machine is none yet: join with "
			    "cfs up TOKEN, and leave the option out\n");
		return EXIT_USAGE;
	}
	status = clear_remains(token != NULL);
	if (!status)
		status = token ? new_node_join(a, &id) : new_node_init(a, &id);
	if (!status)
		print_node(&id, token ? "has joined" : "is the first node of the new", a->witness);
	return status;
}

/* ---- a node ---- */

static int check_token(const struct cli_node *n, const struct join_token *token)
{
	uint8_t ca_sha256[32];

	if (!memcmp(n->config->ca, token->ca_sha256, sizeof(ca_sha256)) ||
	    config_key_is_former(n->config, 0, token->ca_sha256))
		return 0;
	if (tls_ca_fingerprint(STATE "/tls", ca_sha256) == 0 &&
	    !memcmp(ca_sha256, token->ca_sha256, sizeof(ca_sha256)))
		return 0;
	print_error("cfs up: the token is from another cluster than the one in which this machine "
		    "is node %s. %s, empty " STATE ", and repeat this command\n",
		    n->id.name,
		    n->config->nr_nodes > 1 ?
			    "To change clusters, unmount " MOUNT_POINT
			    ", stop cfsd, run cfs leave" :
			    "To discard that one-node cluster and its files, unmount " MOUNT_POINT
			    ", stop cfsd");
	return 1;
}

static int check_options(const struct node_identity *id, const struct new_node *a)
{
	const char *option = NULL;

	if (a->name && strcmp(a->name, id->name) != 0) {
		print_error(
			"cfs up: this machine is node %s already, and --name cannot change that: "
			"leave the option out, or run cfs node rename %s %s\n",
			id->name, id->name, a->name);
		return 1;
	}
	if (a->cluster && strcmp(a->cluster, id->cluster_name) != 0)
		option = "--cluster";
	else if (a->max_nodes && cpid_bits_for((uint32_t)a->max_nodes) != id->pid_bits)
		option = "--max-nodes";
	if (option)
		print_error("cfs up: this machine is node %s of cluster %s already, at %s port %u, "
			    "and %s cannot change that: leave the option out\n",
			    id->name, id->cluster_name, id->host, id->port, option);
	return option ? 1 : 0;
}

static int check_level(const struct config *c, unsigned level)
{
	if (!level || level == c->level)
		return 0;
	print_error("cfs up: cluster %s is at level %u already, and --level is for a new cluster: "
		    "leave the option out%s\n",
		    c->name, c->level,
		    level > c->level ? ", and raise the level with cfs upgrade" :
				       "; a level cannot be lowered");
	return 1;
}

/* The run that joined may have been interrupted before it made the node a witness. */
static int check_witness(const struct config_node *self)
{
	if (self->use == NODE_WITNESS)
		return 0;
	if (self->state == NODE_NEVERUP && !self->voter)
		return new_node_become_witness("up");
	print_error("cfs up: %s is a node already, and may have replicas: make it a witness with "
		    "cfs node set %s use=witness\n",
		    self->name, self->name);
	return 1;
}

/* A cluster that does not answer is no obstacle: it may be waiting for this node. */
static int check_cluster(struct cli_node *n, const struct new_node *a)
{
	int r = cli_ask_config(n, ASK_MS, &n->config, NULL), status;
	const struct config_node *self = config_node_by_id(n->config, n->id.id);

	if (r == -EKEYREVOKED || config_node_was_removed(n->config, n->id.id)) {
		cli_explain("up", n, -EKEYREVOKED);
		return 1;
	}
	status = check_level(n->config, a->level);
	if (!status && self && a->witness)
		status = check_witness(self);
	if (!status)
		status = up_change_address(n, r > 0, a);
	if (!status)
		print_node(&n->id, "is already a node of",
			   a->witness || (self && self->use == NODE_WITNESS));
	return status;
}

int up_check_member(const struct new_node *a, const struct join_token *token)
{
	_cleanup_node_ struct cli_node n = { 0 };
	int status;

	if (cli_node_load("up", &n) < 0)
		return 1;
	status = token ? check_token(&n, token) : 0;
	if (!status)
		status = check_options(&n.id, a);
	if (!status)
		status = check_cluster(&n, a);
	return status;
}
