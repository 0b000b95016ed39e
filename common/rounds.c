/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/rounds.h"

#include "common/cleanup.h"

void rounds_init(struct rounds *r)
{
	*r = (struct rounds){ 0 };
	pthread_mutex_init(&r->lock, NULL);
	pthread_cond_init(&r->has_ended, NULL);
}

void rounds_release(struct rounds *r)
{
	pthread_cond_destroy(&r->has_ended);
	pthread_mutex_destroy(&r->lock);
}

/* The caller holds the lock, which is given up while FN runs. */
static void run(struct rounds *r, int (*fn)(void *ctx), void *ctx)
{
	int status;

	r->nr_begun++;
	pthread_mutex_unlock(&r->lock);
	status = fn(ctx);
	pthread_mutex_lock(&r->lock);
	r->nr_ended++;
	if (status < 0) {
		r->failed = r->nr_ended;
		r->error = status;
	}
	pthread_cond_broadcast(&r->has_ended);
}

int rounds_join(struct rounds *r, int (*fn)(void *ctx), void *ctx)
{
	LOCK_SCOPE(&r->lock);
	/* One that is under way may have missed what the caller has done. */
	uint64_t mine = r->nr_begun + 1;

	r->nr_asked++;
	while (r->nr_ended < mine) {
		if (r->nr_begun == r->nr_ended)
			run(r, fn, ctx);
		else
			pthread_cond_wait(&r->has_ended, &r->lock);
	}
	return r->failed >= mine ? r->error : 0;
}
