/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs up: a node gets another address, or is told where another node is. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/lookup.h"
#include "cli/up/steps.h"
#include "cluster/config/address.h"
#include "cluster/identity/own_address.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"

enum { WAIT_MS = 15000, ASK_MS = 3000, PAUSE_US = 100000 };

static int check_level(const struct config *c)
{
	if (c->level >= CONFIG_NODE_CHANGE_LEVEL)
		return 0;
	print_error("cfs up: cluster %s is at level %u, and a node's address can change only from "
		    "level %u on: run cfs upgrade while all nodes have their old addresses\n",
		    c->name, c->level, CONFIG_NODE_CHANGE_LEVEL);
	return -EOPNOTSUPP;
}

/* A node that has lost its address may have swapped with the holder. The leader decides that. */
static int check_holder(const struct cli_node *n, bool has_quorum, const struct node_address *to)
{
	const struct config_node *holder = node_address_holder(n->config, to);

	if (!holder ||
	    (own_address_is_missing(&n->id) && !(has_quorum && node_is_up(n->config, holder->id))))
		return 0;
	print_error("cfs up: %s port %u is the address of node %s: choose another --address\n",
		    HOSTS_TEXT(holder), holder->port, holder->name);
	return -EADDRINUSE;
}

static int check_address(const struct cli_node *n, bool has_quorum, const struct node_address *to)
{
	const char *fault = node_address_fault(n->config, to);
	const struct host_list old = host_list_of(n->id.host, n->id.other_hosts);
	const struct host_list new = host_list_of(to->host, to->other_hosts);
	bool overlaps = abs(to->port - n->id.port) < NODE_PORTS;
	struct node_identity id = n->id;

	if (fault) {
		print_error("cfs up: node %s cannot have the address %s port %u: %s; choose "
			    "another --address\n",
			    id.name, HOSTS_TEXT(to), to->port, fault);
		return -EADDRNOTAVAIL;
	}
	own_address_set(&id, to);
	if (cli_address_check_reachable("up", &id, true) < 0 || check_holder(n, has_quorum, to) < 0)
		return -EADDRNOTAVAIL;
	/* This node's own cfsd still has those ports. */
	for (size_t i = 0; i < new.nr; i++)
		if (!(overlaps && host_list_has(&old, new.v[i])) &&
		    cli_host_check("up", new.v[i], to->port) < 0)
			return -EADDRNOTAVAIL;
	return 0;
}

static int check_peer(const struct node_address *peer, const struct node_address *own)
{
	const char *fault = peer->port == own->port && !strcmp(peer->host, own->host) ?
				    "it is this node's own address" :
				    address_fault(peer->host, peer->port, true);

	if (fault)
		print_error("cfs up: %s cannot be the --peer: %s; give the address of another "
			    "node\n",
			    peer->host, fault);
	return fault ? -EINVAL : 0;
}

/* TO and PEER may be NULL. */
static int store(struct cli_node *n, const struct node_address *to, const struct node_address *peer)
{
	_cleanup_close_ int lock = up_stop_service();
	int r;

	if (lock < 0)
		return lock;
	/* cfsd may have written the file while it stopped. */
	r = node_identity_load(n->state_dir, &n->id);
	if (!r && to)
		r = own_address_change(n->state_dir, n->config, &n->id, to);
	if (!r && peer)
		r = own_peer_store(n->state_dir, peer);
	if (r == -EEXIST)
		print_error("cfs up: node %s is running on another machine, at %s, so this one is "
			    "a copy: to make it a new node, empty %s and run cfs up TOKEN\n",
			    n->id.name, n->id.host, n->state_dir);
	else if (r < 0)
		print_error("cfs up: cannot write to %s (%s): correct that, " UP_AGAIN "\n",
			    n->state_dir, strerror(-r));
	return r;
}

int up_change_address(struct cli_node *n, bool has_quorum, const struct new_node *a)
{
	const struct node_address from = own_address_of(&n->id);
	struct node_address to = from, peer = from;
	bool moves;

	if ((a->address && cli_resolve_addresses("up", "--address", a->address, &to) < 0) ||
	    (a->peer && cli_resolve_addresses("up", "--peer", a->peer, &peer) < 0))
		return EXIT_USAGE;
	moves = !node_address_equal(&from, &to);
	if (!moves && !a->peer)
		return 0;
	if (check_level(n->config) < 0 || (moves && check_address(n, has_quorum, &to) < 0) ||
	    (a->peer && check_peer(&peer, &to) < 0) ||
	    store(n, moves ? &to : NULL, a->peer ? &peer : NULL) < 0)
		return 1;
	if (moves)
		printf("%s changes its address from %s port %u.\n", n->id.name, HOSTS_TEXT(&from),
		       from.port);
	return 0;
}

int up_wait_for_address(void)
{
	_cleanup_node_ struct cli_node n = { 0 };
	uint64_t start_ms = monotonic_ms();

	if (cli_node_load("up", &n) < 0 || cli_node_tell_wait("up", &n))
		return 1;
	while (own_address_is_unrecorded(n.config, &n.id) && monotonic_ms() - start_ms < WAIT_MS) {
		usleep(PAUSE_US);
		cli_refresh(&n, ASK_MS);
	}
	return cli_node_tell_move("up", &n.id, n.config);
}
