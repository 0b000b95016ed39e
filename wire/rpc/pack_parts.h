/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What of a message may be compressed. The length of compressed bytes shows how much they resemble
 * each other, and encryption does not hide it. So the bytes of two files or two jobs are never
 * compressed together, and what may mix them is not compressed at all.
 */
#ifndef CFS_WIRE_PACK_PARTS_H
#define CFS_WIRE_PACK_PARTS_H

#include "wire/message.h"
#include "wire/rpc/pack.h"

/* The ids of data volumes are higher. A file there is an object, with parts of many files. */
#define PACK_FS_MAX 1000000000u

/* Do all bytes of this request, or of the reply to it, belong to one file or one job? */
bool pack_is_one_part(uint16_t type, const void *req);
/* The extents of a request (fs/kv/txn.h) that changes several files; else empty. */
struct wire_blob pack_extents_of(uint16_t type, const void *req);
/* The written bytes of EXTENTS that are worth compressing, from BODY on. Returns how many parts. */
size_t pack_extent_parts(struct wire_blob extents, const uint8_t *body,
			 struct pack_part ret_parts[PACK_PARTS_MAX]);

#endif
