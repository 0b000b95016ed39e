/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells the voters that this node's cfsd has exited, so that they need not wait for its leases and
 * for an election timeout. It repeats the notice, and answers the voters' questions, until those
 * times are over anyway or another cfsd runs.
 */
#ifndef CFS_CLUSTER_EXIT_NOTICE_H
#define CFS_CLUSTER_EXIT_NOTICE_H

#include <stdbool.h>

#include "cluster/config/config.h"
#include "wire/rpc/rpc.h"

/* True only if no cfsd runs on this node at this moment. In doubt it must say false. */
typedef bool (*exit_notice_check)(void *ctx);

/* Runs LOOP, which must have nothing else to do, until the work is done. 0 or -errno. */
int exit_notice_run(uv_loop_t *loop, const struct rpc_self *self, struct tls_identity *tls,
		    const struct config *config, exit_notice_check is_gone, void *ctx);

#endif
