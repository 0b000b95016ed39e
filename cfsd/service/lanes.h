/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The filesystems of a node, spread over threads. A lane is a loop with a whole file service of its own, which shares no state
 * with the others. One lane is the caller's loop, which has the connections; each further one is a thread that gets its messages
 * by mailbox (rpc_branch_new()). docs/design/server.md, "Threads", has the reasons.
 *
 * The functions are those of service.h, for all lanes together, and are called on the caller's loop. So are the host's `change`
 * and `want`; its other calls come from any lane.
 */
#ifndef CFS_CFSD_LANES_H
#define CFS_CFSD_LANES_H

#include "cfsd/service/service.h"

struct lanes;

struct lanes_conf {
	struct file_service_conf service;
	uint32_t direct_fs;   /* this filesystem is served on the caller's loop, unless it is on an added disk */
	unsigned max_threads; /* 8, at least 1: the others are dealt out to so many by their numbers; each starts when it is needed */
};

int lanes_new(const struct lanes_conf *conf, const struct file_service_host *host, struct lanes **ret_all);
void lanes_config(struct lanes *all, const struct config *c);
void lanes_lease(struct lanes *all, uint32_t fs);
/* Takes FS from the lane of a hung disk (cfsd/disks/fence.h). True: lanes_adopt() must follow, which gives it to another. */
bool lanes_fence(struct lanes *all, uint32_t fs);
void lanes_adopt(struct lanes *all, uint32_t fs);
void lanes_leave(struct lanes *all, uint32_t ms, void (*left)(void *ctx), void *ctx);
/* The threads stand still afterwards, so the host may end. lanes_free() has to follow before the loop goes on. */
bool lanes_stop(struct lanes *all);
void lanes_free(struct lanes *all);

#endif
