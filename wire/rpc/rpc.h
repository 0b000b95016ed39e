/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Request and reply between nodes, over authenticated streams, on one libuv loop.
 *
 * Everything here is called, and calls back, on the loop's thread only. One struct rpc per loop: it owns the identity
 * (TLS), the handlers, the listeners and the connections. Nothing above knows which transport is below.
 *
 * Life of a connection: dialled or accepted -> TLS -> hello (version, cluster, node, role) -> up -> ... -> down.
 * `down` is called once, after every pending call was completed with -ECONNRESET (or -ETIMEDOUT when that was the
 * cause); a connection is never revived: whoever wants it back dials again.
 */
#ifndef CFS_WIRE_RPC_H
#define CFS_WIRE_RPC_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "wire/former_keys.h"
#include "wire/message.h"

struct mailbox;
struct rdma_host; /* wire/rdma/host.h */
struct rpc;
struct rpc_conn;
struct rpc_req;
struct tls_identity; /* wire/tls/tls.h */

/* NONE: one that is just joining. It says no hello: its connections are up once secured, and only rows of state NEW
   (`join`) can be called on them. For the acceptor such a connection never comes up; `up` and `down` are not told. */
enum rpc_role { RPC_ROLE_NONE, RPC_ROLE_NODE, RPC_ROLE_CLIENT };

/* Who we are; the strings are borrowed and must outlive the rpc. */
struct rpc_self {
	uint64_t cluster_id;
	uint32_t node_id;
	enum rpc_role role;
	const char *node_name;
	unsigned level; /* of the cluster, until rpc_set_level(); 0: LEVEL_FIRST */
	/* Of a program that accepts connections on a node with several addresses (common/net/host_list.h); else NULL or "". */
	const char *host, *other_hosts;
};

/* What hello and the certificate said about the other end. */
struct rpc_peer {
	uint32_t node_id; /* 0 until hello, and for one that is just joining */
	enum rpc_role role;
	unsigned level; /* the highest cluster level that it supports */
	uint8_t key[32]; /* SHA-256 of the public key that its certificate is for */
	struct former_keys former;
	char node_name[256];
	char address[64]; /* "host:port" as seen by the socket, or "local:PID" */
};

/* Whether PEER has KEY, or a successor of it. */
static inline bool rpc_peer_has_key(const struct rpc_peer *peer, const uint8_t key[32])
{
	return !memcmp(peer->key, key, sizeof(peer->key)) || former_keys_have(&peer->former, key);
}

/*
 * A request arrived. Must be answered exactly once by rpc_reply(), now or later. MSG (struct msg_<name>_req) and all
 * its borrowed fields live until rpc_reply(). For ONEWAY rows rq is NULL and MSG lives until the handler returns.
 */
typedef void (*rpc_handler)(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

/* A call ended: status 0 and REP (struct msg_<name>_rep, borrowed until return), or a negative errno and NULL. */
typedef void (*rpc_done)(void *ctx, int status, const void *rep);

struct rpc_conn_events {
	void (*up)(void *ctx, struct rpc_conn *conn);
	/* ERR says why (-ECONNREFUSED, -ETIMEDOUT, -EPROTONOSUPPORT for another version, -EKEYREJECTED for TLS, ...). The
	   connection is freed after return. */
	void (*down)(void *ctx, struct rpc_conn *conn, int err);
};

/* TLS: NULL gives plain TCP (tests only); borrowed. SELF is copied, its strings borrowed. SIGPIPE is ignored from here on
   unless the program has a handler. */
int rpc_new(uv_loop_t *loop, const struct rpc_self *self, struct tls_identity *tls, struct rpc **ret_rpc);
/* Closes everything (pending calls end with -ECANCELED, no `down` events); memory goes when the loop has run. */
void rpc_free(struct rpc *rpc);
uv_loop_t *rpc_loop(const struct rpc *rpc);
/* Lets up to NR threads encrypt and decrypt bulk data. They start on demand. Call it at most once. 0 or -ENOMEM. */
int rpc_use_tls_threads(struct rpc *rpc, unsigned nr);

/*
 * An rpc for another thread's LOOP, which shares the connections that TRUNK accepts: it gets the messages that the router gives it,
 * and sees each such connection as one that it has accepted itself. Who closes one closes it for all. What it dials is its own.
 *
 * Called on the trunk's thread, before LOOP runs. To end it: take the router away; have its thread free it and then MAILBOX,
 * while the trunk's thread waits; then empty TRUNK_MAILBOX.
 */
int rpc_branch_new(struct rpc *trunk, struct mailbox *trunk_mailbox, uv_loop_t *loop, struct mailbox *mailbox,
		   struct rpc **ret_rpc);
/* Which branch gets this message; NULL: the trunk. TYPE and BODY are as they came, unchecked. */
typedef struct rpc *(*rpc_router)(void *ctx, uint16_t type, const uint8_t *body, size_t len);
void rpc_set_router(struct rpc *trunk, rpc_router router, void *ctx);

/*
 * Connections that carry bulk data move to RDMA, if HOST and the peer allow it, and `links_get` is answered. Call it before the
 * first connection; branches that are made later inherit it. The rpc holds a reference to HOST. NULL changes nothing.
 */
void rpc_use_rdma(struct rpc *rpc, struct rdma_host *host);
/* The same for a program that cfsd has started, and that has only this rpc: it inherits the mode. 0 or -ENOMEM. */
int rpc_inherit_rdma(struct rpc *rpc);
/* Offers RDMA now. Otherwise the offer and its answer would wait behind the megabytes that the caller is about to ask for. */
void rpc_conn_expect_bulk(struct rpc_conn *conn);

/* HANDLER serves messages of this number (enum msg_type). A message without handler is answered with -ENOSYS. */
void rpc_handle(struct rpc *rpc, enum msg_type type, rpc_handler handler, void *ctx);
/* For accepted connections: told when one is up and when it is gone. EVENTS is copied. */
void rpc_on_accept(struct rpc *rpc, const struct rpc_conn_events *events, void *ctx);
/*
 * Asked about every peer whose certificate is good, at hello: 0, or why it must not come in (-EKEYREVOKED: the node was
 * removed; -EKEYREJECTED: KEY, of struct rpc_peer, is not its key; -EAGAIN: not known here, or not yet). No gate: all may.
 * rpc_check_gate() asks again about all that are in and drops those who must go.
 */
typedef int (*rpc_gate)(void *ctx, uint32_t node_id, const uint8_t key[32]);
void rpc_set_gate(struct rpc *rpc, rpc_gate gate, void *ctx);
void rpc_check_gate(struct rpc *rpc);
/*
 * Sets the cluster's level, at which messages are encoded. A peer that does not support it is refused with -EPROTONOSUPPORT, at
 * hello and by rpc_check_gate().
 */
void rpc_set_level(struct rpc *rpc, unsigned level);
/* Calls FN for the peer of each connection that is up. */
void rpc_each_peer(const struct rpc *rpc, void (*fn)(void *ctx, const struct rpc_peer *peer), void *ctx);
/* Numeric addresses of the cluster's nodes. Who connects from one of them has a queue for it and a place until hello that
   nobody from elsewhere can take, and that hardly anybody of another node can. Anew whenever they change. */
void rpc_set_neighbours(struct rpc *rpc, const char *const *hosts, size_t nr);
/* Asked at each dial for the other addresses of the node at HOST and PORT, which are tried if that one fails. NULL: none. */
typedef const char *(*rpc_other_hosts)(void *ctx, const char *host, uint16_t port);
void rpc_set_other_hosts(struct rpc *rpc, rpc_other_hosts other_hosts, void *ctx);
/* HOST is a numeric address; it also listens at the other_hosts of its self. PORT 0 picks one; ret_port (may be NULL) tells. 0 or -errno. */
int rpc_listen(struct rpc *rpc, const char *host, uint16_t port, uint16_t *ret_port);
/* Also accepts the programs of this node, on a Unix socket in DIR. It replaces an old socket. 0 or -errno. */
#define RPC_LOCAL_DIR "/run/cfs"
int rpc_listen_local(struct rpc *rpc, const char *dir);

/* Starts to connect; `up` or `down` follows, never before return. Gives up after TIMEOUT_MS. HOST is numeric, EVENTS is
   copied. */
int rpc_connect(struct rpc *rpc, const char *host, uint16_t port, uint32_t timeout_ms,
		const struct rpc_conn_events *events, void *ctx, struct rpc_conn **ret_conn);
/* The same to this node's own daemon, and with rpc_conn_expect(): by its Unix socket in DIR if it has one, else at HOST:PORT. */
int rpc_connect_local(struct rpc *rpc, const char *dir, const char *host, uint16_t port, uint32_t timeout_ms,
		      const struct rpc_conn_events *events, void *ctx, struct rpc_conn **ret_conn);
/* The same to NODE_ID, by way of the daemon at HOST:PORT; secured end to end, that one learns nothing. */
int rpc_connect_via(struct rpc *rpc, const char *host, uint16_t port, uint32_t node_id, uint32_t timeout_ms,
		    const struct rpc_conn_events *events, void *ctx, struct rpc_conn **ret_conn);
/*
 * NODE_ID is about to be needed there: the next rpc_connect() to this address finds the handshakes done. Unused the connection
 * goes after some seconds.
 */
void rpc_connect_ahead(struct rpc *rpc, const char *host, uint16_t port, uint32_t node_id);
/* Answers RQ, a `relay`, with a way to HOST:PORT; or with a refusal. */
void rpc_relay(struct rpc_req *rq, const char *host, uint16_t port);
/* As rpc_connect() to NODE_ID, whose daemon hands the connection over to its process RECIPIENT, which needs no port of its own. */
int rpc_connect_handed(struct rpc *rpc, const char *host, uint16_t port, uint32_t node_id, uint64_t recipient,
		       uint32_t timeout_ms, const struct rpc_conn_events *events, void *ctx, struct rpc_conn **ret_conn);
/* Answers RQ, a `hand_over`, and closes its connection without `down`. Returns the socket for the recipient, or -errno. */
int rpc_hand_over(struct rpc_req *rq);
/* The recipient accepts that socket. Takes FD, also if it fails. 0 or -errno. */
int rpc_adopt(struct rpc *rpc, int fd);
/* Right after rpc_connect(): NODE_ID is to be there; if it is another one, `down` follows with -EHOSTUNREACH. Every node of the
   cluster has a good certificate, and addresses change hands. */
void rpc_conn_expect(struct rpc_conn *conn, uint32_t node_id);
/*
 * Right after rpc_connect() or rpc_call(), for a caller that has nobody else to turn to: the timeouts that run now hold only for a
 * machine that is silent. A daemon that is slow gets up to 15 s, since a new try would only cost it another handshake.
 */
void rpc_conn_be_patient(struct rpc_conn *conn);
/* Ends it: pending calls end with -ECANCELED, `down` is not called. NULL is fine. */
void rpc_conn_close(struct rpc_conn *conn);

const struct rpc_peer *rpc_conn_peer(const struct rpc_conn *conn);
bool rpc_conn_is_up(const struct rpc_conn *conn);
/* It is up, has nothing to send, and no request in either direction is unanswered. */
bool rpc_conn_is_idle(const struct rpc_conn *conn);
/* A pointer of the user's, for accepted connections too. */
void rpc_conn_set_data(struct rpc_conn *conn, void *data);
void *rpc_conn_data(const struct rpc_conn *conn);
/* Replaces the connection's note with a copy of NOTE, which ends with the connection. Not for a branch. 0 or -ENOMEM. */
int rpc_conn_set_note(struct rpc_conn *conn, struct wire_blob note);
/* Appends the notes of all connections that are up. 0 or the writer's error. */
int rpc_gather_notes(const struct rpc *rpc, struct wire_writer *w);
/* Bytes queued and not yet taken by the kernel: for back-pressure. */
size_t rpc_conn_backlog(const struct rpc_conn *conn);
/* For how many ms the machine at the other end has been owing us a sign of life: not the program, which may wait for its disk. */
uint32_t rpc_conn_silence(const struct rpc_conn *conn);
/* It has acknowledged what was sent, so the way there is whole. On a detour that is never known. */
bool rpc_conn_machine_answers(const struct rpc_conn *conn);
uint64_t rpc_conn_age_ms(const struct rpc_conn *conn);

/*
 * Sends a request (struct msg_<name>_req; encoded before return, so everything in it may go). DONE is called exactly
 * once, never before return, unless a negative errno is returned (-ENOTCONN, -EMSGSIZE, -ENOBUFS, -ENOMEM).
 * TIMEOUT_MS 0: as long as the connection lives.
 */
int rpc_call(struct rpc_conn *conn, enum msg_type type, const void *req, uint32_t timeout_ms, rpc_done done, void *ctx);
/* Sends a ONEWAY row. */
int rpc_send(struct rpc_conn *conn, enum msg_type type, const void *msg);

/* Answers RQ and frees it. STATUS 0 with REP (NULL when the reply has no fields), or a negative errno. */
void rpc_reply(struct rpc_req *rq, int status, const void *rep);
/* The same for a reply whose last field is all of BYTES. Takes them, which saves a copy. */
void rpc_reply_giving(struct rpc_req *rq, int status, const void *rep, struct wire_writer *bytes);
/* Gives RQ to its handler once more, as if it had just come: it was too early. Frees it when its connection is gone. */
void rpc_req_again(struct rpc_req *rq);
struct rpc_conn *rpc_req_conn(const struct rpc_req *rq); /* NULL when it went away meanwhile */
/* For the handler of a one-way message: the malloc'ed block that the message points into. To keep it, leave NULL in its place. */
void **rpc_conn_message_block(struct rpc_conn *conn);
/* For an rpc_done with status 0: the malloc'ed block that the reply points into. The caller frees it. */
void *rpc_take_reply_block(struct rpc *rpc);

#endif
