/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries out a request to a stripe set by calls to its shard volumes, for client.c.
 *
 * PUT succeeds only if every slot has stored its shard, and the set has not changed meanwhile.
 * GET reads from the shards that have the bytes, and decodes what one of them cannot give. It fails
 *   with -ENOENT or -EIO only if more than M shards are absent or damaged.
 * REBUILD gives the shard of a slot. -ENOENT: it cannot, and K slots or a whole one lack the name,
 *   as after a deletion.
 * DELETE leaves out up to M slots whose nodes are down. The sweep finds their shards later.
 * LIST gives the names that any slot has. With `wants_sizes`, those with fewer than K intact
 *   shards have the size 0.
 *
 * A slot has what any of its twins has.
 */
#ifndef CFS_FS_OBJECTS_STRIPE_CALL_H
#define CFS_FS_OBJECTS_STRIPE_CALL_H

#include "fs/objects/client.h"

struct stripe_call;

/* The functions of client.c that a stripe call uses for its shard volumes. */
struct stripe_client_ops {
	typeof(object_call) *call;
	typeof(object_call_cancel) *cancel;
	typeof(object_client_keep_result) *keep_result;
	typeof(object_client_config) *config;
	/* False: the node is down, or has been silent a moment ago. */
	bool (*may_ask)(const struct object_client *cl, uint32_t node);
};

/* As transfer_start(), but DONE is never called before the return. 0 or -errno. */
int stripe_call_start(struct object_client *cl, const struct stripe_client_ops *ops,
		      const struct object_request *rq, transfer_done done, void *ctx,
		      struct stripe_call **handle);
/* DONE is not called. *HANDLE may be NULL. */
void stripe_call_cancel(struct stripe_call **handle);

#endif
