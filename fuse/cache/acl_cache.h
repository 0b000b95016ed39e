/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The access ACLs that were used lately. The kernel forgets an ACL whenever it renews the inode's
 * attributes, so it asks for the same ones again and again. An entry needs no token of its own:
 * it is valid for one version of the attributes. Pure, and of fixed size.
 */
#ifndef CFS_FUSE_ACL_CACHE_H
#define CFS_FUSE_ACL_CACHE_H

#include <stdbool.h>
#include <stdint.h>

#include "wire/codec.h"

/* After a loss of changes, a count may come again with another ACL; the session is new by then. */
struct acl_version {
	uint64_t ino, change, session_opening;
};

/* It begins as zeros. */
struct acl_cache {
	struct acl_cache_slot *slots;
};

void acl_cache_release(struct acl_cache *c);
/* Without memory nothing is kept. */
void acl_cache_put(struct acl_cache *c, const struct acl_version *version, struct wire_blob acl);
/* The bytes are borrowed until the next put. */
bool acl_cache_get(const struct acl_cache *c, const struct acl_version *version,
		   struct wire_blob *ret_acl);

#endif
