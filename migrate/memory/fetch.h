/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * After a lazy move, fetches the absent pages of an intake from the source's cfs-migrated, over a
 * connection of its own. It waits for a daemon that restarts, and for a link that is cut briefly.
 */
#ifndef CFS_MIGRATE_FETCH_H
#define CFS_MIGRATE_FETCH_H

#include <uv.h>

#include "migrate/memory/intake.h"

struct fetch;

struct fetch_conf {
	uv_loop_t *loop;
	struct intake *intake; /* sealed before fetch_start() or fetch_now() */
	const char *state_dir;
	uint32_t source;
	uint64_t move;
	void (*arrived)(void *ctx); /* the intake has new pages */
	void (*connected)(void *ctx); /* earlier calls of fetch_now() are void */
	void (*failed)(void *ctx, const char *reason);
	void *ctx;
};

/* Connects at once. The fetch lasts as long as the process. 0 or -errno. */
int fetch_new(const struct fetch_conf *conf, struct fetch **ret_fetch);
/* Asks for these pages ahead of the others. */
void fetch_now(struct fetch *f, const struct page_list *list);
/* Begins to fetch all pages. */
void fetch_start(struct fetch *f);
/* Tells the source that it can release the memory. Runs the loop for that, briefly. */
void fetch_finish(struct fetch *f);

#endif
