/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The configuration, for those who listen: who may come in, and from where one need not wait behind strangers. */
#ifndef CFS_CLUSTER_DOORS_H
#define CFS_CLUSTER_DOORS_H

struct config;
struct rpc;

/* RPC also dials the other addresses that a node has in the configuration in SLOT. doors_guard() includes this. */
void doors_find_hosts(struct rpc *rpc, const struct config **slot);
/* RPC talks only to the nodes of the configuration that SLOT holds at the time; to nobody without a slot or while it is empty.
   It takes the cluster's level from SLOT at each call of this function. */
void doors_guard(struct rpc *rpc, const struct config **slot);
/* The same for one that listens, whenever SLOT has changed. Those who are in and may not be any more have to go. */
void doors_set_config(struct rpc *rpc, const struct config **slot);

#endif
