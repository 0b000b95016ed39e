/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs join: this machine becomes a node of a cluster. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/cluster/connect_back.h"
#include "cli/cluster/join_retry.h"
#include "cli/cluster/new_node.h"
#include "cli/cluster/token_input.h"
#include "cli/lib/mount_point.h"
#include "cluster/config/address.h"
#include "cluster/local/pid_max.h"
#include "cluster/identity/own_address.h"
#include "cluster/identity/token.h"
#include "common/escape.h"
#include "wire/errors.h"

enum { JOIN_MS = 15000, WITNESS_TRIES = 3, WITNESS_PAUSE_US = 300000 };
enum { OPT_NO_CHECK = 0x101 };

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct new_node *a = state->input;

	switch (key) {
	case ARGP_KEY_ARG:
		if (state->arg_num > 1)
			usage_error(state, "unexpected argument %s, or the token is incomplete", arg);
		*(state->arg_num ? &a->token : &a->where) = arg;
		return 0;
	case ARGP_KEY_END:
		if (!a->token)
			argp_error(state, "HOST and TOKEN are needed: the address of a cluster node, and the output of cfs token on that node");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* Before anybody is asked: 0, or -1 and it was said why not. */
static int check_here(const struct new_node *a, const char *dir)
{
	int r = state_dir_is_free(dir);

	if (cli_check_disks(a->verb) < 0)
		return -1;
	if (r == -EPROTONOSUPPORT)
		print_error("cfs %s: %s was written by a newer version of CFS; to discard that state, delete the directory\n", a->verb, dir);
	else if (r < 0)
		print_error("cfs %s: %s already holds a node's state, or remains of it; to discard that state, delete the directory\n", a->verb, dir);
	return r < 0 ? -1 : 0;
}

static bool is_of_local_cluster(const struct join_token *t)
{
	for (size_t i = 0; i < t->nr_addresses; i++)
		if (address_is_local(t->address[i].host))
			return true;
	return false;
}

/* The machine's first address may be on another network than the cluster. */
static void prefer_cluster_network(const struct join_token *t, struct node_identity *id)
{
	char host[CONFIG_ADDRESS_MAX];

	for (size_t i = 0; i < t->nr_addresses; i++) {
		if (own_address_toward(t->address[i].host, host) == 0 && !address_fault(host, id->port, false)) {
			memcpy(id->host, host, sizeof(host));
			return;
		}
	}
}

/* Whether this node will be of use at its address: 0, or -errno and it was said why not. */
static int check_address(const struct new_node *a, const struct join_token *t, const struct node_identity *id)
{
	int r = cli_address_check_reachable(a->verb, id, is_of_local_cluster(t));

	if (!r)
		r = cli_address_check(a->verb, id);
	return r < 0 || a->no_check ? r : connect_back_check(a->verb, t, id);
}

/* For messages: the node that the user has named, or else the first in the token. */
static void name_cluster(const struct new_node *a, const struct join_token *t, char *ret_name, size_t size)
{
	if (a->where)
		snprintf(ret_name, size, "%s", a->where);
	else
		snprintf(ret_name, size, "the cluster at %s port %u", t->address[0].host, t->address[0].port);
}

/* What happened, to which object. */
static void explain(int r, const struct new_node *a, const char *where, const struct node_identity *id)
{
	switch (r) {
	case -EKEYREJECTED:
		print_error("cfs %s: %s does not accept this token: it is wrong, or another "
			    "cluster's, or older than the cluster's CA; create a new token with cfs token\n", a->verb, where);
		break;
	case -EKEYEXPIRED:
		print_error("cfs %s: this token is no longer valid: it was used before, was revoked, has "
				"expired, or a node has left or was removed since, or a leaked key was replaced. Create a new "
				"token with cfs token\n", a->verb);
		break;
	case -EAGAIN:
		print_error("cfs %s: %s is still busy with other machines: repeat this command\n", a->verb, where);
		break;
	case -ENOTUNIQ:
		print_error("cfs %s: the cluster has a node %s already, in this or another letter case: choose another --name, "
			    "or take the old node out with cfs node remove\n", a->verb, id->name);
		break;
	case -EADDRINUSE:
		print_error("cfs %s: %s port %u is the address of another node of the cluster, or of a service or job: "
			    "choose another --address or, if that node is gone, remove it with cfs "
			    "node remove\n", a->verb,
			id->host, id->port);
		break;
	case -EADDRNOTAVAIL:
		print_error("cfs %s: the cluster's nodes could never connect to %s: choose another --address\n", a->verb, id->host);
		break;
	case -EPROTONOSUPPORT:
		print_error("cfs %s: %s runs another version of CFS than this machine, whose version " PACKAGE_VERSION " supports cluster "
			    "levels %u to %u: install the version that cfs status shows there\n", a->verb, where, LEVEL_FIRST, LEVEL_NEWEST);
		break;
	case -EPROTO:
	case -EBADMSG:
	case -ECONNRESET:
		print_error("cfs %s: the service at %s is not cfsd, or has just stopped: check the address and port\n", a->verb, where);
		break;
	case -EHOSTUNREACH:
		print_error("cfs %s: %s cannot be reached, or its cluster has no quorum now\n", a->verb, where);
		break;
	case -ECONNREFUSED:
	case -ETIMEDOUT:
	case -ENETUNREACH:
		print_error("cfs %s: %s cannot be reached: %s\n", a->verb, where, strerror(-r));
		break;
	case -EOVERFLOW:
		print_error("cfs %s: the cluster has used all its node ids, and ids of "
				"removed nodes are not reused: more nodes need a new cluster, see "
				"--max-nodes in cfs-up(1)\n", a->verb);
		break;
	case -ENOSPC:
	case -EACCES:
	case -EROFS:
	case -ENOENT:
		print_error("cfs %s: %s: %s\n", a->verb, state_dir_choose(NULL), strerror(-r));
		break;
	default:
		print_error("cfs %s: %s: %s\n", a->verb, where, wire_error_text(r));
	}
}

/* The node is not up yet, so it has not been given a copy. */
int new_node_become_witness(const char *verb)
{
	_cleanup_node_ struct cli_node n = { 0 };
	int r = cli_node_load(verb, &n);

	if (r < 0)
		return 1;
	/* Those who have not heard of the new node yet refuse it. */
	for (int i = 0; i < WITNESS_TRIES; i++) {
		r = cli_order(&n, CMD_node_set_use, &(struct cmd_node_set_use){ n.id.id, NODE_WITNESS });
		if (r >= 0)
			break;
		usleep(WITNESS_PAUSE_US);
	}
	if (r < 0)
		print_error("cfs %s: %s has joined, but is not a witness yet (%s): run cfs node set %s use=witness before you start cfsd\n", verb, n.id.name,
			wire_error_text(r), n.id.name);
	return r < 0;
}

int new_node_join(const struct new_node *a, struct node_identity *ret_id)
{
	char host[256], text[TOKEN_INPUT_MAX];
	struct node_identity id;
	struct join_token token;
	struct join_retry retry;
	uint16_t port = 0;
	int r;

	if (cli_identity(a->verb, a->name, a->address, &id) < 0)
		return EXIT_USAGE;
	if (a->where && cli_split_address(a->where, host, sizeof(host), &port) < 0) {
		print_error("cfs %s: %s is not HOST or HOST:PORT\n", a->verb, a->where);
		return EXIT_USAGE;
	}
	if (token_input_get(a->verb, a->token, text, &token) < 0 || check_here(a, state_dir_choose(NULL)) < 0)
		return 1;
	if (!a->address)
		prefer_cluster_network(&token, &id);
	if (check_address(a, &token, &id) < 0)
		return 1;
	join_retry_init(&retry, a->verb, token.uses);
	do
		r = state_dir_join(state_dir_choose(NULL), a->where ? host : "", port, text, &id, JOIN_MS);
	while (join_retry_wait(&retry, r));
	if (r < 0) {
		name_cluster(a, &token, host, sizeof(host));
		explain(r, a, host, &id);
		if (r == -ECONNREFUSED && is_of_local_cluster(&token))
			print_error("cfs %s: the cluster was made on a loopback address, so only its own machine can join\n", a->verb);
		return 1;
	}
	if (*id.other_hosts && id.level < CONFIG_OTHER_HOSTS_LEVEL)
		print_error("cfs %s: the cluster is at level %u, so it uses only %s until you run cfs upgrade\n", a->verb, id.level, id.host);
	cli_mount_point_protect(a->verb);
	if (a->witness && new_node_become_witness(a->verb))
		return 1;
	*ret_id = id;
	return 0;
}

int cmd_join(int argc, char **argv)
{
	struct new_node a = { .verb = "join" };
	const struct cli_option options[] = {
		{ "name", 'n', "NAME", 0, "The node's name [the host name]", .text = &a.name },
		{ "address", 'a', "HOST[:PORT],...", 0, "Address at which other nodes reach this node; or up to three, in order of preference [the one that reaches the cluster, port 7480]", .text = &a.address },
		{ "witness", 'w', NULL, 0, "Join as a witness, which votes but stores no files", .flag = &a.witness },
		{ "no-check", OPT_NO_CHECK, NULL, 0, "Join even if other nodes cannot connect to this node", .flag = &a.no_check },
		{ 0 },
	};
	struct node_identity id;
	char why[PID_MAX_WHY_LEN], merged[TOKEN_INPUT_MAX];
	int status;

	cli_parse(token_input_merge(argc, argv, merged), argv, options, parse,
		  "Makes this machine a node of the cluster that HOST belongs to.\v"
		  "TOKEN is the output of cfs token on a node of the cluster. "
		  "If TOKEN is -, it is read from standard input.",
		  &a);
	status = new_node_join(&a, &id);
	if (status)
		return status;
	printf("%s is node %u of cluster %s%s. Now start cfsd%s.\n", id.name, id.id, id.cluster_name, a.witness ? ", a witness" : "",
	       a.no_check ? ", unless this machine only mounts" : "");
	if (!pid_max_all_fit("/proc", id.pid_bits, why))
		print_error("cfs join: cfsd will not start yet: %s\n", why);
	return 0;
}
