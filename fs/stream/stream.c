/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/stream.h"

#include <errno.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/bytes.h"

static const char magic[] = "CFS snapshot stream\n";
enum { MAGIC_LEN = sizeof(magic) - 1, HEAD_LEN = MAGIC_LEN + 4, LEN_LEN = 4, CHECKSUM_LEN = 8 };

void stream_release(struct stream *s)
{
	wire_writer_release(&s->frame);
}

/* Each checksum is the seed of the next, so no record can be left out, repeated or moved. */
static uint64_t next_checksum(struct stream *s, size_t len)
{
	return s->checksum = XXH3_64bits_withSeed(s->frame.buf, len, s->checksum);
}

/* ---- writing ---- */

static int put_bytes(struct stream *s, const void *bytes, size_t len)
{
	errno = EIO;
	s->nr_bytes += len;
	return fwrite(bytes, 1, len, s->file) == len ? 0 : -errno;
}

static int put_head(struct stream *s)
{
	uint8_t head[HEAD_LEN];

	memcpy(head, magic, MAGIC_LEN);
	put_le32(head + MAGIC_LEN, STREAM_VERSION);
	return put_bytes(s, head, sizeof(head));
}

static void encode(struct wire_writer *w, const struct stream_record *rec)
{
	wire_put_u8(w, &(uint8_t){ (uint8_t)rec->kind });
	switch (rec->kind) {
#define F(type, field) wire_put_##type(w, &rec->field);
#define RECORD(number, kind, fields) \
	case STREAM_##kind: \
		fields break;
#include "fs/stream/records.def"
#undef RECORD
#undef F
	case STREAM_share:
		w->err = -EINVAL;
	}
}

int stream_write(void *stream, const struct stream_record *rec)
{
	struct stream *s = stream;
	struct wire_writer *w = &s->frame;
	int r = s->nr_bytes ? 0 : put_head(s);

	w->len = 0;
	wire_reserve(w, LEN_LEN);
	encode(w, rec);
	if (r < 0 || w->err)
		return r < 0 ? r : w->err;
	put_le32(w->buf, (uint32_t)(w->len - LEN_LEN));
	r = wire_put_u64(w, &(uint64_t){ next_checksum(s, w->len) });
	if (!r)
		r = put_bytes(s, w->buf, w->len);
	return !r && rec->kind == STREAM_end && fflush(s->file) ? -errno : r;
}

/* ---- reading ---- */

static int refuse(struct stream *s, const char *fault)
{
	s->fault = fault;
	return -EBADMSG;
}

static int get_bytes(struct stream *s, void *buf, size_t len)
{
	size_t n = fread(buf, 1, len, s->file);

	s->nr_bytes += n;
	if (n == len)
		return 0;
	if (ferror(s->file))
		return errno ? -errno : -EIO;
	return refuse(s, s->nr_bytes ? "is cut short" : "is empty");
}

static int get_head(struct stream *s)
{
	uint8_t head[HEAD_LEN] = { 0 };
	int r = get_bytes(s, head, sizeof(head));

	if (memcmp(head, magic, s->nr_bytes < MAGIC_LEN ? s->nr_bytes : MAGIC_LEN))
		return refuse(s, "is not from cfs snapshot send");
	return !r && get_le32(head + MAGIC_LEN) != STREAM_VERSION ? -EPROTONOSUPPORT : r;
}

static int get_frame(struct stream *s, struct wire_reader *ret_body)
{
	uint8_t len_bytes[LEN_LEN], *p;
	size_t len;
	int r = get_bytes(s, len_bytes, sizeof(len_bytes));

	if (r < 0)
		return r;
	len = get_le32(len_bytes);
	if (len > STREAM_RECORD_MAX)
		return refuse(s, "is damaged, or has a record that is too large");
	s->frame.len = 0;
	p = wire_reserve(&s->frame, LEN_LEN + len + CHECKSUM_LEN);
	if (!p)
		return s->frame.err;
	memcpy(p, len_bytes, LEN_LEN);
	r = get_bytes(s, p + LEN_LEN, len + CHECKSUM_LEN);
	if (!r && get_le64(p + LEN_LEN + len) != next_checksum(s, LEN_LEN + len))
		return refuse(s, "is damaged");
	*ret_body = (struct wire_reader){ p + LEN_LEN, p + LEN_LEN + len };
	return r;
}

static bool decode(struct wire_reader *rd, struct stream_record *rec)
{
	uint8_t kind = 0;
	int r = wire_get_u8(rd, &kind);

	*rec = (struct stream_record){ .kind = (enum stream_kind)kind };
	switch (kind) {
#define F(type, field) r = r < 0 ? r : wire_get_##type(rd, &rec->field);
#define RECORD(number, kind, fields) \
	case STREAM_##kind: \
		fields return !r && rd->p == rd->end;
#include "fs/stream/records.def"
#undef RECORD
#undef F
	default:
		return false;
	}
}

int stream_read(struct stream *s, struct stream_record *ret_rec)
{
	const bool is_first = !s->nr_bytes;
	struct wire_reader body;
	int r = is_first ? get_head(s) : 0;

	if (!r)
		r = get_frame(s, &body);
	if (r < 0)
		return r;
	if (!decode(&body, ret_rec) || is_first != (ret_rec->kind == STREAM_begin) ||
	    ret_rec->data.len > FILE_IO_MAX)
		return refuse(s, "has a record that is not valid");
	if (ret_rec->kind == STREAM_end && getc(s->file) != EOF)
		return refuse(s, "has more bytes after its end");
	return 0;
}
