/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends the job's ICMP echo requests from the node where it runs, and gives it the replies. */
#ifndef CFS_MIGRATE_ECHO_H
#define CFS_MIGRATE_ECHO_H

#include <uv.h>

#include "migrate/net/forward/shadow.h"
#include "migrate/net/inet_packet.h"

enum { ECHOES_MAX = 1024 }; /* unanswered ones; the oldest is forgotten */

/* The caller sets the first three members, and zeroes the others. */
struct echoes {
	uv_loop_t *loop;
	int ns; /* the job's */
	struct socket_owner owner;

	struct echo_socket {
		struct echoes *all; /* NULL: not open yet */
		int fd, family;
		uv_poll_t poll;
	} sockets[2];
	struct echo {
		struct inet_end job, peer;
		uint8_t number[4]; /* identifier and sequence number */
	} waiting[ECHOES_MAX];
	unsigned nr_sent;
};

/* REQUEST is from inet_packet_parse_echo(). */
void echoes_send(struct echoes *all, const struct inet_packet *request);

#endif
