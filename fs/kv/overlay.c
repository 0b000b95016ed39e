/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/kv/overlay.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"

struct overlay_scan {
	const struct key_overlay *overlay;
	size_t at;
	struct view_scan base;
	bool steps_base, has_base;
};

static int compare(const struct batch_item *it, const void *key, size_t klen)
{
	return meta_key_compare(it->key, it->klen, key, klen);
}

/* Is K among the changes? *ret_at is where it is or would be. */
static bool find(const struct key_overlay *o, const struct meta_key *k, size_t *ret_at)
{
	size_t low = 0, high = o->nr_items;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (compare(&o->items[middle], k->b, k->len) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*ret_at = low;
	return low < o->nr_items && !compare(&o->items[low], k->b, k->len);
}

static int get(void *keys, const struct meta_key *k, void **ret_val, size_t *ret_vlen)
{
	const struct key_overlay *o = keys;
	size_t at;
	void *val;

	if (!find(o, k, &at))
		return o->base->get(o->base->keys, k, ret_val, ret_vlen);
	if (!o->items[at].val)
		return -ENOENT;
	val = malloc(o->items[at].vlen + 1);
	if (!val)
		return -ENOMEM;
	*ret_val = memcpy(val, o->items[at].val, o->items[at].vlen);
	*ret_vlen = o->items[at].vlen;
	return 0;
}

static int iter_new(void *keys, const struct meta_key *from, struct meta_iter **ret_it)
{
	const struct key_overlay *o = keys;
	struct overlay_scan *s = malloc(sizeof(*s));

	if (!s)
		return -ENOMEM;
	*s = (struct overlay_scan){ .overlay = o,
				    .base = view_scan_begin(o->base, from, VIEW_TO_END),
				    .steps_base = true };
	find(o, from, &s->at);
	*ret_it = (struct meta_iter *)s;
	return 0;
}

static const struct batch_item *next_item(struct overlay_scan *s)
{
	for (;;) {
		const struct batch_item *changed;
		int order;

		if (s->steps_base)
			s->has_base = view_next(&s->base);
		s->steps_base = s->has_base;
		if (s->base.err || s->at == s->overlay->nr_items)
			return s->has_base ? &s->base.at : NULL;
		changed = &s->overlay->items[s->at];
		order = s->has_base ? compare(changed, s->base.at.key, s->base.at.klen) : -1;
		if (order > 0)
			return &s->base.at;
		s->steps_base = !order;
		s->at++;
		if (changed->val)
			return changed;
	}
}

static int iter_next(struct meta_iter *it, const void **ret_key, size_t *ret_klen,
		     const void **ret_val, size_t *ret_vlen)
{
	struct overlay_scan *s = (struct overlay_scan *)it;
	const struct batch_item *item = next_item(s);

	if (!item)
		return s->base.err;
	*ret_key = item->key;
	*ret_klen = item->klen;
	*ret_val = item->val;
	*ret_vlen = item->vlen;
	return 1;
}

static void iter_free(struct meta_iter *it)
{
	view_scan_end(&((struct overlay_scan *)it)->base);
	free(it);
}

void key_overlay_init(struct key_overlay *o, const struct fs_view *base)
{
	*o = (struct key_overlay){ .view = *base, .base = base };
	o->view.keys = o;
	o->view.get = get;
	o->view.iter_new = iter_new;
	o->view.iter_next = iter_next;
	o->view.iter_free = iter_free;
}

void key_overlay_release(struct key_overlay *o)
{
	for (size_t i = 0; i < o->nr_items; i++)
		free((void *)o->items[i].key);
	free(o->items);
}

int key_overlay_set(struct key_overlay *o, const struct meta_key *k, const void *val, size_t len)
{
	uint8_t *bytes = ARRAY_RESERVE(o->items, o->nr_items + 1) ? NULL : malloc(k->len + len);
	size_t at;

	if (!bytes)
		return -ENOMEM;
	memcpy(bytes, k->b, k->len);
	if (val)
		memcpy(bytes + k->len, val, len);
	if (find(o, k, &at))
		free((void *)o->items[at].key);
	else
		memmove(o->items + at + 1, o->items + at, (o->nr_items++ - at) * sizeof(*o->items));
	o->items[at] = (struct batch_item){ bytes, val ? bytes + k->len : NULL, k->len, len };
	return 0;
}

int key_overlay_write(const struct key_overlay *o, struct batch *b)
{
	for (size_t i = 0; i < o->nr_items; i++) {
		const struct batch_item *it = &o->items[i];

		if (it->val)
			batch_put(b, it->key, it->klen, it->val, it->vlen);
		else
			batch_del(b, it->key, it->klen);
	}
	return b->err;
}
