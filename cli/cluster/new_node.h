/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes this machine a node. Shared by cfs init, cfs join and cfs up. */
#ifndef CFS_CLI_NEW_NODE_H
#define CFS_CLI_NEW_NODE_H

#include <argp.h>
#include <stdbool.h>

#include "cluster/identity/state_dir.h"
#include "cluster/identity/token.h"

enum { NEW_NODE_TOKEN_TTL_S = 3600 };

#define NEW_NODE_LEVEL_HELP \
	"Start at an older level, with fewer features, so that older versions can join: 7 for " \
	"0.1.0, 8 for 0.2.0, 9 for 0.3.0 [the newest]"

/* The command line. A string that was not given is NULL, and a number 0. */
struct new_node {
	const char *verb; /* for messages */
	const char *name, *address;
	/* A new cluster: */
	const char *cluster;
	unsigned long max_nodes;
	unsigned level;
	/* An existing cluster: */
	const char *where; /* HOST[:PORT] of the node to ask first */
	const char *token;
	bool witness, no_check;
	/* A node: */
	const char *peer; /* HOST[:PORT] of another node */
};

/* The argp parser for --max-nodes and --level. It refuses arguments. */
error_t new_node_parse(int key, char *arg, struct argp_state *state);

/* These three return the command's exit status, and explain a failure on standard error. */
int new_node_init(const struct new_node *a, struct node_identity *ret_id);
int new_node_join(const struct new_node *a, struct node_identity *ret_id);
/* For a node whose cfsd has never run, and which therefore has no replicas. */
int new_node_become_witness(const char *verb);

#endif
