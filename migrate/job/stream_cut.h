/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where to split a job's relayed output. Other processes may write to the same pipe or file between
 * two parts. The job's pipe does not tell where its writes ended, so parts end with a line or a
 * NUL.
 */
#ifndef CFS_MIGRATE_JOB_STREAM_CUT_H
#define CFS_MIGRATE_JOB_STREAM_CUT_H

#include <limits.h>
#include <string.h>

/* How many of the LEN bytes at BUF make the next part. MAX is at least PIPE_BUF. */
static inline size_t stream_cut(const void *buf, size_t len, size_t max)
{
	const char *tail, *end;

	if (len <= max)
		return len;
	tail = (const char *)buf + max - PIPE_BUF;
	end = memrchr(tail, '\n', PIPE_BUF) ?: memrchr(tail, 0, PIPE_BUF);
	return end ? (size_t)(end + 1 - (const char *)buf) : max;
}

#endif
