/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/space.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/hash.h"
#include "fs/inode/blocks.h"
#include "fs/inode/inode.h"
#include "fs/quota/room.h"
#include "wire/snapshot.h"

/* The keys of a record with their old versions, and what the primary wants free for a write. */
enum { RECORD_BYTES = 512, SPARE_BYTES = 2 * ROOM_META + FILE_IO_MAX };

struct base_inode {
	uint64_t id, ino, size;
	uint64_t unsaved; /* bytes on disk that a truncation or a punch may still have to copy */
	UT_hash_handle hh;
};

void stream_space_release(struct stream_space *s)
{
	HASH_FREE_ALL(s->inodes);
}

static struct base_inode *find_inode(const struct stream_space *s, uint64_t id)
{
	return HASH_LOOKUP(s->inodes, id, id);
}

/* The applier refuses a record that does not fit the files. */
static int add_inode(struct stream_space *s, const struct stream_record *rec)
{
	const struct base_inode *dir = find_inode(s, rec->dir);
	struct base_inode *in;
	struct wire_attr attr;
	int r;

	if ((!dir && rec->dir != INODE_ROOT) || find_inode(s, rec->id))
		return 0;
	r = fs_call_lookup(s->calls, s->base, dir ? dir->ino : INODE_ROOT, rec->name, &attr);
	if (r < 0 || !attr.ino)
		return r == -ENOTDIR || r == -EINVAL ? 0 : r;
	in = malloc(sizeof(*in));
	if (!in)
		return -ENOMEM;
	*in = (struct base_inode){
		.id = rec->id, .ino = attr.ino, .size = attr.size, .unsaved = attr.blocks * 512
	};
	HASH_ADD(hh, s->inodes, id, sizeof(in->id), in);
	return 0;
}

static uint64_t in_whole_blocks(uint64_t off, uint64_t len)
{
	return blocks_of(off % BLOCK_SIZE + len) * BLOCK_SIZE;
}

/* The primary copies the blocks before it frees them, unless they are blank or in objects. */
static int count_cut(struct stream_space *s, uint64_t id, uint64_t off, uint64_t len)
{
	struct base_inode *in = find_inode(s, id);
	struct msg_snapshot_range_rep shared;
	uint64_t bytes, end;

	if (!in || off >= in->size)
		return 0;
	end = off + MIN(len, in->size - off);
	for (bytes = in_whole_blocks(off, end - off); off < end; off = shared.off + shared.len) {
		const struct msg_snapshot_range_req req = { .id = s->base,
							    .ino = in->ino,
							    .off = off,
							    .len = end - off,
							    .kinds = SNAPSHOT_SHARED |
								     SNAPSHOT_BLANK };
		int r = fs_call_range(s->calls, req, &shared);

		if (r < 0)
			return r;
		bytes -= shared.len;
		in->unsaved -= MIN(in->unsaved, shared.len);
	}
	bytes = MIN(bytes, in->unsaved);
	in->unsaved -= bytes;
	s->bytes += bytes;
	return 0;
}

int stream_space_put(void *space, const struct stream_record *rec)
{
	struct stream_space *s = space;

	s->bytes += RECORD_BYTES;
	switch (rec->kind) {
	case STREAM_find:
		return add_inode(s, rec);
	case STREAM_resize:
		return count_cut(s, rec->id, rec->len, UINT64_MAX);
	case STREAM_punch:
	case STREAM_share:
		return count_cut(s, rec->id, rec->off, rec->len);
	case STREAM_write:
		s->bytes += in_whole_blocks(rec->off, rec->data.len);
		break;
	case STREAM_xattr:
		s->bytes += rec->data.len;
		break;
	case STREAM_end:
		s->bytes += SPARE_BYTES;
		break;
	default:
		break;
	}
	return 0;
}
