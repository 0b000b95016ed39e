/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A Unix socket to another program of this node, with its poll handle and a timer. */
#ifndef CFS_COMMON_SOCK_LINK_H
#define CFS_COMMON_SOCK_LINK_H

#include <stdbool.h>
#include <uv.h>

/* After IS_BROKEN there is no further call, even if data is left to read. */
typedef void (*sock_link_readable)(void *ctx, bool is_broken);

/* A member of its owner. Only `fd` is public. */
struct sock_link {
	int fd;
	uv_poll_t poll;
	uv_timer_t timer;
	unsigned nr_handles;
	sock_link_readable readable;
	void (*expired)(void *ctx);
	void (*closed)(void *ctx);
	void *ctx;
};

/* Takes FD, which may be -errno, and starts to poll it. After -errno there is nothing to close. */
int sock_link_open(struct sock_link *l, uv_loop_t *loop, int fd, sock_link_readable readable,
		   void *ctx);
/* The same for the next connection to LISTENER. */
int sock_link_accept(struct sock_link *l, const struct sock_link *listener,
		     sock_link_readable readable, void *ctx);
void sock_link_stop_reading(struct sock_link *l);
/* Replaces the timer that was set before. */
void sock_link_set_timer(struct sock_link *l, uint64_t ms, void (*expired)(void *ctx));
/* Ends all callbacks. The loop closes the socket later, and calls CLOSED, which may free L. */
void sock_link_close(struct sock_link *l, void (*closed)(void *ctx));

#endif
