/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/daemon/watches_image.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "migrate/dump/image_edit.h"
#include "migrate/images.pb-c.h"

enum { CRIU_REGULAR_FILE = 1 }; /* its type of file */

struct replacing {
	const struct watches *list;
	struct replaced {
		const struct watch *first;
		uint32_t id; /* CRIU's for the file */
	} *done;
	size_t nr_done;
};

static const struct watch *end_of_instance(const struct watches *list, const struct watch *first)
{
	const struct watch *w = first;

	while (w < list->v + list->nr && w->instance == first->instance)
		w++;
	return w;
}

static int by_wd(const void *key, const void *watch)
{
	const uint32_t a = *(const uint32_t *)key, b = ((const struct watch *)watch)->wd;

	return (a > b) - (a < b);
}

static bool has_same_watches(const InotifyFileEntry *e, const struct watch *first, size_t nr)
{
	for (size_t i = 0; i < e->n_wd; i++) {
		const struct watch *w = bsearch(&e->wd[i]->wd, first, nr, sizeof(*w), by_wd);

		if (!w || w->ino != e->wd[i]->i_ino || (w->mask ^ e->wd[i]->mask) & IN_ALL_EVENTS)
			return false;
	}
	return e->n_wd == nr;
}

/* Instances with the same watches get the same events, so it does not matter which is which. */
static const struct watch *find_unused(const struct replacing *c, const InotifyFileEntry *e)
{
	for (const struct watch *w = c->list->v, *end; w < c->list->v + c->list->nr; w = end) {
		bool is_used = false;

		end = end_of_instance(c->list, w);
		for (size_t i = 0; i < c->nr_done; i++)
			is_used |= c->done[i].first == w;
		if (!is_used && has_same_watches(e, w, (size_t)(end - w)))
			return w;
	}
	return NULL;
}

static int edit_file(void *ctx, ProtobufCMessage *msg)
{
	struct replacing *c = ctx;
	FileEntry *file = (FileEntry *)msg;
	const struct watch *first = file->ify ? find_unused(c, file->ify) : NULL;
	RegFileEntry e = REG_FILE_ENTRY__INIT;
	_cleanup_free_ uint8_t *bytes = NULL;
	char name[32];

	if (!first)
		return 0;
	snprintf(name, sizeof(name), "/" WATCHES_IMAGE_KEY, first->instance);
	e.has_id = e.has_pos = e.has_ext = e.ext = true;
	e.id = file->id;
	e.flags = file->ify->flags;
	e.fown = file->ify->fown;
	e.name = name;
	/* FILE must own the result, as if it had been read from the image. */
	bytes = malloc(reg_file_entry__get_packed_size(&e));
	if (bytes)
		file->reg = reg_file_entry__unpack(NULL, reg_file_entry__pack(&e, bytes), bytes);
	if (!file->reg)
		return -ENOMEM;
	inotify_file_entry__free_unpacked(TAKE_PTR(file->ify), NULL);
	file->type = CRIU_REGULAR_FILE;
	return ARRAY_ADD(c->done, c->nr_done, (struct replaced){ first, file->id }) ?: 1;
}

static int edit_descriptor(void *ctx, ProtobufCMessage *msg)
{
	const struct replacing *c = ctx;
	FdinfoEntry *descriptor = (FdinfoEntry *)msg;

	for (size_t i = 0; i < c->nr_done; i++) {
		if (descriptor->id == c->done[i].id) {
			descriptor->type = CRIU_REGULAR_FILE;
			return 1;
		}
	}
	return 0;
}

int watches_image_replace(const char *images, const struct watches *list)
{
	static const char prefix[] = "fdinfo-";
	struct replacing c = { .list = list };
	_cleanup_dir_ DIR *d = opendir(images);
	int r = d ? image_edit(images, "files.img", &file_entry__descriptor, edit_file, &c) :
		    -errno;
	size_t nr = 0;

	for (const struct watch *w = list->v; w < list->v + list->nr; w = end_of_instance(list, w))
		nr++;
	if (!r && c.nr_done != nr)
		r = -ESTALE;
	DIR_FOREACH(d, e)
		if (!r && !strncmp(e->d_name, prefix, strlen(prefix)))
			r = image_edit(images, e->d_name, &fdinfo_entry__descriptor,
				       edit_descriptor, &c);
	free(c.done);
	return r;
}

static int note_replaced(void *ctx, ProtobufCMessage *msg)
{
	static const char prefix[] = "/inotify[";
	const RegFileEntry *e = ((const FileEntry *)msg)->reg;
	struct replaced_instances *found = ctx;

	if (!e || !e->ext || strncmp(e->name, prefix, strlen(prefix)) != 0)
		return 0;
	return ARRAY_ADD(found->v, found->nr,
			 (struct replaced_instance){
				 .number = (uint32_t)strtoul(e->name + strlen(prefix), NULL, 10),
				 .flags = (int)e->flags });
}

int watches_image_find(const char *images, struct replaced_instances *found)
{
	return image_edit(images, "files.img", &file_entry__descriptor, note_replaced, found);
}
