/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The seam between rpc and what carries its bytes: ordered, reliable, and with an identity also secret and
 * authenticated. rpc knows streams only through these operations. Everything happens on the loop's thread.
 *
 * Life of a stream: connect or accept -> open -> (space, received)... -> ended -> close -> closed. `ended` comes at
 * most once; close may come at any time, from inside any event too, and is the user's duty. `closed` is the last event
 * and never comes before close has returned; after it the stream is gone.
 */
#ifndef CFS_WIRE_TRANSPORT_H
#define CFS_WIRE_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "common/net/host_list.h"
#include "wire/codec.h"
#include "wire/former_keys.h"
#include "wire/rdma_mode.h"

struct rdma_host;
struct tls_identity;
struct wire_rdma_address;

struct stream_events {
	/* Connected; with an identity, both ends are verified. */
	void (*open)(void *ctx);
	/* Where the next received bytes go, and how many at most (never 0). */
	uint8_t *(*space)(void *ctx, size_t *ret_len);
	/* N bytes were put there. Negative: nothing more is wanted. */
	int (*received)(void *ctx, size_t n);
	/* Nothing comes any more. ERR: -ECONNRESET when the other end closed, or what failed; REASON in words. */
	void (*ended)(void *ctx, int err, const char *reason);
	void (*closed)(void *ctx);
	/* The stream now uses its queue pair (RDMA_USABLE), or has given it up. It can come inside `fill`: only take note of it. */
	void (*rdma_changed)(void *ctx, enum rdma_obstacle obstacle);
	/* The stream has lost its spare socket, or uses it now. FAILURE: why it left the other, or NULL. Only take note of it. */
	void (*path_changed)(void *ctx, const char *failure);
};

struct transport;
struct stream;

/* A stream was accepted: ops->attach() it, or ops->close() it. */
typedef void (*stream_accepted)(void *ctx, struct stream *s);

/* Ciphertext in both directions. */
struct stream_traffic {
	uint64_t tcp_bytes, rdma_bytes;
};

/* Moves a secured stream to a queue pair. The user exchanges the addresses; the bytes of the stream are not affected. */
struct transport_rdma_ops {
	/* Makes the queue pair. PEER: the other end's address, or NULL if it has none yet. */
	enum rdma_obstacle (*open)(struct stream *s, struct rdma_host *host, const struct wire_rdma_address *peer,
				   struct wire_rdma_address *ret_address);
	/* `rdma_changed` follows; after an obstacle the queue pair is gone instead. */
	enum rdma_obstacle (*connect)(struct stream *s, const struct wire_rdma_address *peer, bool peer_is_connected);
	/* Frees a queue pair that was not connected, if there is one. */
	void (*cancel)(struct stream *s);
	struct stream_traffic (*traffic)(const struct stream *s);
};

/* Lets a stream outlive the failure of a network. The user connects the spare socket; the bytes of the stream are not affected. */
struct transport_path_ops {
	/* As `listen`, also if this machine does not have HOST now. */
	int (*listen)(struct transport *t, const char *host, uint16_t port, stream_accepted accepted, void *ctx, uint16_t *ret_port);
	/* As `connect`, to the first of HOSTS that answers. */
	int (*connect)(struct transport *t, const struct host_list *hosts, uint16_t port, const struct stream_events *ev, void *ctx,
		       struct stream **ret_s);
	/* Prepares S for spare sockets. The peer must have received all that was sent so far. 0 or -errno. */
	int (*enable)(struct stream *s);
	/* Takes the socket FD, also if it fails, in place of the spare one that S has. 0 or -errno. */
	int (*add_spare)(struct stream *s, int fd, bool has_dialled);
	/* Both ends go on with the spare socket. */
	void (*use_spare)(struct stream *s);
	/* The peer's numeric address on the socket in use, and on the spare one; NULL: there is none. */
	const char *(*host)(const struct stream *s);
	const char *(*spare_host)(const struct stream *s);
};

struct transport_ops {
	const char *name;
	const struct transport_rdma_ops *rdma; /* NULL: it has none */
	const struct transport_path_ops *paths; /* NULL: it has none */
	/* HOST numeric. PORT 0 picks one. 0 or -errno. */
	int (*listen)(struct transport *t, const char *host, uint16_t port, stream_accepted accepted, void *ctx,
		      uint16_t *ret_port);
	/* Who connects from these numeric addresses does not wait behind others. NULL where nobody waits. */
	void (*prefer)(struct transport *t, const char *const *hosts, size_t nr);
	/* Whether S, accepted, came from one of them. NULL with `prefer`. */
	bool (*is_neighbour)(const struct stream *s);
	/* 0, then `open` or `ended`, never before return; or -errno and no stream. */
	int (*connect)(struct transport *t, const char *host, uint16_t port, const struct stream_events *ev, void *ctx,
		       struct stream **ret_s);
	/*
	 * As `listen` and `connect`, for the programs of one node: at the socket file PATH, which `listen_local` replaces. The peer
	 * counts as proven to be this node. Both are NULL where there are no such sockets.
	 */
	int (*listen_local)(struct transport *t, const char *path, stream_accepted accepted, void *ctx);
	int (*connect_local)(struct transport *t, const char *path, const struct stream_events *ev, void *ctx, struct stream **ret_s);
	/* As rpc_use_tls_threads(), with NR > 0. NULL where nothing is encrypted. */
	int (*use_tls_threads)(struct transport *t, unsigned nr);
	void (*attach)(struct stream *s, const struct stream_events *ev, void *ctx);
	/*
	 * A way to HOST:PORT for the one at the other end of S: connects, tells DONE (exactly once, never before return), and
	 * from then on bytes go over as they are, unread; what is still to be sent to S goes first. Ends and is closed with S.
	 */
	int (*relay)(struct stream *s, const char *host, uint16_t port, void (*done)(void *ctx, int status), void *ctx);
	/* At the one who asked for that: S leads to somebody else now, and nothing is under way. Secured anew, then `open`. */
	int (*restart)(struct stream *s);
	/* The socket of S, for another process; -errno. NULL, with `adopt`, where there are no sockets. */
	int (*descriptor)(const struct stream *s);
	/* Takes the socket FD, also if it fails, as if a listener had accepted it. 0 or -errno. */
	int (*adopt)(struct transport *t, int fd, stream_accepted accepted, void *ctx);
	/* What is appended here is sent by the next flush. Valid as long as the stream; only ever append. */
	struct wire_writer *(*out)(struct stream *s);
	/*
	 * As wire_fill_gap() on `out`, but what comes before the gap, and all of it but its end, may be sent at once and so need no copy.
	 * No event comes from it: a failure ends the stream at the next flush. NULL where that would save nothing.
	 */
	void (*fill)(struct stream *s, const struct wire_gap *gap);
	/* Takes BYTES, which end with a frame, and sends them behind `out` without a copy. May be NULL. 0 or -ENOMEM. */
	int (*give)(struct stream *s, struct wire_writer *bytes);
	void (*flush)(struct stream *s);
	/* Bytes not yet taken by the layer below. */
	size_t (*backlog)(const struct stream *s);
	/* Both may be NULL. trim() frees the send buffers, unless they are in use. */
	bool (*has_large_buffers)(const struct stream *s);
	void (*trim)(struct stream *s);
	/* Bytes a second that the link takes; 0: not known. NULL where there is no link to speak of. */
	uint64_t (*pace)(struct stream *s);
	/* For how many ms the machine at the other end has been owing us a sign of life; 0: it owes none. It says nothing of the
	   program there. NULL where it cannot be known. */
	uint32_t (*silence)(const struct stream *s);
	/* Sends what can be sent without waiting, then closes. */
	void (*close)(struct stream *s);
	/* Node id the other end has proved, 0: none, and SHA-256 of the public key it did that with. False when nothing is
	   proved on this transport (plain, for tests). */
	bool (*proven_node)(const struct stream *s, uint32_t *ret_node, uint8_t ret_key[32]);
	/* In `open`: the peer's former keys, and a secret of this TLS session. False or NULL: there is no session. */
	bool (*tls_session)(const struct stream *s, struct former_keys *ret_former, uint8_t ret_binding[32]);
	/* "host:port" of the other end. */
	const char *(*address)(const struct stream *s);
	/* Closes the listeners. Every stream must have been closed; memory goes when the loop has run. */
	void (*free)(struct transport *t);
};

/* First member of every implementation's struct. */
struct transport {
	const struct transport_ops *ops;
};

/* TCP with TLS 1.3; TLS NULL: plain TCP. */
int tcp_transport_new(uv_loop_t *loop, struct tls_identity *tls, struct transport **ret_t);

#endif
