/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The session with the server of one filesystem, on a connection of its own. Runs on one loop's thread. The decisions are in
 * client_core.[ch]; what the server asks of us is answered in revoke.c.
 */
#ifndef CFS_FUSE_CLIENT_H
#define CFS_FUSE_CLIENT_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "cluster/config/config.h"
#include "fs/ops/op_row.h"
#include "fuse/session/client_core.h"
#include "wire/rpc/rpc.h"

struct client;
struct confwatch;
struct fstree;

/* As core.soft_ms: not even a soft mount gives the operation up. */
#define CLIENT_NEVER_MS (UINT64_MAX / 2)

/*
 * One file operation under way; embedded by its owner, who fills type, req and done. REQ points to the message struct
 * with its ophdr in front, which the client fills in; it and all it borrows stay until DONE. DONE gets the server's
 * answer (REP borrowed until it returns), or -EINTR (client_interrupt), or -EIO (soft mount); nothing else.
 */
struct client_op {
	struct core_op core;
	enum msg_type type;
	void *req;
	void (*done)(struct client_op *op, int status, const void *rep);
	struct client *client; /* set by client_submit() */
	uint64_t after;	       /* the same: the last ship before it (ships.h) */
	int refusal;	       /* not 0: it is not sent any more, and ends with this instead */
	uint64_t sent_losses;  /* 0: not sent yet; else one more than the losses that were known when it first was */
};

struct client_events {
	/* The session is open, for the first time or again; nothing granted earlier holds. */
	void (*opened)(struct fstree *t, const struct msg_session_open_rep *rep);
	/* It is lost: drop what is cached. Operations wait. */
	void (*lost)(struct fstree *t);
	/* Appends the inodes held open and the locks, as session_open wants them. */
	void (*holds)(struct fstree *t, struct wire_writer *opens, struct wire_writer *locks);
	/* Asked before OP is sent: 0, or an error that ends it: it may not be done any more. */
	int (*sending)(struct fstree *t, struct client_op *op);
	/* Asked before session_open is sent: 0, or after how many milliseconds to ask again. */
	uint64_t (*not_ready)(struct fstree *t);
};

struct client_conf {
	uv_loop_t *loop;
	struct rpc *rpc;
	struct confwatch *watch;
	uint32_t node_id;	/* of this machine */
	const char *mount_name; /* tells the server's administrator who this is */
	uint32_t fs;
	uint64_t soft_ms; /* 0: hard */
	uint64_t session;
	struct core_slot *slots; /* go on where an earlier daemon has left them */
	const struct client_events *events;
	struct fstree *tree; /* for them */
};

/* 0 or -ENOMEM. */
int client_new(const struct client_conf *conf, struct client **ret_client);
/* Ends the session at the server, at most for a second, then calls DONE. Operations still waiting are left. */
void client_shutdown(struct client *cl, void (*done)(void *ctx), void *ctx);
/* Right before the rpc is freed, which closes the connection. Memory goes when the loop has run. */
void client_free(struct client *cl);

void client_submit(struct client *cl, struct client_op *op);
/* What is submitted from now on must not overtake the ship NUMBER; or OP, which is that one. */
void client_follow_ship(struct client *cl, uint64_t number);
void client_submit_ship(struct client *cl, struct client_op *op, uint64_t number);
/* OP was submitted with core.is_held, and may be sent now. */
void client_release(struct client *cl, struct client_op *op);
/* While it is paused, only operations with core.overtakes are sent. */
void client_pause(struct client *cl, bool is_paused);
uint64_t client_last_ship(const struct client *cl);
/* Was the filesystem destroyed? */
bool client_is_gone(const struct client *cl);
/* OP is about to take effect: 0, or the error that ends it instead (`refusal`, and `sending` of the events). */
int client_check(struct client *cl, struct client_op *op);
/*
 * In the done() of the change OP, if the kernel is answered only later: until then it may ask the next daemon again, so the slot must
 * stay taken. NULL: OP has none. client_free_slot() follows the answer, and takes NULL too.
 */
struct core_slot *client_keep_slot(struct client *cl, const struct client_op *op);
void client_free_slot(struct client *cl, struct core_slot *slot);
/* All that the kernel had asked an earlier daemon for was submitted. */
void client_caught_up(struct client *cl);
/* Whoever wants OP is interrupted, by SIGKILL unless it is a lock: it ends with -EINTR now, or when it would have to be
   sent again. */
void client_interrupt(struct client *cl, struct client_op *op);
bool client_is_open(const struct client *cl);
/* May what is cached under tokens be used now? */
bool client_is_fresh(struct client *cl);
/* For how many more milliseconds? */
uint32_t client_fresh_for(struct client *cl);
/* Is the session open, and was the newest answered request sent within the last MS? */
bool client_heard_within(struct client *cl, uint64_t ms);
uint64_t client_session(const struct client *cl);

/* To be called when there is a newer configuration. */
void client_follow_config(struct client *cl);
/* The filesystem counts as destroyed, whatever a configuration says later. */
void client_lose_fs(struct client *cl);
/* Is CONN the way to the server now? */
bool client_uses(const struct client *cl, const struct rpc_conn *conn);
/* Sends a ONEWAY row to the server. It is lost unless the session is open. */
void client_tell(struct client *cl, enum msg_type type, const void *msg);
/* The server has said that the session is not open there any more. */
void client_reopen(struct client *cl);
/* NODE is about to serve: a connection is made in advance. */
void client_expect_server(struct client *cl, uint32_t node);
/* Why nothing is reached yet, for a message: who serves, and the nodes asked with their addresses. */
void client_describe(struct client *cl, char *buf, size_t len);

#endif
