/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Calls to data volumes, stripe sets and tiers, for one event loop of a mount or of cfsd. */
#ifndef CFS_FS_OBJECTS_CLIENT_H
#define CFS_FS_OBJECTS_CLIENT_H

#include <errno.h>

#include "fs/objects/object.h"
#include "fs/objects/space.h"
#include "fs/objects/transfer.h"

/* In place of -ENOENT, from a shard volume that may not have all its shards. No disk says this. */
enum { OBJECT_MAY_LACK = -ESRCH };

struct object_call;
struct object_client;

struct object_client_conf {
	struct rpc *rpc;
	uint32_t self;
	uint16_t port_offset;
	const struct tier_ops *tiers; /* may be NULL */
	const struct config *(*config)(void *ctx); /* the current one */
	void *ctx;
	bool is_mount; /* It reaches its own node's cfsd through the Unix socket. */
	struct transfer_threads threads;
};

int object_client_new(const struct object_client_conf *conf, struct object_client **ret_client);
/* After all calls have ended or were cancelled, and before the rpc goes. NULL is fine. */
void object_client_free(struct object_client *cl);

/*
 * DONE is called once, within a bounded time and never before the return. *HANDLE names the call
 * until then, and is NULL afterwards. rq->data must stay as long. A GET tries all replicas.
 * 0 or -ENOMEM.
 */
int object_call(struct object_client *cl, const struct object_request *rq, object_done done,
		void *ctx, struct object_call **handle);
/* DONE is not called. The request may still take effect. *HANDLE may be NULL. */
void object_call_cancel(struct object_call **handle);
/*
 * For an object_done with status 0, of a call to PLACE. *RESULT stays valid until the returned
 * block is freed. NULL: no memory.
 */
void *object_client_keep_result(struct object_client *cl, uint32_t place, struct wire_blob *result);

const struct config *object_client_config(const struct object_client *cl);

/* Asks for the free space of those disks of FS's volumes whose figures are older than AGE_MS. */
void object_client_refresh(struct object_client *cl, const struct config_fs *fs, uint64_t age_ms);
/* As in space.h. The first also keeps the figures fresh. */
uint32_t object_client_choose(struct object_client *cl, const struct space_wish *wish);
uint32_t object_client_choose_stripe(struct object_client *cl, const struct stripe_wish *wish);
void object_client_capacity(struct object_client *cl, const struct config_fs *fs,
			    uint64_t *ret_total, uint64_t *ret_free);
/* The same once the new objects have the code of FS, if it has one. */
void object_client_coded_capacity(struct object_client *cl, const struct config_fs *fs,
				  uint64_t *ret_total, uint64_t *ret_free);
bool object_client_is_full(struct object_client *cl, const struct config_fs *fs);

#endif
