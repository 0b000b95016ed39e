/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The objects that a read or a scrub has found missing or damaged at their place: the replicated
 * key `S missing_objects`. Older versions pass the key on without reading it.
 */
#ifndef CFS_FS_OBJECTS_MISSING_H
#define CFS_FS_OBJECTS_MISSING_H

#include "fs/kv/view.h"
#include "fs/objects/object.h"

enum { MISSING_LISTED_MAX = 256 };

struct missing_objects {
	uint64_t unlisted_bytes; /* of further objects and lost rows, as of the last scrub */
	size_t nr;
	struct wire_object listed[MISSING_LISTED_MAX];
};

/* Leaves out the objects that no file or snapshot needs any more. 0 or -errno. */
int missing_load(const struct fs_view *view, struct missing_objects *ret_missing);
int missing_put(const struct missing_objects *m, struct batch *b);

bool missing_has(const struct missing_objects *m, const struct wire_object *o);
void missing_add(struct missing_objects *m, const struct wire_object *o);
void missing_remove(struct missing_objects *m, const struct wire_object *o);
uint64_t missing_bytes(const struct missing_objects *m);

#endif
