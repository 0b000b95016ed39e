/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A filesystem's objects: where each is, how much of it is in use, and which are garbage. */
#ifndef CFS_FS_OBJECTS_CATALOG_H
#define CFS_FS_OBJECTS_CATALOG_H

#include "fs/kv/overlay.h"
#include "fs/objects/object.h"

#define KEY_OBJECT(o) meta_key_add(KEY_OF(META_OBJECT, (o)->writer), (o)->number, 8)
#define KEY_GARBAGE(o) \
	meta_key_add(meta_key_add(KEY_OF(META_GARBAGE, (o)->writer), (o)->number, 8), (o)->copy, 8)

struct catalog_entry {
	struct wire_object object;
	uint64_t referenced; /* the sum of the lengths of the rows that name it */
	/* In seconds since 1970: about when it was last read. For garbage: 0, or the stamp of
	 * its grace time (cfsd/objects/grace.h). */
	uint64_t used_s;
};

/* The value of a key `o` or `g`. 0 or -EBADMSG. */
int catalog_decode(const void *val, size_t len, struct catalog_entry *ret_entry);
/* By the writer and the number of ID. -ENOENT: no row names it. */
int catalog_load(const struct fs_view *view, const struct wire_object *id,
		 struct catalog_entry *ret_entry);
/* Of an entry that exists, and stays where it is. */
int catalog_save(struct key_overlay *keys, const struct catalog_entry *entry);
int catalog_add(struct key_overlay *keys, const struct catalog_entry *entry);
/* Removes the entry of O, which becomes garbage. */
int catalog_remove(struct key_overlay *keys, const struct wire_object *o);
/* For an object that has no entry. */
int catalog_add_garbage(struct key_overlay *keys, const struct wire_object *o);
/* The grace time of the garbage O begins. */
int catalog_date_garbage(struct key_overlay *keys, const struct wire_object *o, uint64_t now_s);
/* O has been deleted at its place. A second call changes nothing. */
int catalog_forget_garbage(struct key_overlay *keys, const struct wire_object *o);
/* Adds to the usage of PLACE. The functions above do that themselves. */
int catalog_count(struct key_overlay *keys, uint32_t place, int64_t bytes, int64_t garbage);
/* Of the key `u` at which S stands. 0 or -EBADMSG. */
int catalog_usage_decode(const struct view_scan *s, struct wire_place_usage *ret_usage);

#endif
