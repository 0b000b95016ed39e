/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the mount remembers of the filesystem while it holds tokens: attributes, names (present and absent), whole
 * directory listings, and whether the kernel's pages of a file are still good. Pure: no clock, no socket.
 *
 * Rules
 *  - Nothing is kept that a token did not come with; a revoke, or the loss of the session, takes it away.
 *    Only a complete listing is parked instead: it answers nothing until a getattr has brought the changes and a new token.
 *  - Replies can be overtaken: a revoke may arrive between a request and a reply that was made before it. Each request
 *    takes a stamp when it is sent, and a reply is kept only if nothing of its inode was lost since that stamp.
 *  - Own changes: cache_name_changing() before sending (what it touches is unknown from here on), cache_names_changed()
 *    or cache_name_unknown() with the reply.
 *  - Bounded: the least recently used inodes are forgotten, and the names of the least recently used directories. Tokens of
 *    forgotten ones stay granted until the server wants room; a revoke of them finds nothing, which is fine.
 *  - No call takes longer for there being much in it, but cache_free().
 */
#ifndef CFS_FUSE_CACHE_H
#define CFS_FUSE_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/message.h"

struct cache;

/* A longer listing is not given from memory: it would be sorted and copied in one go. */
enum { CACHE_LISTING_MAX = 32768 };
/* Only so many stay of the inodes whose attributes were dropped and not asked for again, lest removed files fill the cache. */
enum { CACHE_DROPPED_MAX = 16384 };

/* Limits: inodes, of 170 bytes each, and names of all directories together, of about 80; a long one counts as several. 0 or -ENOMEM. */
int cache_new(size_t max_inodes, size_t max_names, struct cache **ret_cache);
void cache_free(struct cache *c);
/* Forgets everything; replies to what was sent before are not kept. */
void cache_clear(struct cache *c);
/* To be taken when a request is sent, and given with its reply. */
uint64_t cache_stamp(const struct cache *c);
/* The server takes TOKENS (TOKEN_*) of INO back. */
void cache_revoke(struct cache *c, uint64_t ino, uint32_t tokens);
/* The same because it has granted too many: nothing is kept of the inode that would push out what is in use. */
void cache_forget(struct cache *c, uint64_t ino, uint32_t tokens);

/* ---- attributes ---- */
/* CHANGED hears of every count of changes that a reply tells, kept or not, and UINT64_MAX when attributes are dropped. */
typedef void (*cache_changed_fn)(void *ctx, uint64_t ino, uint64_t change);
void cache_watch(struct cache *c, cache_changed_fn changed, void *ctx);
/* A reply's attributes and tokens of the inode. Older ones than those known (attr.change) are not kept. */
void cache_put_attr(struct cache *c, const struct wire_attr *attr, uint32_t tokens, uint64_t stamp);
/* Attributes that came with TOKEN_LISTING of DIR. */
void cache_put_listed(struct cache *c, uint64_t dir, const struct wire_attr *attr, uint64_t stamp);
/* The same for all ENTRIES of a readdir reply, and their names. */
void cache_put_entries(struct cache *c, uint64_t dir, struct wire_blob entries, uint32_t dir_tokens, uint64_t stamp);
/* Has any inode that was ever put here had extended attributes? */
bool cache_has_seen_xattrs(const struct cache *c);
/* That directory, if they are held only so; else 0. */
uint64_t cache_listed_in(struct cache *c, uint64_t ino);
bool cache_get_attr(struct cache *c, uint64_t ino, struct wire_attr *ret_attr);
/* The server tells of a new atime, and takes no token for it. */
void cache_put_atime(struct cache *c, uint64_t ino, uint64_t atime);
/* An own change altered them in a way the reply does not tell. */
void cache_drop_attr(struct cache *c, uint64_t ino);

/* ---- names ---- */
enum cache_answer { CACHE_UNKNOWN, CACHE_ABSENT, CACHE_PRESENT };
/* INO 0: absent. Kept when DIR_TOKENS has TOKEN_NAMES. */
void cache_put_name(struct cache *c, uint64_t dir, const char *name, uint64_t ino, uint32_t mode, uint32_t dir_tokens,
		    uint64_t stamp);
enum cache_answer cache_get_name(struct cache *c, uint64_t dir, const char *name, uint64_t *ret_ino);
void cache_name_changing(struct cache *c, uint64_t dir, const char *name);
/* What a name is after a change: ino 0, absent. */
struct cache_name {
	const char *name;
	uint64_t ino;
	uint32_t mode;
};
/* An own change of names is done. The reply told the directory's attributes and brought DIR_TOKENS of it. */
void cache_names_changed(struct cache *c, const struct wire_attr *dir, uint32_t dir_tokens, const struct cache_name *names,
			 size_t n, uint64_t stamp);
/* It failed, or its outcome is not known in detail. */
void cache_name_unknown(struct cache *c, uint64_t dir, const char *name);

/* ---- listings ---- */
/* The names token of DIR came with a reply. */
void cache_put_names_token(struct cache *c, uint64_t dir, uint64_t stamp);
/* All names of DIR as of STAMP have been put by cache_put_name() with the same STAMP: what is not there is absent. */
void cache_set_complete(struct cache *c, uint64_t dir, uint64_t stamp);
/* ENTRIES of a readdir reply are all names of DIR. */
void cache_put_listing(struct cache *c, uint64_t dir, struct wire_blob entries, uint32_t dir_tokens, uint64_t stamp);
/* For getattr.names_from; 0 unless the listing of DIR is parked. */
uint64_t cache_names_from(struct cache *c, uint64_t dir);
/* Keeps the reply to a getattr that had NAMES_FROM. */
void cache_put_getattr(struct cache *c, uint64_t names_from, const struct msg_getattr_rep *rep, uint64_t stamp);
typedef int (*cache_entry_fn)(void *ctx, const char *name, uint64_t ino, uint32_t mode);
/* 1 and every name given to FN, in the server's order, for a reader may go on there after any of them; 0 when the listing
   is not known, too long or has lost its attributes, or FN's negative error. */
int cache_list(struct cache *c, uint64_t dir, cache_entry_fn fn, void *ctx);

/* ---- the kernel's pages of a file ---- */
/* May pages read before stay? True when all that the kernel has came under the DATA token, which is held. STORES: and may
   they be stored into (TOKEN_STORE)? */
bool cache_pages_kept(struct cache *c, uint64_t ino, bool stores);
/* The server hears that the file is closed, which ends TOKEN_STORE. */
void cache_released(struct cache *c, uint64_t ino);
/* May the kernel have any, under the token? */
bool cache_pages_granted(struct cache *c, uint64_t ino);
/* The kernel has no pages of INO now (it was told, or drops them at an open without keep_cache). */
void cache_pages_dropped(struct cache *c, uint64_t ino);
/* A read or write reply put content into pages. False: no token stands for it. */
bool cache_pages_filled(struct cache *c, uint64_t ino, uint32_t tokens, uint64_t stamp);

size_t cache_nr_inodes(const struct cache *c);
size_t cache_nr_names(const struct cache *c);

#endif
