/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rdma/switchover.h"

#include <errno.h>
#include <sys/param.h>

#include "common/bytes.h"

/* A TLS record begins with its type, a version and a big-endian length (RFC 8446, 5.1). */
enum { MARKER_TYPE = 0xcf, RECORD_HEADER_SIZE = 5, RECORD_LENGTH_AT = 3 };

/* ---- sending ---- */

void rdma_switchover_wrote(struct rdma_switchover *s, size_t len)
{
	s->sent += len;
	s->socket_bytes += len;
}

ssize_t rdma_switchover_send(struct rdma_switchover *s, struct rdma_flow *f, const uint8_t *p,
			     size_t len)
{
	ssize_t n = rdma_flow_send(f, s->sent, p, len);

	if (n > 0) {
		s->sent += (size_t)n;
		s->rdma_bytes += (size_t)n;
	}
	return n;
}

static int put_marker(struct wire_writer *out, enum rdma_marker marker, uint32_t len,
		      uint64_t offset)
{
	uint8_t bytes[RDMA_MARKER_SIZE] = { MARKER_TYPE, (uint8_t)marker };

	put_le32(bytes + 4, len);
	put_le64(bytes + 8, offset);
	return wire_put_bytes(out, bytes, sizeof(bytes));
}

int rdma_switchover_check(struct wire_writer *out)
{
	return put_marker(out, RDMA_MARKER_CHECK, 0, 0);
}

int rdma_switchover_leave(struct rdma_switchover *s, const struct rdma_flow *f,
			  enum rdma_marker marker, struct wire_blob rest, struct wire_writer *out)
{
	struct wire_blob bytes;
	uint32_t uncredited = 0;

	for (unsigned n = 0; rdma_flow_uncredited(f, n, &bytes); n++)
		uncredited += bytes.len;
	put_marker(out, marker, uncredited + rest.len, s->sent - uncredited);
	for (unsigned n = 0; rdma_flow_uncredited(f, n, &bytes); n++)
		wire_put_bytes(out, bytes.p, bytes.len);
	if (rest.len)
		wire_put_bytes(out, rest.p, rest.len);
	s->sent += rest.len;
	s->socket_bytes += uncredited + rest.len;
	return out->err;
}

/* ---- receiving ---- */

static bool is_at_marker(const struct rdma_switchover *s, const struct wire_reader *in)
{
	return s->accepts_markers && !s->body_left && !s->header_len && *in->p == MARKER_TYPE;
}

static int read_marker(struct rdma_switchover *s, struct wire_reader *in)
{
	size_t n = MIN((size_t)(in->end - in->p), RDMA_MARKER_SIZE - s->header_len);
	uint8_t marker;

	memcpy(s->header + s->header_len, in->p, n);
	in->p += n;
	s->header_len += (unsigned)n;
	s->is_in_marker = s->header_len < RDMA_MARKER_SIZE;
	if (s->is_in_marker)
		return RDMA_MARKER_NONE;
	s->header_len = 0;
	marker = s->header[1];
	if (marker == RDMA_MARKER_CHECK)
		return marker;
	/* A credit is given only for delivered bytes, so an honest sender leaves no gap. */
	if ((marker != RDMA_MARKER_FAILED && marker != RDMA_MARKER_CLOSING) ||
	    get_le64(s->header + 8) > s->delivered)
		return -EPROTO;
	s->body_left = get_le32(s->header + 4);
	s->socket_offset = get_le64(s->header + 8);
	return marker;
}

/* Advances IN to the next marker, or to its end. */
static void pass_records(struct rdma_switchover *s, struct wire_reader *in)
{
	while (in->p < in->end && !is_at_marker(s, in)) {
		size_t n = MIN((size_t)(in->end - in->p), s->body_left);

		in->p += n;
		s->body_left -= (uint32_t)n;
		if (n)
			continue;
		s->header[s->header_len++] = *in->p++;
		if (s->header_len == RECORD_HEADER_SIZE) {
			s->body_left = get_be16(s->header + RECORD_LENGTH_AT);
			s->header_len = 0;
		}
	}
}

int rdma_switchover_read(struct rdma_switchover *s, struct wire_reader *in,
			 struct wire_blob *ret_bytes)
{
	const uint8_t *start = in->p;
	size_t len, known;

	*ret_bytes = (struct wire_blob){ start, 0 };
	if (s->is_in_marker || is_at_marker(s, in))
		return read_marker(s, in);
	pass_records(s, in);
	len = (size_t)(in->p - start);
	known = (size_t)MIN(len, s->delivered - s->socket_offset);
	s->socket_offset += len;
	s->socket_bytes += len;
	s->delivered += len - known;
	*ret_bytes = (struct wire_blob){ start + known, (uint32_t)(len - known) };
	return RDMA_MARKER_NONE;
}

int rdma_switchover_receive(struct rdma_switchover *s, const struct rdma_flow *f,
			    struct wire_blob *ret_bytes)
{
	struct wire_blob bytes;
	uint64_t offset;

	if (!rdma_flow_peek(f, &offset, &bytes) || offset > s->delivered)
		return 0;
	if (offset < s->delivered)
		return -EPROTO;
	s->delivered += bytes.len;
	s->rdma_bytes += bytes.len;
	*ret_bytes = bytes;
	return 1;
}
