/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which bytes become an object: those of a write-back batch, of a chunk, or of quiet files. */
#ifndef CFS_FS_OBJECTS_PACKING_H
#define CFS_FS_OBJECTS_PACKING_H

#include "fs/kv/txn.h"
#include "fs/objects/catalog.h"
#include "fs/objects/map.h"

struct inode;

/* The parts of an object that is not stored yet, so that their `object` is empty. Free `parts`. */
struct packing {
	struct wire_object_part *parts;
	size_t nr_parts;
	uint32_t size;
};

/* Encodes the parts as those of O. */
int packing_write_parts(const struct packing *p, const struct wire_object *o,
			struct wire_writer *to);

/* Is the extent a write that could be, or grow into, a part of an object? */
bool packing_is_bulk(const struct extent *e);
/*
 * Takes the large writes out of EXTENTS. REST gets the extents that must precede the parts, and
 * *RET_BYTES the object, which lies in EXTENTS or in COPY. 1; 0: they are not worth an object;
 * -errno.
 */
int packing_of_extents(struct wire_blob extents, struct packing *p, struct txn *rest,
		       struct wire_writer *copy, struct wire_blob *ret_bytes);
/*
 * What is to be moved of OFF..END, which lies in one chunk and below the file's size: what the
 * filesystem's own replicas have, and the remains of objects that are mostly overwritten. With
 * IS_URGENT, even a few blocks. 1; 0: nothing; -errno.
 */
int packing_of_chunk(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end,
		     bool is_urgent, struct packing *p);

/*
 * Adds to P what packing_of_chunk() leaves of the file on the filesystem's own replicas: its
 * beginning, and what is too little for an object in its first and last chunk. 0 or -errno.
 */
int packing_of_file(const struct fs_view *view, const struct inode *in, struct packing *p);
/* Are all of the file's bytes in objects? False also if it has too many rows to tell at once. */
bool packing_leaves_nothing(const struct fs_view *view, const struct inode *in);

/* How much space must be needed before an object is worth copying. */
enum repack_need {
	REPACK_ALWAYS = 1, /* less than half is in use; in a tier, less than a quarter */
	REPACK_USEFUL, /* less than three quarters */
	REPACK_URGENT, /* less than seven eighths */
	REPACK_NEVER,
};

enum repack_need packing_repack_need(const struct catalog_entry *entry);

#endif
