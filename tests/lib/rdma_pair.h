/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Two ends of a stream with the pure RDMA core, over fake verbs and a fake socket. Nothing moves
 * unless the test says so. The pair aborts if a send finds no receive buffer, a queue overflows, a
 * posted buffer changes, or an end delivers other bytes than the other end wrote.
 */
#ifndef TESTS_LIB_RDMA_PAIR_H
#define TESTS_LIB_RDMA_PAIR_H

#include "wire/rdma/switchover.h"

enum { FAKE_PAYLOAD = 96, FAKE_BUFFER_SIZE = RDMA_HEADER_SIZE + FAKE_PAYLOAD };

struct fake_queue {
	struct fake_entry {
		unsigned buffer;
		size_t len;
		uint8_t copy[FAKE_BUFFER_SIZE]; /* of a send, when it was posted */
	} v[RDMA_BUFFERS];
	unsigned first, nr;
};

struct fake_end {
	struct fake_end *peer;
	struct rdma_switchover switchover;
	struct rdma_flow flow;
	bool has_flow;
	bool is_cut; /* its sends are lost */
	bool refuses_posts;
	bool has_hostile_peer; /* deliveries are not compared */
	uint8_t memory[RDMA_BUFFERS * FAKE_BUFFER_SIZE];
	struct fake_queue sends, unacknowledged, receives, completions;
	struct wire_writer stream; /* all that it has written; from switchover.sent on it waits */
	struct wire_writer socket; /* what it has written there; the peer has read socket_done */
	size_t socket_done, nr_delivered;
	unsigned nr_fallbacks;
};

struct rdma_pair {
	struct fake_end ends[2];
};

void rdma_pair_init(struct rdma_pair *p);
void rdma_pair_release(struct rdma_pair *p);
/* Gives both ends a queue pair, unless one still has its own or a marker is on its way. */
void rdma_pair_connect(struct rdma_pair *p);
/* Moves everything, and lets time pass if that is not enough. Aborts unless all has arrived. */
void rdma_pair_settle(struct rdma_pair *p);

/* Writes one record with a body of LEN bytes. */
void fake_write(struct fake_end *e, uint16_t len);
/* Each of these returns false if there was nothing to do. */
bool fake_transfer(struct fake_end *e); /* its oldest send reaches the peer's buffer */
bool fake_acknowledge(struct fake_end *e); /* its oldest transferred send completes */
bool fake_poll(struct fake_end *e); /* it takes one completion */
bool fake_read(struct fake_end *e, size_t len); /* it reads from the socket */
void fake_tick(struct fake_end *e);
void fake_fall_back(struct fake_end *e);

#endif
