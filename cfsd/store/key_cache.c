/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The only file that speaks liburcu. It uses the "bulletproof" flavour, whose threads need not register. Readers copy a value and
 * leave their critical section before they do anything that could wait, so grace periods are short even when a disk hangs.
 */
#include "cfsd/store/key_cache.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <urcu/urcu-bp.h>
/* This one needs the flavour before it. */
#include <urcu/rculfhash.h>
#include <utlist.h>

/* The thread sanitizer does not see the barriers inside liburcu, so it is told what they promise. */
#ifdef __SANITIZE_THREAD__
#include <sanitizer/tsan_interface.h>
#define HAPPENS_BEFORE(p) __tsan_release(p)
#define HAPPENS_AFTER(p) __tsan_acquire(p)
#else
#define HAPPENS_BEFORE(p) ((void)(p))
#define HAPPENS_AFTER(p) ((void)(p))
#endif

enum {
	BYTES_PER_BUCKET = 512, /* the table never grows, so liburcu needs no thread for that */
	BUCKETS_MAX = 1 << 17, /* each takes 16 bytes at once */
	MALLOC_BYTES = 16,
	SPARED_MAX = 8, /* so many entries at most are passed over to find one that was not used */
};

/* Once it is in the table, readers see nothing of it change but `used`. */
struct key_entry {
	struct cds_lfht_node node;
	struct key_entry *prev, *next; /* the owner's */
	struct rcu_head rcu;
	uint64_t era;
	uint32_t vlen;
	uint16_t klen;
	bool absent;
	atomic_bool used;
	uint8_t bytes[]; /* the key, then the value */
};

struct key_cache {
	/* Published by RCU. The owner's thread is the only writer. It hands what it takes out to call_rcu(), whose thread frees it. */
	struct cds_lfht *table;
	/* The rest is the owner's. It changes all the time, and so keeps away from the cache line that readers need. */
	uint8_t apart[CAA_CACHE_LINE_SIZE];
	struct key_entry *oldest;
	size_t bytes, max_bytes;
};

struct wanted {
	uint64_t era;
	const uint8_t *key;
	size_t klen;
};

/* It begins with the table's address, so that users cannot choose names that share a bucket. */
static unsigned long hash(const struct key_cache *c, const struct wanted *w)
{
	uint64_t h = (uintptr_t)c->table ^ w->era << 48;

	for (size_t i = 0; i < w->klen; i++) {
		h = (h ^ w->key[i]) * UINT64_C(0x9e3779b97f4a7c15);
		h ^= h >> 32;
	}
	return (unsigned long)h;
}

static int matches(struct cds_lfht_node *node, const void *arg)
{
	struct key_entry *e = caa_container_of(node, struct key_entry, node);
	const struct wanted *w = arg;

	HAPPENS_AFTER(&e->node);
	return e->era == w->era && e->klen == w->klen && !memcmp(e->bytes, w->key, w->klen);
}

/* Inside a critical section. */
static struct key_entry *find(struct key_cache *c, const struct wanted *w)
{
	struct cds_lfht_iter it;
	struct cds_lfht_node *node;

	cds_lfht_lookup(c->table, hash(c, w), matches, w, &it);
	node = cds_lfht_iter_get_node(&it);
	return node ? caa_container_of(node, struct key_entry, node) : NULL;
}

static int copy_value(struct key_entry *e, void **ret_val, size_t *ret_vlen)
{
	void *val;

	if (!atomic_load_explicit(&e->used, memory_order_relaxed))
		atomic_store_explicit(&e->used, true, memory_order_relaxed);
	if (e->absent)
		return -ENOENT;
	val = malloc(e->vlen ? e->vlen : 1);
	if (!val)
		return -ENOMEM;
	*ret_val = memcpy(val, e->bytes + e->klen, e->vlen);
	*ret_vlen = e->vlen;
	return 0;
}

int key_cache_get(struct key_cache *c, uint64_t era, const struct meta_key *k, void **ret_val, size_t *ret_vlen)
{
	struct key_entry *e;
	int r;

	urcu_bp_read_lock();
	e = find(c, &(struct wanted){ era, k->b, k->len });
	r = e ? copy_value(e, ret_val, ret_vlen) : -ENODATA;
	HAPPENS_BEFORE((void *)&urcu_bp_flavor);
	urcu_bp_read_unlock();
	return r;
}

struct key_entry *key_entry_new(uint64_t era, const struct batch_item *item)
{
	size_t vlen = item->val ? item->vlen : 0;
	struct key_entry *e = malloc(sizeof(*e) + item->klen + vlen);

	if (!e)
		return NULL;
	*e = (struct key_entry){ .era = era, .vlen = (uint32_t)vlen, .klen = (uint16_t)item->klen, .absent = !item->val };
	memcpy(e->bytes, item->key, item->klen);
	if (vlen)
		memcpy(e->bytes + item->klen, item->val, vlen);
	return e;
}

/* ---- the owner ---- */

static size_t size_of(const struct key_entry *e)
{
	return MALLOC_BYTES + sizeof(*e) + e->klen + e->vlen;
}

static void free_entry(struct rcu_head *rcu)
{
	HAPPENS_AFTER((void *)&urcu_bp_flavor);
	free(caa_container_of(rcu, struct key_entry, rcu));
}

/* Inside a critical section. */
static void take_out(struct key_cache *c, struct key_entry *e)
{
	cds_lfht_del(c->table, &e->node);
	DL_DELETE(c->oldest, e);
	c->bytes -= size_of(e);
	HAPPENS_BEFORE((void *)&urcu_bp_flavor);
	urcu_bp_call_rcu(&e->rcu, free_entry);
}

/* One that was used since it came up last goes to the end instead. */
static struct key_entry *least_wanted(struct key_cache *c)
{
	for (int i = 0; i < SPARED_MAX && atomic_exchange_explicit(&c->oldest->used, false, memory_order_relaxed); i++) {
		struct key_entry *e = c->oldest;

		DL_DELETE(c->oldest, e);
		DL_APPEND(c->oldest, e);
	}
	return c->oldest;
}

void key_cache_put(struct key_cache *c, struct key_entry *e)
{
	const struct wanted w = { e->era, e->bytes, e->klen };

	HAPPENS_BEFORE(&e->node);
	urcu_bp_read_lock();
	if (size_of(e) <= c->max_bytes && cds_lfht_add_unique(c->table, hash(c, &w), matches, &w, &e->node) == &e->node) {
		c->bytes += size_of(e);
		while (c->bytes > c->max_bytes)
			take_out(c, least_wanted(c));
		DL_APPEND(c->oldest, e);
	} else {
		free(e);
	}
	urcu_bp_read_unlock();
}

void key_cache_drop(struct key_cache *c, uint64_t era, const void *key, size_t klen)
{
	struct key_entry *e;

	urcu_bp_read_lock();
	e = find(c, &(struct wanted){ era, key, klen });
	if (e)
		take_out(c, e);
	urcu_bp_read_unlock();
}

size_t key_cache_bytes(const struct key_cache *c)
{
	return c->bytes;
}

int key_cache_new(size_t max_bytes, struct key_cache **ret_c)
{
	struct key_cache *c = calloc(1, sizeof(*c));
	unsigned long buckets = 1;

	if (!c)
		return -ENOMEM;
	max_bytes = MIN(max_bytes, (size_t)BUCKETS_MAX * BYTES_PER_BUCKET);
	while (buckets < max_bytes / BYTES_PER_BUCKET)
		buckets *= 2;
	c->max_bytes = max_bytes;
	c->table = cds_lfht_new_flavor(buckets, buckets, buckets, 0, &urcu_bp_flavor, NULL);
	if (!c->table) {
		free(c);
		return -ENOMEM;
	}
	*ret_c = c;
	return 0;
}

void key_cache_free(struct key_cache *c)
{
	struct key_entry *e, *next;

	if (!c)
		return;
	/* There are no readers, so nothing needs a grace period. */
	urcu_bp_read_lock();
	DL_FOREACH_SAFE(c->oldest, e, next) {
		cds_lfht_del(c->table, &e->node);
		free(e);
	}
	urcu_bp_read_unlock();
	cds_lfht_destroy(c->table, NULL);
	free(c);
}
