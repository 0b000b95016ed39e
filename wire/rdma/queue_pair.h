/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A reliable queue pair with its own device context, completion queue and pinned buffers. The peer
 * can only send to it: no memory is open to remote reads or writes. One thread uses it.
 */
#ifndef CFS_WIRE_RDMA_QUEUE_PAIR_H
#define CFS_WIRE_RDMA_QUEUE_PAIR_H

#include "wire/rdma/host.h"
#include "wire/rdma/port.h"

struct rdma_completion {
	unsigned buffer;
	uint32_t len;
};

struct rdma_queue_pair;

/* A table, so that a build without libibverbs needs no substitutes. */
struct rdma_queue_pair_ops {
	struct rdma_verbs verbs; /* their context is the queue pair */
	/* 0 or -errno. */
	int (*connect)(struct rdma_queue_pair *q, const struct wire_rdma_address *peer);
	/* Takes the events of `fd`, and asks for the next. Poll afterwards. 0 or -errno. */
	int (*arm)(struct rdma_queue_pair *q);
	/* Returns the number of completions, or -EIO if a work request has failed. */
	int (*poll)(struct rdma_queue_pair *q, struct rdma_completion ret[RDMA_BUFFERS]);
	void (*free)(struct rdma_queue_pair *q);
};

struct rdma_queue_pair {
	const struct rdma_queue_pair_ops *ops;
	struct wire_rdma_address address;
	uint8_t *memory; /* RDMA_BUFFERS buffers of RDMA_BUFFER_SIZE */
	int fd; /* readable when there are completions */
};

/* LOCAL and PEER choose the port, as in rdma_port_open(). */
enum rdma_obstacle rdma_queue_pair_new(struct rdma_host *host, const struct sockaddr_storage *local,
				       const struct wire_rdma_address *peer,
				       struct rdma_queue_pair **ret_q);

#endif
