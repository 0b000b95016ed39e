/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The part of cluster addresses that runs in cfsd. It runs cfs-vipd while this node is a member of
 * an address, and answers the questions about services that come to the files port. Loop thread
 * only.
 */
#ifndef CFS_VIP_LAUNCHER_H
#define CFS_VIP_LAUNCHER_H

#include <uv.h>

#include "cluster/config/config.h"
#include "wire/rpc/rpc.h"

struct launcher;

/* 0 or -errno. */
int launcher_new(uv_loop_t *loop, struct rpc *rpc, uint32_t node, struct launcher **ret_launcher);
/* There is a newer configuration. */
void launcher_follow(struct launcher *l, const struct config *c);
/* Lets cfs-vipd hand its addresses over and end. Calls DONE then, perhaps before return. */
void launcher_stop(struct launcher *l, void (*done)(void *ctx), void *ctx);
/* After launcher_stop(), and before the rpc goes. */
void launcher_free(struct launcher *l);

#endif
