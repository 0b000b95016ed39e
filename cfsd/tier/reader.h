/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-tier-read gets objects for cfs export, which does not link libcurl. Its standard output is a
 * stream socket, on which each request gets a reply. Both programs are of one build.
 */
#ifndef CFS_CFSD_TIER_READER_H
#define CFS_CFSD_TIER_READER_H

#include <sys/socket.h>

#include "cfsd/tier/s3_call.h"

struct reader_request {
	struct config_tier tier;
	struct object_name name;
};

struct reader_reply {
	int32_t status;
	uint32_t len; /* of the bytes that follow */
	char problem[S3_PROBLEM_MAX];
};

/* Both are false if the other program has gone. A stop by a signal cuts a transfer short. */
static inline bool reader_send(int sock, const void *bytes, size_t len)
{
	size_t at = 0;

	for (ssize_t n; at < len; at += (size_t)n) {
		n = send(sock, (const char *)bytes + at, len - at, MSG_NOSIGNAL);
		if (n <= 0)
			break;
	}
	return at == len;
}

static inline bool reader_receive(int sock, void *buf, size_t len)
{
	size_t at = 0;

	for (ssize_t n; at < len; at += (size_t)n) {
		n = recv(sock, (char *)buf + at, len - at, MSG_WAITALL);
		if (n <= 0)
			break;
	}
	return at == len;
}

#endif
