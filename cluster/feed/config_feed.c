/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/feed/config_feed.h"

#include <errno.h>
#include <string.h>

/* Each delta costs its receiver a pass over the whole configuration. */
enum { DELTAS_MAX = 64 };

static void forget_deltas(struct config_feed *f)
{
	wire_writer_release(&f->deltas);
	wire_writer_init(&f->deltas);
}

void config_feed_release(struct config_feed *f)
{
	config_image_set(&f->head, NULL);
	forget_deltas(f);
}

/* Drops the oldest deltas until the rest is few, and smaller than the configuration. */
static void trim(struct config_feed *f)
{
	const struct wire_blob all = wire_blob_of(&f->deltas);
	struct wire_reader r = wire_reader_of(&all);
	struct wire_config_delta delta;
	size_t nr = 0;

	while (!wire_get_config_delta(&r, &delta))
		nr++;
	for (r.p = all.p; nr > DELTAS_MAX || (nr && r.end - r.p > f->head->bytes.len); nr--)
		wire_get_config_delta(&r, &delta);
	if (!nr) {
		forget_deltas(f);
		return;
	}
	f->deltas.len = (size_t)(r.end - r.p);
	memmove(f->deltas.buf, r.p, f->deltas.len);
}

static bool append(struct config_feed *f, const struct config_image *image,
		   const struct wire_blob *deltas)
{
	struct wire_blob needed;

	if (!f->head || image->config->version <= f->head->config->version)
		return false;
	if (!deltas)
		return !config_image_diff(f->head, image, &f->deltas);
	needed = config_deltas_since(deltas, f->head->config->version);
	return needed.len && !wire_put_bytes(&f->deltas, needed.p, needed.len);
}

void config_feed_push(struct config_feed *f, struct config_image *image,
		      const struct wire_blob *deltas)
{
	if (f->head && !memcmp(f->head->sha256, image->sha256, sizeof(image->sha256)))
		return;
	if (!append(f, image, deltas))
		forget_deltas(f);
	config_image_set(&f->head, image);
	trim(f);
}

int config_feed_advance(struct config_feed *f, const struct config *c)
{
	struct config_image *image = NULL;
	int r = f->head && f->head->config == c ? 0 : config_image_encode(c, &image);

	if (image)
		config_feed_push(f, image, NULL);
	config_image_set(&image, NULL);
	return r;
}

void config_feed_get(const struct config_feed *f, uint64_t base, struct wire_blob *ret_whole,
		     struct wire_blob *ret_deltas)
{
	const struct wire_blob all = wire_blob_of(&f->deltas), none = { 0 };
	bool may_use_deltas = base && f->head->config->level >= CONFIG_DELTAS_LEVEL;

	*ret_deltas = may_use_deltas ? config_deltas_since(&all, base) : none;
	*ret_whole = ret_deltas->len ? none : f->head->bytes;
}

void config_cursor_release(struct config_cursor *cur)
{
	config_image_set(&cur->image, NULL);
}

uint64_t config_cursor_base(struct config_cursor *cur, const struct config *own)
{
	if (cur->needs_whole || (!cur->image && config_image_encode(own, &cur->image) < 0))
		return 0;
	return cur->image->config->version;
}

int config_cursor_take(struct config_cursor *cur, const struct wire_blob *whole,
		       const struct wire_blob *deltas)
{
	int r = -ESTALE;

	if (whole->len)
		r = config_image_decode(whole, &cur->image);
	else if (cur->image)
		r = config_image_patch(deltas, &cur->image);
	cur->needs_whole = r < 0;
	return r;
}
