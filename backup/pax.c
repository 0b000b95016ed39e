/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/pax.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"

void pax_entry_release(struct pax_entry *e)
{
	for (size_t i = 0; i < e->nr_xattrs; i++) {
		free(e->xattrs[i].name);
		free(e->xattrs[i].value);
	}
	free(e->xattrs);
	free(e->extents);
	free(e->path);
	free(e->link);
	*e = (struct pax_entry){ 0 };
}

int pax_add_xattr(struct pax_entry *e, const char *name, const void *value, size_t len)
{
	const struct pax_xattr x = { strdup(name), malloc(len + 1), len };

	if (!x.name || !x.value || ARRAY_ADD(e->xattrs, e->nr_xattrs, x) < 0) {
		free(x.name);
		free(x.value);
		return -ENOMEM;
	}
	if (len)
		memcpy(x.value, value, len);
	return 0;
}

int pax_add_extent(struct pax_entry *e, struct pax_extent extent)
{
	return ARRAY_ADD(e->extents, e->nr_extents, extent);
}

const struct pax_xattr *pax_find_xattr(const struct pax_entry *e, const char *name)
{
	for (size_t i = 0; i < e->nr_xattrs; i++)
		if (!strcmp(e->xattrs[i].name, name))
			return &e->xattrs[i];
	return NULL;
}

uint64_t pax_data_size(const struct pax_entry *e)
{
	uint64_t size = 0;

	for (size_t i = 0; i < e->nr_extents; i++)
		size += e->extents[i].end - e->extents[i].off;
	return size;
}

/* The checksum's own field counts as blanks. */
unsigned ustar_checksum(const struct ustar_header *h)
{
	const size_t field = offsetof(struct ustar_header, checksum);
	const unsigned char *bytes = (const unsigned char *)h;
	unsigned sum = 0;

	for (size_t i = 0; i < sizeof(*h); i++)
		sum += i >= field && i < field + sizeof(h->checksum) ? ' ' : bytes[i];
	return sum;
}
