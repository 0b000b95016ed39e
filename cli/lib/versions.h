/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The version of each node, for cfs status and cfs upgrade. */
#ifndef CFS_CLI_VERSIONS_H
#define CFS_CLI_VERSIONS_H

#include "cli/lib/node.h"
#include "cluster/local/old_programs.h"
#include "common/encoding/json.h"
#include "procfs-cluster/combine/summary.h"

struct node_version {
	unsigned level; /* the highest that its cfsd supports; 0: it gave no answer */
	unsigned cluster_level; /* as far as it knows */
	char version[32];
	int err; /* why it gave no answer */
};

struct versions {
	const struct config *config; /* borrowed */
	struct node_version *nodes; /* in the order of config->nodes */
	struct old_program *programs; /* a client can be listed by several nodes */
	size_t nr_programs;
};

/* Asks the nodes of C. ANSWERS: NULL, or as from cli_reach(). With a SUMMARY it asks only the nodes
 * that have no row there, and only a few that are down. 0 or -errno; release it either way.
 */
int versions_ask(const struct cli_node *n, const struct config *c, const bool *answers,
		 const struct summary *summary, struct versions *ret_v);
/* The same with more patience, and the nodes also list their programs below level WANTED. */
int versions_ask_programs(const struct cli_node *n, const struct config *c, unsigned wanted,
			  struct versions *ret_v);
void versions_release(struct versions *v);

/* True if the nodes that answered run different versions, or the cluster refuses one as too old. */
bool versions_differ(const struct versions *v);
/* Prints the level and the versions, and a warning if they differ, with at most MAX_NAMES in a
 * list. */
void versions_print(const struct versions *v, size_t max_names);
/* Adds its fields to the object ALL, and to each element of its array "nodes". */
void versions_add_json(const struct versions *v, json_t *all);

#endif
