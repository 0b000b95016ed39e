/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/verify.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cfsd/store/copy_state.h"
#include "common/array.h"
#include "common/cleanup.h"

/* A copy that is given up waits for its worker, so that takes only so many pieces at a time. */
enum { STEP_PIECES = 64 };

struct verify_piece {
	uint64_t ino, off, sum;
	size_t len;
};

void verify_release(struct verify *vf)
{
	free(vf->pieces);
}

uint64_t verify_sum_of_key(const void *key, size_t klen, const void *val, size_t vlen)
{
	return XXH64(val, vlen, XXH64(key, klen, 0));
}

void verify_note_key(struct verify *vf, const void *key, size_t klen, const void *val, size_t vlen)
{
	vf->key_sum += verify_sum_of_key(key, klen, val, vlen);
}

int verify_note_data(struct verify *vf, uint64_t ino, uint64_t off, const void *buf, size_t len)
{
	return ARRAY_ADD(vf->pieces, vf->nr_pieces, (struct verify_piece){ ino, off, XXH64(buf, len, 0), len });
}

bool verify_has_data(const struct verify *vf)
{
	return vf->nr_pieces;
}

static int compare_piece(const struct verify_piece *p, struct data *d)
{
	_cleanup_free_ void *buf = malloc(p->len);
	ssize_t n;

	if (!buf)
		return -ENOMEM;
	if (d->ops->uncache)
		d->ops->uncache(d, p->ino, p->off, p->len);
	n = d->ops->read(d, p->ino, buf, p->len, p->off);
	return n < 0 ? (int)n : XXH64(buf, (size_t)n, 0) == p->sum ? 0 : -EILSEQ;
}

int verify_data(struct verify *vf, struct data *d)
{
	size_t end = MIN(vf->next + STEP_PIECES, vf->nr_pieces);
	int r = vf->next ? 0 : d->ops->sync(d, 0);

	while (!r && vf->next < end)
		r = compare_piece(&vf->pieces[vf->next++], d);
	if (vf->next == vf->nr_pieces)
		vf->next = vf->nr_pieces = 0;
	return r;
}

int verify_keys(const struct verify *vf, struct meta *m)
{
	struct meta_iter *it;
	const void *key, *val;
	size_t klen, vlen;
	uint64_t sum = 0;
	int r = m->ops->iter_new(m, "", 0, &it);

	if (r < 0)
		return r;
	while ((r = m->ops->iter_next(it, &key, &klen, &val, &vlen)) > 0)
		if (!copy_state_is_key(key, klen))
			sum += verify_sum_of_key(key, klen, val, vlen);
	m->ops->iter_free(it);
	return r < 0 ? r : sum == vf->key_sum ? 0 : -EILSEQ;
}

int verify_listed_keys(const struct verify *vf, struct meta *m, const struct batch *keys)
{
	struct batch_item it;
	uint64_t sum = 0;

	for (size_t at = 0; batch_next(keys->buf, keys->len, &at, &it) > 0;) {
		VIEW_VALUE(val);
		int r = m->ops->get(m, it.key, it.klen, &val.p, &val.len);

		if (r < 0 && r != -ENOENT)
			return r;
		sum += r ? 0 : verify_sum_of_key(it.key, it.klen, val.p, val.len);
	}
	return sum == vf->key_sum ? 0 : -EILSEQ;
}
