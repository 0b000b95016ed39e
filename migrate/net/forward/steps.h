/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The steps of a move, as a gateway is told them. cfs-migrated tells the cfs-forward on its own
 * node, with one connection to its Unix socket for each step. A tunnel passes the step on.
 */
#ifndef CFS_MIGRATE_STEPS_H
#define CFS_MIGRATE_STEPS_H

#include <uv.h>

#include "migrate/net/inet_wire.h"
#include "wire/message.h"

/* The numbers are wire format. `sockets` is a list of socket_entry_put(). */
enum forward_step {
	STEP_OPEN = 0, /* The move will begin a stay on `node`. */
	STEP_QUIESCE = 1, /* The listeners among `sockets` are locked next. */
	STEP_STOP = 2, /* The tree is stopped, and all `sockets` are locked next. */
	STEP_TAKE =
		3, /* Only on the gateway's node: it takes the UDP sockets of the process `pid`. */
	STEP_ABORT = 4, /* The original goes on, unlocked. */
	STEP_LIVE = 5, /* The copy goes on, unlocked. To a tunnel: with its listeners. */
	STEP_END = 6, /* From a tunnel: its stay has no sockets left. */
	STEP_READY = 7, /* To a tunnel: answered when the job's network is set up. */
	STEP_CONNECT = 8, /* To a gateway, with the descriptor of a tunnel's connection. */
	/*
	 * To a tunnel: can `sockets` move? -EHOSTUNREACH: there is no gateway. -EADDRNOTAVAIL: one
	 * is on a detour. -ESRCH: the tunnel is of version 0.2.0.
	 */
	STEP_CHECK = 9,
	STEP_OPEN_PART = 10, /* As STEP_OPEN, but other processes of the job remain. */
};

/* The numbers are wire format. */
enum socket_use {
	SOCKET_ACTIVE = 0, /* a listener, a connection, or a UDP socket */
	SOCKET_CLOSED = 1, /* TCP: it is at most bound */
	SOCKET_STAYING = 2, /* a connection that does not move: the tree has closed it, say */
};

int socket_entry_put(struct wire_writer *w, const struct inet_key *key, enum socket_use use);
/* False at the end of the list, or at an invalid entry. */
bool socket_entry_get(struct wire_reader *r, struct inet_key *ret_key, enum socket_use *ret_use);

/* ---- cfs-migrated ---- */

/* A listening socket for the process NAME (record.h), or -errno. */
int steps_listen(const char *run_dir, const char *name);
void steps_unlink(const char *run_dir, const char *name);
/*
 * Sends STEP before it returns, with FD unless that is -1. DONE, which may be NULL, is called
 * later unless -errno is returned.
 */
int steps_call(uv_loop_t *loop, const char *run_dir, const char *name,
	       const struct msg_forward_step_req *step, int fd, void (*done)(void *ctx, int status),
	       void *ctx);

/* ---- cfs-forward ---- */

/* The callee owns FD, which may be -1, and must pass CALLER to steps_answer(), now or later. */
typedef void (*steps_fn)(void *ctx, int caller, const struct msg_forward_step_req *step, int fd);
/* Accepts one connection, and calls FN for its step. */
void steps_serve(int listener, steps_fn fn, void *ctx);
void steps_answer(int caller, int status);

#endif
