/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What all event loops of a process share: the mode, and the bound on queue pairs. Thread-safe. */
#ifndef CFS_WIRE_RDMA_HOST_H
#define CFS_WIRE_RDMA_HOST_H

#include <stdbool.h>

#include "wire/rdma/flow.h"
#include "wire/rdma_mode.h"

enum {
	RDMA_BUFFER_SIZE = 64 << 10,
	RDMA_PINNED_SIZE = RDMA_BUFFERS * RDMA_BUFFER_SIZE, /* for each queue pair */
	RDMA_QUEUE_PAIRS_MAX = 128,
	RDMA_DEVICE_NAME_SIZE = 80,
};

struct rdma_host;

/* It has one reference. NULL: out of memory. */
struct rdma_host *rdma_host_new(enum rdma_mode mode);
/* These two accept NULL. */
struct rdma_host *rdma_host_ref(struct rdma_host *h);
void rdma_host_unref(struct rdma_host *h);
enum rdma_mode rdma_host_mode(const struct rdma_host *h);

/* Takes the place of one queue pair. False: all are taken. */
bool rdma_host_reserve(struct rdma_host *h);
void rdma_host_unreserve(struct rdma_host *h);

/*
 * Whether a process with this mode and our limits could make a queue pair now. RET_DEVICE gets the
 * port that it would use, such as "mlx5_0/1", or "".
 */
enum rdma_obstacle rdma_host_check(enum rdma_mode mode, char ret_device[RDMA_DEVICE_NAME_SIZE]);

#endif
