/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What tcp*.c share; nobody else includes it. tcp.c: the transport, dialling; tcp_listen.c: listening;
   tcp_stream.c: one socket; tcp_relay.c: two that are joined; tcp_rdma.c: its queue pair;
   tcp_local.c: Unix sockets; tcp_offload.c: threads for TLS; tcp_race.c: dialling several addresses;
   tcp_paths.c: the sockets of a stream to a peer with several addresses. */
#ifndef CFS_WIRE_TCP_INTERNAL_H
#define CFS_WIRE_TCP_INTERNAL_H

#include <netinet/tcp.h>
#include <uv.h>

#include "wire/buffer_queue.h"
#include "wire/rdma/switchover.h"
#include "wire/tls/tls_stream.h"
#include "wire/transport.h"

#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44 /* from Linux 6.15 on */
#endif

enum { TCP_RECEIVE_SIZE = 256 << 10 };

struct rdma_link;
struct tcp_listener;
struct tcp_local_listener;
struct tcp_offload;
struct tcp_paths;
struct tcp_race;
struct tls_thread;

struct tcp {
	struct transport base;
	uv_loop_t *loop;
	struct tls_identity *tls; /* NULL: plain */
	struct tcp_listener *listeners;
	struct tcp_local_listener *local; /* may be NULL */
	struct address_range *neighbours; /* whose connections do not wait behind others */
	size_t nr_neighbours;
	uint64_t neighbours_hash;
	unsigned nr_handles; /* open ones, the transport itself counted as one */
	struct tls_thread *threads;
	unsigned nr_threads; /* 0: the loop encrypts everything */
	uint8_t receive[TCP_RECEIVE_SIZE];
};

struct stream {
	struct tcp *tcp;
	union {
		uv_tcp_t handle;
		uv_pipe_t pipe; /* if is_local */
	};
	bool is_local; /* a Unix socket, without TLS */
	uv_connect_t connecting;
	uv_write_t writing;
	const struct stream_events *ev; /* NULL: accepted and not attached */
	void *ctx;
	struct tls_stream *tls;
	struct wire_writer plain, wire, sending;
	size_t plain_done; /* of it, in `wire` already */
	struct buffer_queue later; /* what is sent after `plain` */
	int fill_error;	   /* A frame is torn, so nothing more may be sent. */
	uint64_t pace; /* of the link, bytes a second */
	bool is_silent; /* accepted, and not a byte has come: there is no TLS yet */
	bool neighbour;
	bool secured, ended, closing, write_pending;
	bool deaf; /* the user wants no more bytes */
	struct stream *other; /* joined with this one, as soon as it is connected */
	bool joined, held;    /* bytes go over unread; not now: the other end does not take them */
	struct rdma_switchover switchover;
	struct rdma_link *link; /* NULL: no queue pair */
	size_t marker_backlog;	/* bytes of markers, and behind them, that the kernel has not taken */
	struct tcp_offload *offload; /* if it is set, a thread may be using `tls` */
	bool is_decrypting; /* the loop is using `tls`, further up the stack */
	bool stays_on_loop; /* the stream is about to end, so threads get no new work */
	struct tcp_race *race;	 /* while it dials several addresses, and `handle` has no socket */
	struct tcp_paths *paths; /* if it is set, it reads and writes in place of `handle` */
	uint64_t nr_written, nr_read; /* bytes of `handle` since the handshake began */
	uint64_t written_ms;	      /* when `handle` was last given bytes */
	uint64_t busy_since_ms;	      /* when it was last given bytes after it had been idle */
	char address[64];
	char host[HOST_SIZE]; /* that has won the race */
};

static inline bool tcp_stream_wants_bytes(const struct stream *s)
{
	return !s->closing && !s->ended && !s->deaf;
}

/* An open handle of the transport less. */
void tcp_unref(struct tcp *t);
/* Starts or ends a dialled stream. STATUS is from libuv. */
void tcp_connected(struct stream *s, int status);

int tcp_stream_new(struct tcp *t, bool server, struct stream **ret_s);
int tcp_stream_new_local(struct tcp *t, struct stream **ret_s);
/* The socket is connected and has its events: the handshake begins, or there is none. */
void tcp_stream_start(struct stream *s);
/* Nothing comes any more; tells the user once. */
void tcp_stream_end(struct stream *s, int err, const char *reason);
struct wire_writer *tcp_stream_out(struct stream *s);
int tcp_stream_give(struct stream *s, struct wire_writer *bytes);
void tcp_stream_fill(struct stream *s, const struct wire_gap *gap);
void tcp_stream_flush(struct stream *s);
void tcp_stream_close(struct stream *s);
size_t tcp_stream_backlog(const struct stream *s);
bool tcp_stream_has_large_buffers(const struct stream *s);
void tcp_stream_trim(struct stream *s);
uint64_t tcp_stream_pace(struct stream *s);
uint32_t tcp_stream_silence(const struct stream *s);
/* Options, and bytes are read from now on. */
int tcp_stream_listen(struct stream *s);
int tcp_stream_restart(struct stream *s);
/* The next ciphertext, from the socket or the queue pair. */
void tcp_stream_take_tls(struct stream *s, const uint8_t *p, size_t len);
/* The same, but never on another thread. */
void tcp_stream_decrypt(struct stream *s, const uint8_t *p, size_t len);
bool tcp_stream_deliver(struct stream *s, size_t n);
void tcp_stream_receive_plain(struct stream *s, const uint8_t *p, size_t len);
/* N bytes from the socket are at P. Or N is UV_EOF, or -errno. */
void tcp_stream_got(struct stream *s, const uint8_t *p, ssize_t n);
/* The kernel has taken what waited under write_pending. */
void tcp_stream_sent(struct stream *s);
/* Stops reading the socket, and reads it again. */
void tcp_stream_pause(struct stream *s);
int tcp_stream_resume(struct stream *s);
/* The socket in use, or -errno. */
int tcp_stream_socket(const struct stream *s);

int tcp_race_connect(struct transport *base, const struct host_list *hosts, uint16_t port, const struct stream_events *ev, void *ctx,
		     struct stream **ret_s);
void tcp_race_cancel(struct stream *s);

/* These five are struct transport_path_ops. */
int tcp_paths_enable(struct stream *s);
int tcp_paths_add_spare(struct stream *s, int fd, bool has_dialled);
void tcp_paths_use_spare(struct stream *s);
const char *tcp_paths_host(const struct stream *s);
const char *tcp_paths_spare_host(const struct stream *s);
/* Copies the bytes. 1: the kernel has taken all; 0: the rest follows; or -errno. */
int tcp_paths_write(struct stream *s, const uint8_t *p, size_t len);
/* After tcp_paths_write() returned 0: sets write_pending until the rest has followed. */
void tcp_paths_wait(struct stream *s);
void tcp_paths_set_paused(struct stream *s, bool is_paused);
int tcp_paths_socket(const struct stream *s);
size_t tcp_paths_backlog(const struct stream *s);
uint32_t tcp_paths_silence(const struct stream *s);
bool tcp_paths_has_large_buffer(const struct stream *s);
void tcp_paths_trim(struct stream *s);
void tcp_paths_close(struct stream *s);

int tcp_use_tls_threads(struct transport *base, unsigned nr);
void tcp_free_tls_threads(struct tcp *t);
bool tcp_offload_is_allowed(const struct stream *s);
/* True: the loop must not encrypt now. The stream is flushed again when a thread has finished. */
bool tcp_offload_send(struct stream *s);
/* True: it has taken the ciphertext. */
bool tcp_offload_receive(struct stream *s, const uint8_t *p, size_t len);
/* Room for LEN bytes that tcp_offload_receive() then need not copy, if it is called next; or NULL. */
uint8_t *tcp_offload_space(struct stream *s, size_t len);
size_t tcp_offload_backlog(const struct stream *s);
/* The peer has closed: delivers all that it has sent. */
void tcp_offload_drain(struct stream *s);
/* Before a close: gives the loop back what is to be sent, and drops what was received. */
void tcp_offload_cancel(struct stream *s);

/* These four are struct transport_rdma_ops. */
enum rdma_obstacle tcp_rdma_open(struct stream *s, struct rdma_host *host, const struct wire_rdma_address *peer,
				 struct wire_rdma_address *ret_address);
enum rdma_obstacle tcp_rdma_connect(struct stream *s, const struct wire_rdma_address *peer, bool peer_is_connected);
void tcp_rdma_cancel(struct stream *s);
struct stream_traffic tcp_rdma_traffic(const struct stream *s);
/* Whether the stream sends on a queue pair. The next two need that. */
bool tcp_rdma_is_active(const struct stream *s);
/* Takes `wire`. 1: all of it is sent; 0: the rest waits for credits, with write_pending set; or -errno. */
int tcp_rdma_send(struct stream *s);
uint32_t tcp_rdma_silence(const struct stream *s);
/* All bytes that a TLS stream reads from its socket pass here. */
void tcp_rdma_read_socket(struct stream *s, const uint8_t *p, size_t len);
/* Delivers what has arrived on the queue pair, if there is one. */
void tcp_rdma_drain(struct stream *s);
/* The network of the socket has failed, and with it that of the queue pair, if there is one. */
void tcp_rdma_give_up(struct stream *s);
/* Before the socket is closed: writes to it what the peer may not have received. */
void tcp_rdma_close(struct stream *s);

int tcp_relay(struct stream *s, const char *host, uint16_t port, void (*done)(void *ctx, int status), void *ctx);
void tcp_relay_received(struct stream *s, const uint8_t *p, size_t len);
/* S has sent what it had. */
void tcp_relay_sent(struct stream *s);

int tcp_listen(struct transport *base, const char *host, uint16_t port, stream_accepted accepted, void *ctx,
	       uint16_t *ret_port);
int tcp_listen_free(struct transport *base, const char *host, uint16_t port, stream_accepted accepted, void *ctx,
		    uint16_t *ret_port);
void tcp_prefer(struct transport *base, const char *const *hosts, size_t nr);
void tcp_close_listeners(struct tcp *t);

int tcp_local_listen(struct transport *base, const char *path, stream_accepted accepted, void *ctx);
int tcp_local_connect(struct transport *base, const char *path, const struct stream_events *ev, void *ctx, struct stream **ret_s);
void tcp_local_close_listener(struct tcp *t);

/* "host:port" to RET_TEXT; returns the port. */
uint16_t tcp_format_address(const struct sockaddr_storage *ss, char *ret_text, size_t size);
int tcp_parse_address(const char *host, uint16_t port, struct sockaddr_storage *ret_addr);

#endif
