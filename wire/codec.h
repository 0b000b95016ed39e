/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Cursor and buffer primitives. Little-endian; bounds first; a writer that failed stays failed. */
#ifndef CFS_WIRE_CODEC_H
#define CFS_WIRE_CODEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WIRE_NAME_MAX 255u
#define WIRE_STR_MAX 4095u
#define WIRE_BLOB_MAX (16u << 20)
#define WIRE_U32S_MAX 64u
#define WIRE_GAP_MIN (64u << 10)

struct wire_blob {
	const void *p;
	uint32_t len;
};

struct wire_u32s {
	uint32_t n;
	uint32_t v[WIRE_U32S_MAX];
};

/* The bytes of a blob that were left where they are. They belong at offset AT of a writer. */
struct wire_gap {
	size_t at;
	struct wire_blob bytes;
};

/* A growing buffer; release with wire_writer_release(). */
struct wire_writer {
	uint8_t *buf;
	size_t len, cap;
	int err; /* 0, -ENOMEM or -EMSGSIZE; sticky */
	unsigned level; /* Messages get their SINCE fields up to this cluster level; 0: none of them. */
	struct wire_gap *gap; /* If this is set, the next blob of WIRE_GAP_MIN or more is noted there and not copied. That unsets it. */
};

/* A cursor over borrowed bytes. */
struct wire_reader {
	const uint8_t *p, *end;
};

static inline struct wire_reader wire_reader_of(const struct wire_blob *b)
{
	const uint8_t *p = (const uint8_t *)b->p;

	return (struct wire_reader){ p, b->len ? p + b->len : p };
}

/* What W holds; nothing if it has failed. */
static inline struct wire_blob wire_blob_of(const struct wire_writer *w)
{
	return (struct wire_blob){ w->buf, w->err ? 0 : (uint32_t)w->len };
}

void wire_writer_init(struct wire_writer *w);
void wire_writer_release(struct wire_writer *w);
/* Room for LEN more bytes, already counted in; NULL when the writer failed. */
uint8_t *wire_reserve(struct wire_writer *w, size_t len);
/* Copies the bytes of GAP to their place, and moves what is behind it. 0 or the writer's error. */
int wire_fill_gap(struct wire_writer *w, const struct wire_gap *gap);

/* All put functions return 0 or the writer's error; all get functions 0 or -EBADMSG, and write only on success. */
int wire_put_bytes(struct wire_writer *w, const void *bytes, size_t len); /* without their length */
int wire_put_u8(struct wire_writer *w, const uint8_t *v);
int wire_put_u16(struct wire_writer *w, const uint16_t *v);
int wire_put_u32(struct wire_writer *w, const uint32_t *v);
int wire_put_u64(struct wire_writer *w, const uint64_t *v);
int wire_put_name(struct wire_writer *w, const char *const *v);
int wire_put_str(struct wire_writer *w, const char *const *v);
int wire_put_blob(struct wire_writer *w, const struct wire_blob *v);
int wire_put_u32s(struct wire_writer *w, const struct wire_u32s *v);

int wire_get_u8(struct wire_reader *r, uint8_t *ret);
int wire_get_u16(struct wire_reader *r, uint16_t *ret);
int wire_get_u32(struct wire_reader *r, uint32_t *ret);
int wire_get_u64(struct wire_reader *r, uint64_t *ret);
int wire_get_name(struct wire_reader *r, const char **ret);
int wire_get_str(struct wire_reader *r, const char **ret);
int wire_get_blob(struct wire_reader *r, struct wire_blob *ret);
int wire_get_u32s(struct wire_reader *r, struct wire_u32s *ret);

#endif
