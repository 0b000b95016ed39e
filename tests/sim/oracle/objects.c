/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/objects.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/inode/dentry.h"
#include "fs/ops/content.h"

/* Each seed runs in a process of its own. */
static struct known_object *objects;

struct known_object *objects_first(void)
{
	return objects;
}

static struct known_object **link_for(const char *name)
{
	struct known_object **at = &objects;

	while (*at && strcmp((*at)->name.text, name) < 0)
		at = &(*at)->next;
	return at;
}

struct known_object *objects_find(const char *name)
{
	struct known_object *o = *link_for(name);

	return o && !strcmp(o->name.text, name) ? o : NULL;
}

struct known_object *objects_add(struct sim *sim, const struct config *c,
				 const struct object_request *put)
{
	struct stripe set;
	struct known_object **at = link_for(put->name.text);
	struct known_object *o = malloc(sizeof(*o) + put->data.len);

	assert(o);
	if (objects_find(put->name.text))
		sim_fail(sim, "object %s is stored twice", put->name.text);
	*o = (struct known_object){ put->name, put->place, put->data.len, .next = *at };
	memcpy(o->bytes, put->data.p, o->size);
	if (place_is_stripe(o->place) && config_stripe_load(c, o->place, &set)) {
		o->code = set.code;
		o->shards = erasure_encode(o->code, o->bytes, o->size);
	}
	return *at = o;
}

struct wire_blob objects_stored(const struct known_object *o, const struct config_fs *volume)
{
	const uint32_t len = o->code ? erasure_shard_len(o->code, o->size) : o->size;

	if (!volume || config_volume_place(volume) != o->place)
		return (struct wire_blob){ 0 };
	return (struct wire_blob){ o->code ? o->shards + (size_t)volume->slot * len : o->bytes,
				   len };
}

static int fetch(void *fetcher, const struct wire_object_part *part, void *buf)
{
	const struct known_object *o = objects_find(object_name(SIM_FS, &part->object).text);

	(void)fetcher;
	if (!o || part->object_off + part->len > o->size)
		return -EBADMSG;
	memcpy(buf, o->bytes + part->object_off, part->len);
	return 0;
}

struct fs_view objects_view(const struct store *s)
{
	struct fs_view view = *store_view(s);

	view.fetch = fetch;
	return view;
}

static bool has_object(const struct fs_view *view, const char *name, struct wire_blob stored)
{
	_cleanup_free_ uint8_t *bytes = malloc(stored.len);
	struct dentry de;
	struct inode in;

	assert(bytes);
	return !dentry_load(view, INODE_ROOT, name, &de) && !inode_load(view, de.ino, &in) &&
	       in.size == stored.len &&
	       content_read(&(struct op_env){ .view = view }, &in, bytes, stored.len, 0) >= 0 &&
	       !memcmp(bytes, stored.p, stored.len);
}

void objects_survey_volume(struct sim *sim, uint32_t node, const struct config_fs *volume,
			   struct store *s)
{
	for (const struct known_object *o = objects; o; o = o->next)
		if (objects_stored(o, volume).len && o->is_acknowledged && !o->deleted_epoch &&
		    !has_object(store_view(s), o->name.text, objects_stored(o, volume)))
			sim_fail(sim,
				 "object %s was acknowledged, and volume %u lacks it on node%u",
				 o->name.text, volume->id, node);
}
