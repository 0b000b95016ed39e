/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/s3_backoff.h"

#include <sys/param.h>

enum { FIRST_PAUSE_MS = 200, DOUBLINGS_MAX = 10 };

static uint32_t pause_ms(const struct s3_backoff *b)
{
	const unsigned doublings = MIN(b->nr_failures, DOUBLINGS_MAX);

	return MIN((uint32_t)FIRST_PAUSE_MS / 2 << doublings, S3_PAUSE_MAX_MS);
}

uint64_t s3_backoff_due_ms(const struct s3_backoff *b)
{
	return MAX(b->due_ms, b->held_ms);
}

void s3_backoff_started(struct s3_backoff *b, uint64_t now_ms)
{
	if (b->nr_failures)
		b->due_ms = now_ms + pause_ms(b);
}

void s3_backoff_succeeded(struct s3_backoff *b)
{
	*b = (struct s3_backoff){ .held_ms = b->held_ms };
}

void s3_backoff_failed(struct s3_backoff *b, uint64_t started_ms, uint64_t now_ms,
		       uint64_t retry_after_s, uint32_t random)
{
	const uint64_t held_ms = now_ms + MIN(retry_after_s, S3_RETRY_AFTER_MAX_S) * 1000;

	b->held_ms = MAX(b->held_ms, held_ms);
	if (started_ms <= b->failed_ms)
		return;
	b->nr_failures++;
	b->failed_ms = now_ms;
	b->due_ms = now_ms + pause_ms(b) - random % (pause_ms(b) / 2);
}
