/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where to split a job's relayed output. Other processes may write to the same pipe or file between
 * two parts, so a part must end where a write of the job has ended.
 *
 * The kernel puts each write of up to PIPE_BUF bytes into one buffer of the pipe, so cfs-job reads
 * buffer by buffer. It names up to four *cuts* in each part, and the reader writes what lies
 * between two of them in one call. That is at most PIPE_BUF bytes, or full buffers.
 */
#ifndef CFS_MIGRATE_JOB_STREAM_CUT_H
#define CFS_MIGRATE_JOB_STREAM_CUT_H

#include <limits.h>
#include <stdint.h>
#include <string.h>

/* The cuts of a part are one number, with 16 bits for the last byte before each. 0: not known. */
enum { STREAM_CUTS_MAX = 4 };

static inline uint64_t stream_cuts_add(uint64_t cuts, unsigned nr, size_t end)
{
	return cuts | (uint64_t)(end - 1) << 16 * nr;
}

/* The first cut behind POS, or 0. */
static inline size_t stream_cuts_next(uint64_t cuts, size_t pos)
{
	for (; cuts; cuts >>= 16)
		if ((cuts & UINT16_MAX) >= pos)
			return (size_t)(cuts & UINT16_MAX) + 1;
	return 0;
}

/*
 * Where the writes are not known, as on a terminal, a part ends with a line or a NUL. Returns how
 * many of the LEN bytes at BUF make the next part. MAX is at least PIPE_BUF.
 */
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
