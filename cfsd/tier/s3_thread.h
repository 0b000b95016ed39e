/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The thread that carries out calls, many at once, and retries them. A file service's loop cannot:
 * hashing an object takes milliseconds, and libcurl blocks while it loads certificates or gives up
 * on a name server.
 */
#ifndef CFS_CFSD_TIER_S3_THREAD_H
#define CFS_CFSD_TIER_S3_THREAD_H

#include <curl/curl.h>

#include "cfsd/tier/s3_call.h"

struct s3_thread;

/* Starts zeroed, but for `call`. It is the thread's until it is taken back. */
struct s3_transfer {
	struct s3_call call;
	struct s3_transfer *prev, *next;
	struct s3_peer *peer;
	CURL *easy; /* NULL: it waits for its turn */
	struct curl_slist *headers;
	uint64_t began_ms, tried_ms; /* the call, and its latest try */
	uint64_t queued_ms; /* since when it waits for the back-off; 0: a try is under way */
	unsigned nr_failures;
	time_t signed_s, date_s; /* the times of the request and the reply; 0: unknown */
	char retry_after[64];
	bool has_corrected_clock;
};

/* ENDED is signalled when there are transfers to take. 0 or -errno. */
int s3_thread_new(uv_async_t *ended, struct s3_thread **ret_thread);
/* Afterwards all transfers are the caller's again. NULL is fine. */
void s3_thread_free(struct s3_thread *th);
void s3_thread_add(struct s3_thread *th, struct s3_transfer *x);
/* One that has ended, or NULL. */
struct s3_transfer *s3_thread_take(struct s3_thread *th);

#endif
