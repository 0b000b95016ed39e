/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/reserved.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "fs/inode/blocks.h"
#include "fs/objects/map.h"

#define PREFIX "reserved_"

enum { DIGITS = 16 };

struct meta_key reserved_key(uint64_t ino)
{
	char name[sizeof(PREFIX) + DIGITS];

	snprintf(name, sizeof(name), PREFIX "%016" PRIx64, ino);
	return *KEY_SYSTEM(name);
}

bool reserved_is_listed(const struct fs_view *view, uint64_t ino)
{
	const struct meta_key key = reserved_key(ino);
	VIEW_VALUE(val);

	return !view_get(view, &key, &val);
}

int reserved_next(const struct fs_view *view, uint64_t after, uint64_t *ret_ino)
{
	const struct meta_key from = reserved_key(after + 1);
	VIEW_SCAN(s, view, &from, VIEW_SAME_KIND);
	char digits[DIGITS + 1] = "";

	if (!view_next(&s))
		return s.err ?: -ENOENT;
	if (s.at.klen != from.len || memcmp(s.at.key, from.b, from.len - DIGITS) != 0)
		return -ENOENT;
	memcpy(digits, (const char *)s.at.key + from.len - DIGITS, DIGITS);
	*ret_ino = strtoull(digits, NULL, 16);
	return *ret_ino > after ? 0 : -EBADMSG;
}

int reserved_owed(const struct fs_view *view, uint64_t ino, uint64_t own_bytes, uint64_t *ret_bytes)
{
	/* The first block may lie in the metadata, and a row need not fill the last one. */
	uint64_t has = own_bytes + (uint64_t)2 * BLOCK_SIZE, counted;
	struct inode in = { 0 };
	int r = inode_load_stored(view, ino, &in);
	MAP_HEAD(head);

	if (r == -ESTALE || (!r && in.flags & INODE_HIDDEN)) {
		*ret_bytes = 0;
		return 1;
	}
	r = r ?: map_head_load(view, ino, &head);
	if (r < 0)
		return r;
	has += head.bytes;
	/* Attributes and names count for quota too, and lie in the metadata. */
	in.xattr_bytes = in.nlink = 0;
	counted = inode_blocks(&in) * BLOCK_SIZE;
	*ret_bytes = counted - MIN(counted, has);
	return !head.nr_cuts;
}
