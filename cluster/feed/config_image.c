/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/feed/config_image.h"

#include <errno.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "common/cleanup.h"

enum { WINDOW_LOG_MIN = 10 };

void config_image_set(struct config_image **slot, struct config_image *image)
{
	struct config_image *old = *slot;

	if (image)
		image->refs++;
	*slot = image;
	if (old && !--old->refs) {
		config_unref(old->config);
		free(old);
	}
}

static int image_new(const struct config *c, const struct wire_blob *bytes,
		     struct config_image **slot)
{
	struct config_image *image = malloc(sizeof(*image) + bytes->len);

	if (!image)
		return -ENOMEM;
	*image = (struct config_image){ .config = config_ref(c),
					.bytes = { image + 1, bytes->len } };
	memcpy(image + 1, bytes->p, bytes->len);
	SHA256(bytes->p, bytes->len, image->sha256);
	config_image_set(slot, image);
	return 0;
}

int config_image_encode(const struct config *c, struct config_image **slot)
{
	_cleanup_free_ void *buf = NULL;
	size_t len;

	return config_encode(c, &buf, &len) ?:
		       image_new(c, &(struct wire_blob){ buf, (uint32_t)len }, slot);
}

int config_image_decode(const struct wire_blob *bytes, struct config_image **slot)
{
	_cleanup_config_ const struct config *c = NULL;

	return config_decode(bytes->p, bytes->len, &c) ?: image_new(c, bytes, slot);
}

/* The length, or 0. A match lies a whole configuration back, which the defaults do not find. */
static size_t compress(const struct wire_blob *from, const struct wire_blob *to, void *buf,
		       size_t size)
{
	ZSTD_CCtx *z = ZSTD_createCCtx();
	int window_log = WINDOW_LOG_MIN;
	size_t len;

	if (!z)
		return 0;
	while (1u << window_log < from->len + to->len)
		window_log++;
	ZSTD_CCtx_setParameter(z, ZSTD_c_compressionLevel, 1);
	ZSTD_CCtx_setParameter(z, ZSTD_c_windowLog, window_log);
	ZSTD_CCtx_setParameter(z, ZSTD_c_enableLongDistanceMatching, 1);
	ZSTD_CCtx_refPrefix(z, from->p, from->len);
	len = ZSTD_compress2(z, buf, size, to->p, to->len);
	ZSTD_freeCCtx(z);
	return ZSTD_isError(len) ? 0 : len;
}

int config_image_diff(const struct config_image *from, const struct config_image *to,
		      struct wire_writer *w)
{
	size_t size = ZSTD_compressBound(to->bytes.len);
	_cleanup_free_ void *buf = malloc(size);
	struct wire_config_delta delta = {
		.base = from->config->version,
		.sha256 = { to->sha256, sizeof(to->sha256) },
		.frame = { buf, buf ? (uint32_t)compress(&from->bytes, &to->bytes, buf, size) : 0 },
	};

	return delta.frame.len ? wire_put_config_delta(w, &delta) : -ENOMEM;
}

struct wire_blob config_deltas_since(const struct wire_blob *deltas, uint64_t version)
{
	struct wire_reader r = wire_reader_of(deltas);
	struct wire_config_delta delta;

	for (const uint8_t *at = r.p; !wire_get_config_delta(&r, &delta); at = r.p)
		if (delta.base == version)
			return (struct wire_blob){ at, (uint32_t)(r.end - at) };
	return (struct wire_blob){ 0 };
}

/* Replaces BYTES by the result of FRAME. *BUF owns the result. */
static int expand(const struct wire_blob *frame, struct wire_blob *bytes, void **buf)
{
	unsigned long long len = ZSTD_getFrameContentSize(frame->p, frame->len);
	_cleanup_free_ void *next = NULL;
	ZSTD_DCtx *z;
	size_t got;

	if (!len || len > WIRE_BLOB_MAX)
		return -EBADMSG;
	next = malloc(len);
	z = next ? ZSTD_createDCtx() : NULL;
	if (!z)
		return -ENOMEM;
	ZSTD_DCtx_refPrefix(z, bytes->p, bytes->len);
	got = ZSTD_decompressDCtx(z, next, len, frame->p, frame->len);
	ZSTD_freeDCtx(z);
	if (got != len)
		return -ESTALE;
	free(*buf);
	*buf = TAKE_PTR(next);
	*bytes = (struct wire_blob){ *buf, (uint32_t)len };
	return 0;
}

int config_image_patch(const struct wire_blob *deltas, struct config_image **slot)
{
	struct wire_reader r = wire_reader_of(deltas);
	struct wire_config_delta delta = { 0 };
	struct wire_blob bytes = (*slot)->bytes;
	_cleanup_free_ void *buf = NULL;
	uint8_t sha256[32];

	while (r.p != r.end) {
		int err = wire_get_config_delta(&r, &delta);

		if (!err && (buf || delta.base == (*slot)->config->version))
			err = expand(&delta.frame, &bytes, &buf);
		if (err)
			return err;
	}
	/* After a restore from a backup, one version stands for two configurations. */
	SHA256(bytes.p, bytes.len, sha256);
	if (delta.sha256.len != sizeof(sha256) || memcmp(delta.sha256.p, sha256, sizeof(sha256)))
		return -ESTALE;
	return buf ? config_image_decode(&bytes, slot) : 0;
}
