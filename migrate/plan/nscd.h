/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * glibc maps the caches of nscd and reads them while nscd writes. A cache is valid only on its own
 * node, so a moved process gets a stand-in: a header that marks the cache as abandoned, then
 * zeros. At its next lookup glibc drops the mapping and asks the node where it runs.
 */
#ifndef CFS_MIGRATE_NSCD_H
#define CFS_MIGRATE_NSCD_H

#include <stdbool.h>
#include <stdint.h>

#include "migrate/process/held.h"

#define NSCD_HEAD_LEN 128u
/* A cache grows, and its offsets have 32 bits. The stand-in is sparse. */
#define NSCD_STAND_IN_SIZE (4ull << 30)

/* By its name and the way it is mapped. True for a stand-in too. */
bool nscd_is_cache(const struct held *h);
/* Turns the start of a cache into that of its stand-in. False: the format is unknown. */
bool nscd_abandon(uint8_t head[NSCD_HEAD_LEN]);
/* Calls FN with each path that a cache can have. */
void nscd_each_path(void (*fn)(void *ctx, const char *path), void *ctx);

#endif
