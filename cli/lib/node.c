/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/node.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/config/node_name.h"
#include "cluster/identity/boot_needs.h"
#include "cluster/identity/own_address.h"
#include "common/escape.h"
#include "common/input.h"

static bool is_shown_in_proc(const char *verb)
{
	return !strcmp(verb, "status") || !strcmp(verb, "node") || !strcmp(verb, "fs");
}

/* Why FILE of the state directory cannot be used. */
static void explain(const char *verb, const char *dir, const char *file, int err)
{
	switch (err) {
	case -EPROTONOSUPPORT:
		print_error("cfs %s: %s/%s was written by a newer version of CFS: install that version\n", verb, dir, file);
		break;
	case -EBADMSG:
	case -EFBIG:
		print_error("cfs %s: %s/%s is damaged\n", verb, dir, file);
		break;
	case -EACCES:
		print_error("cfs %s: %s/%s can be read by root only: run the command as root%s\n", verb, dir, file,
			    is_shown_in_proc(verb) ? ". Other users can see the cluster's state in /cluster/proc, see cfs-proc(5)" : "");
		break;
	case -EKEYREJECTED:
		print_error("cfs %s: the key or a certificate in %s/%s is damaged, or they do not belong together\n", verb, dir, file);
		break;
	default:
		print_error("cfs %s: %s/%s: %s\n", verb, dir, file, strerror(-err));
	}
}

int cli_check_disks(const char *verb)
{
	struct missing_disk disk;

	if (!boot_lacks_disk(state_dir_choose(NULL), &disk))
		return 0;
	print_error("cfs %s: %s, so CFS waits: mount that disk or, if it is lost, remove that entry and join the cluster with a token\n", verb,
		    disk.text);
	return -ENODEV;
}

bool cli_node_tell_wait(const char *verb, const struct cli_node *n)
{
	struct node_address to;

	if (!own_address_is_missing(&n->id))
		return false;
	print_error("cfs %s: node %s waits for its address %s, which this machine does not have: see ip address. ", verb, n->id.name, n->id.host);
	if (n->config->level < CONFIG_NODE_CHANGE_LEVEL)
		print_error("cfs up --address can change it only after cfs upgrade, which needs the node at its old address\n");
	else
		print_error("If the address has changed, run cfs up --address %s\n",
			    own_address_find_successor(n->config, &n->id, &to) < 0 ? "NEW" : HOSTS_TEXT(&to));
	return true;
}

bool cli_node_tell_move(const char *verb, const struct node_identity *id, const struct config *c)
{
	const struct node_address own = own_address_of(id);
	const struct config_node *holder = node_address_holder(c, &own);
	const char *fault = node_address_fault(c, &own);

	if (!own_address_is_unrecorded(c, id))
		return false;
	print_error("cfs %s: node %s waits until the cluster has recorded its new address %s: ", verb, id->name, HOSTS_TEXT(id));
	if (fault)
		print_error("%s, so choose another with cfs up --address\n", fault);
	else if (holder)
		print_error("that is still the address of %s. Run cfs up --address on that node too, or choose another here\n", holder->name);
	else
		print_error("that needs cfsd here, and a quorum. Start the other nodes; if their addresses have changed too, "
			    "run cfs up --address NEW --peer %s on each\n", id->host);
	return true;
}

int cli_node_load(const char *verb, struct cli_node *ret_node)
{
	struct cli_node *n = ret_node;
	char dir[4096];
	int r;

	memset(n, 0, sizeof(*n));
	n->state_dir = state_dir_choose(NULL);
	r = node_identity_load(n->state_dir, &n->id);
	if (r == -ENOENT && cli_check_disks(verb) < 0)
		return -ENODEV;
	if (r == -ENOENT)
		print_error("cfs %s: this machine is not a node (there is no %s/node): run cfs up first, or cfs init or cfs join\n", verb,
			n->state_dir);
	else if (r)
		explain(verb, n->state_dir, "node", r);
	if (r)
		return r;
	snprintf(dir, sizeof(dir), "%s/tls", n->state_dir);
	r = tls_identity_load(dir, &n->tls);
	if (r) {
		explain(verb, n->state_dir, "tls", r);
		return r;
	}
	r = config_file_load(n->state_dir, &n->config);
	if (r) {
		explain(verb, n->state_dir, "config", r);
		cli_node_release(n);
		return r;
	}
	n->self = (struct rpc_self){
		.cluster_id = n->id.cluster_id,
		.node_id = n->id.id,
		.role = RPC_ROLE_CLIENT,
		.node_name = n->id.name,
		.level = n->config->level,
	};
	return 0;
}

void cli_node_release(struct cli_node *node)
{
	tls_identity_free(node->tls);
	node->tls = NULL;
	config_set(&node->config, NULL);
}

const struct config_node *cli_node_find(const char *verb, const struct cli_node *node, const char *name)
{
	const struct config_node *n = config_node_called(node->config, name);
	char why[NODE_NAME_WHY_MAX];

	if (!n)
		print_error("cfs %s: %s\n", verb, node_name_explain(node->config, input_of(name), why));
	return n;
}
