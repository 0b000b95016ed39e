/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/cache/acl_cache.h"

#include <stdlib.h>
#include <string.h>

/* Most ACLs have about 50 bytes, and the largest 4 KiB. */
enum { SLOTS = 8191 };

struct acl_cache_slot {
	struct acl_version version;
	void *bytes;
	uint32_t len;
};

void acl_cache_release(struct acl_cache *c)
{
	for (size_t i = 0; c->slots && i < SLOTS; i++)
		free(c->slots[i].bytes);
	free(c->slots);
	c->slots = NULL;
}

void acl_cache_put(struct acl_cache *c, const struct acl_version *version, struct wire_blob acl)
{
	struct acl_cache_slot *slot;
	void *bytes;

	if (!c->slots)
		c->slots = calloc(SLOTS, sizeof(*c->slots));
	bytes = c->slots && acl.len ? malloc(acl.len) : NULL;
	if (!bytes)
		return;
	slot = &c->slots[version->ino % SLOTS];
	free(slot->bytes);
	*slot = (struct acl_cache_slot){ *version, memcpy(bytes, acl.p, acl.len), acl.len };
}

bool acl_cache_get(const struct acl_cache *c, const struct acl_version *version,
		   struct wire_blob *ret_acl)
{
	const struct acl_cache_slot *slot = c->slots ? &c->slots[version->ino % SLOTS] : NULL;

	if (!slot || !slot->bytes || memcmp(&slot->version, version, sizeof(*version)) != 0)
		return false;
	*ret_acl = (struct wire_blob){ slot->bytes, slot->len };
	return true;
}
