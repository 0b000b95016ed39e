/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Estimates the disk space that applying a stream takes, while a snapshot keeps the old data. */
#ifndef CFS_FS_STREAM_SPACE_H
#define CFS_FS_STREAM_SPACE_H

#include "fs/stream/calls.h"
#include "fs/stream/stream.h"

struct stream_space {
	const struct fs_calls *calls;
	uint32_t base; /* the snapshot that the stream starts from */
	uint64_t bytes;
	struct base_inode *inodes;
};

/* A stream_sink, with a struct stream_space as its context. */
int stream_space_put(void *space, const struct stream_record *rec);
void stream_space_release(struct stream_space *s);

#endif
