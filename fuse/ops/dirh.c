/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/dirh.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "wire/fileop.h"
#include "wire/message.h"

void dirh_init(struct dirh *d, uint64_t ino)
{
	memset(d, 0, sizeof(*d));
	d->ino = ino;
	wire_writer_init(&d->names);
}

void dirh_release(struct dirh *d)
{
	free(d->entries);
	wire_writer_release(&d->names);
	memset(d, 0, sizeof(*d));
}

void dirh_rewind(struct dirh *d)
{
	struct kept_dir *kept = d->kept;
	uint64_t ino = d->ino;

	dirh_release(d);
	dirh_init(d, ino);
	d->kept = kept;
}

int dirh_resume(struct dirh *d, size_t at, const char *name)
{
	dirh_rewind(d);
	d->first = at - 1;
	return dirh_add(d, name, 0, 0);
}

int dirh_add(struct dirh *d, const char *name, uint64_t ino, uint32_t mode)
{
	size_t len = strlen(name) + 1;
	uint8_t *p;

	d->started = true;
	if (ARRAY_RESERVE(d->entries, d->nr_entries + 1))
		return -ENOMEM;
	p = wire_reserve(&d->names, len);
	if (!p)
		return -ENOMEM;
	memcpy(p, name, len);
	d->entries[d->nr_entries++] =
		(struct dirh_entry){ .ino = ino, .mode = mode, .name = (uint32_t)(d->names.len - len) };
	return 0;
}

int dirh_add_piece(struct dirh *d, const struct wire_blob *entries)
{
	struct wire_blob left = *entries;
	struct wire_attr attr;
	const char *name;
	int r;

	d->started = true;
	while ((r = fileop_next_entry(&left, &attr, &name)) > 0)
		if (dirh_add(d, name, attr.ino, attr.mode) < 0)
			return -ENOMEM;
	return r;
}

const char *dirh_name(const struct dirh *d, size_t i)
{
	return (const char *)d->names.buf + d->entries[i].name;
}

const char *dirh_last_name(const struct dirh *d)
{
	return d->nr_entries > d->nr_local ? dirh_name(d, d->nr_entries - 1) : "";
}
