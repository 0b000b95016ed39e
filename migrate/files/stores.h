/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The bytes that a job has stored into the pages of a mapping. They go to the file without the rest
 * of those pages, which may be out of date. A mask has one bit for each byte.
 */
#ifndef CFS_MIGRATE_STORES_H
#define CFS_MIGRATE_STORES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STORES_MASK_SIZE(len) (((len) + 7) / 8)

struct stores {
	uint64_t off;
	size_t len;
	const uint8_t *data, *mask;
};

static inline bool stores_have(const struct stores *s, size_t at)
{
	return s->mask[at / 8] >> at % 8 & 1;
}

/* Marks the bytes in which DATA differs from CLEAN. */
void stores_find(const uint8_t *data, const uint8_t *clean, size_t len, uint8_t *ret_mask);
/* Touches no other byte of FD, and does not extend it. `off` is that of a page. 0 or -errno. */
int stores_write(int fd, const struct stores *s);

#endif
