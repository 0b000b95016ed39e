/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One stream of TLS records that moves between a socket and a queue pair. Pure.
 *
 * Both ends count the bytes of the stream. Moving to the queue pair needs no notice: its messages
 * carry offsets, and wait until the socket has brought the bytes before them. To move back, the
 * sender writes a marker to the socket, in the place of a record:
 *
 *   u8   0xcf, which is no type of TLS record
 *   u8   enum rdma_marker
 *   u16  0
 *   u32  the number of bytes that follow, up to the next boundary between records
 *   u64  the offset of the first of them
 *
 * These bytes begin with the oldest one without a credit. The receiver drops those that it has.
 */
#ifndef CFS_WIRE_RDMA_SWITCHOVER_H
#define CFS_WIRE_RDMA_SWITCHOVER_H

#include "wire/rdma/flow.h"

enum { RDMA_MARKER_SIZE = 16 };

enum rdma_marker {
	RDMA_MARKER_NONE,
	RDMA_MARKER_CHECK, /* only there to be acknowledged by TCP; its numbers are 0 */
	RDMA_MARKER_FAILED, /* the receiver has to leave the queue pair too */
	RDMA_MARKER_CLOSING, /* the sender closes the connection, and reads no answer */
};

/* All zeros at the start of the stream. */
struct rdma_switchover {
	uint64_t sent, delivered; /* the next offset in each direction */
	uint64_t socket_bytes, rdma_bytes; /* in both directions; what is sent again counts twice */
	bool accepts_markers; /* the user sets it when it makes the first queue pair */

	uint64_t socket_offset; /* of the socket's next byte of the stream */
	uint32_t body_left; /* of the record, or of the bytes behind a marker */
	uint8_t header[RDMA_MARKER_SIZE]; /* of a record or a marker */
	unsigned header_len;
	bool is_in_marker;
};

/* The user has written LEN bytes of whole records to the socket. */
void rdma_switchover_wrote(struct rdma_switchover *s, size_t len);
/* As rdma_flow_send(), for the next bytes of the stream. */
ssize_t rdma_switchover_send(struct rdma_switchover *s, struct rdma_flow *f, const uint8_t *p,
			     size_t len);
/*
 * Appends to OUT what the user must write to the socket in order to leave F. REST: bytes that
 * rdma_switchover_send() has not taken, up to the end of a record. 0 or -ENOMEM.
 */
int rdma_switchover_leave(struct rdma_switchover *s, const struct rdma_flow *f,
			  enum rdma_marker marker, struct wire_blob rest, struct wire_writer *out);
/* Appends RDMA_MARKER_CHECK. 0 or -ENOMEM. */
int rdma_switchover_check(struct wire_writer *out);

/*
 * Takes at least one byte of IN, which came from the socket. Returns the marker that they complete,
 * or RDMA_MARKER_NONE, or -EPROTO. The user must deliver RET_BYTES, which may be empty.
 */
int rdma_switchover_read(struct rdma_switchover *s, struct wire_reader *in,
			 struct wire_blob *ret_bytes);
/*
 * 1: F has the next bytes of the stream. The user must deliver them, and then call
 * rdma_flow_consume(). 0: it has none, or they wait for the socket. Or -EPROTO.
 */
int rdma_switchover_receive(struct rdma_switchover *s, const struct rdma_flow *f,
			    struct wire_blob *ret_bytes);

#endif
