/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Flow control on one reliable queue pair. Pure: the verbs are two callbacks, and time is ticks.
 *
 * A message is a header and some bytes of the stream; without such bytes it is a control message.
 *
 *   u64  the offset of the bytes in the stream
 *   u32  how many data messages the sender has consumed: the credits
 *   u32  how many control messages it has received
 *
 * Each end has at most RDMA_WINDOW data messages and RDMA_CONTROLS control messages that the other
 * has not counted yet, so every message finds a posted buffer. A send buffer stays untouched until
 * its credit is back: after a failure it can be sent again over TCP.
 */
#ifndef CFS_WIRE_RDMA_FLOW_H
#define CFS_WIRE_RDMA_FLOW_H

#include <sys/types.h>

#include "wire/codec.h"

enum {
	RDMA_WINDOW = 14,
	RDMA_CONTROLS = 2,
	RDMA_DEPTH = RDMA_WINDOW + RDMA_CONTROLS, /* of the send queue, and of the receive queue */
	RDMA_BUFFERS = 2 * RDMA_DEPTH, /* the send buffers come first */
	RDMA_HEADER_SIZE = 16,
	RDMA_TICK_MS = 50,
	RDMA_PROBE_TICKS = 100, /* for the first message in each direction */
	RDMA_CHECK_TICKS = 2, /* without a completion, before the socket is checked */
	/* Still without one, although the socket has answered. An adapter must have time to resend.
	 */
	RDMA_FAIL_TICKS = 12,
};

/* Both return 0 or -errno. */
struct rdma_verbs {
	int (*post_send)(void *ctx, unsigned buffer, size_t len);
	int (*post_receive)(void *ctx, unsigned buffer);
};

struct rdma_message {
	uint64_t offset;
	uint32_t len;
	unsigned buffer;
};

struct rdma_flow {
	const struct rdma_verbs *verbs;
	void *ctx;
	uint8_t *memory;
	size_t buffer_size;

	/* The first message in each direction proves the path. */
	bool owes_probe, has_received, has_completed;

	struct rdma_message sent[RDMA_WINDOW]; /* a ring, from nr_credited to nr_sent */
	uint64_t nr_sent, nr_credited;
	uint64_t nr_controls_sent, nr_controls_confirmed;
	bool is_posted[RDMA_DEPTH];
	unsigned nr_posted;

	struct rdma_message held[RDMA_WINDOW]; /* a ring, from nr_consumed to nr_received */
	uint64_t nr_received, nr_consumed;
	uint64_t nr_controls_received;
	unsigned nr_owed; /* credits */
	size_t owed_bytes;

	unsigned probe_ticks;
	unsigned silent_ticks; /* since a send completed */
	unsigned answered_ticks; /* those of them at which the socket's check was acknowledged */
	unsigned lifeless_ticks; /* since a send or a receive completed */
};

enum rdma_verdict { RDMA_GO_ON, RDMA_CHECK_SOCKET, RDMA_GIVE_UP };

/*
 * After a negative result of any function, only rdma_flow_is_active() and rdma_flow_uncredited()
 * may be called. -EPROTO: the peer broke the rules.
 */

/* MEMORY has RDMA_BUFFERS buffers. Posts all receive buffers. 0 or -errno. */
int rdma_flow_init(struct rdma_flow *f, const struct rdma_verbs *verbs, void *ctx, uint8_t *memory,
		   size_t buffer_size);
/* For the end that connects its queue pair last: sends the first message. The other answers it. */
int rdma_flow_probe(struct rdma_flow *f);
/* Whether both directions have worked, so that the stream may use the queue pair. */
bool rdma_flow_is_active(const struct rdma_flow *f);

/* Sends as many of the bytes as the credits allow. Returns their number, or -errno. */
ssize_t rdma_flow_send(struct rdma_flow *f, uint64_t offset, const uint8_t *p, size_t len);
/* The work request of BUFFER has succeeded; LEN counts for a receive. 0 or -errno. */
int rdma_flow_complete(struct rdma_flow *f, unsigned buffer, size_t len);
/* The oldest data message that is not consumed. False: there is none. */
bool rdma_flow_peek(const struct rdma_flow *f, uint64_t *ret_offset, struct wire_blob *ret_bytes);
int rdma_flow_consume(struct rdma_flow *f);
/* Call it after completions and consuming: sends a control message if one is due. */
int rdma_flow_return_credits(struct rdma_flow *f);
/* The Nth oldest data message whose credit is not back. False: there are fewer. */
bool rdma_flow_uncredited(const struct rdma_flow *f, unsigned n, struct wire_blob *ret_bytes);

bool rdma_flow_needs_ticks(const struct rdma_flow *f);
/*
 * Call it after taking all completions. SOCKET_IS_ACKNOWLEDGED: the peer's machine has acknowledged
 * everything that was written to the socket. On RDMA_CHECK_SOCKET the caller writes something.
 */
enum rdma_verdict rdma_flow_tick(struct rdma_flow *f, bool socket_is_acknowledged);
/* For how long the peer's machine has answered neither on the queue pair nor on the socket. */
uint32_t rdma_flow_silence_ms(const struct rdma_flow *f);

#endif
