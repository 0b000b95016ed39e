/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/kernel/statx.h"

#include <assert.h>
#include <sys/sysmacros.h>

#include "common/nsec.h"

/* struct fuse_statx_out. Its last part has the layout of statx(2). */
struct statx_out {
	uint64_t valid_sec;
	uint32_t valid_nsec, flags;
	uint64_t spare[2];
	struct statx stat;
};
static_assert(sizeof(struct statx_out) == 288, "the kernel takes only this size");

static struct statx_timestamp timestamp_of(struct timespec ts)
{
	return (struct statx_timestamp){ .tv_sec = ts.tv_sec, .tv_nsec = (uint32_t)ts.tv_nsec };
}

int statx_reply(fuse_req_t req, const struct stat *st, uint64_t btime_ns, double timeout)
{
	const struct statx_out out = {
		.valid_sec = (uint64_t)timeout,
		.valid_nsec = (uint32_t)((timeout - (double)(uint64_t)timeout) * 1e9),
		.stat = {
			.stx_mask = STATX_BASIC_STATS | (btime_ns ? STATX_BTIME : 0),
			.stx_blksize = (uint32_t)st->st_blksize,
			.stx_nlink = (uint32_t)st->st_nlink,
			.stx_uid = st->st_uid,
			.stx_gid = st->st_gid,
			.stx_mode = (uint16_t)st->st_mode,
			.stx_ino = st->st_ino,
			.stx_size = (uint64_t)st->st_size,
			.stx_blocks = (uint64_t)st->st_blocks,
			.stx_atime = timestamp_of(st->st_atim),
			.stx_btime = timestamp_of(nsec_to_timespec(btime_ns)),
			.stx_ctime = timestamp_of(st->st_ctim),
			.stx_mtime = timestamp_of(st->st_mtim),
			.stx_rdev_major = major(st->st_rdev),
			.stx_rdev_minor = minor(st->st_rdev),
		},
	};

	return fuse_reply_buf(req, (const char *)&out, sizeof(out));
}
