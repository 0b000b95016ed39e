/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a request may go to a service that has failed. All calls of one kind share the state, so the
 * rate of requests does not grow with the number of callers. Pure.
 */
#ifndef CFS_CFSD_TIER_S3_BACKOFF_H
#define CFS_CFSD_TIER_S3_BACKOFF_H

#include <stdint.h>

enum { S3_PAUSE_MAX_MS = 10000, S3_RETRY_AFTER_MAX_S = 300 };

/* Starts zeroed. */
struct s3_backoff {
	unsigned nr_failures; /* in a row; requests that ran together count once */
	uint64_t failed_ms, due_ms;
	uint64_t held_ms; /* The service has asked for no request before this. */
};

/* No request may start before this time. */
uint64_t s3_backoff_due_ms(const struct s3_backoff *b);
void s3_backoff_started(struct s3_backoff *b, uint64_t now_ms);
void s3_backoff_succeeded(struct s3_backoff *b);
/* RANDOM is any number, and keeps nodes that failed together from retrying together. */
void s3_backoff_failed(struct s3_backoff *b, uint64_t started_ms, uint64_t now_ms,
		       uint64_t retry_after_s, uint32_t random);

#endif
