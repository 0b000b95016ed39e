/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What rpc*.c share; nobody else includes it. rpc.c: requests, replies, calls; rpc_conn.c: connections and hello. */
#ifndef CFS_WIRE_RPC_INTERNAL_H
#define CFS_WIRE_RPC_INTERNAL_H

#define HASH_NONFATAL_OOM 1
#define uthash_nonfatal_oom(elt) ((elt)->oom = true)
#include <uthash.h>
#include <uv.h>

#include "wire/rpc/deadline.h"
#include "wire/frame.h"
#include "wire/rdma/host.h"
#include "wire/rpc/newcomers.h"
#include "wire/rpc/pack.h"
#include "wire/rpc/rpc.h"
#include "wire/transport.h"

/* Limits on what others can make us hold; a connection that exceeds one is dropped. */
enum {
	RPC_ACCEPTED_MIN = 4096,	  /* accepted connections of one rpc, or half of the descriptors if that is more */
	RPC_TRIM_MS = 5000,		  /* a large send buffer is freed after this time */
	RPC_NEW_FRAME_MAX = 128 << 10,	  /* largest body before hello */
	RPC_NEW_TIMEOUT_MS = 20000,	  /* an accepted connection that has not said hello; long enough to join */
	RPC_REDIAL_MS = 1000,		  /* a handshake that takes longer starts over at another address */
	RPC_PATIENCE_MS = 15000,	  /* with rpc_conn_be_patient(), a daemon whose machine answers */
	RPC_PATIENCE_LOOK_MS = 250,	  /* meanwhile a machine that owes an answer for this long is gone */
	RPC_COMPLAIN_MS = 10000,	  /* between two lines about connections displaced, */
	RPC_COMPLAINTS_MAX = 30,	  /* and lines about what newcomers do wrong in that time */
	RPC_REFUSAL_MS = 60000,		  /* between two lines about one node that is not admitted */
	RPC_REFUSALS_MAX = 32,		  /* such lines about all nodes in that time */
	RPC_HELD_MAX = 65536,		  /* unanswered requests of one connection */
	RPC_HELD_BYTES_MAX = 1 << 30,	  /* their bodies */
	RPC_CALL_BACKLOG_MAX = 64 << 20,  /* rpc_call() and rpc_send() are refused beyond */
	RPC_REPLY_BACKLOG_MAX = 256 << 20 /* replies must not be refused: the connection goes instead */
};

/* Something with a deadline; expired() is called when it was not removed in time. */
struct rpc_due {
	struct deadline d;
	void (*expired)(struct rpc_due *due);
	uint64_t patient_until_ms; /* rpc_conn_be_patient() */
};

struct rpc_service {
	rpc_handler fn;
	void *ctx;
};

/* Lines in the log about newcomers. */
struct complaints {
	unsigned nr, nr_untold;
	uint64_t until_ms; /* counted anew then */
};

/* A line in the log about a node that is not admitted. */
struct refusal {
	uint32_t node_id;
	int err;
	bool dialled;
	uint64_t until_ms; /* not repeated before */
};

/* Traffic by peer and role (rpc_traffic.c). */
struct rpc_links {
	struct wire_link_traffic *v;
	size_t nr;
};

/* A connection's use of RDMA (rpc_rdma.c). */
struct rpc_rdma {
	enum { RPC_RDMA_TCP, RPC_RDMA_CONNECTING, RPC_RDMA_ACTIVE } state;
	bool is_bulk;	 /* it has been at some time */
	bool is_calling; /* rdma_connect is not answered yet */
	bool peer_requires;
	uint8_t obstacle; /* of the last attempt */
	uint32_t obstacle_node;
	uint32_t nr_fallbacks;
	uint64_t retry_ms;
	uint64_t window_ms, window_bytes; /* when the measuring of its traffic began, and the count then */
	uint64_t seen_bytes;
};

struct rpc {
	void *reply_block; /* the frame of the reply that is being handled */
	uv_loop_t *loop;
	struct rpc_self self;
	struct transport *transport;
	struct packer *packer;
	struct wire_writer *given; /* during rpc_reply_giving() */
	struct rpc_service *services; /* one per row of the message table */
	struct rpc_conn_events accept_events;
	void *accept_ctx;
	struct rpc_conn *conns; /* all that are not closed */
	struct newcomers neighbours, strangers; /* of these, those accepted that have not said hello */
	struct rpc_conn *dirty; /* something to send, or to be dropped; served before the loop sleeps */
	size_t nr_nodes;	/* of rpc_set_neighbours() */
	unsigned nr_accepted;
	uint64_t full_complain_ms; /* the next line about too many connections: not before */
	unsigned nr_displaced; /* not yet told of */
	uint64_t complain_ms;  /* not before */
	struct complaints complaints[2]; /* about strangers, and about neighbours */
	struct refusal refusals[RPC_REFUSALS_MAX];
	uint32_t new_timeout_ms; /* RPC_NEW_TIMEOUT_MS; shorter in tests */
	unsigned level; /* of the cluster */
	uint64_t level_complain_ms; /* the next line about a peer below it: not before */
	rpc_gate gate;
	void *gate_ctx;
	rpc_other_hosts other_hosts;
	void *other_hosts_ctx;
	uint64_t paths_complain_ms; /* the next line about a failed network: not before */
	struct deadlines deadlines;
	uv_timer_t timer;
	uint64_t timer_due;
	bool has_read; /* the sockets, since something was due */
	uv_prepare_t prepare;
	unsigned refs; /* itself, two handles, connections until closed */
	bool freed;    /* by the user: no events any more */
	struct rdma_host *rdma;	 /* NULL: TCP only */
	struct rpc_links closed; /* the traffic of connections that are gone */
	char device[RDMA_DEVICE_NAME_SIZE]; /* for links_get */
	uint64_t device_checked_until_ms;
	struct latencies *latencies; /* NULL: nothing is measured */

	/* of a trunk (rpc_branch.c) */
	struct tls_identity *tls;
	rpc_router router;
	void *router_ctx;
	unsigned nr_branches;
	/* of a branch */
	unsigned number;
	struct mailbox *mailbox, *trunk_mailbox;
};

enum rpc_conn_state {
	CONN_OPENING, /* dialling, TLS */
	CONN_NEW,     /* secured, hello on its way or awaited */
	CONN_UP,
	CONN_OVER, /* closed by the user or dropped; memory waits for the stream */
};

struct rpc_call {
	struct rpc_due due; /* first member */
	struct rpc_conn *conn;
	const struct msg_info *info;
	uint64_t id;
	rpc_done done;
	void *ctx;
	bool oom;
	UT_hash_handle hh;
};

struct rpc_conn {
	struct rpc_due setup; /* first member; until up */
	struct rpc_due trim;
	struct rpc_due redial; /* until up, if the node has several addresses */
	struct host_list *hosts; /* those */
	unsigned nr_former_streams; /* that are not closed yet */
	struct rpc *rpc;
	struct stream *stream;
	const struct transport_ops *ops; /* of the stream */
	struct rpc_twin *twins;		 /* at the branches that share it */
	enum rpc_conn_state state;
	bool dialled, is_dirty, complained;
	int err; /* to be dropped, and why */
	struct frame_parser parser;
	void *message_block; /* the frame of the one-way message that is being handled */
	struct pack_gauge gauge;
	struct rpc_rdma rdma;
	uint64_t ticket;	 /* of path_offer; 0: there was none */
	struct rpc_paths *paths; /* of the end that dialled, after an offer */
	struct rpc_conn *owner;	 /* It is dialled only to become the spare socket of that one. */
	uint16_t port;		 /* that was dialled */
	struct rpc_peer peer;
	bool is_proven;	 /* by a certificate: */
	uint32_t proven; /* node id, 0: it has none */
	bool has_binding, awaits_proof; /* rpc_proof.c */
	uint8_t binding[32];
	uint32_t expected; /* node id; 0: any */
	bool is_detour;	   /* by way of another node */
	bool via;	   /* the one that is dialled is only to give a way to `expected` */
	uint64_t recipient; /* with `via`: the way leads to this process of the dialled node */
	bool restart;	   /* and has: before the loop sleeps it begins anew */
	bool is_ahead;	   /* nobody's yet (rpc_ahead.c) */
	bool tell_up;	   /* it was up when somebody took it: he is told before the loop sleeps */
	char ahead_host[64];
	uint16_t ahead_port;
	struct rpc_conn_events events;
	void *ctx, *data;
	void *note; /* of rpc_conn_set_note() */
	uint32_t note_len;
	struct rpc_call *calls; /* uthash by id */
	uint64_t next_id;
	uint64_t created_ms;
	struct rpc_req *reqs; /* unanswered */
	unsigned nr_reqs;
	size_t held_bytes;	/* their bodies */
	struct newcomer place; /* while it is one */
	struct rpc_conn *prev, *next;		  /* rpc->conns */
	struct rpc_conn *dirty_prev, *dirty_next; /* rpc->dirty */
};

struct rpc_req {
	struct rpc_conn *conn; /* NULL: gone */
	const struct msg_info *info;
	uint64_t id;
	uint64_t arrived_ns; /* 0: its latency is not measured */
	struct frame *frame; /* what msg borrows from */
	struct rpc_req *prev, *next;
	_Alignas(16) uint8_t msg[]; /* struct msg_<name>_req */
};

/* ---- rpc.c ---- */
void rpc_unref(struct rpc *rpc);
int rpc_due_add(struct rpc *rpc, struct rpc_due *due, uint32_t timeout_ms);
/* DUE, of CONN, has expired. True: it was set anew, by rpc_conn_be_patient(). */
bool rpc_due_goes_on(struct rpc_conn *conn, struct rpc_due *due);
void rpc_due_remove(struct rpc *rpc, struct rpc_due *due);
void rpc_mark_dirty(struct rpc_conn *conn);
/* A whole frame; the frame is taken. */
void rpc_received(struct rpc_conn *conn, struct frame *frame);
/* Sends a reply without a request at hand: errors, hello. REP as in rpc_reply(). */
void rpc_send_reply(struct rpc_conn *conn, const struct msg_info *info, uint16_t type, uint64_t id, int status,
		    const void *rep);
/* rpc_call() in any state. */
int rpc_start_call(struct rpc_conn *conn, enum msg_type type, const void *req, uint32_t timeout_ms, rpc_done done,
		   void *ctx);
void rpc_complete_all(struct rpc_conn *conn, int status);
/* rpc_send() in any state. */
int rpc_start_send(struct rpc_conn *conn, enum msg_type type, const void *msg);

/* ---- rpc_level.c ---- */
/* Tells the acceptor the highest level that this program supports. */
int rpc_announce_level(struct rpc_conn *conn);
void rpc_serve_speaks(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);
/* 0, or -EPROTONOSUPPORT and now and then a line in the log: the peer does not support the cluster's level. */
int rpc_check_level(struct rpc_conn *conn, uint32_t node_id);
/* The version for the header of a reply with this status. */
uint8_t rpc_reply_version(const struct rpc_conn *conn, uint16_t type, int status);

/* ---- rpc_proof.c ---- */
/* The gate refuses the peer's key. True: CONN may stay while the peer is asked for a newer one. */
bool rpc_ask_for_proof(struct rpc_conn *conn);
void rpc_serve_key_prove(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

/* ---- rpc_rdma.c ---- */
/* Bytes were sent or received: offers RDMA if the connection carries bulk data. */
void rpc_rdma_notice_traffic(struct rpc_conn *conn);
/* The stream's event; CTX is the connection. */
void rpc_rdma_changed(void *ctx, enum rdma_obstacle obstacle);

/* ---- rpc_paths.c ---- */
void rpc_paths_serve(struct rpc *rpc);
/* Before the reply to hello. */
void rpc_paths_offer(struct rpc_conn *conn);
/* In place of hello, on a connection that has an owner. */
void rpc_paths_join(struct rpc_conn *spare);
/* The stream's event; CTX is the connection. */
void rpc_paths_changed(void *ctx, const char *failure);
void rpc_paths_release(struct rpc_conn *conn);

/* ---- rpc_traffic.c ---- */
/* Keeps the counts of a connection that is about to be closed. */
void rpc_count_closed(struct rpc_conn *conn);
void rpc_serve_links(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

/* ---- rpc_ahead.c ---- */
/* One that was made ahead, now the caller's; NULL: there is none. */
struct rpc_conn *rpc_take_ahead(struct rpc *rpc, const char *host, uint16_t port, uint32_t timeout_ms);
void rpc_ahead_is_up(struct rpc_conn *conn);

/* ---- rpc_branch.c ---- */
/* True: the frame is a branch's, and is taken. */
bool rpc_branch_takes(struct rpc_conn *real, struct frame *frame);
/* The connection is over. */
void rpc_end_twins(struct rpc_conn *real);

/* ---- rpc_conn.c ---- */
/* rpc_connect() by a connection of its own. */
int rpc_dial(struct rpc *rpc, const char *host, uint16_t port, uint32_t timeout_ms, const struct rpc_conn_events *events,
	     void *ctx, struct rpc_conn **ret_conn);
/* The same without the node's other addresses. */
int rpc_dial_only(struct rpc *rpc, const char *host, uint16_t port, uint32_t timeout_ms, const struct rpc_conn_events *events,
		  void *ctx, struct rpc_conn **ret_conn);
/* The same to a socket file; the transport must have `connect_local`. */
int rpc_dial_path(struct rpc *rpc, const char *path, uint32_t timeout_ms, const struct rpc_conn_events *events, void *ctx,
		  struct rpc_conn **ret_conn);
void rpc_accepted(void *ctx, struct stream *s);
/* To be dropped before the loop sleeps again; the first reason stays. */
void rpc_conn_fail(struct rpc_conn *conn, int err);
/* 0, or the refusal, which it logs. */
int rpc_conn_ask_gate(struct rpc_conn *conn, uint32_t node_id);
/* The dropping itself: completes calls, tells the user, closes. */
void rpc_conn_drop(struct rpc_conn *conn);
/* It leads to somebody else from here on. */
void rpc_conn_restart(struct rpc_conn *conn);
/* `up` to one who took it when it was. */
void rpc_conn_tell_up(struct rpc_conn *conn);
/* Whether to log what is wrong with it: newcomers, whom nobody knows, do not fill the disk with that. */
bool rpc_conn_is_told_of(struct rpc_conn *conn);
/* An accepted connection that has not said hello. */
bool rpc_conn_is_newcomer(const struct rpc_conn *conn);
/* Frames of another version: the only thing that is understood of them is who must be told. */
void rpc_conn_other_version(struct rpc_conn *conn, const struct frame_header *h);
void rpc_serve_hello(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

#endif
