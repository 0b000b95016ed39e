/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/dumped_names.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "migrate/dump/image_edit.h"
#include "migrate/files/private.h"
#include "migrate/images.pb-c.h"
#include "migrate/plan/files.h"

struct check {
	struct private_file *names;
	bool has_remap; /* CRIU has made a link to a file whose name it did not find. */
	const struct plan_devs *cfs;
	char *path;
};

static int add_name(void *check, ProtobufCMessage *msg)
{
	const RegFileEntry *reg = ((FileEntry *)msg)->reg;
	struct check *c = check;

	if (!reg)
		return 0;
	c->has_remap |= strstr(reg->name, "/" PRIVATE_REMAP) != NULL;
	return private_set(&c->names, &(struct wire_pfile){ reg->name, "", S_IFREG });
}

/*
 * CRIU opens all mappings of a file by one of its names. A link that it has made for a local file
 * is saved with that file.
 */
static bool may_have_other_name(const struct check *c, const struct held *h, enum file_class class)
{
	return S_ISREG(h->mode) && h->nlink > 1 &&
	       (class == FILE_PRIVATE || (h->kind == HELD_MAP && !c->has_remap));
}

static int check_name(void *check, const struct held *h)
{
	const struct check *c = check;
	const enum file_class class = file_class_of(h, c->cfs);

	if ((class != FILE_CLUSTER && class != FILE_PRIVATE && class != FILE_FOREIGN) ||
	    (!S_ISDIR(h->mode) && !S_ISREG(h->mode)) || h->link[held_name_len(h->link)] ||
	    may_have_other_name(c, h, class) || private_find(c->names, h->link))
		return 0;
	snprintf(c->path, PATH_MAX, "%s", h->link);
	return -EBUSY;
}

int dumped_names_check(const char *images_path, const struct tree *tree,
		       const struct plan_devs *cfs, char ret_path[PATH_MAX])
{
	struct check c = { .cfs = cfs, .path = ret_path };
	int r = image_edit(images_path, "files.img", &file_entry__descriptor, add_name, &c);

	for (size_t i = 0; !r && i < tree->nr; i++)
		if (tree->procs[i].state != 'Z')
			r = held_all(tree->procs[i].pid, check_name, &c);
	private_clear(&c.names);
	return r;
}
