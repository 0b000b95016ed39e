/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Paces the attempts of a machine that joins at the same time as many others. */
#ifndef CFS_CLI_JOIN_RETRY_H
#define CFS_CLI_JOIN_RETRY_H

#include <stdbool.h>
#include <stdint.h>

enum { JOIN_RETRY_LIMIT_MS = 10 * 60 * 1000 };

struct join_retry {
	const char *verb; /* for messages */
	uint32_t uses; /* of the token */
	uint64_t start_ms, report_ms;
	uint32_t pause_ms; /* the longest next pause */
};

void join_retry_init(struct join_retry *r, const char *verb, uint32_t uses);
/* Whether a crowd of joiners can be the cause of ERR. */
bool join_retry_applies(const struct join_retry *r, int err);
/* Reports progress and sleeps for a random time. False: ERR is final, or the time is up. */
bool join_retry_wait(struct join_retry *r, int err);

#endif
