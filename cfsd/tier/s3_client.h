/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One event loop's calls to tiers. The first call starts a thread. */
#ifndef CFS_CFSD_TIER_S3_CLIENT_H
#define CFS_CFSD_TIER_S3_CLIENT_H

#include "cfsd/tier/s3_call.h"

struct s3_client;

/* OUTCOME is borrowed until the return. */
typedef void (*s3_done)(void *ctx, const struct s3_outcome *outcome);

int s3_client_new(uv_loop_t *loop, struct s3_client **ret_client);
/* Ends all calls with -ECANCELED. NULL is fine. */
void s3_client_free(struct s3_client *client);
/* As `call` of struct tier_ops. -EROFS: T is read-only. -EAGAIN: it has too many calls. */
int s3_client_call(struct s3_client *client, const struct config_tier *t,
		   const struct object_request *rq, s3_done done, void *ctx);

#endif
