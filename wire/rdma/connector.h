/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connects a queue pair on a thread of its own. On RoCE the kernel resolves the peer's hardware
 * address inside that call, and waits a second for a peer that does not answer.
 */
#ifndef CFS_WIRE_RDMA_CONNECTOR_H
#define CFS_WIRE_RDMA_CONNECTOR_H

#include <uv.h>

#include "wire/rdma/queue_pair.h"

/* Runs on the loop. STATUS is 0 or -errno. */
typedef void (*rdma_connected)(void *ctx, int status);

/* 0: DONE is called later, and until then nothing else may use or free Q. Or -errno. */
int rdma_connect_start(uv_loop_t *loop, struct rdma_queue_pair *q,
		       const struct wire_rdma_address *peer, rdma_connected done, void *ctx);

#endif
