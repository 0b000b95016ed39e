/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rpc/pack_parts.h"

#include "common/bytes.h"

/* An extent is its kind, and le64 inode, offset and length. Some kinds have more behind that. */
enum { HEAD_SIZE = 25, INO_AT = 1, LEN_AT = 17 };
enum { KIND_WRITE = 1, KIND_APPEND = 5, KIND_COPY = 7, SOURCE_SIZE = 16 };
enum { PART_MIN = 2048 };

bool pack_is_one_part(uint16_t type, const void *req)
{
	switch (type) {
	case MSG_copy_data:
	case MSG_copy_blocks:
	case MSG_replica_read:
	case MSG_replica_blocks:
		return *(const uint32_t *)req <= PACK_FS_MAX;
	case MSG_read:
	case MSG_write:
	case MSG_read_replica:
	case MSG_move_chunk:
	case MSG_move_file_data:
	case MSG_pages_put:
	case MSG_pages_fetch:
	case MSG_pair_data:
	case MSG_vm_stream:
	case MSG_job_read:
	case MSG_job_write:
	case MSG_home_read:
	case MSG_home_write:
		return true;
	default:
		return false;
	}
}

struct wire_blob pack_extents_of(uint16_t type, const void *req)
{
	const struct msg_repl_record_req *record = req;

	if (type == MSG_ship)
		return ((const struct msg_ship_req *)req)->extents;
	if (type == MSG_repl_record && record->fs <= PACK_FS_MAX)
		return record->extents;
	return (struct wire_blob){ 0 };
}

/* Writes to one file that follow each other make one part. */
size_t pack_extent_parts(struct wire_blob extents, const uint8_t *body,
			 struct pack_part ret_parts[PACK_PARTS_MAX])
{
	const uint8_t *p = extents.p;
	size_t nr = 0, run = 0;

	for (size_t at = 0; nr < PACK_PARTS_MAX && extents.len - at >= HEAD_SIZE;) {
		const bool has_bytes = p[at] == KIND_WRITE || p[at] == KIND_APPEND;
		const uint64_t ino = get_le64(p + at + INO_AT);
		const uint64_t more = has_bytes		 ? get_le64(p + at + LEN_AT) :
				      p[at] == KIND_COPY ? SOURCE_SIZE :
							   0;

		if (more > extents.len - at - HEAD_SIZE)
			break;
		at += HEAD_SIZE + more;
		if (extents.len - at >= HEAD_SIZE && get_le64(p + at + INO_AT) == ino)
			continue;
		if (at - run >= PART_MIN)
			ret_parts[nr++] = (struct pack_part){ (size_t)(p - body) + run, at - run };
		run = at;
	}
	return nr;
}
