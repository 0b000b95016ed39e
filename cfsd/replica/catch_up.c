/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/catch_up.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/disk/key_journal.h"
#include "cfsd/replica/copy_serve.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/dirty.h"
#include "cfsd/volume/reply.h"
#include "common/array.h"
#include "common/bytes.h"

enum {
	PAGE_BYTES = 1 << 20,
	/* The primary's loop may have to wait for the disk for each of them. */
	PAGE_KEYS = 512,
	/* About ten million keys. */
	KEYS_MAX_BYTES = 256 << 20,
	POSITION_LEN = 16,
	POSITIONS_MAX = 32,
};

static bool is_same(struct wire_logpos a, struct wire_logpos b)
{
	return a.epoch == b.epoch && a.lsn == b.lsn;
}

struct catch_up *catch_up_new(struct volume *v, struct wire_logpos until)
{
	struct store *s = v->store;
	struct catch_up *c;

	if (!store_journal(s)->is_on || v->store_broken || v->sync_failed || v->is_unusable ||
	    store_is_unreadable(s) || !store_position(s).lsn || copy_state_is_copying(s) ||
	    (v->distrust && (v->rollback.is_copied || !store_has_only_lost_power(s))))
		return NULL;
	c = calloc(1, sizeof(*c));
	if (c)
		*c = (struct catch_up){ store_position(s), until, .has_lost_power = v->distrust };
	return c;
}

void catch_up_free(struct catch_up *c)
{
	if (!c)
		return;
	batch_release(&c->keys);
	wire_writer_release(&c->since);
	free(c->doubted.inodes);
	free(c);
}

/* ---- the list of keys ---- */

static int add_system_keys(const struct fs_view *view, struct batch *keys)
{
	VIEW_SCAN(s, view, KEY_KIND(META_SYSTEM), VIEW_SAME_KIND);

	while (view_next(&s))
		if (!copy_state_is_key(s.at.key, s.at.klen))
			batch_del(keys, s.at.key, s.at.klen);
	return s.err ?: keys->err;
}

/* LIST is as from key_journal_read(). */
static int add_keys(struct catch_up *c, struct wire_blob list)
{
	struct batch_item it;
	uint64_t ino;
	int r;

	for (size_t at = 0; (r = batch_next(list.p, list.len, &at, &it)) > 0;) {
		if (!it.klen || it.klen > META_KEY_MAX)
			return -EBADMSG;
		if (it.val && meta_key_number(it.key, it.klen, META_INODE, &ino))
			r = ARRAY_ADD(c->doubted.inodes, c->doubted.nr, ino);
		else if (!copy_state_is_key(it.key, it.klen))
			r = batch_del(&c->keys, it.key, it.klen);
		if (r < 0)
			break;
	}
	return r;
}

static struct batch_item key_at(const struct batch *keys, size_t at)
{
	struct batch_item it = { 0 };

	batch_next(keys->buf, keys->len, &at, &it);
	return it;
}

static int by_key(const void *first, const void *second, void *keys)
{
	const struct batch_item a = key_at(keys, *(const uint32_t *)first),
				b = key_at(keys, *(const uint32_t *)second);

	return meta_key_compare(a.key, a.klen, b.key, b.klen);
}

static int sort_keys(struct catch_up *c)
{
	_cleanup_free_ uint32_t *offsets = NULL;
	struct batch sorted = { 0 };
	struct batch_item it;
	size_t nr = 0;
	int r = c->keys.err;

	for (size_t at = 0, next = 0; !r && batch_next(c->keys.buf, c->keys.len, &next, &it) > 0;
	     at = next)
		r = ARRAY_ADD(offsets, nr, (uint32_t)at);
	if (r < 0 || !nr)
		return r;
	qsort_r(offsets, nr, sizeof(*offsets), by_key, &c->keys);
	for (size_t i = 0; i < nr; i++) {
		it = key_at(&c->keys, offsets[i]);
		if (!i || by_key(&offsets[i - 1], &offsets[i], &c->keys))
			batch_del(&sorted, it.key, it.klen);
	}
	batch_release(&c->keys);
	c->keys = sorted;
	c->sorted_len = sorted.len;
	return sorted.err ?: sorted.len > KEYS_MAX_BYTES ? -ENODATA : 0;
}

/* A busy key is in many entries. */
static int drop_repeated_keys(struct catch_up *c)
{
	return c->keys.len > c->sorted_len + c->sorted_len / 2 + PAGE_BYTES ? sort_keys(c) : 0;
}

static int put_position(struct wire_writer *list, struct wire_logpos pos)
{
	uint8_t bytes[POSITION_LEN];

	put_le64(bytes, pos.epoch);
	put_le64(bytes + 8, pos.lsn);
	return wire_put_bytes(list, bytes, sizeof(bytes));
}

/* The steps back double, so the primary finds a position that is at most twice as old as needed. */
static int list_own_positions(struct catch_up *c, const struct fs_view *view)
{
	struct wire_logpos pos = c->former;
	int r = put_position(&c->since, pos);

	for (uint64_t step = 0; !r && c->since.len < (size_t)POSITIONS_MAX * POSITION_LEN;) {
		r = step < pos.lsn ? key_journal_position_before(view, pos.lsn - step, &pos) :
				     -ENODATA;
		if (r == -ENODATA && !step)
			return 0;
		/* The last steps before the journal's start are small again. */
		step = r == -ENODATA ? step / 2 : 2 * step + 1;
		r = r == -ENODATA ? 0 : r ?: put_position(&c->since, pos);
	}
	return r;
}

int catch_up_ask(struct catch_up *c, struct store *s, struct msg_copy_changes_req *req)
{
	int r;

	c->since.len = 0;
	r = c->has_listed ? put_position(&c->since, c->listed) :
			    list_own_positions(c, store_view(s));
	req->since = wire_blob_of(&c->since);
	req->until = c->until;
	return r;
}

int catch_up_take(struct catch_up *c, const struct msg_copy_changes_rep *rep)
{
	if (!c->has_listed)
		c->common = rep->from;
	c->has_listed = true;
	c->listed = rep->to;
	return add_keys(c, rep->keys);
}

static int add_own_changes(struct catch_up *c, const struct fs_view *view)
{
	BATCH_SCOPE(page);
	int r = 0;

	for (struct wire_logpos at = c->common; !r && !is_same(at, c->former); page.len = 0) {
		r = key_journal_read(view, &at, c->former, PAGE_BYTES, &page);
		r = r ?: add_keys(c, (struct wire_blob){ page.buf, (uint32_t)page.len });
		r = r ?: drop_repeated_keys(c);
	}
	return r ?: add_system_keys(view, &c->keys);
}

/* If that took too many rows of checksums, they would all stay unconfirmed. */
static int add_unsynced_files(struct catch_up *c, struct store *s)
{
	BATCH_SCOPE(doubt_of_all);
	int r = dirty_list(store_dirty(s), &c->doubted.inodes, &c->doubted.nr);

	r = r ?: store_doubt_checksums(s, &doubt_of_all);
	return r > 0 || doubt_of_all.len ? -ENODATA : r;
}

int catch_up_merge(struct catch_up *c, struct store *s)
{
	int r = drop_repeated_keys(c);

	if (r < 0 || !is_same(c->listed, c->until))
		return r ?: 1;
	r = add_own_changes(c, store_view(s));
	return !r && c->has_lost_power ? add_unsynced_files(c, s) : r;
}

int catch_up_finish(struct catch_up *c)
{
	for (size_t i = 0; i < c->doubted.nr; i++)
		batch_del_key(&c->keys, KEY_INODE(c->doubted.inodes[i]));
	return sort_keys(c);
}

/* ---- fetching them ---- */

struct wire_blob catch_up_next_keys(const struct catch_up *c)
{
	size_t end = c->fetched_len;
	struct batch_item it;

	for (unsigned i = 0; i < PAGE_KEYS && batch_next(c->keys.buf, c->keys.len, &end, &it) > 0;)
		i++;
	return (struct wire_blob){ c->keys.buf + c->fetched_len, (uint32_t)(end - c->fetched_len) };
}

bool catch_up_note_fetched(struct catch_up *c, const struct batch_item *item)
{
	struct batch_item it;

	return batch_next(c->keys.buf, c->keys.len, &c->fetched_len, &it) > 0 &&
	       !meta_key_compare(it.key, it.klen, item->key, item->klen);
}

/* ---- the primary's side ---- */

static void reply_with(struct request *r, int status, struct batch *b, struct wire_blob *field)
{
	r->own = b->buf;
	*field = (struct wire_blob){ b->buf, (uint32_t)b->len };
	reply_when_committed(r, status ?: b->err);
}

void catch_up_serve_changes(struct request *r)
{
	const struct msg_copy_changes_req *req = r->msg;
	const struct fs_view *view = store_view(r->v->store);
	struct msg_copy_changes_rep *rep = r->rep;
	const uint8_t *since = req->since.p;
	struct batch keys = { 0 };
	int status = -ENODATA;

	for (size_t i = 0; status == -ENODATA && !keys.len && i < req->since.len / POSITION_LEN;
	     i++, since += POSITION_LEN) {
		rep->from = rep->to = (struct wire_logpos){ get_le64(since), get_le64(since + 8) };
		status = key_journal_read(view, &rep->to, req->until, PAGE_BYTES, &keys);
	}
	if (!status && is_same(rep->to, req->until))
		status = add_system_keys(view, &keys);
	reply_with(r, status, &keys, &rep->keys);
}

static int add_value(struct meta *m, const struct batch_item *key, struct batch *items)
{
	VIEW_VALUE(val);
	int r = m->ops->get(m, key->key, key->klen, &val.p, &val.len);

	if (r == -ENOENT)
		return batch_del(items, key->key, key->klen);
	return r ?: batch_put(items, key->key, key->klen, val.p, val.len);
}

void catch_up_serve_values(struct request *r)
{
	const struct msg_copy_values_req *req = r->msg;
	struct msg_copy_values_rep *rep = r->rep;
	struct batch items = { 0 };
	struct batch_item key;
	int status = copy_serve_has_dead_disk(r->v) ? -EIO : 0;

	for (size_t at = 0; !status && items.len < PAGE_BYTES &&
			    (status = batch_next(req->keys.p, req->keys.len, &at, &key)) > 0;)
		status = add_value(store_meta(r->v->store), &key, &items);
	reply_with(r, status, &items, &rep->items);
}
