/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Parts of objects that are being fetched, or were lately. Objects never change, so the cache needs
 * no tokens. It holds about 100 MiB at most, and nothing after a few idle seconds.
 */
#ifndef CFS_FS_OBJECTS_CACHE_H
#define CFS_FS_OBJECTS_CACHE_H

#include "fs/objects/client.h"

struct object_cache;

/* ARRIVED is called whenever a fetch has ended, or there may be room for one again. */
int object_cache_new(uv_loop_t *loop, struct object_client *client, void (*arrived)(void *ctx),
		     void *ctx, struct object_cache **ret_cache);
/* Before the client goes. NULL is fine. */
void object_cache_free(struct object_cache *cache);
/*
 * Copies PART of an object of FS into BUF, unless that is NULL. -EREMOTE: ask again after ARRIVED.
 * Any other error is that of a fetch, and is given for a moment before the next one begins.
 */
int object_cache_read(struct object_cache *cache, uint32_t fs, const struct wire_object_part *part,
		      void *buf);
/* The same, as a rule without a copy. The bytes are valid until the next use of the cache, in this
 * turn. */
int object_cache_borrow(struct object_cache *cache, uint32_t fs,
			const struct wire_object_part *part, const void **ret_bytes);
/* Fetches PART if the cache has room for it. */
void object_cache_read_ahead(struct object_cache *cache, uint32_t fs,
			     const struct wire_object_part *part);

#endif
