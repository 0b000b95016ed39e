/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Puts the pages of an intake into the restored processes through their userfaultfds: those that a
 * process waits for at once, the others in the background. Runs on one loop, and at times
 * keeps other threads from opening files.
 */
#ifndef CFS_MIGRATE_FILL_H
#define CFS_MIGRATE_FILL_H

#include <uv.h>

#include "migrate/memory/guard.h"
#include "migrate/memory/intake.h"

struct fill;

struct fill_conf {
	uv_loop_t *loop;
	struct intake *intake; /* sealed */
	struct guard_queue *guard;
	pid_t job; /* an ancestor of all processes */
	/* A process waits for the first of these absent pages. */
	void (*wanted)(void *ctx, const struct page_list *list);
	/*
	 * STATUS 0: every page is in its place. -ENOTUNIQ: the kernel's reports do not tell where a
	 * page belongs. Called once; the caller then frees the fill.
	 */
	void (*done)(void *ctx, int status);
	void *ctx;
};

/* NULL without memory. */
struct fill *fill_new(const struct fill_conf *conf);
/* Closes the userfaultfds. The memory goes when the loop has run. */
void fill_free(struct fill *f);
/* Serves the faults of process PID from now on. Takes UFFD over. 0 or -errno. */
int fill_add_process(struct fill *f, uint32_t pid, int uffd);
/* All processes were added: begins the work in the background. */
void fill_start(struct fill *f);
/* The intake has new pages. */
void fill_continue(struct fill *f);
/* What was `wanted` will not come unless it is asked for again. */
void fill_ask_again(struct fill *f);

#endif
