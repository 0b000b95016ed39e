/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/missing.h"

#include <errno.h>

#include "fs/objects/catalog.h"

#define KEY_MISSING KEY_SYSTEM("missing_objects")

int missing_load(const struct fs_view *view, struct missing_objects *ret_missing)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_MISSING, &val);
	struct wire_reader reader;

	ret_missing->nr = ret_missing->unlisted_bytes = 0;
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	reader = wire_reader_of(&(struct wire_blob){ val.p, (uint32_t)val.len });
	r = wire_get_u64(&reader, &ret_missing->unlisted_bytes);
	while (!r && reader.p != reader.end) {
		struct catalog_entry entry;
		struct wire_object o;

		r = wire_get_object(&reader, &o) ?: catalog_load(view, &o, &entry);
		if (!r && entry.object.copy == o.copy)
			missing_add(ret_missing, &o);
		if (r == -ENOENT)
			r = 0;
	}
	return r;
}

int missing_put(const struct missing_objects *m, struct batch *b)
{
	struct wire_writer w = { 0 };
	int r;

	wire_put_u64(&w, &m->unlisted_bytes);
	for (size_t i = 0; i < m->nr; i++)
		wire_put_object(&w, &m->listed[i]);
	r = w.err ?: batch_put_key(b, KEY_MISSING, w.buf, w.len);
	wire_writer_release(&w);
	return r;
}

static size_t index_of(const struct missing_objects *m, const struct wire_object *o)
{
	size_t i = 0;

	while (i < m->nr && !object_is_same(&m->listed[i], o))
		i++;
	return i;
}

bool missing_has(const struct missing_objects *m, const struct wire_object *o)
{
	return index_of(m, o) < m->nr;
}

void missing_add(struct missing_objects *m, const struct wire_object *o)
{
	if (missing_has(m, o))
		return;
	if (m->nr < MISSING_LISTED_MAX)
		m->listed[m->nr++] = *o;
	else
		m->unlisted_bytes += o->size;
}

void missing_remove(struct missing_objects *m, const struct wire_object *o)
{
	const size_t i = index_of(m, o);

	if (i < m->nr)
		m->listed[i] = m->listed[--m->nr];
}

uint64_t missing_bytes(const struct missing_objects *m)
{
	uint64_t bytes = m->unlisted_bytes;

	for (size_t i = 0; i < m->nr; i++)
		bytes += m->listed[i].size;
	return bytes;
}
