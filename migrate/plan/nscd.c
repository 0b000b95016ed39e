/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/nscd.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "common/bytes.h"

#define FORMAT_VERSION 2

/* The first fields of glibc's struct database_pers_head. */
struct head {
	int32_t version;
	int32_t header_size;
	int32_t gc_cycle;
	int32_t certainly_running;
	int64_t timestamp;
};

/* Distributions differ. A cache that is not persistent is an unlinked file in /run/nscd. */
static const char *const directories[] = { "/var/cache/nscd/", "/var/db/nscd/", "/var/lib/nscd/",
					   "/run/nscd/" };

bool nscd_is_cache(const struct held *h)
{
	if (h->kind != HELD_MAP || !h->shared || h->flags != O_RDONLY)
		return false;
	for (size_t i = 0; i < ARRAY_LEN(directories); i++)
		if (!strncmp(h->link, directories[i], strlen(directories[i])))
			return true;
	return false;
}

bool nscd_abandon(uint8_t head[NSCD_HEAD_LEN])
{
	struct head h;

	memcpy(&h, head, sizeof(h));
	if (h.version != FORMAT_VERSION || h.header_size < (int32_t)sizeof(h) ||
	    h.header_size > (int32_t)NSCD_HEAD_LEN)
		return false;
	/* An odd cycle makes a lookup that was stopped halfway discard what it has read. */
	h.gc_cycle |= 1;
	h.certainly_running = 0;
	h.timestamp = 0;
	memcpy(head, &h, sizeof(h));
	memset(head + h.header_size, 0, NSCD_HEAD_LEN - (size_t)h.header_size);
	return true;
}

void nscd_each_path(void (*fn)(void *ctx, const char *path), void *ctx)
{
	static const char *const names[] = { "passwd", "group", "hosts", "services", "netgroup" };
	char path[64];

	for (size_t i = 0; i < ARRAY_LEN(directories); i++) {
		for (size_t k = 0; k < ARRAY_LEN(names); k++) {
			snprintf(path, sizeof(path), "%s%s", directories[i], names[k]);
			fn(ctx, path);
		}
	}
}
