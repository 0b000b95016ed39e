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

struct known_object *objects_add(struct sim *sim, const struct object_request *put)
{
	struct known_object **at = link_for(put->name.text);
	struct known_object *o = malloc(sizeof(*o) + put->data.len);

	assert(o);
	if (objects_find(put->name.text))
		sim_fail(sim, "object %s is stored twice", put->name.text);
	*o = (struct known_object){ put->name, put->place, put->data.len, .next = *at };
	memcpy(o->bytes, put->data.p, o->size);
	return *at = o;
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

static bool has_object(const struct fs_view *view, const struct known_object *o)
{
	_cleanup_free_ uint8_t *bytes = malloc(o->size);
	struct dentry de;
	struct inode in;

	assert(bytes);
	return !dentry_load(view, INODE_ROOT, o->name.text, &de) &&
	       !inode_load(view, de.ino, &in) && in.size == o->size &&
	       content_read(&(struct op_env){ .view = view }, &in, bytes, o->size, 0) >= 0 &&
	       !memcmp(bytes, o->bytes, o->size);
}

void objects_survey_volume(struct sim *sim, uint32_t node, uint32_t volume, struct store *s)
{
	for (const struct known_object *o = objects; o; o = o->next)
		if (o->place == volume && o->is_acknowledged && !o->deleted_epoch &&
		    !has_object(store_view(s), o))
			sim_fail(sim,
				 "object %s was acknowledged, and volume %u lacks it on node%u",
				 o->name.text, volume, node);
}
