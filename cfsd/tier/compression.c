/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/compression.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "cfsd/tier/seal.h"
#include "common/cleanup.h"
#include "fs/objects/object.h"

bool tier_compress(struct wire_writer *body)
{
	const size_t size = body->len - SEAL_OVERHEAD, most = size - size / 8;
	_cleanup_free_ uint8_t *frame = calloc(1, size + 1);
	size_t len = frame ? ZSTD_compress(frame, most, body->buf + SEAL_HEAD, size,
					   ZSTD_CLEVEL_DEFAULT) :
			     0;

	if (!len || ZSTD_isError(len))
		return false;
	len += (size - len) % OBJECT_SIZE_MODULUS;
	if (len > most)
		return false;
	memcpy(body->buf + SEAL_HEAD, frame, len);
	body->len = len + SEAL_OVERHEAD;
	return true;
}

int tier_decompress(struct wire_writer *body)
{
	const uint8_t *frame = body->buf + SEAL_HEAD;
	const size_t len = ZSTD_findFrameCompressedSize(frame, body->len - SEAL_OVERHEAD);
	struct wire_writer plain = { 0 };
	unsigned long long size;
	int r;

	if (ZSTD_isError(len))
		return -EIO;
	size = ZSTD_getFrameContentSize(frame, len);
	if (size > OBJECT_SIZE_MAX)
		return -EIO;
	if (!wire_reserve(&plain, size + SEAL_OVERHEAD))
		return -ENOMEM;
	r = ZSTD_decompress(plain.buf + SEAL_HEAD, size, frame, len) == size ? 0 : -EIO;
	wire_writer_release(body);
	*body = plain;
	return r;
}
