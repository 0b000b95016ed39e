/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who the command speaks for, and to: the node it runs on, as its state directory says. */
#ifndef CFS_CLI_NODE_H
#define CFS_CLI_NODE_H

#include <stdint.h>

#include "cluster/config/config.h"
#include "cluster/identity/state_dir.h"
#include "wire/rpc/rpc.h"
#include "wire/tls/tls.h"

struct cli_node {
	const char *state_dir;
	struct node_identity id;
	const struct config *config;
	struct tls_identity *tls;
	struct rpc_self self; /* role client */
	struct cli_pool *pool; /* cli/lib/reach.h; NULL: each round makes its own connections */
};

/* Loads it; prints why not on stderr ("cfs VERB: ..."). 0 or -errno. */
int cli_node_load(const char *verb, struct cli_node *ret_node);
void cli_node_release(struct cli_node *node);
/* For a node that starts zeroed. It may have failed to load. */
#define _cleanup_node_ __attribute__((cleanup(cli_node_release)))
/* By name or number; NULL after saying so on stderr. */
const struct config_node *cli_node_find(const char *verb, const struct cli_node *node, const char *name);
/* 0; or -ENODEV, with the reason on stderr, if a disk of the state directory is not mounted. */
int cli_check_disks(const char *verb);
/* Says on stderr that the machine lacks the node's address, if that is so. */
bool cli_node_tell_wait(const char *verb, const struct cli_node *n);
/* The same if the address has changed, and C does not have the new one. */
bool cli_node_tell_move(const char *verb, const struct node_identity *id, const struct config *c);

#endif
