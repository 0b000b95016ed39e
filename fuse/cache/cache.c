/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One node per inode, in a hash and in a list by use. lost[k] is the stamp at which what token k covers was last taken
 * away: replies to requests with an older stamp are not kept. A node that is evicted leaves its stamps in the cache's
 * `evicted`, where new nodes start from, so forgetting never makes an overtaken reply acceptable.
 *
 * There may be a million nodes, or names of one directory, and no call may look at all of them. What is dropped as a whole is only
 * moved to a list of garbage, of which sweep() frees a little whenever something is added.
 */
#include "fuse/cache/cache.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/table.h"
#include "fuse/kernel/walk.h"
#include "wire/fileop.h"

#define CONTENT (TOKEN_DATA | TOKEN_STORE)

/* No inode has both contents and names. */
enum { LOST_ATTR, LOST_DATA, LOST_NAMES = LOST_DATA, NR_LOST };
enum { SWEPT_BY_ADDING = 2 };
/* A long name counts once more for so many bytes. */
enum { NAME_BYTES = 48 };

enum name_state { NAME_ABSENT, NAME_PRESENT, NAME_CHANGING };

struct cname {
	struct table_link link; /* by walk_hash() */
	struct cname *prev, *next;
	uint64_t ino;
	uint16_t mode;
	uint8_t state;
	char name[];
};

/* What only directories need. */
struct cdir {
	struct table by_name;
	struct cname *names;
	struct cdir *prev, *next; /* by use, latest first, while `prev` is not NULL; all that have names are in this list */
	size_t weight, nr_changing;
	bool complete, unsorted;
	uint64_t complete_at; /* the stamp of the last listing */
	uint64_t lost_listing;
	uint64_t parked_from; /* not 0: the names are those before the change with this count */
};

struct cnode {
	struct table_link link;
	struct cnode *prev, *next; /* by use, latest first */
	struct wire_attr attr;
	uint64_t lost[NR_LOST];
	struct cdir *dir;
	uint32_t tokens;
	bool has_attr;
	bool dropped;	  /* by cache_drop_attr(), and not told again: most of these have been removed */
	bool loose_pages; /* the kernel may have some that came without a token, or under one that is gone */
};

/* Attributes under a directory's TOKEN_LISTING. They have a table of their own, so that a listing evicts nothing that is in use. */
struct listed {
	struct table_link link;
	struct listed *prev, *next; /* the oldest first */
	struct wire_attr attr;
	uint64_t dir, stamp;
};

struct cache {
	struct table by_ino, listed_by_ino;
	struct cnode *by_use, *dropped, *dead_nodes;
	struct listed *listed, *dead_listed;
	struct cdir *dirs;
	struct cname *dead_names;
	size_t nr_dropped, max_inodes, nr_names, max_names;
	uint64_t stamp, evicted;
	bool has_seen_xattrs;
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

static size_t weight_of(const struct cname *e)
{
	return 1 + strlen(e->name) / NAME_BYTES;
}

static void name_free(struct cache *c, struct cdir *d, struct cname *e)
{
	if (e->state == NAME_CHANGING)
		d->nr_changing--;
	table_remove(&d->by_name, &e->link);
	DL_DELETE(d->names, e);
	d->weight -= weight_of(e);
	c->nr_names -= weight_of(e);
	free(e);
}

static void bury_names(struct cache *c, struct cdir *d)
{
	table_release(&d->by_name);
	DL_CONCAT(c->dead_names, d->names);
	*d = (struct cdir){ .lost_listing = d->lost_listing };
}

/* D may be NULL. */
static void drop_names(struct cache *c, struct cdir *d)
{
	if (!d)
		return;
	if (d->prev)
		DL_DELETE(c->dirs, d);
	c->nr_names -= d->weight;
	bury_names(c, d);
}

/* False: there is no garbage. */
static bool sweep_one_of_each(struct cache *c)
{
	struct cnode *n = c->dead_nodes;
	struct cname *e = c->dead_names;
	struct listed *l = c->dead_listed;

	if (e)
		DL_DELETE(c->dead_names, e);
	if (l)
		DL_DELETE(c->dead_listed, l);
	if (n)
		DL_DELETE(c->dead_nodes, n);
	if (n && n->dir) {
		bury_names(c, n->dir);
		free(n->dir);
	}
	free(n);
	free(e);
	free(l);
	return c->dead_nodes || c->dead_names || c->dead_listed;
}

static void sweep(struct cache *c, size_t n)
{
	while (n-- && sweep_one_of_each(c))
		;
}

static void leave_list(struct cache *c, struct cnode *n)
{
	struct cnode **list = n->dropped ? &c->dropped : &c->by_use;

	DL_DELETE(*list, n);
	c->nr_dropped -= n->dropped;
}

static void put_first(struct cache *c, struct cnode *n, bool dropped)
{
	struct cnode **list = dropped ? &c->dropped : &c->by_use;

	leave_list(c, n);
	n->dropped = dropped;
	DL_PREPEND(*list, n);
	c->nr_dropped += dropped;
}

static void evict(struct cache *c, struct cnode *n)
{
	for (int k = 0; k < NR_LOST; k++)
		c->evicted = MAX(c->evicted, n->lost[k]);
	if (n->dir)
		c->evicted = MAX(c->evicted, n->dir->lost_listing);
	drop_names(c, n->dir);
	table_remove(&c->by_ino, &n->link);
	leave_list(c, n);
	free(n->dir);
	free(n);
}

static void unlist(struct cache *c, uint64_t ino)
{
	struct listed *e = table_find(&c->listed_by_ino, ino);

	if (!e)
		return;
	table_remove(&c->listed_by_ino, &e->link);
	DL_DELETE(c->listed, e);
	free(e);
}

/* Listed attributes may take the room that inodes leave, and a small share of their own. */
static void shrink_listed(struct cache *c)
{
	while (c->listed && c->listed_by_ino.nr + c->by_ino.nr > c->max_inodes + MAX(c->max_inodes / 32, 1))
		unlist(c, c->listed->link.key);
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
	DL_CONCAT(c->dead_nodes, c->by_use);
	DL_CONCAT(c->dead_nodes, c->dropped);
	DL_CONCAT(c->dead_listed, c->listed);
	c->by_use = c->dropped = NULL;
	c->listed = NULL;
	c->dirs = NULL;
	table_release(&c->by_ino);
	table_release(&c->listed_by_ino);
	c->nr_dropped = c->nr_names = 0;
	c->evicted = ++c->stamp;
}

void cache_free(struct cache *c)
{
	if (!c)
		return;
	cache_clear(c);
	sweep(c, SIZE_MAX);
	free(c);
}

uint64_t cache_stamp(const struct cache *c)
{
	return c->stamp;
}

static struct cnode *find(struct cache *c, uint64_t ino)
{
	struct cnode *n = table_find(&c->by_ino, ino);

	if (n && n != c->by_use)
		put_first(c, n, n->dropped);
	return n;
}

/* Makes room for KEEP, which was just added. */
static void shrink(struct cache *c, const struct cnode *keep)
{
	if (c->by_ino.nr > c->max_inodes)
		evict(c, c->by_use->prev != keep ? c->by_use->prev : c->dropped->prev);
	shrink_listed(c);
}

/* NULL when out of memory: then nothing of what is under way may be kept. */
static struct cnode *find_or_add(struct cache *c, uint64_t ino)
{
	struct cnode *n = find(c, ino);

	if (n)
		return n;
	sweep(c, SWEPT_BY_ADDING);
	n = malloc(sizeof(*n));
	if (!n) {
		outdate(c, ino, UINT64_MAX);
		c->evicted = ++c->stamp;
		return NULL;
	}
	*n = (struct cnode){ .lost = { c->evicted, c->evicted }, .loose_pages = true };
	table_add(&c->by_ino, &n->link, ino);
	DL_PREPEND(c->by_use, n);
	shrink(c, n);
	return n;
}

/* NULL when out of memory. */
static struct cdir *dir_of(struct cache *c, struct cnode *n)
{
	if (!n->dir && (n->dir = calloc(1, sizeof(*n->dir))))
		n->dir->lost_listing = c->evicted;
	return n->dir;
}

static void lose_attr(struct cache *c, struct cnode *n)
{
	outdate(c, n->link.key, UINT64_MAX);
	n->has_attr = false;
	n->tokens &= ~(uint32_t)TOKEN_ATTR;
	n->lost[LOST_ATTR] = ++c->stamp;
}

static void lose_names(struct cache *c, struct cnode *n)
{
	drop_names(c, n->dir);
	n->tokens &= ~(uint32_t)TOKEN_NAMES;
	n->lost[LOST_NAMES] = ++c->stamp;
}

/* Whatever else tells of names makes a parked listing useless. */
static void drop_parked(struct cache *c, const struct cnode *n)
{
	if (n && n->dir && n->dir->parked_from)
		drop_names(c, n->dir);
}

/* The attributes have the count that the names belong to, unless a change of ours is under way. */
static void revoke_names(struct cache *c, struct cnode *n)
{
	struct cdir *d = n->dir;

	if (d && d->complete && !d->nr_changing && !d->parked_from && n->has_attr)
		d->parked_from = n->attr.change + 1;
	if (!d || !d->parked_from)
		drop_names(c, d);
	n->tokens &= ~(uint32_t)TOKEN_NAMES;
	n->lost[LOST_NAMES] = ++c->stamp;
}

void cache_revoke(struct cache *c, uint64_t ino, uint32_t tokens)
{
	struct cnode *n = find_or_add(c, ino);

	if (!n)
		return;
	if (tokens & TOKEN_NAMES)
		revoke_names(c, n);
	if (tokens & TOKEN_ATTR)
		lose_attr(c, n);
	if (tokens & TOKEN_LISTING)
		*(dir_of(c, n) ? &n->dir->lost_listing : &c->evicted) = ++c->stamp;
	if (tokens & CONTENT) {
		n->tokens &= ~(uint32_t)CONTENT;
		n->loose_pages = true;
		n->lost[LOST_DATA] = ++c->stamp;
	}
}

void cache_forget(struct cache *c, uint64_t ino, uint32_t tokens)
{
	struct cnode *n = table_find(&c->by_ino, ino);

	if (!n) {
		outdate(c, ino, UINT64_MAX);
		c->evicted = ++c->stamp;
		return;
	}
	cache_revoke(c, ino, tokens);
	if (!n->tokens)
		evict(c, n);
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
	c->has_seen_xattrs |= attr->flags & ATTR_XATTRS;
	if (n->lost[LOST_ATTR] > stamp && n->has_attr && n->attr.change < attr->change)
		lose_attr(c, n);
	if (n->lost[LOST_ATTR] > stamp || (n->has_attr && n->attr.change > attr->change))
		return;
	n->has_attr = tokens & TOKEN_ATTR;
	n->tokens = (n->tokens & ~(uint32_t)TOKEN_ATTR) | (tokens & TOKEN_ATTR);
	n->attr = *attr;
	if (n->dropped)
		put_first(c, n, false);
}

void cache_put_listed(struct cache *c, uint64_t dir, const struct wire_attr *attr, uint64_t stamp)
{
	const struct cnode *n = find(c, attr->ino);
	struct listed *e;

	if ((n ? n->lost[LOST_ATTR] : c->evicted) > stamp || (n && (n->has_attr || n->attr.change > attr->change)))
		return;
	unlist(c, attr->ino);
	sweep(c, SWEPT_BY_ADDING);
	e = malloc(sizeof(*e));
	if (!e)
		return;
	*e = (struct listed){ .attr = *attr, .dir = dir, .stamp = stamp };
	table_add(&c->listed_by_ino, &e->link, attr->ino);
	DL_APPEND(c->listed, e);
	shrink_listed(c);
}

static const struct listed *find_listed(struct cache *c, uint64_t ino)
{
	const struct listed *e = table_find(&c->listed_by_ino, ino);
	const struct cnode *n = e ? find(c, e->dir) : NULL;

	return e && (n && n->dir ? n->dir->lost_listing : c->evicted) <= e->stamp ? e : NULL;
}

void cache_put_entries(struct cache *c, uint64_t dir, struct wire_blob entries, uint32_t dir_tokens, uint64_t stamp)
{
	struct wire_attr attr;
	const char *name;

	while (fileop_next_entry(&entries, &attr, &name) > 0) {
		c->has_seen_xattrs |= attr.flags & ATTR_XATTRS;
		if (!(dir_tokens & TOKEN_LISTING))
			continue;
		cache_put_name(c, dir, name, attr.ino, attr.mode, dir_tokens, stamp);
		cache_put_listed(c, dir, &attr, stamp);
	}
}

bool cache_has_seen_xattrs(const struct cache *c)
{
	return c->has_seen_xattrs;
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

/* A reply that is under way may have the old atime with the same count of changes. */
void cache_put_atime(struct cache *c, uint64_t ino, uint64_t atime)
{
	struct cnode *n = find_or_add(c, ino);
	struct listed *e = table_find(&c->listed_by_ino, ino);

	if (e)
		e->attr.atime = atime;
	if (!n)
		return;
	n->attr.atime = atime;
	n->lost[LOST_ATTR] = ++c->stamp;
}

void cache_drop_attr(struct cache *c, uint64_t ino)
{
	struct cnode *n = find_or_add(c, ino);

	if (!n)
		return;
	lose_attr(c, n);
	put_first(c, n, true);
	if (c->nr_dropped > CACHE_DROPPED_MAX)
		evict(c, c->dropped->prev);
}

/* ---- names ---- */

static void use_dir(struct cache *c, struct cdir *d)
{
	if (d == c->dirs)
		return;
	if (d->prev)
		DL_DELETE(c->dirs, d);
	DL_PREPEND(c->dirs, d);
}

static struct cname *name_find(struct cache *c, const struct cnode *n, const char *name)
{
	if (!n->dir || !n->dir->names)
		return NULL;
	use_dir(c, n->dir);
	TABLE_EACH(&n->dir->by_name, walk_hash(0, name), struct cname, e)
		if (!strcmp(e->name, name))
			return e;
	return NULL;
}

/* NULL when out of memory. */
static struct cname *name_add(struct cache *c, struct cdir *d, const char *name)
{
	size_t size = strlen(name) + 1;
	struct cname *e;

	sweep(c, SWEPT_BY_ADDING);
	e = malloc(MAX(offsetof(struct cname, name) + size, sizeof(*e)));
	if (!e)
		return NULL;
	e->state = NAME_ABSENT;
	memcpy(e->name, name, size);
	table_add(&d->by_name, &e->link, walk_hash(0, name));
	d->unsorted |= d->names && strcmp(d->names->prev->name, name) > 0;
	DL_APPEND(d->names, e);
	use_dir(c, d);
	d->weight += weight_of(e);
	c->nr_names += weight_of(e);
	return e;
}

/* Out of memory loses the names, not the truth. So does one directory of more names than all may have. */
static void name_set(struct cache *c, struct cnode *n, const char *name, enum name_state state, uint64_t ino,
		     uint32_t mode)
{
	struct cname *e = name_find(c, n, name);

	if (state == NAME_ABSENT && n->dir && n->dir->complete) {
		if (e)
			name_free(c, n->dir, e);
		return;
	}
	if (!e && dir_of(c, n))
		e = name_add(c, n->dir, name);
	if (!e || n->dir->weight > c->max_names) {
		lose_names(c, n);
		return;
	}
	n->dir->nr_changing -= e->state == NAME_CHANGING;
	n->dir->nr_changing += state == NAME_CHANGING;
	e->state = (uint8_t)state;
	e->ino = ino;
	e->mode = (uint16_t)mode;
	/* A name of ours that is changing stays unknown, so its directory has another turn. */
	for (struct cdir *d; c->nr_names > c->max_names && (d = c->dirs->prev) != n->dir;) {
		if (d->nr_changing)
			use_dir(c, d);
		else
			drop_names(c, d);
	}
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
	drop_parked(c, n);
	n->tokens |= TOKEN_NAMES;
	e = name_find(c, n, name);
	if (e && e->state == NAME_CHANGING)
		return;
	name_set(c, n, name, ino ? NAME_PRESENT : NAME_ABSENT, ino, mode);
}

enum cache_answer cache_get_name(struct cache *c, uint64_t dir, const char *name, uint64_t *ret_ino)
{
	struct cnode *n = find(c, dir);
	struct cname *e = n ? name_find(c, n, name) : NULL;

	if (!n || (n->dir && n->dir->parked_from))
		return CACHE_UNKNOWN;
	if (!e)
		return n->dir && n->dir->complete ? CACHE_ABSENT : CACHE_UNKNOWN;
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

	drop_parked(c, n);
	if (n && (n->tokens & TOKEN_NAMES))
		name_set(c, n, name, NAME_CHANGING, 0, 0);
}

void cache_name_unknown(struct cache *c, uint64_t dir, const char *name)
{
	struct cnode *n = find_or_add(c, dir);
	struct cname *e;

	if (!n)
		return;
	drop_parked(c, n);
	e = name_find(c, n, name);
	if (e)
		name_free(c, n->dir, e);
	if (n->dir)
		n->dir->complete = false;
	n->lost[LOST_NAMES] = ++c->stamp;
	lose_attr(c, n);
}

void cache_names_changed(struct cache *c, const struct wire_attr *dir, uint32_t dir_tokens, const struct cache_name *names,
			 size_t n, uint64_t stamp)
{
	struct cnode *d = find_or_add(c, dir->ino);
	bool known = d && dir_tokens & TOKEN_NAMES && d->lost[LOST_NAMES] <= stamp;

	drop_parked(c, d);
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

	if (!n || n->lost[LOST_NAMES] > stamp)
		return;
	drop_parked(c, n);
	n->tokens |= TOKEN_NAMES;
}

void cache_set_complete(struct cache *c, uint64_t dir, uint64_t stamp)
{
	struct cnode *n = find(c, dir);

	if (n && (n->tokens & TOKEN_NAMES) && n->lost[LOST_NAMES] <= stamp && dir_of(c, n)) {
		n->dir->complete = true;
		n->dir->complete_at = stamp;
	}
}

void cache_put_listing(struct cache *c, uint64_t dir, struct wire_blob entries, uint32_t dir_tokens, uint64_t stamp)
{
	struct wire_attr attr;
	const char *name;
	int r;

	if (!(dir_tokens & TOKEN_NAMES))
		return;
	cache_put_names_token(c, dir, stamp);
	cache_put_entries(c, dir, entries, dir_tokens, stamp);
	while ((r = fileop_next_entry(&entries, &attr, &name)) > 0)
		cache_put_name(c, dir, name, attr.ino, attr.mode, dir_tokens, stamp);
	if (!r)
		cache_set_complete(c, dir, stamp);
}

uint64_t cache_names_from(struct cache *c, uint64_t dir)
{
	const struct cnode *n = find(c, dir);

	return n && n->dir ? n->dir->parked_from : 0;
}

void cache_put_getattr(struct cache *c, uint64_t names_from, const struct msg_getattr_rep *rep, uint64_t stamp)
{
	struct wire_blob left = rep->names;
	uint64_t next = names_from;
	struct name_change change;
	struct cnode *n;

	cache_put_attr(c, &rep->attr, rep->tokens, stamp);
	if (!names_from || cache_names_from(c, rep->attr.ino) != names_from)
		return;
	n = find(c, rep->attr.ino);
	if (!(rep->tokens & TOKEN_NAMES) || n->lost[LOST_NAMES] > stamp)
		return;
	n->dir->parked_from = 0;
	for (; n->dir->complete && fileop_next_name_change(&left, &change) > 0; next++)
		name_set(c, n, change.name, change.ino ? NAME_PRESENT : NAME_ABSENT, change.ino, change.mode);
	if (next != rep->attr.change + 1)
		drop_names(c, n->dir);
}

static int by_name(const struct cname *a, const struct cname *b)
{
	return strcmp(a->name, b->name);
}

int cache_list(struct cache *c, uint64_t dir, cache_entry_fn fn, void *ctx)
{
	struct cnode *n = find(c, dir);
	struct cdir *d = n ? n->dir : NULL;
	int r;

	if (!d || !d->complete || d->parked_from || d->nr_changing || d->by_name.nr > CACHE_LISTING_MAX)
		return 0;
	/* One readdir brings all attributes back. With the names alone, `ls -l` would ask the server for each entry. */
	if (d->lost_listing > d->complete_at)
		return 0;
	if (d->unsorted)
		DL_SORT(d->names, by_name);
	d->unsorted = false;
	for (const struct cname *e = d->names; e; e = e->next) {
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
	return c->by_ino.nr;
}

size_t cache_nr_names(const struct cache *c)
{
	return c->nr_names;
}
