/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/object.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/disk/hash_avx2.h"

const struct object_sizes *object_sizes(void)
{
	static const struct object_sizes sizes = {
		.kept = 1 << 20,
		.chunk = OBJECT_SIZE_MAX,
		.smallest = 256 << 10,
		.smallest_part = 64 << 10,
		.rows_at_once = 256,
	};

	return &sizes;
}

uint64_t object_hash(const void *bytes, size_t len)
{
	return hash_fastest(bytes, len);
}

struct object_name object_name(uint32_t fs, const struct wire_object *o)
{
	struct object_name name;

	snprintf(name.text, sizeof(name.text),
		 "%08" PRIx32 "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64, fs, o->writer,
		 o->number, o->copy);
	return name;
}

bool object_name_parse(const char *name, uint32_t *ret_fs, struct wire_object *ret_object)
{
	enum { WRITER_AT = 9, NUMBER_AT = 26, COPY_AT = 43 };
	struct wire_object o;
	uint32_t fs;

	if (strlen(name) != sizeof(struct object_name) - 1)
		return false;
	fs = (uint32_t)strtoul(name, NULL, 16);
	o = (struct wire_object){ .writer = strtoull(name + WRITER_AT, NULL, 16),
				  .number = strtoull(name + NUMBER_AT, NULL, 16),
				  .copy = strtoull(name + COPY_AT, NULL, 16) };
	if (strcmp(name, object_name(fs, &o).text) != 0)
		return false;
	*ret_fs = fs;
	*ret_object = o;
	return true;
}

bool object_name_is_valid(const char *name)
{
	struct wire_object object;
	uint32_t fs;

	return object_name_parse(name, &fs, &object);
}

const char *object_names_next(struct wire_blob *names)
{
	const char *name = names->p, *end = names->len ? memchr(name, 0, names->len) : NULL;

	if (!end)
		return NULL;
	*names = (struct wire_blob){ end + 1, names->len - (uint32_t)(end + 1 - name) };
	return name;
}

int object_parts_next(struct wire_blob *parts, struct wire_object_part *ret_part)
{
	struct wire_object_part p;
	struct wire_reader rd;

	if (!parts->len)
		return 0;
	rd = wire_reader_of(parts);
	if (wire_get_object_part(&rd, &p) < 0 || !p.len || p.off > INT64_MAX ||
	    p.object.size > OBJECT_SIZE_MAX || (uint64_t)p.object_off + p.len > p.object.size)
		return -EBADMSG;
	*parts = (struct wire_blob){ rd.p, (uint32_t)(rd.end - rd.p) };
	*ret_part = p;
	return 1;
}
