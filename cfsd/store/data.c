/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/data.h"

#include <string.h>

enum { COPY_PIECE = 1 << 16 };

bool data_is_zero(const void *bytes, size_t len)
{
	const uint8_t *p = bytes;

	return !len || (!p[0] && !memcmp(p, p + 1, len - 1));
}

int data_length(struct data *d, uint64_t ino, uint64_t *ret_length)
{
	if (d->ops->length)
		return d->ops->length(d, ino, ret_length);
	*ret_length = UINT64_MAX;
	return 0;
}

uint64_t data_span(struct data *d, uint64_t ino, uint64_t off, uint64_t end)
{
	return d->ops->span ? d->ops->span(d, ino, off, end) : end;
}

int data_shorten(struct data *d, uint64_t ino, uint64_t size)
{
	uint64_t length;
	int r = data_length(d, ino, &length);

	return r < 0 || length <= size ? r : d->ops->truncate(d, ino, size);
}

int data_free_some(struct data *d, uint64_t ino, uint64_t off, uint64_t end)
{
	uint64_t to = data_span(d, ino, off, end);
	int r;

	if (to == UINT64_MAX)
		return data_shorten(d, ino, off);
	r = d->ops->punch(d, ino, off, to - off);
	return r < 0 ? r : to < end;
}

int data_remove_some(struct data *d, uint64_t ino)
{
	uint64_t to = data_span(d, ino, 0, UINT64_MAX);
	int r;

	if (to == UINT64_MAX)
		return d->ops->remove(d, ino);
	r = d->ops->punch(d, ino, 0, to);
	return r < 0 ? r : 1;
}

ssize_t data_copy(struct data *d, uint64_t from, uint64_t from_off, uint64_t ino, uint64_t off, size_t len)
{
	size_t done = d->ops->copy ? d->ops->copy(d, from, from_off, ino, off, len) : 0;
	uint8_t buf[COPY_PIECE];

	/* What the disk does not do by itself; if it failed, this says why. */
	while (done < len) {
		ssize_t n = d->ops->read(d, from, buf, len - done < sizeof(buf) ? len - done : sizeof(buf), from_off + done);
		int r = n > 0 ? d->ops->write(d, ino, buf, (size_t)n, off + done) : 0;

		if (n < 0 || r < 0)
			return n < 0 ? n : r;
		if (!n)
			break;
		done += (size_t)n;
	}
	return (ssize_t)done;
}
