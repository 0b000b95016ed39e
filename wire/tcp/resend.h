/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the bytes of a stream until the peer's kernel has acknowledged them, so that another socket
 * can send them again, and decides when a socket has stalled. Offsets count from the stream's first
 * byte. Pure.
 */
#ifndef CFS_WIRE_TCP_RESEND_H
#define CFS_WIRE_TCP_RESEND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/codec.h"

enum {
	RESEND_LOOK_MS = 20,
	/* Twice the delay of an acknowledgement, and short enough to keep the Raft leader. */
	RESEND_STALL_MS = 80,
};

/* What the kernel says about the sending side of a socket. */
struct resend_sample {
	size_t queued; /* written to the socket, and not acknowledged */
	bool is_owed; /* The peer's machine should answer: its program does not hold the bytes up.
		       */
	uint32_t round_trip_ms;
};

struct resend {
	struct wire_writer kept;
	size_t head; /* the byte at offset `acked` in it */
	uint64_t acked, written;
	uint64_t owed_since_ms; /* on any socket */
	uint64_t tried_since_ms; /* on this one */
};

/* The peer has all bytes before OFFSET. */
void resend_init(struct resend *r, uint64_t offset);
void resend_release(struct resend *r);
/* Frees the buffer if it is empty. */
void resend_trim(struct resend *r);

/* 0 or -ENOMEM. */
int resend_append(struct resend *r, const uint8_t *p, size_t len);
/* What the socket has not taken yet. */
struct wire_blob resend_unwritten(const struct resend *r);
void resend_wrote(struct resend *r, size_t len, uint64_t now_ms);
size_t resend_unacked(const struct resend *r);

/* Drops what was acknowledged. True: the socket has stalled. */
bool resend_look(struct resend *r, const struct resend_sample *sample, uint64_t now_ms);
/* Right after resend_look(): for how long the peer's machine has owed an acknowledgement. */
uint32_t resend_silence_ms(const struct resend *r, uint64_t now_ms);
/* Starts over for another socket. Returns the offset of the first byte that it will carry. */
uint64_t resend_rewind(struct resend *r, uint64_t now_ms);

#endif
