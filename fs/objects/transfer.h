/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Sends one request about an object to one node, and notices when that node falls silent.
 *
 * Large objects go through threads that have their own connections, so that the caller's event loop
 * neither encrypts, hashes nor copies them. Each node belongs to one of those threads. All calls
 * and callbacks of this interface are on the caller's loop.
 */
#ifndef CFS_FS_OBJECTS_TRANSFER_H
#define CFS_FS_OBJECTS_TRANSFER_H

#include "cluster/client/peers.h"
#include "fs/objects/object.h"

enum { TRANSFER_THREADS_MAX = 4, TRANSFER_ANSWER_MS = 20000 };

struct transfer;
struct transfers;

/* A thread starts when it is first needed. These are the arguments for its rpc. */
struct transfer_threads {
	unsigned nr; /* 0: the caller's loop does everything */
	const struct rpc_self *self;
	struct tls_identity *tls;
	struct rdma_host *rdma;
};

struct transfer_result {
	int status;
	bool is_node_lost; /* The node has not answered at all. */
	struct wire_blob data; /* of a GET or a LIST */
	void *block; /* `data` lies in it. To keep it, leave NULL in its place. */
	uint64_t hash; /* of the bytes that were put or got, if the request has a `ret_hash` */
};

typedef void (*transfer_done)(void *ctx, struct transfer_result *result);

/* 0 or -errno. */
int transfers_new(const struct peers_conf *peers, const struct transfer_threads *threads,
		  struct transfers **ret_transfers);
/* After all transfers have ended or were cancelled, and before the rpc goes. NULL is fine. */
void transfers_free(struct transfers *all);
/* The connections of the caller's loop, which it may use for other small requests. */
struct peers *transfers_peers(const struct transfers *all);

/*
 * DONE is called once, and before the return only if the node is lost. *HANDLE names the transfer
 * until then, and is NULL afterwards. rq->data must stay as long. 0 or -ENOMEM.
 */
int transfer_start(struct transfers *all, const struct config *c, uint32_t node,
		   const struct object_request *rq, transfer_done done, void *ctx,
		   struct transfer **handle);
/* DONE is not called, and rq->data is no longer read. *HANDLE may be NULL. */
void transfer_cancel(struct transfer **handle);
/* False while it waits for its turn or for a connection. */
bool transfer_is_sent(const struct transfer *t);

#endif
