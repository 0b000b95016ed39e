/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/catalog.h"

#include <errno.h>
#include <sys/param.h>

#include "common/bytes.h"

enum { ENTRY_LEN = 56, USAGE_LEN = 16 };

int catalog_decode(const void *val, size_t len, struct catalog_entry *ret_entry)
{
	const uint8_t *p = val;

	if (len != ENTRY_LEN || get_le32(p + 28) > OBJECT_SIZE_MAX)
		return -EBADMSG;
	*ret_entry = (struct catalog_entry){
		.object = { get_le64(p), get_le64(p + 8), get_le64(p + 16), get_le32(p + 24),
			    get_le32(p + 28), get_le64(p + 32) },
		.referenced = get_le64(p + 40),
		.used_s = get_le64(p + 48),
	};
	return 0;
}

static int save_as(struct key_overlay *keys, const struct meta_key *key,
		   const struct catalog_entry *entry)
{
	uint8_t val[ENTRY_LEN];

	put_le64(val, entry->object.writer);
	put_le64(val + 8, entry->object.number);
	put_le64(val + 16, entry->object.copy);
	put_le32(val + 24, entry->object.place);
	put_le32(val + 28, entry->object.size);
	put_le64(val + 32, entry->object.hash);
	put_le64(val + 40, entry->referenced);
	put_le64(val + 48, entry->used_s);
	return key_overlay_set(keys, key, val, sizeof(val));
}

int catalog_load(const struct fs_view *view, const struct wire_object *id,
		 struct catalog_entry *ret_entry)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_OBJECT(id), &val);

	return r < 0 ? r : catalog_decode(val.p, val.len, ret_entry);
}

int catalog_save(struct key_overlay *keys, const struct catalog_entry *entry)
{
	return save_as(keys, KEY_OBJECT(&entry->object), entry);
}

int catalog_usage_decode(const struct view_scan *s, struct wire_place_usage *ret_usage)
{
	const uint8_t *p = s->at.val;

	if (s->at.vlen != USAGE_LEN)
		return -EBADMSG;
	*ret_usage = (struct wire_place_usage){ (uint32_t)s->number, get_le64(p), get_le64(p + 8) };
	return 0;
}

int catalog_count(struct key_overlay *keys, uint32_t place, int64_t bytes, int64_t garbage)
{
	const struct meta_key *key = KEY_OF(META_PLACE, place);
	uint8_t val[USAGE_LEN];
	VIEW_VALUE(old);
	int r = view_get(&keys->view, key, &old);

	if (r < 0 && r != -ENOENT)
		return r;
	if (old.len == USAGE_LEN) {
		bytes += (int64_t)get_le64(old.p);
		garbage += (int64_t)get_le64((const uint8_t *)old.p + 8);
	}
	put_le64(val, (uint64_t)MAX(bytes, 0));
	put_le64(val + 8, (uint64_t)MAX(garbage, 0));
	return key_overlay_set(keys, key, bytes > 0 || garbage > 0 ? val : NULL, sizeof(val));
}

int catalog_add(struct key_overlay *keys, const struct catalog_entry *entry)
{
	int r = catalog_save(keys, entry);

	return r < 0 ? r : catalog_count(keys, entry->object.place, entry->object.size, 0);
}

int catalog_remove(struct key_overlay *keys, const struct wire_object *o)
{
	int r = key_overlay_set(keys, KEY_OBJECT(o), NULL, 0);

	if (!r)
		r = catalog_count(keys, o->place, -(int64_t)o->size, 0);
	return r < 0 ? r : catalog_add_garbage(keys, o);
}

int catalog_add_garbage(struct key_overlay *keys, const struct wire_object *o)
{
	VIEW_VALUE(old);
	int r = view_get(&keys->view, KEY_GARBAGE(o), &old);

	if (r != -ENOENT)
		return r;
	r = save_as(keys, KEY_GARBAGE(o), &(struct catalog_entry){ .object = *o });
	return r < 0 ? r : catalog_count(keys, o->place, 0, o->size);
}

int catalog_date_garbage(struct key_overlay *keys, const struct wire_object *o, uint64_t now_s)
{
	return save_as(keys, KEY_GARBAGE(o),
		       &(struct catalog_entry){ .object = *o, .used_s = now_s });
}

int catalog_forget_garbage(struct key_overlay *keys, const struct wire_object *o)
{
	struct catalog_entry entry;
	VIEW_VALUE(old);
	int r = view_get(&keys->view, KEY_GARBAGE(o), &old);

	if (r == -ENOENT)
		return 0;
	r = r ?: catalog_decode(old.p, old.len, &entry);
	r = r ?: key_overlay_set(keys, KEY_GARBAGE(o), NULL, 0);
	return r ?: catalog_count(keys, entry.object.place, 0, -(int64_t)entry.object.size);
}
