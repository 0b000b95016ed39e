/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Threads that want the same thing done share it, as fsyncs share one sync of a log. A round serves all who have asked before it
 * began, and one runs at a time. Nobody waits for company: who finds none under way begins one at once, on his own thread.
 */
#ifndef CFS_COMMON_ROUNDS_H
#define CFS_COMMON_ROUNDS_H

#include <pthread.h>
#include <stdint.h>

struct rounds {
	pthread_mutex_t lock; /* guards all below */
	pthread_cond_t has_ended;
	uint64_t nr_asked, nr_begun, nr_ended;
	uint64_t failed; /* This is the last round that did, */
	int error;	 /* and this is why. */
};

void rounds_init(struct rounds *r);
void rounds_release(struct rounds *r);
/* Returns when a call of FN that began after this call has ended. The result is 0, or its negative errno or that of a later one. */
int rounds_join(struct rounds *r, int (*fn)(void *ctx), void *ctx);

#endif
