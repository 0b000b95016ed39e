/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/meta.h"

static int get_key(void *keys, const struct meta_key *k, void **ret_val, size_t *ret_vlen)
{
	struct meta *m = keys;

	return m->ops->get(m, k->b, k->len, ret_val, ret_vlen);
}

static int iterate_keys(void *keys, const struct meta_key *from, struct meta_iter **ret_it)
{
	struct meta *m = keys;

	return m->ops->iter_new(m, from->b, from->len, ret_it);
}

struct fs_view meta_view(struct meta *m)
{
	return (struct fs_view){
		.keys = m, .has_maps = true, .get = get_key, .iter_new = iterate_keys, .iter_next = m->ops->iter_next, .iter_free = m->ops->iter_free
	};
}

int meta_commit(struct meta *m, const struct batch *b, bool sync)
{
	int r = b->err || !b->len ? b->err : m->ops->apply(m, b->buf, b->len, sync);

	if (b->len)
		m->nr_commits++;
	return r;
}

int meta_sync(struct meta *m)
{
	/* An empty batch, made durable, makes all before it durable. */
	return m->ops->apply(m, NULL, 0, true);
}
