/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Starts cfs-hooks for events, without blocking the loop. The runs of one job take turns in order,
 * and so do the runs that concern no job. Users share the limits (common/share.h).
 */
#ifndef CFS_MIGRATE_HOOK_QUEUE_H
#define CFS_MIGRATE_HOOK_QUEUE_H

#include <uv.h>

#include "cluster/events/event.h"
#include "common/share.h"

enum { HOOK_RUNS_AT_ONCE = 16, HOOK_RUNS_MAX = 512 };

/* HOOK is NULL if all hooks have succeeded, or else the path of the first that has failed. */
typedef void (*hooks_done)(void *ctx, const char *hook, const char *reason);

struct hook_queue_conf {
	uv_loop_t *loop;
	const char *program; /* the path of cfs-hooks; borrowed, as is node_name */
	const char *node_name;
	/* KIND is EVENT_HOOK_IGNORED, or EVENT_HOOK_FAILED for a request without `done`. */
	void (*problem)(void *ctx, enum event_kind kind, const char *hook, const char *reason);
	void *ctx;
};

struct hook_queue {
	struct hook_queue_conf conf;
	struct hook_run *runs; /* the oldest first */
	struct shares queued, running;
};

struct hook_request {
	const struct event_draft *event; /* NULL: only report the files that are ignored */
	const char *job; /* "": none */
	uint32_t uid; /* whose share it takes */
	hooks_done done; /* may be NULL; never called before hook_queue_add() returns */
	void *ctx;
};

void hook_queue_init(struct hook_queue *q, const struct hook_queue_conf *conf);
/* Returns 0, -EAGAIN if the user has too many runs waiting, or -ENOMEM. */
int hook_queue_add(struct hook_queue *q, const struct hook_request *req);

#endif
