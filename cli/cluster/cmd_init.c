/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs init: the first node of a new cluster. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cluster/new_node.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/mount_point.h"
#include "cli/lib/node.h"
#include "cli/lib/quantity.h"
#include "cli/lib/spread_mode.h"
#include "cluster/config/address.h"
#include "cluster/local/cpid.h"
#include "cluster/local/pid_max.h"
#include "common/escape.h"
#include "wire/level_version.h"

error_t new_node_parse(int key, char *arg, struct argp_state *state)
{
	struct new_node *a = state->input;

	switch (key) {
	case 'm':
		a->max_nodes = quantity_number(state, "--max-nodes", arg, 1, CONFIG_NODES_MAX);
		return 0;
	case 'l':
		a->level = (unsigned)quantity_number(state, "--level", arg, LEVEL_FIRST, LEVEL_NEWEST);
		return 0;
	case ARGP_KEY_ARG:
		argp_error(state, "Too many arguments");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

static const char *reason(int r)
{
	switch (r) {
	case -EEXIST:
		return "the directory already holds a node's state, or remains of it; to discard that state, delete the directory";
	case -EPROTONOSUPPORT:
		return "the directory was written by a newer version of CFS; to discard that state, delete the directory";
	default:
		return strerror(-r);
	}
}

/* Refused now, the number can still be chosen otherwise. */
static int choose_pid_bits(const struct new_node *a, struct node_identity *id)
{
	uint32_t max_nodes = (uint32_t)a->max_nodes;
	char why[PID_MAX_WHY_LEN];

	id->pid_bits = (uint8_t)cpid_bits_for(max_nodes);
	if (pid_max_all_fit("/proc", id->pid_bits, why))
		return 0;
	print_error("cfs %s: --max-nodes %u: %s\n", a->verb, max_nodes, why);
	return -ERANGE;
}

int new_node_init(const struct new_node *a, struct node_identity *ret_id)
{
	const char *cluster = a->cluster ? a->cluster : "cfs";
	struct node_identity id;
	int r;

	if (cli_check_disks(a->verb) < 0)
		return 1;
	if (cli_identity(a->verb, a->name, a->address, &id) < 0 || !spread_mode_default(a->verb, &id.spread))
		return EXIT_USAGE;
	if (!config_node_name_is_good(cluster)) {
		print_error("cfs %s: %s cannot be the name of a cluster: choose a --cluster in UTF-8 that "
			    "is not a number, home or none, and has no spaces, commas or slashes\n", a->verb,
			cluster);
		return EXIT_USAGE;
	}
	strcpy(id.cluster_name, cluster);
	id.id = 1;
	id.level = a->level ?: LEVEL_NEWEST;
	if (*id.other_hosts && id.level < CONFIG_OTHER_HOSTS_LEVEL) {
		print_error("cfs %s: a node can have several addresses only from level %u on: give one --address, or leave --level out\n",
			    a->verb, CONFIG_OTHER_HOSTS_LEVEL);
		return EXIT_USAGE;
	}
	r = state_dir_is_free(state_dir_choose(NULL));
	if (!r && (cli_address_check_reachable(a->verb, &id, true) < 0 || cli_address_check(a->verb, &id) < 0 ||
		   choose_pid_bits(a, &id) < 0))
		return 1;
	if (!r)
		r = state_dir_init(state_dir_choose(NULL), &id);
	if (r < 0) {
		print_error("cfs %s: %s: %s\n", a->verb, state_dir_choose(NULL), reason(r));
		return 1;
	}
	cli_mount_point_protect(a->verb);
	if (address_is_local(id.host))
		print_error("cfs %s: %s is a loopback address: no other machine will be able to join or mount\n", a->verb, id.host);
	if (a->max_nodes)
		printf("The cluster can have up to %d nodes; cfsd keeps kernel.pid_max at %u or "
		       "less on each node.\n", INT32_MAX >> id.pid_bits, 1u << id.pid_bits);
	if (id.level < LEVEL_NEWEST)
		printf("The cluster starts at level %u, so version %s can join it. Newer features are off until you run cfs upgrade.\n",
		       id.level, level_version(id.level));
	*ret_id = id;
	return 0;
}

int cmd_init(int argc, char **argv)
{
	struct new_node a = { .verb = "init" };
	const struct cli_option options[] = {
		{ "name", 'n', "NAME", 0, "The node's name [the host name]", .text = &a.name },
		{ "cluster", 'c', "NAME", 0, "The cluster's name [cfs]", .text = &a.cluster },
		{ "address", 'a', "HOST[:PORT],...", 0, "Address at which other nodes reach this node; or up to three, in order of preference [its first address, port 7480]", .text = &a.address },
		{ "max-nodes", 'm', "N", 0, "How many nodes may ever join; a larger N leaves fewer pids per node [511]", 0 },
		{ "level", 'l', "N", 0, NEW_NODE_LEVEL_HELP, 0 },
		{ 0 },
	};
	struct node_identity id;
	int status;

	cli_parse(argc, argv, options, new_node_parse, "Makes this machine the first node of a new cluster.", &a);
	status = new_node_init(&a, &id);
	if (status)
		return status;
	printf("%s is the first node of cluster %s, at %s port %u. Now start cfsd.\n", id.name, id.cluster_name, id.host, id.port);
	return 0;
}
