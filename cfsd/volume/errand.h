/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a volume has others do: members, mounts, workers. The volume lives until they are through, and then its pump runs. */
#ifndef CFS_CFSD_ERRAND_H
#define CFS_CFSD_ERRAND_H

#include "cfsd/volume/request.h"

/* A call. `done` is left out when the volume was closed, `r` was answered, or the serving that knew `session` has ended. */
struct errand {
	void (*done)(struct volume *v, const struct errand *e, int status, const void *rep);
	struct rpc_conn *conn; /* NULL: that of `session`. It may be gone when the call ends, so `done` only compares it */
	uint32_t timeout_ms;
	struct request *r;
	uint64_t session, ino, number;
	uint32_t node;
	struct quota_id quota;
	bool of_serving; /* It ends with the serving, as one with a session does. */
};

/* 0, or -errno: `done` is not called. */
int errand_call(struct volume *v, enum msg_type type, const void *req, struct errand e);
/* Has the other end answered, if only with an error? */
bool errand_was_answered(int status);
/* Calls FN in one of libuv's workers, then DONE on the loop; the store stays open meanwhile. 0 or -errno: neither is called. */
int errand_work(struct volume *v, int (*fn)(struct store *s, void *ctx), void (*done)(void *ctx, int status), void *ctx);
/* An FN for errand_work(): makes the metadata durable. */
int errand_sync_meta(struct store *s, void *ctx);

#endif
