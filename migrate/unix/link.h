/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The link between the two ends of a relay: frames that arrive once and in order, over packets that
 * may be lost or repeated. Each direction is a byte stream with offsets. The sender keeps all bytes
 * that are not acknowledged, and goes back to the first of them after a loss. Pure.
 */
#ifndef CFS_MIGRATE_UNIX_LINK_H
#define CFS_MIGRATE_UNIX_LINK_H

#include "wire/codec.h"

enum {
	LINK_PACKET_MAX = 128 << 10, /* bytes of the stream in one packet */
	LINK_WINDOW = 1 << 20, /* bytes that are sent and not acknowledged */
	LINK_ACK_MS = 10, /* an acknowledgement waits so long for data to go with */
	LINK_RESEND_MS = 1000,
	LINK_PING_MS = 2000,
};

struct link_packet {
	uint64_t offset; /* of `data` */
	uint64_t ack; /* the sender has received everything before this offset */
	bool resend; /* and asks for everything after it again */
	struct wire_blob data;
};

struct link_frame {
	uint8_t type;
	uint32_t channel;
	struct wire_reader body;
};

/* Starts zeroed. */
struct link {
	struct wire_writer out, in;
	size_t out_head, in_head; /* the bytes before these are acknowledged, or taken */
	uint64_t acked, sent, received;
	uint64_t told; /* the last acknowledgement that was sent */
	bool ask_resend, has_asked;
	unsigned resends; /* since the last progress */
	uint64_t ack_at_ms, resend_at_ms, ping_at_ms;
};

void link_release(struct link *l);

/* Appends a frame whose body is HEAD and then DATA. A lack of memory shows in link_error(). */
void link_put(struct link *l, uint8_t type, uint32_t channel, struct wire_blob head,
	      struct wire_blob data);
/* The next complete frame, valid until link_receive(). False: there is none. */
bool link_take(struct link *l, struct link_frame *ret_frame);
int link_error(const struct link *l);
uint64_t link_unacked(const struct link *l);

/* The packet that is due, valid until the next call. It counts as sent only after link_sent(). */
bool link_next(struct link *l, uint64_t now_ms, struct link_packet *ret_packet);
void link_sent(struct link *l, uint64_t now_ms, const struct link_packet *p);
/* Returns 0, or -EBADMSG if P acknowledges bytes that do not exist. */
int link_receive(struct link *l, uint64_t now_ms, const struct link_packet *p);
/* The path to the other end has changed, so packets in both directions may be lost. */
void link_restart(struct link *l);
/* When link_next() has a packet at the latest. */
uint64_t link_deadline(const struct link *l);

/* For an end that moves to another node. */
void link_save(const struct link *l, struct wire_writer *w);
int link_load(struct link *l, struct wire_reader *rd);

#endif
