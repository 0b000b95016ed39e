/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfsd without --foreground. The command waits until the daemon runs. A terminal or pipe on its
 * standard error gets a copy of the start-up messages; afterwards neither the daemon nor any child
 * holds a descriptor of the caller's.
 */
#ifndef CFS_CFSD_BACKGROUND_H
#define CFS_CFSD_BACKGROUND_H

#include <uv.h>

#include "cfsd/cfsd.h"

struct background {
	struct cfsd *cfsd;
	int ready_fd; /* the command waits for a byte from it */
	int caller_fd; /* the command's standard error, if somebody reads along; else -1 */
	uv_timer_t timer;
	uint64_t until_ms;
};

/* Returns in the daemon. The command exits with 0 once the daemon is ready, or with its status. */
void background_fork(struct background *b);
/* Before the first child is started. */
void background_detach(struct background *b, struct cfsd *cfsd);
/* The daemon has started and its loop is about to run. */
void background_report_ready(struct background *b);
/* Lets the caller exit with 0 now, although cfsd has not started yet. */
void background_release_caller(struct background *b);

#endif
