/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rpc/pack.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <zstd.h>

#include "common/bytes.h"

enum {
	LEVEL = 1,	  /* a link that is slower than this level is fast is slower than the others, too */
	RETRY_PART = 64,  /* What a connection carries changes. Tries in vain may take this part of the time that the link does. */
	SMOOTHING = 4,
	LENGTH_SIZE = 4	  /* of the unpacked body, before the packed one */
};

struct packer {
	ZSTD_CCtx *pack;
	ZSTD_DCtx *unpack;
};

/*
 * N bytes take N / link as they are, and N / speed + N * per_mill / 1000 / link when packed first: the smaller one, without
 * the divisions.
 */
bool pack_pays(struct pack_gauge *g, uint64_t link)
{
	if (!link)
		return false;
	if (!g->speed || link < g->speed / 1000 * (1000 - g->per_mill)) {
		g->passed_over = 0;
		return true;
	}
	/* Where even a body that shrinks to nothing would not be worth it, there is nothing to try. */
	if (link >= g->speed || ++g->passed_over * g->speed < RETRY_PART * link)
		return false;
	g->passed_over = 0;
	return true;
}

void pack_measured(struct pack_gauge *g, size_t raw, size_t packed, uint64_t ns)
{
	uint64_t speed = (uint64_t)raw * 1000000000u / (ns ? ns : 1);
	unsigned per_mill = packed < raw ? (unsigned)(packed * 1000 / raw) : 1000;

	if (!g->speed) {
		g->speed = speed;
		g->per_mill = per_mill;
		return;
	}
	g->speed = (g->speed * (SMOOTHING - 1) + speed) / SMOOTHING;
	g->per_mill = (g->per_mill * (SMOOTHING - 1) + per_mill) / SMOOTHING;
}

struct packer *packer_new(void)
{
	struct packer *p = calloc(1, sizeof(*p));

	if (!p)
		return NULL;
	p->pack = ZSTD_createCCtx();
	p->unpack = ZSTD_createDCtx();
	if (!p->pack || !p->unpack) {
		packer_free(p);
		return NULL;
	}
	return p;
}

void packer_free(struct packer *p)
{
	if (!p)
		return;
	ZSTD_freeCCtx(p->pack);
	ZSTD_freeDCtx(p->unpack);
	free(p);
}

/* The room that is left for the packed body. */
struct output {
	uint8_t *at, *end;
};

/* A zstd frame of raw blocks (RFC 8878), which the library cannot be told to make. False: no room. */
static bool put_plain(struct output *out, const uint8_t *bytes, size_t len)
{
	static const uint8_t head[] = { 0x28, 0xb5, 0x2f, 0xfd, 0, 0x38 /* a window of one block */ };
	enum { BLOCK_MAX = 128 << 10, BLOCK_HEAD_SIZE = 3 };

	if (!len)
		return true;
	if ((size_t)(out->end - out->at) < sizeof(head) + len + (len / BLOCK_MAX + 1) * BLOCK_HEAD_SIZE)
		return false;
	out->at = mempcpy(out->at, head, sizeof(head));
	for (size_t n; len; bytes += n, len -= n) {
		uint8_t block_head[4];

		n = MIN(len, BLOCK_MAX);
		put_le32(block_head, (uint32_t)(n << 3 | (n == len)));
		out->at = mempcpy(mempcpy(out->at, block_head, BLOCK_HEAD_SIZE), bytes, n);
	}
	return true;
}

static bool put_compressed(struct packer *p, struct output *out, const uint8_t *bytes, size_t len)
{
	size_t n = ZSTD_compressCCtx(p->pack, out->at, (size_t)(out->end - out->at), bytes, len, LEVEL);

	if (ZSTD_isError(n))
		return false;
	out->at += n;
	return true;
}

bool pack_body(struct packer *p, struct wire_writer *w, size_t start)
{
	return pack_body_parts(p, w, start, &(struct pack_part){ 0, w->len - start - FRAME_HEADER_LEN }, 1);
}

bool pack_body_parts(struct packer *p, struct wire_writer *w, size_t start, const struct pack_part *parts, size_t nr)
{
	size_t body = start + FRAME_HEADER_LEN, raw = w->len - body, done = 0;
	struct output out;
	uint8_t *packed;

	/* Packed behind the frame, into room for less than what it is now, then moved over it. */
	packed = wire_reserve(w, raw);
	if (!packed) {
		w->err = 0;
		return false;
	}
	w->len -= raw;
	out = (struct output){ packed + LENGTH_SIZE, packed + raw - 1 };
	for (const struct pack_part *part = parts; part < parts + nr; done = part->at + part->len, part++)
		if (!put_plain(&out, w->buf + body + done, part->at - done) || !put_compressed(p, &out, w->buf + body + part->at, part->len))
			return false;
	if (!put_plain(&out, w->buf + body + done, raw - done))
		return false;
	put_le32(packed, (uint32_t)raw);
	memmove(w->buf + body, packed, (size_t)(out.at - packed));
	w->len = body + (size_t)(out.at - packed);
	return true;
}

int unpack_body(struct packer *p, struct frame *frame, uint32_t max, struct frame **ret_frame)
{
	uint32_t packed = frame->h.length, raw = packed < LENGTH_SIZE ? 0 : get_le32(frame->body);
	struct frame *out = NULL;
	int r = 0;

	if (!raw)
		r = -EBADMSG;
	else if (raw > max)
		r = -EMSGSIZE;
	else if (!(out = malloc(sizeof(*out) + raw)))
		r = -ENOMEM;
	else if (ZSTD_decompressDCtx(p->unpack, out->body, raw, frame->body + LENGTH_SIZE, packed - LENGTH_SIZE) != raw)
		r = -EBADMSG;
	if (!r) {
		out->h = frame->h;
		out->h.length = raw;
		out->h.packed = false;
		*ret_frame = out;
	} else {
		free(out);
	}
	free(frame);
	return r;
}
