/* SPDX-License-Identifier: GPL-2.0-or-later */
/* All TCP and UDP sockets of a network namespace, as sock_diag(7) lists them. */
#ifndef CFS_COMMON_INET_DIAG_H
#define CFS_COMMON_INET_DIAG_H

#include <netinet/tcp.h>

#include "common/net/inet_key.h"

/* Sets of TCP states. To list connections the kernel reads a table that all namespaces share. */
#define INET_STATE(state) (1u << (state))
#define INET_STATE_BOUND INET_STATE(13) /* only bound; Linux lists these from 6.8 on */
#define INET_STATES_CONNECTED \
	((INET_STATE(TCP_CLOSING + 1) - 1) & \
	 ~(INET_STATE(TCP_LISTEN) | INET_STATE(TCP_SYN_RECV) | INET_STATE(TCP_TIME_WAIT)))
#define INET_STATES_ALL (~0u)

struct inet_entry {
	struct inet_key key;
	uint8_t state; /* TCP_* */
	uint8_t family; /* of the socket: an IPv6 socket can have IPv4 addresses */
	uint32_t inode; /* 0: no process has it open */
	uint32_t uid; /* of its owner */
	uint32_t queued; /* unread bytes; of a listener: the connections that wait for accept(2) */
	bool has_md5_keys; /* only from inet_diag_each_detailed() */
	uint32_t id[12]; /* the kernel's name for it */
};

typedef void (*inet_entry_fn)(void *ctx, const struct inet_entry *entry);

/* NS is as in netns.h. A descriptor for the other functions, or -errno. */
int inet_diag_open(int ns);
/* Calls FN for the sockets of PROTOCOL in STATES. FN must not use DIAG. 0 or -errno. */
int inet_diag_each(int diag, int protocol, uint32_t states, inet_entry_fn fn, void *ctx);
/* The same for the sockets with this local port; 0: with any. */
int inet_diag_each_on_port(int diag, int protocol, uint32_t states, uint16_t port, inet_entry_fn fn,
			   void *ctx);
/* The same for the sockets with a local port up to this one. */
int inet_diag_each_up_to(int diag, int protocol, uint32_t states, uint16_t last_port,
			 inet_entry_fn fn, void *ctx);
/* The same for TCP's listeners and connections. It is slower. */
int inet_diag_each_detailed(int diag, inet_entry_fn fn, void *ctx);
/* Closes the socket: its process gets ECONNABORTED. 0 or -errno. */
int inet_diag_destroy(int diag, const struct inet_entry *entry);

#endif
