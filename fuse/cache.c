/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One node per inode, in a hash and in a list by use. lost[k] is the stamp at which what token k covers was last taken
 * away: replies to requests with an older stamp are not kept. A node that is evicted leaves its stamps in the cache's
 * `evicted`, where new nodes start from, so forgetting never makes an overtaken reply acceptable.
 */
#include "fuse/cache.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>
#include <utlist.h>

#include "wire/fileop.h"

#define CONTENT (TOKEN_DATA | TOKEN_STORE)

enum { LOST_ATTR, LOST_DATA, LOST_NAMES, LOST_LISTING, NR_LOST };

enum name_state { NAME_ABSENT, NAME_PRESENT, NAME_CHANGING };

struct cname {
	UT_hash_handle hh;
	uint64_t ino;
	uint32_t mode;
	enum name_state state;
	char name[];
};

struct cnode {
	UT_hash_handle hh;
	struct cnode *prev, *next; /* by use, latest first */
	uint64_t ino;
	uint32_t tokens;
	bool has_attr, complete;
	bool loose_pages; /* the kernel may have some that came without a token, or under one that is gone */
	struct wire_attr attr;
	struct cname *names;
	size_t nr_changing;
	uint64_t complete_at; /* the stamp of the last listing */
	uint64_t lost[NR_LOST];
};

/* Attributes under a directory's TOKEN_LISTING. They have a table of their own, so that a listing evicts nothing that is in use. */
struct listed {
	UT_hash_handle hh;
	struct wire_attr attr;
	uint64_t dir, stamp;
};

struct cache {
	struct listed *listed; /* the oldest first */
	struct cnode *by_ino, *by_use;
	size_t nr_inodes, max_inodes, nr_names, max_names;
	uint64_t stamp, evicted;
	cache_changed_fn changed;
	void *ctx;
};

int cache_new(size_t max_inodes, size_t max_names, struct cache **ret_cache)
{
	struct cache *c = calloc(1, sizeof(*c));

	if (!c)
		return -ENOMEM;
	c->max_inodes = max_inodes;
	c->max_names = max_names;
	*ret_cache = c;
	return 0;
}

static void name_free(struct cache *c, struct cnode *n, struct cname *e)
{
	if (e->state == NAME_CHANGING)
		n->nr_changing--;
	HASH_DEL(n->names, e);
	c->nr_names--;
	free(e);
}

static void drop_names(struct cache *c, struct cnode *n)
{
	struct cname *e, *tmp;

	n->complete = false;
	HASH_ITER(hh, n->names, e, tmp)
		name_free(c, n, e);
}

static void evict(struct cache *c, struct cnode *n)
{
	for (int k = 0; k < NR_LOST; k++)
		if (n->lost[k] > c->evicted)
			c->evicted = n->lost[k];
	drop_names(c, n);
	HASH_DEL(c->by_ino, n);
	DL_DELETE(c->by_use, n);
	c->nr_inodes--;
	free(n);
}

static void unlist(struct cache *c, uint64_t ino)
{
	struct listed *e;

	HASH_FIND(hh, c->listed, &ino, sizeof(ino), e);
	if (e)
		HASH_DEL(c->listed, e);
	free(e);
}

void cache_watch(struct cache *c, cache_changed_fn changed, void *ctx)
{
	c->changed = changed;
	c->ctx = ctx;
}

static void outdate(struct cache *c, uint64_t ino, uint64_t change)
{
	unlist(c, ino);
	if (c->changed)
		c->changed(c->ctx, ino, change);
}

void cache_clear(struct cache *c)
{
	while (c->listed)
		unlist(c, c->listed->attr.ino);
	while (c->by_use)
		evict(c, c->by_use);
	c->evicted = ++c->stamp;
}

void cache_free(struct cache *c)
{
	if (!c)
		return;
	cache_clear(c);
	free(c);
}

uint64_t cache_stamp(const struct cache *c)
{
	return c->stamp;
}

static struct cnode *find(struct cache *c, uint64_t ino)
{
	struct cnode *n;

	HASH_FIND(hh, c->by_ino, &ino, sizeof(ino), n);
	if (n && n != c->by_use) {
		DL_DELETE(c->by_use, n);
		DL_PREPEND(c->by_use, n);
	}
	return n;
}

/* Makes room for what was just added to KEEP. */
static void shrink(struct cache *c, const struct cnode *keep)
{
	while (c->nr_inodes > c->max_inodes || c->nr_names > c->max_names) {
		struct cnode *last = c->by_use->prev;

		if (last == keep)
			break;
		evict(c, last);
	}
}

/* NULL when out of memory: then nothing of what is under way may be kept. */
static struct cnode *find_or_add(struct cache *c, uint64_t ino)
{
	struct cnode *n = find(c, ino);

	if (n)
		return n;
	n = calloc(1, sizeof(*n));
	if (!n) {
		outdate(c, ino, UINT64_MAX);
		c->evicted = ++c->stamp;
		return NULL;
	}
	n->ino = ino;
	n->loose_pages = true;
	for (int k = 0; k < NR_LOST; k++)
		n->lost[k] = c->evicted;
	HASH_ADD(hh, c->by_ino, ino, sizeof(n->ino), n);
	DL_PREPEND(c->by_use, n);
	c->nr_inodes++;
	shrink(c, n);
	return n;
}

static void lose_attr(struct cache *c, struct cnode *n)
{
	outdate(c, n->ino, UINT64_MAX);
	n->has_attr = false;
	n->tokens &= ~(uint32_t)TOKEN_ATTR;
	n->lost[LOST_ATTR] = ++c->stamp;
}

static void lose_names(struct cache *c, struct cnode *n)
{
	drop_names(c, n);
	n->tokens &= ~(uint32_t)TOKEN_NAMES;
	n->lost[LOST_NAMES] = ++c->stamp;
}

void cache_revoke(struct cache *c, uint64_t ino, uint32_t tokens)
{
	struct cnode *n = find_or_add(c, ino);

	if (!n)
		return;
	if (tokens & TOKEN_ATTR)
		lose_attr(c, n);
	if (tokens & TOKEN_NAMES)
		lose_names(c, n);
	if (tokens & TOKEN_LISTING)
		n->lost[LOST_LISTING] = ++c->stamp;
	if (tokens & CONTENT) {
		n->tokens &= ~(uint32_t)CONTENT;
		n->loose_pages = true;
		n->lost[LOST_DATA] = ++c->stamp;
	}
}

/* ---- attributes ---- */

void cache_put_attr(struct cache *c, const struct wire_attr *attr, uint32_t tokens, uint64_t stamp)
{
	struct cnode *n = find_or_add(c, attr->ino);

	outdate(c, attr->ino, attr->change);
	if (!n)
		return;
	if ((tokens & TOKEN_DATA) && n->lost[LOST_DATA] <= stamp)
		n->tokens |= tokens & CONTENT;
	/* What a new directory's maker is granted: it is known to be empty. */
	if ((tokens & TOKEN_NAMES) && n->lost[LOST_NAMES] <= stamp)
		n->tokens |= TOKEN_NAMES;
	/* No revoke tells of our own change, so its reply must end what is older, also when it may not be kept itself. */
	if (n->lost[LOST_ATTR] > stamp && n->has_attr && n->attr.change < attr->change)
		lose_attr(c, n);
	if (n->lost[LOST_ATTR] > stamp || (n->has_attr && n->attr.change > attr->change))
		return;
	n->has_attr = tokens & TOKEN_ATTR;
	n->tokens = (n->tokens & ~(uint32_t)TOKEN_ATTR) | (tokens & TOKEN_ATTR);
	n->attr = *attr;
}

static uint64_t lost_at(const struct cache *c, const struct cnode *n, int kind)
{
	return n ? n->lost[kind] : c->evicted;
}

void cache_put_listed(struct cache *c, uint64_t dir, const struct wire_attr *attr, uint64_t stamp)
{
	const struct cnode *n = find(c, attr->ino);
	struct listed *e;

	if (lost_at(c, n, LOST_ATTR) > stamp || (n && (n->has_attr || n->attr.change > attr->change)))
		return;
	unlist(c, attr->ino);
	if (HASH_COUNT(c->listed) >= c->max_inodes)
		unlist(c, c->listed->attr.ino);
	e = malloc(sizeof(*e));
	if (!e)
		return;
	*e = (struct listed){ .attr = *attr, .dir = dir, .stamp = stamp };
	HASH_ADD(hh, c->listed, attr.ino, sizeof(attr->ino), e);
}

static const struct listed *find_listed(struct cache *c, uint64_t ino)
{
	struct listed *e;

	HASH_FIND(hh, c->listed, &ino, sizeof(ino), e);
	return e && lost_at(c, find(c, e->dir), LOST_LISTING) <= e->stamp ? e : NULL;
}

void cache_put_entries(struct cache *c, uint64_t dir, struct wire_blob entries, uint32_t dir_tokens, uint64_t stamp)
{
	struct wire_attr attr;
	const char *name;

	while (dir_tokens & TOKEN_LISTING && fileop_next_entry(&entries, &attr, &name) > 0) {
		cache_put_name(c, dir, name, attr.ino, attr.mode, dir_tokens, stamp);
		cache_put_listed(c, dir, &attr, stamp);
	}
}

uint64_t cache_listed_in(struct cache *c, uint64_t ino)
{
	const struct listed *e = find_listed(c, ino);

	return e ? e->dir : 0;
}

bool cache_get_attr(struct cache *c, uint64_t ino, struct wire_attr *ret_attr)
{
	const struct listed *e = find_listed(c, ino);
	const struct cnode *n = find(c, ino);

	if (!e && !(n && n->has_attr))
		return false;
	*ret_attr = e ? e->attr : n->attr;
	return true;
}

void cache_drop_attr(struct cache *c, uint64_t ino)
{
	struct cnode *n = find_or_add(c, ino);

	if (n)
		lose_attr(c, n);
}

/* ---- names ---- */

static struct cname *name_find(struct cnode *n, const char *name)
{
	struct cname *e;

	HASH_FIND_STR(n->names, name, e);
	return e;
}

/* Out of memory loses the names, not the truth. */
static void name_set(struct cache *c, struct cnode *n, const char *name, enum name_state state, uint64_t ino,
		     uint32_t mode)
{
	struct cname *e = name_find(n, name);

	if (!e) {
		size_t len = strlen(name);

		e = calloc(1, sizeof(*e) + len + 1);
		if (!e) {
			lose_names(c, n);
			return;
		}
		memcpy(e->name, name, len + 1);
		HASH_ADD_KEYPTR(hh, n->names, e->name, len, e);
		c->nr_names++;
	} else if (e->state == NAME_CHANGING) {
		n->nr_changing--;
	}
	e->state = state;
	e->ino = ino;
	e->mode = mode;
	if (state == NAME_CHANGING)
		n->nr_changing++;
	shrink(c, n);
	if (c->nr_names > c->max_names) /* one directory of more names than all may have */
		drop_names(c, n);
}

void cache_put_name(struct cache *c, uint64_t dir, const char *name, uint64_t ino, uint32_t mode, uint32_t dir_tokens,
		    uint64_t stamp)
{
	struct cnode *n;
	struct cname *e;

	if (!(dir_tokens & TOKEN_NAMES))
		return;
	n = find_or_add(c, dir);
	if (!n || n->lost[LOST_NAMES] > stamp)
		return;
	n->tokens |= TOKEN_NAMES;
	e = name_find(n, name);
	if (e && e->state == NAME_CHANGING)
		return;
	name_set(c, n, name, ino ? NAME_PRESENT : NAME_ABSENT, ino, mode);
}

enum cache_answer cache_get_name(struct cache *c, uint64_t dir, const char *name, uint64_t *ret_ino)
{
	struct cnode *n = find(c, dir);
	struct cname *e = n ? name_find(n, name) : NULL;

	if (!n)
		return CACHE_UNKNOWN;
	if (!e)
		return n->complete ? CACHE_ABSENT : CACHE_UNKNOWN;
	if (e->state == NAME_CHANGING)
		return CACHE_UNKNOWN;
	if (e->state == NAME_ABSENT)
		return CACHE_ABSENT;
	*ret_ino = e->ino;
	return CACHE_PRESENT;
}

void cache_name_changing(struct cache *c, uint64_t dir, const char *name)
{
	struct cnode *n = find(c, dir);

	if (n && (n->tokens & TOKEN_NAMES))
		name_set(c, n, name, NAME_CHANGING, 0, 0);
}

void cache_name_unknown(struct cache *c, uint64_t dir, const char *name)
{
	struct cnode *n = find_or_add(c, dir);
	struct cname *e;

	if (!n)
		return;
	e = name_find(n, name);
	if (e)
		name_free(c, n, e);
	n->complete = false;
	n->lost[LOST_NAMES] = ++c->stamp;
	lose_attr(c, n);
}

void cache_names_changed(struct cache *c, const struct wire_attr *dir, uint32_t dir_tokens, const struct cache_name *names,
			 size_t n, uint64_t stamp)
{
	struct cnode *d = find_or_add(c, dir->ino);
	bool known = d && dir_tokens & TOKEN_NAMES && d->lost[LOST_NAMES] <= stamp;

	if (known)
		d->tokens |= TOKEN_NAMES;
	for (size_t i = 0; i < n; i++) {
		if (known)
			name_set(c, d, names[i].name, names[i].ino ? NAME_PRESENT : NAME_ABSENT, names[i].ino,
				 names[i].mode);
		else
			cache_name_unknown(c, dir->ino, names[i].name);
	}
	if (!known)
		return;
	/* Lookups sent before this was answered may have seen the directory as it was. */
	d->lost[LOST_NAMES] = ++c->stamp;
	if (dir_tokens & TOKEN_ATTR && d->lost[LOST_ATTR] <= stamp)
		cache_put_attr(c, dir, TOKEN_ATTR, stamp);
	else
		lose_attr(c, d);
}

/* ---- listings ---- */

void cache_put_names_token(struct cache *c, uint64_t dir, uint64_t stamp)
{
	struct cnode *n = find_or_add(c, dir);

	if (n && n->lost[LOST_NAMES] <= stamp)
		n->tokens |= TOKEN_NAMES;
}

void cache_set_complete(struct cache *c, uint64_t dir, uint64_t stamp)
{
	struct cnode *n = find(c, dir);

	if (n && (n->tokens & TOKEN_NAMES) && n->lost[LOST_NAMES] <= stamp) {
		n->complete = true;
		n->complete_at = stamp;
	}
}

static int by_name(const struct cname *a, const struct cname *b)
{
	return strcmp(a->name, b->name);
}

int cache_list(struct cache *c, uint64_t dir, cache_entry_fn fn, void *ctx)
{
	struct cnode *n = find(c, dir);
	struct cname *e, *tmp;
	int r;

	if (!n || !n->complete || n->nr_changing)
		return 0;
	/* One readdir brings all attributes back. With the names alone, `ls -l` would ask the server for each entry. */
	if (n->lost[LOST_LISTING] > n->complete_at)
		return 0;
	HASH_SRT(hh, n->names, by_name);
	HASH_ITER(hh, n->names, e, tmp) {
		if (e->state != NAME_PRESENT)
			continue;
		r = fn(ctx, e->name, e->ino, e->mode);
		if (r < 0)
			return r;
	}
	return 1;
}

/* ---- pages ---- */

bool cache_pages_kept(struct cache *c, uint64_t ino, bool stores)
{
	struct cnode *n = find(c, ino);

	return n && !n->loose_pages && n->tokens & (stores ? TOKEN_STORE : TOKEN_DATA);
}

void cache_released(struct cache *c, uint64_t ino)
{
	struct cnode *n = find(c, ino);

	if (n)
		n->tokens &= ~(uint32_t)TOKEN_STORE;
}

bool cache_pages_granted(struct cache *c, uint64_t ino)
{
	struct cnode *n = find(c, ino);

	return n && n->tokens & TOKEN_DATA;
}

void cache_pages_dropped(struct cache *c, uint64_t ino)
{
	struct cnode *n = find(c, ino);

	if (n)
		n->loose_pages = false;
}

bool cache_pages_filled(struct cache *c, uint64_t ino, uint32_t tokens, uint64_t stamp)
{
	struct cnode *n = find_or_add(c, ino);

	if (!n)
		return false;
	if (tokens & TOKEN_DATA && n->lost[LOST_DATA] <= stamp) {
		n->tokens |= tokens & CONTENT;
		return true;
	}
	n->loose_pages = true;
	return false;
}

size_t cache_nr_inodes(const struct cache *c)
{
	return c->nr_inodes;
}

size_t cache_nr_names(const struct cache *c)
{
	return c->nr_names;
}
