/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/replay.h"

#include <string.h>
#include <sys/param.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "migrate/deputy/stdio.h"

void replay_init(struct replay *r, int fd)
{
	const off_t start = lseek(fd, 0, SEEK_CUR);

	*r = (struct replay){ .mode = start < 0 ? REPLAY_COPY : REPLAY_SEEK, .start = start };
}

bool replay_has_pending(const struct replay *r)
{
	return r->pos < r->len;
}

static void record(struct replay *r, const void *buf, size_t len)
{
	if (r->len + len > REPLAY_MAX_MIB << 20 || ARRAY_RESERVE(r->copy, r->len + len)) {
		free(r->copy);
		*r = (struct replay){ .mode = REPLAY_OVERFLOW };
		return;
	}
	memcpy(r->copy + r->len, buf, len);
	r->pos = r->len += len;
}

ssize_t replay_read(struct replay *r, int fd, void *buf, size_t size)
{
	ssize_t n;

	if (replay_has_pending(r)) {
		size = MIN(size, r->len - r->pos);
		memcpy(buf, r->copy + r->pos, size);
		r->pos += size;
		return (ssize_t)size;
	}
	n = stdio_read(fd, buf, size);
	if (n > 0 && r->mode == REPLAY_COPY)
		record(r, buf, (size_t)n);
	return n;
}

void replay_rewind(struct replay *r, int fd)
{
	if (r->mode == REPLAY_SEEK)
		lseek(fd, r->start, SEEK_SET);
	r->pos = 0;
}
