/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/cache.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/process/handle.h"
#include "common/process/heap.h"

enum {
	AHEAD_BYTES = 48 << 20, /* Nothing is read ahead beyond so many unread bytes, */
	UNREAD_BYTES = 80 << 20, /* and nothing is fetched beyond so many. */
	READ_BYTES = 16 << 20, /* for reads that arrive out of order */
	ENTRY_BYTES = 128 << 10, /* what an entry counts for at least, which keeps the list short */
	ERROR_MS = 200,
	ABANDONED_MS = 2000,
	PINNED_MS = 5000,
	RETRY_MS = 20,
	IDLE_MS = 10000,
	RECENT_PARTS = 8,
};

struct cached_part {
	struct object_cache *cache;
	uint32_t fs;
	struct wire_object object;
	uint64_t ino; /* that it was fetched for; 0: for all files of a shared object */
	uint32_t off, len, nr_read;
	struct object_call *call;
	int status;
	uint64_t hash; /* of a whole object */
	struct object_pieces pieces; /* the bytes, if `status` is 0 */
	bool is_read; /* up to its end */
	bool is_pinned; /* A read waits for it. Without that, many reads would evict each other's
			   parts for ever. */
	uint64_t used_ms, arrived_ms;
	struct cached_part *prev, *next;
};

struct object_cache {
	struct object_client *client;
	void (*arrived)(void *ctx);
	void *ctx;
	struct cached_part *parts; /* the oldest first */
	uv_timer_t timer;
	bool has_refused; /* a read, for lack of room */
	void *joined; /* the bytes that were borrowed last, if they lie in several pieces */
};

static uint64_t age_ms(const struct cached_part *p)
{
	return uv_now(p->cache->timer.loop) - p->used_ms;
}

static void drop(struct object_cache *cache, struct cached_part *p)
{
	object_call_cancel(&p->call);
	DL_DELETE(cache->parts, p);
	for (size_t i = 0; i < p->pieces.nr; i++)
		free(p->pieces.blocks[i]);
	free(p);
}

static void drop_idle(uv_timer_t *timer)
{
	struct object_cache *cache = timer->data;
	struct cached_part *p, *next;

	DL_FOREACH_SAFE(cache->parts, p, next) {
		if (!p->call && age_ms(p) >= IDLE_MS)
			drop(cache, p);
	}
	free(TAKE_PTR(cache->joined));
	heap_note_freed();
	if (!cache->parts)
		uv_timer_stop(timer);
	if (cache->has_refused) {
		cache->has_refused = false;
		cache->arrived(cache->ctx);
	}
}

/* The read may have been interrupted, so a pin ends after a while. */
static bool may_evict(const struct cached_part *p)
{
	return !p->call &&
	       (!p->is_pinned || uv_now(p->cache->timer.loop) - p->arrived_ms >= PINNED_MS);
}

/*
 * Drops parts of that kind that were not used for MIN_AGE_MS, until they take less than LIMIT.
 * Fetches from tiers count at most half, so that an outage there leaves room for the others.
 */
static bool make_room(struct object_cache *cache, bool is_read, bool for_tier, size_t limit,
		      uint64_t min_age_ms)
{
	struct cached_part *p, *next;
	size_t bytes = 0, from_tiers = 0;

	DL_FOREACH(cache->parts, p) {
		bytes += p->is_read == is_read ? MAX(p->len, ENTRY_BYTES) : 0;
		from_tiers += p->call && p->object.place & PLACE_TIER ? MAX(p->len, ENTRY_BYTES) :
									0;
	}
	if (for_tier && from_tiers >= limit / 2)
		return false;
	DL_FOREACH_SAFE(cache->parts, p, next) {
		if (bytes < limit || !may_evict(p) || p->is_read != is_read ||
		    age_ms(p) < min_age_ms)
			continue;
		bytes -= MAX(p->len, ENTRY_BYTES);
		drop(cache, p);
	}
	return bytes < limit;
}

/* Any copy of the object has the bytes, but only the same copy has the same trouble. */
static struct cached_part *find(struct object_cache *cache, uint32_t fs,
				const struct wire_object_part *part)
{
	struct cached_part *p, *next;

	DL_FOREACH_SAFE(cache->parts, p, next) {
		if (!p->call && p->status && age_ms(p) >= ERROR_MS) {
			drop(cache, p);
		} else if (p->fs == fs && object_is_same(&p->object, &part->object) &&
			   (!p->status || p->object.copy == part->object.copy) &&
			   p->off <= part->object_off &&
			   part->object_off + part->len <= p->off + p->len) {
			if (!p->status)
				p->used_ms = uv_now(cache->timer.loop);
			/* The damage may lie outside of PART. */
			if (p->status != -EIO || p->len == part->len ||
			    p->object.place & PLACE_TIER)
				return p;
		}
	}
	return NULL;
}

static void fetched(void *ctx, int status, struct wire_blob data)
{
	struct cached_part *p = ctx;

	if (!status &&
	    (data.len != p->len || (p->len == p->object.size && p->hash != p->object.hash)))
		status = -EIO;
	if (!status && !p->pieces.nr) {
		void *block = object_client_keep_result(p->cache->client, p->object.place, &data);

		p->pieces =
			(struct object_pieces){ 1, { { (void *)data.p, data.len } }, { block } };
		status = block ? 0 : -ENOMEM;
	}
	p->status = status;
	p->is_pinned &= !status;
	p->used_ms = p->arrived_ms = uv_now(p->cache->timer.loop);
	p->cache->arrived(p->cache->ctx);
}

/* Were two other files of that object fetched just now? Then a tree is being read in order. */
static bool is_read_in_order(const struct object_cache *cache, uint32_t fs,
			     const struct wire_object_part *part)
{
	const struct cached_part *p;
	uint64_t other = 0;

	/* If the whole object has failed, its damage may lie in another file. */
	DL_FOREACH(cache->parts, p) {
		if (!p->ino && p->fs == fs && object_is_same(&p->object, &part->object))
			return false;
	}
	p = cache->parts;
	for (unsigned i = 0; p && i < RECENT_PARTS && (!i || p != cache->parts); i++) {
		p = p->prev;
		if (p->fs != fs || !object_is_same(&p->object, &part->object) ||
		    p->ino == part->ino)
			continue;
		if (other && other != p->ino)
			return true;
		other = p->ino;
	}
	return false;
}

static int fetch(struct object_cache *cache, uint32_t fs, const struct wire_object_part *part,
		 bool is_ahead)
{
	const bool is_tier = part->object.place & PLACE_TIER;
	const bool is_shared = !is_tier && is_read_in_order(cache, fs, part);
	struct object_request rq = {
		.verb = OBJECT_GET,
		.place = part->object.place,
		.name = object_name(fs, &part->object),
		.size = part->object.size,
		.off = is_tier || is_shared ? 0 : part->object_off,
		.len = is_tier || is_shared ? part->object.size : part->len,
	};
	struct cached_part *p;

	make_room(cache, true, false, READ_BYTES, 0);
	if (!make_room(cache, false, is_tier, is_ahead ? AHEAD_BYTES : UNREAD_BYTES,
		       is_ahead ? ABANDONED_MS : 0)) {
		/* Reads make room too, so no arrival may follow. */
		if (!is_ahead && !cache->has_refused)
			uv_timer_start(&cache->timer, drop_idle, RETRY_MS, IDLE_MS);
		cache->has_refused |= !is_ahead;
		return -EREMOTE;
	}
	p = malloc(sizeof(*p));
	if (!p)
		return -ENOMEM;
	*p = (struct cached_part){ .cache = cache,
				   .fs = fs,
				   .object = part->object,
				   .ino = is_shared ? 0 : part->ino,
				   .off = rq.off,
				   .len = rq.len,
				   .is_pinned = !is_ahead };
	if (rq.len == part->object.size)
		rq.ret_hash = &p->hash;
	rq.ret_pieces = &p->pieces;
	p->status = object_call(cache->client, &rq, fetched, p, &p->call) ?: -EREMOTE;
	DL_APPEND(cache->parts, p);
	if (!uv_is_active((uv_handle_t *)&cache->timer))
		uv_timer_start(&cache->timer, drop_idle, IDLE_MS, IDLE_MS);
	return p->status;
}

/* Returns the bytes of PART where they lie, or else copies them into BUF. BUF may be NULL. */
static const void *locate(const struct cached_part *p, const struct wire_object_part *part,
			  uint8_t *buf)
{
	const struct iovec *piece = p->pieces.bytes;
	size_t off = part->object_off - p->off;

	while (off >= piece->iov_len && piece + 1 < p->pieces.bytes + p->pieces.nr)
		off -= piece++->iov_len;
	if (off + part->len <= piece->iov_len)
		return (const uint8_t *)piece->iov_base + off;
	for (size_t done = 0; buf && done < part->len; piece++, off = 0) {
		const size_t len = MIN(piece->iov_len - off, part->len - done);

		memcpy(buf + done, (const uint8_t *)piece->iov_base + off, len);
		done += len;
	}
	return buf;
}

static void note_read(struct cached_part *p, const struct wire_object_part *part)
{
	p->is_pinned = false;
	p->nr_read += part->len;
	p->is_read |= p->ino ? part->object_off + part->len == p->off + p->len :
			       p->nr_read >= p->len / 8 * 7;
}

int object_cache_borrow(struct object_cache *cache, uint32_t fs,
			const struct wire_object_part *part, const void **ret_bytes)
{
	struct cached_part *p = find(cache, fs, part);
	const void *bytes;

	if (!p || p->status)
		return p ? p->status : fetch(cache, fs, part, false);
	bytes = locate(p, part, NULL);
	if (!bytes) {
		free(cache->joined);
		cache->joined = malloc(part->len);
		bytes = locate(p, part, cache->joined);
	}
	if (!bytes)
		return -ENOMEM;
	note_read(p, part);
	*ret_bytes = bytes;
	return 0;
}

int object_cache_read(struct object_cache *cache, uint32_t fs, const struct wire_object_part *part,
		      void *buf)
{
	struct cached_part *p = find(cache, fs, part);
	const void *bytes;

	if (!p || p->status || !buf)
		return p ? p->status : fetch(cache, fs, part, false);
	bytes = locate(p, part, buf);
	if (bytes != buf)
		memcpy(buf, bytes, part->len);
	note_read(p, part);
	return 0;
}

void object_cache_read_ahead(struct object_cache *cache, uint32_t fs,
			     const struct wire_object_part *part)
{
	if (!find(cache, fs, part))
		fetch(cache, fs, part, true);
}

int object_cache_new(uv_loop_t *loop, struct object_client *client, void (*arrived)(void *ctx),
		     void *ctx, struct object_cache **ret_cache)
{
	struct object_cache *cache = malloc(sizeof(*cache));

	if (!cache)
		return -ENOMEM;
	*cache = (struct object_cache){ .client = client, .arrived = arrived, .ctx = ctx };
	uv_timer_init(loop, &cache->timer);
	cache->timer.data = cache;
	*ret_cache = cache;
	return 0;
}

void object_cache_free(struct object_cache *cache)
{
	if (!cache)
		return;
	while (cache->parts)
		drop(cache, cache->parts);
	free(cache->joined);
	uv_close((uv_handle_t *)&cache->timer, handle_free_owner);
}
