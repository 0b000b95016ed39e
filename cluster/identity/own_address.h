/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The addresses of this machine, and which of them the node should have. Blocking. */
#ifndef CFS_CLUSTER_OWN_ADDRESS_H
#define CFS_CLUSTER_OWN_ADDRESS_H

#include "cluster/config/config_node.h"
#include "cluster/identity/state_dir.h"
#include "common/ip.h"

struct node_address own_address_of(const struct node_identity *id);
void own_address_set(struct node_identity *id, const struct node_address *a);
/* The node's addresses have changed, and C still has the old ones. Pure. */
bool own_address_is_unrecorded(const struct config *c, const struct node_identity *id);
/* The same, and the node listens at none of those. Pure. */
bool own_address_has_moved(const struct config *c, const struct node_identity *id);
/* This machine has none of the node's addresses. */
bool own_address_is_missing(const struct node_identity *id);
/* It lacks at least one. */
bool own_address_is_incomplete(const struct node_identity *id);
/* The address from which this machine reaches HOST. 0 or -errno. */
int own_address_toward(const char *host, char ret_host[CONFIG_ADDRESS_MAX]);

/*
 * Which of the addresses in LOCAL, with their prefixes, replaces that of ID: the only one in its
 * network or, if there is none and the node has no other address, in a network of other nodes.
 * NULL: none, or several. Pure.
 */
const struct ip *own_address_choose(const struct config *c, const struct node_identity *id,
				    const struct ip *local, size_t nr_local);
/*
 * The node's addresses, with such a successor among this machine's for each that is missing.
 * 0, or -errno if none is replaced.
 */
int own_address_find_successor(const struct config *c, const struct node_identity *id,
			       struct node_address *ret_address);

/*
 * Gives the node a new address in its file `node`; the caller holds cfsd.lock. cfsd then has the
 * cluster record it. -EOPNOTSUPP: the level is too low. -EEXIST: this machine is a copy of a node
 * that runs at the old address. ID changes only on success.
 */
int own_address_change(const char *state_dir, const struct config *c, struct node_identity *id,
		       const struct node_address *to);

/*
 * The file `peer` holds "HOST PORT": where another node is to be found, until this node is in
 * contact with a quorum again. These return 0 or -errno.
 */
int own_peer_store(const char *state_dir, const struct node_address *peer);
int own_peer_load(const char *state_dir, struct node_address *ret_peer);
int own_peer_remove(const char *state_dir);

#endif
