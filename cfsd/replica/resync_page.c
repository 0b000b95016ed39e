/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/resync_page.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cfsd/repair/salvage.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/store/store_length.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "fs/inode/inode.h"

void resync_page_init(struct resync_page *p, struct verify *verify)
{
	*p = (struct resync_page){ .verify = verify };
	batch_init(&p->keys);
	txn_init(&p->unsure);
}

void resync_page_release(struct resync_page *p)
{
	batch_release(&p->keys);
	txn_release(&p->unsure);
	free(p->fetched);
	free(p->stale);
	free(p->kept);
}

static int want_data(struct resync_page *p, struct inode *in, enum transfer_base base)
{
	bool is_new = !transfer_can_update(p->store, in->ino);
	int r = ARRAY_ADD(p->fetched, p->nr_fetched,
			  (struct wanted_file){ in->ino, in->size,
						is_new ? TRANSFER_BASE_NONE : base });

	/* What is there is of another time, and of use only as far as checksums can show it equal.
	 */
	if (!r && is_new)
		r = ARRAY_ADD(p->stale, p->nr_stale, in->ino);
	if (r < 0)
		return r;
	in->stamp.epoch = base == TRANSFER_BASE_SAME_STAMP ? in->stamp.epoch | STAMP_DOUBTED :
							     STAMP_NONE;
	inode_save(&p->unsure, in);
	return txn_error(&p->unsure);
}

/* We may have a backing file of the inode, and the server has none. */
static int drop_data(struct resync_page *p, uint64_t ino)
{
	int r = ARRAY_ADD(p->stale, p->nr_stale, ino);

	damage_retry(store_damage(p->store), ino, 0, UINT64_MAX);
	return r < 0 ? r : lengths_replace(store_lengths(p->store), ino, 0, &p->keys);
}

/* Is our data of the inode what their key says? OURS may be NULL. */
static int check_inode(struct resync_page *p, uint64_t ino, const struct batch_item *theirs,
		       const void *ours, size_t ours_len)
{
	struct inode them, us;
	bool known;
	int r = inode_decode(ino, theirs->val, theirs->vlen, &them);

	if (r < 0 || !S_ISREG(them.mode))
		return r;
	known = ours && inode_decode(ino, ours, ours_len, &us) == 0;
	/* The data is among the keys; what we have of it in a file was before. */
	if (them.layout == INODE_INLINE && !ours)
		return ARRAY_ADD(p->stale, p->nr_stale, ino);
	if (them.layout == INODE_INLINE)
		return !known || us.layout != INODE_INLINE ? drop_data(p, ino) : 0;
	if (known && us.stamp.epoch == them.stamp.epoch && us.stamp.lsn == them.stamp.lsn)
		return ARRAY_ADD(p->kept, p->nr_kept, ino);
	if (known && us.stamp.epoch == (them.stamp.epoch | STAMP_DOUBTED) &&
	    us.stamp.lsn == them.stamp.lsn)
		return want_data(p, &them, TRANSFER_BASE_SAME_STAMP);
	return want_data(p, &them, TRANSFER_BASE_OTHER);
}

static int take_key(struct resync_page *p, const struct batch_item *theirs, const void *ours,
		    size_t ours_len)
{
	uint64_t ino;
	int r = 0;

	p->nr_seen++;
	verify_note_key(p->verify, theirs->key, theirs->klen, theirs->val, theirs->vlen);
	if (meta_key_number(theirs->key, theirs->klen, META_INODE, &ino))
		r = check_inode(p, ino, theirs, ours, ours_len);
	if (r < 0 || (ours && ours_len == theirs->vlen && !memcmp(ours, theirs->val, ours_len)))
		return r;
	return batch_put(&p->keys, theirs->key, theirs->klen, theirs->val, theirs->vlen);
}

static int drop_key(struct resync_page *p, const void *key, size_t klen)
{
	uint64_t ino;
	int r = 0;

	if (copy_state_is_key(key, klen))
		return 0;
	if (meta_key_number(key, klen, META_INODE, &ino))
		r = drop_data(p, ino);
	return r < 0 ? r : batch_del(&p->keys, key, klen);
}

/* Our keys, in step with the server's page. */
struct cursor {
	struct meta *m;
	struct meta_iter *it;
	const void *key, *val;
	size_t klen, vlen;
	int state; /* 1: at a key, 0: at the end, -errno */
};

static void cursor_next(struct cursor *c)
{
	struct batch_item at = { 0 };

	c->state = lengths_iter_next(c->m, &c->it, &at);
	c->key = at.key;
	c->klen = at.klen;
	c->val = at.val;
	c->vlen = at.vlen;
}

static int merge_page(struct resync_page *p, struct cursor *c, const struct wire_blob *items)
{
	struct batch_item b;
	size_t pos = 0;
	int r;

	while ((r = batch_next(items->p, items->len, &pos, &b)) > 0) {
		int order = -1;

		if (!b.val || b.klen > META_KEY_MAX)
			return -EBADMSG;
		while (c->state > 0 &&
		       (order = meta_key_compare(c->key, c->klen, b.key, b.klen)) < 0) {
			r = drop_key(p, c->key, c->klen);
			if (r < 0)
				return r;
			cursor_next(c);
		}
		if (c->state < 0)
			return c->state;
		if (c->state > 0 && !order) {
			r = take_key(p, &b, c->val, c->vlen);
			cursor_next(c);
		} else {
			r = take_key(p, &b, NULL, 0);
		}
		if (r < 0)
			return r;
		memcpy(p->after, b.key, b.klen);
		p->after_len = b.klen;
	}
	/* After their last key of all, everything of ours is stale. */
	while (!r && p->eof && c->state > 0) {
		r = drop_key(p, c->key, c->klen);
		cursor_next(c);
	}
	return c->state < 0 ? c->state : r;
}

static void begin(struct resync_page *p)
{
	p->keys.len = 0;
	txn_clear(&p->unsure);
	copy_state_put_mixed(&p->keys);
	copy_state_put_mixed(&p->unsure.meta);
	p->nr_fetched = p->nr_stale = p->nr_kept = 0;
}

static int finish(struct resync_page *p, const struct wire_blob *items)
{
	struct meta *m = store_meta(p->store);

	if (!p->eof && !items->len)
		return -EBADMSG;
	return p->nr_fetched ? m->ops->apply(m, p->unsure.meta.buf, p->unsure.meta.len, false) : 0;
}

int resync_page_take_range(struct resync_page *p, const struct msg_copy_keys_rep *rep)
{
	struct cursor c = { .m = store_meta(p->store) };
	uint8_t from[META_KEY_MAX + 1] = { 0 };
	int r;

	begin(p);
	/* The first key after the last one seen. */
	memcpy(from, p->after, p->after_len);
	r = c.m->ops->iter_new(c.m, from, p->after_len ? p->after_len + 1 : 0, &c.it);
	if (r < 0)
		return r;
	cursor_next(&c);
	p->eof = rep->eof;
	r = merge_page(p, &c, &rep->items);
	c.m->ops->iter_free(c.it);
	return r ?: finish(p, &rep->items);
}

static int take_value(struct resync_page *p, const struct batch_item *theirs)
{
	struct meta *m = store_meta(p->store);
	VIEW_VALUE(ours);
	int r = m->ops->get(m, theirs->key, theirs->klen, &ours.p, &ours.len);

	if (r < 0 && r != -ENOENT)
		return r;
	if (theirs->val)
		return take_key(p, theirs, r ? NULL : ours.p ?: "", ours.len);
	return r ? 0 : drop_key(p, theirs->key, theirs->klen);
}

int resync_page_take_values(struct resync_page *p, struct catch_up *cu,
			    const struct msg_copy_values_rep *rep)
{
	struct batch_item theirs;
	int r = 0;

	begin(p);
	for (size_t at = 0; !r && (r = batch_next(rep->items.p, rep->items.len, &at, &theirs)) > 0;)
		r = catch_up_note_fetched(cu, &theirs) ? take_value(p, &theirs) : -EBADMSG;
	p->eof = !catch_up_next_keys(cu).len;
	return r ?: finish(p, &rep->items);
}
