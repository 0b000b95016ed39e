/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cluster/join_retry.h"

#include <errno.h>
#include <sys/param.h>
#include <uv.h>

#include "common/clock.h"
#include "common/escape.h"

enum { QUIET_MS = 2000, REPORT_MS = 10000 };
/*
 * After the first pause, all machines of a token together make 100 attempts a second. The pauses
 * must grow far beyond that: where handshakes time out, only fewer attempts let any of them finish.
 */
enum { PAUSE_PER_USE_MS = 10, PAUSE_MIN_MS = 500, PAUSE_MAX_MS = 120000, GROWTH_MAX = 16 };

static uint32_t first_pause_ms(uint32_t uses)
{
	uint32_t ms = MIN(uses, PAUSE_MAX_MS / PAUSE_PER_USE_MS) * PAUSE_PER_USE_MS;

	return MAX(ms, PAUSE_MIN_MS);
}

void join_retry_init(struct join_retry *r, const char *verb, uint32_t uses)
{
	uint64_t now = monotonic_ms();

	*r = (struct join_retry){ verb, uses, now, now + QUIET_MS, first_pause_ms(uses) };
}

bool join_retry_applies(const struct join_retry *r, int err)
{
	/* An overloaded node drops connections. For one machine, the cause is rather a mistake. */
	return err == -EAGAIN ||
	       (r->uses && (err == -ETIMEDOUT || err == -ECONNRESET || err == -EPIPE ||
			    err == -ENOTCONN || err == -EHOSTUNREACH || err == -ESHUTDOWN));
}

static uint32_t next_pause_ms(struct join_retry *r)
{
	uint32_t max_ms = MIN(GROWTH_MAX * first_pause_ms(r->uses), PAUSE_MAX_MS);
	uint32_t random, ms = r->pause_ms;

	if (uv_random(NULL, NULL, &random, sizeof(random), 0, NULL) < 0)
		random = (uint32_t)uv_hrtime();
	r->pause_ms = MIN(3 * ms, max_ms);
	return random % ms;
}

bool join_retry_wait(struct join_retry *r, int err)
{
	uint64_t now = monotonic_ms(), end_ms = r->start_ms + JOIN_RETRY_LIMIT_MS, wake_ms;

	if (!join_retry_applies(r, err) || now >= end_ms)
		return false;
	wake_ms = now + next_pause_ms(r);
	for (wake_ms = MIN(wake_ms, end_ms); now < wake_ms; now = monotonic_ms()) {
		if (now >= r->report_ms) {
			print_error("cfs %s: the cluster %s; trying for another %u s\n", r->verb,
				    err == -EAGAIN ?
					    "is busy with other machines" :
					    "is overloaded, out of reach or without a quorum",
				    (unsigned)((end_ms - now) / 1000));
			r->report_ms = now + REPORT_MS;
		}
		uv_sleep((unsigned)(MIN(wake_ms, r->report_ms) - now));
	}
	return true;
}
