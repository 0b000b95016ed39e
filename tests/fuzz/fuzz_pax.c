/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The archives that cfs import reads. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <tar.h>

#include "backup/pax.h"
#include "common/cleanup.h"
#include "tests/lib/fuzz.h"

/* Otherwise hardly any change of a header would get past its checksum. */
static void mend_checksums(uint8_t *data, size_t size)
{
	for (size_t at = 0; at + PAX_BLOCK <= size; at += PAX_BLOCK) {
		struct ustar_header *h = (struct ustar_header *)(data + at);

		if (!memcmp(h->magic, TMAGIC, strlen(TMAGIC)))
			snprintf(h->checksum, sizeof(h->checksum), "%06o", ustar_checksum(h));
	}
}

static void check_entry(const struct pax_entry *e)
{
	uint64_t end = 0;

	for (size_t i = 0; i < e->nr_extents; end = e->extents[i++].end)
		if (e->extents[i].off < end || e->extents[i].end < e->extents[i].off)
			abort();
	if (!e->path || !e->link || end > e->size)
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	_cleanup_free_ uint8_t *copy = size ? malloc(size) : NULL;
	struct pax_reader rd = { 0 };
	int r;

	if (!copy)
		return 0;
	mend_checksums(memcpy(copy, data, size), size);
	rd.f = fmemopen(copy, size, "r");
	if (!rd.f)
		return 0;
	do {
		struct pax_entry e = { 0 };

		r = pax_read_entry(&rd, &e);
		if (r > 0)
			check_entry(&e);
		if (r < 0 && !rd.problem)
			abort();
		pax_entry_release(&e);
	} while (r > 0 || r == -ENOTSUP);
	fclose(rd.f);
	return 0;
}
