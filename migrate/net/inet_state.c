/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_state.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/net/inet_datagram.h"
#include "migrate/net/inet_lock.h"
#include "migrate/net/inet_options.h"
#include "migrate/net/inet_raw.h"
#include "common/net/netns.h"
#include "migrate/process/held.h"
#include "migrate/process/tree.h"

/* The numbers are part of the format. */
enum kind { KIND_OTHER = 0, KIND_CONNECTION = 1, KIND_RESET = 2, KIND_REFUSED = 3 };

struct record {
	uint32_t nspid, fd, uid;
	uint8_t kind, reuse_address;
	uint32_t clock; /* TCP's timestamp at the start of the move */
	uint32_t send_window;
	struct wire_blob options;
	struct wire_blob packets; /* to be sent to the copy */
};

/* ---- the source ---- */

struct saving {
	struct wire_writer *w, options, packets;
	struct inet_defaults *defaults;
	struct inet_raw raw;
	int ns;
	uint32_t elapsed_ms;
	bool with_datagrams;
};

/* Reading the error would clear it. */
static bool has_error(int fd)
{
	struct pollfd p = { .fd = fd };

	return poll(&p, 1, 0) > 0 && p.revents & POLLERR;
}

static int get_window(int fd, struct tcp_repair_window *ret_window)
{
	socklen_t len = sizeof(*ret_window);

	return getsockopt(fd, IPPROTO_TCP, TCP_REPAIR_WINDOW, ret_window, &len) ? -errno : 0;
}

static int set_window(int fd, const struct tcp_repair_window *window)
{
	return setsockopt(fd, IPPROTO_TCP, TCP_REPAIR_WINDOW, window, sizeof(*window)) ? -errno : 0;
}

/* CRIU has left every socket with a peer in repair mode. */
static void save_tcp(const struct saving *s, const struct inet_socket *socket, int fd,
		     struct record *rec)
{
	struct tcp_repair_window window = { 0 };
	socklen_t len = sizeof(rec->clock);
	struct inet_socket now = *socket;

	if (get_window(fd, &window))
		return;
	inet_socket_read(fd, &now); /* The state may have changed before the lock. */
	if (now.state == TCP_CLOSE) {
		if (has_error(fd)) /* Only a handshake that succeeded has brought a window. */
			rec->kind = window.max_window ? KIND_RESET : KIND_REFUSED;
		return;
	}
	rec->kind = KIND_CONNECTION;
	rec->send_window = window.snd_wnd;
	getsockopt(fd, IPPROTO_TCP, TCP_TIMESTAMP, &rec->clock, &len);
	rec->clock -= s->elapsed_ms;
}

static void add_packet(void *w, const struct inet_packet *packet)
{
	inet_packet_put(w, packet);
}

static void peek_datagrams(struct saving *s, const struct inet_socket *socket, int fd)
{
	int offset = inet_option_get(fd, SOL_SOCKET, SO_PEEK_OFF);
	int wanted = inet_datagram_want_destination(fd, true);
	int r = inet_option_set(fd, SOL_SOCKET, SO_PEEK_OFF, 0);

	while (!r && !s->packets.err)
		r = inet_datagram_receive(fd, &socket->key.local, MSG_PEEK, add_packet,
					  &s->packets);
	inet_option_set(fd, SOL_SOCKET, SO_PEEK_OFF, offset);
	inet_datagram_want_destination(fd, wanted > 0);
}

/* A pending error hides the datagrams. So it is read, and then given to the original again. */
static void save_udp(struct saving *s, const struct inet_socket *socket, int fd)
{
	union inet_sockaddr sa = { 0 };
	socklen_t len = sizeof(sa);
	bool is_refused = !getpeername(fd, &sa.any, &len) &&
			  inet_option_get(fd, SOL_SOCKET, SO_ERROR) > 0;
	struct inet_end peer = inet_end_of(&sa);
	uint8_t quoted[INET_QUOTED_LEN];
	struct inet_packet refusal = inet_packet_refusal(&socket->key.local, &peer, quoted);

	if (s->with_datagrams)
		peek_datagrams(s, socket, fd);
	if (!is_refused)
		return;
	inet_packet_put(&s->packets, &refusal);
	if (s->raw.v4 >= 0 || !inet_raw_open(&s->raw, s->ns, INET_RAW_MARK))
		inet_raw_send(&s->raw, &refusal);
}

static int save_one(void *ctx, const struct inet_socket *socket, int fd)
{
	struct saving *s = ctx;
	struct record rec = { (uint32_t)socket->nspid, (uint32_t)socket->fd, socket->uid,
			      .reuse_address = socket->reuses_address };
	int r;

	s->options.len = s->packets.len = 0;
	r = inet_options_save(fd, socket->key.peer.port != 0, s->defaults, &s->options);
	if (r)
		return r;
	if (socket->key.protocol == IPPROTO_TCP)
		save_tcp(s, socket, fd, &rec);
	else
		save_udp(s, socket, fd);
	wire_put_u32(s->w, &rec.nspid);
	wire_put_u32(s->w, &rec.fd);
	wire_put_u32(s->w, &rec.uid);
	wire_put_u8(s->w, &rec.kind);
	wire_put_u8(s->w, &rec.reuse_address);
	wire_put_u32(s->w, &rec.clock);
	wire_put_u32(s->w, &rec.send_window);
	wire_put_blob(s->w, &(struct wire_blob){ s->options.buf, (uint32_t)s->options.len });
	wire_put_blob(s->w, &(struct wire_blob){ s->packets.buf, (uint32_t)s->packets.len });
	return s->packets.err ? s->packets.err : s->w->err;
}

int inet_state_save(const struct inet_sockets *sockets, int ns, uint32_t elapsed_ms,
		    bool with_datagrams, struct wire_writer *w)
{
	_cleanup_free_ struct inet_defaults *defaults = inet_defaults_new(ns);
	struct saving s = {
		w, .defaults = defaults, INET_RAW_CLOSED, ns, elapsed_ms, with_datagrams
	};
	int r;

	if (!defaults)
		return -ENOMEM;
	wire_writer_init(&s.options);
	wire_writer_init(&s.packets);
	r = inet_sockets_each(sockets, save_one, &s);
	wire_writer_release(&s.options);
	wire_writer_release(&s.packets);
	inet_raw_close(&s.raw);
	return r;
}

/* ---- the target ---- */

struct copy {
	pid_t job;
	uint32_t elapsed_ms;
	struct inet_raw raw;
	const char *failed_option;
};

static int get_record(struct wire_reader *r, struct record *rec)
{
	if (wire_get_u32(r, &rec->nspid) || wire_get_u32(r, &rec->fd) ||
	    wire_get_u32(r, &rec->uid) || wire_get_u8(r, &rec->kind) ||
	    wire_get_u8(r, &rec->reuse_address) || wire_get_u32(r, &rec->clock) ||
	    wire_get_u32(r, &rec->send_window) || wire_get_blob(r, &rec->options) ||
	    wire_get_blob(r, &rec->packets))
		return -EBADMSG;
	return 0;
}

static int open_copy(const struct tree *tree, const struct record *rec)
{
	for (size_t i = 1; i < tree->nr; i++) {
		if ((uint32_t)tree->procs[i].nspid == rec->nspid) {
			const struct held copy = { .pid = tree->procs[i].pid, .fd = (int)rec->fd };
			_cleanup_close_ int fd = held_dup(&copy);

			if (fd < 0)
				return fd;
			return inet_option_get(fd, SOL_SOCKET, SO_TYPE) < 0 ? -ENOTSOCK :
									      TAKE_FD(fd);
		}
	}
	return -ESRCH;
}

static int each_copy(const struct wire_blob *state, struct copy *c,
		     int (*fn)(struct copy *c, const struct record *rec, int fd))
{
	struct wire_reader r = wire_reader_of(state);
	struct record rec;
	_cleanup_tree_ struct tree tree = { 0 };
	int first = tree_read(&tree, c->job);

	while (r.p < r.end && !get_record(&r, &rec)) {
		_cleanup_close_ int fd = open_copy(&tree, &rec);
		int status = fd < 0 ? fd : fn(c, &rec, fd);

		first = first ? first : status;
	}
	return first || r.p == r.end ? first : -EBADMSG;
}

/* CRIU sets the peer's limit too late, which leaves 536 bytes. New IP options recompute the size.
 */
static void recompute_segment_size(int fd)
{
	const struct cmsghdr ignored = { .cmsg_len = CMSG_LEN(0), .cmsg_level = IPPROTO_IP };

	if (inet_option_get(fd, SOL_SOCKET, SO_DOMAIN) == AF_INET) {
		setsockopt(fd, IPPROTO_IP, IP_OPTIONS, "", 0);
		return;
	}
	setsockopt(fd, IPPROTO_IPV6, IPV6_2292PKTOPTIONS, &ignored, sizeof(ignored));
	setsockopt(fd, IPPROTO_IPV6, IPV6_2292PKTOPTIONS, "", 0);
}

/* If the move fails, the peer must not have acknowledged data that only the copy has sent. */
static int hold_connection(int fd)
{
	struct tcp_repair_window window;
	int r = inet_repair_begin(fd);

	recompute_segment_size(fd);
	if (!r)
		r = get_window(fd, &window);
	if (r)
		return r;
	window.snd_wnd = 0;
	return set_window(fd, &window);
}

/* Port 0 of the socket's own address, where nothing can listen. */
static int connect_nowhere(int fd)
{
	union inet_sockaddr sa = { 0 };
	socklen_t len = sizeof(sa);

	if (getsockname(fd, &sa.any, &len))
		return -errno;
	sa.v4.sin_port = 0; /* has the same place in both families */
	return connect(fd, &sa.any, len) && errno != EINPROGRESS ? -errno : 0;
}

/* Makes a connection with the unread data, whose first packet the kernel answers with a reset. */
static int provoke_reset(int fd, const uint8_t *unread, size_t len, bool reuse_address)
{
	const struct tcp_repair_window window = { .snd_wnd = 1, .max_window = 1, .rcv_wnd = 1 };
	int r = inet_repair_begin(fd);

	r = r ? r : inet_option_set(fd, IPPROTO_TCP, TCP_REPAIR_QUEUE, TCP_RECV_QUEUE);
	r = r ? r : inet_option_set(fd, IPPROTO_TCP, TCP_QUEUE_SEQ, 0);
	r = r ? r : connect_nowhere(fd);
	for (ssize_t n; !r && len; unread += n, len -= (size_t)n) {
		n = send(fd, unread, len, MSG_NOSIGNAL);
		if (n <= 0)
			return n ? -errno : -ENOBUFS;
	}
	r = r ? r : set_window(fd, &window);
	return r ? r : inet_repair_end(fd, true, reuse_address);
}

/* No call sets SO_ERROR, and CRIU restores a failed connection as one that was closed in order. */
static int restore_error(const struct record *rec, int fd)
{
	const struct sockaddr nobody = { .sa_family = AF_UNSPEC };
	int flags = fcntl(fd, F_GETFL), len = 0, r = inet_unlock(fd);
	_cleanup_free_ uint8_t *unread = ioctl(fd, FIONREAD, &len) ? NULL : malloc((size_t)len + 1);

	if (r || !unread)
		return r ? r : -ENOMEM;
	if (len && recv(fd, unread, (size_t)len, MSG_DONTWAIT) != len)
		return -EIO;
	if (fcntl(fd, F_SETFL, flags | O_NONBLOCK) || connect(fd, &nobody, sizeof(nobody)))
		return -errno;
	if (rec->kind == KIND_REFUSED)
		r = connect_nowhere(fd);
	else
		r = provoke_reset(fd, unread, (size_t)len, rec->reuse_address);
	return fcntl(fd, F_SETFL, flags) && !r ? -errno : r;
}

static int send_packets(struct copy *c, const struct wire_blob *packets)
{
	struct wire_reader reader = wire_reader_of(packets);
	struct inet_packet packet;
	int r = 0;

	if (c->raw.v4 < 0) {
		_cleanup_close_ int ns = netns_of(c->job);

		r = inet_raw_open(&c->raw, ns, INET_RAW_MARK);
	}
	while (!r && reader.p < reader.end && !(r = inet_packet_get(&reader, &packet)))
		inet_raw_send(&c->raw, &packet); /* UDP may lose one. */
	return r;
}

static int restore_one(struct copy *c, const struct record *rec, int fd)
{
	int r = fchown(fd, rec->uid, (gid_t)-1) ?
			-errno :
			inet_options_restore(fd, &rec->options, &c->failed_option);

	if (r)
		return r;
	if (rec->kind == KIND_CONNECTION)
		return hold_connection(fd);
	if (rec->kind != KIND_OTHER)
		return restore_error(rec, fd);
	return rec->packets.len ? send_packets(c, &rec->packets) : 0;
}

int inet_state_restore(const struct wire_blob *state, pid_t job, const char **ret_option)
{
	struct copy c = { .job = job, .raw = INET_RAW_CLOSED };
	int r = each_copy(state, &c, restore_one);

	inet_raw_close(&c.raw);
	*ret_option = c.failed_option;
	return r;
}

static int unlock_one(struct copy *c, const struct record *rec, int fd)
{
	struct tcp_repair_window window;

	/* A connection that is not in repair mode has been resumed already. */
	if (rec->kind == KIND_CONNECTION && !get_window(fd, &window)) {
		/* An odd value would make the clock count microseconds. */
		inet_option_set(fd, IPPROTO_TCP, TCP_TIMESTAMP,
				(int)((rec->clock + c->elapsed_ms + 2) & ~1u));
		window.snd_wnd = rec->send_window;
		set_window(fd, &window);
		inet_option_set(fd, IPPROTO_TCP, TCP_REPAIR_QUEUE, TCP_NO_QUEUE);
	}
	return inet_unlock(fd);
}

static int start_one(struct copy *c, const struct record *rec, int fd)
{
	int no_delay, r;

	(void)c;
	if (rec->kind != KIND_CONNECTION || inet_option_get(fd, IPPROTO_TCP, TCP_REPAIR) <= 0)
		return 0;
	r = inet_repair_end(fd, true, rec->reuse_address);
	/* Setting this option sends the data that waits. */
	no_delay = inet_option_get(fd, IPPROTO_TCP, TCP_NODELAY);
	inet_option_set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	inet_option_set(fd, IPPROTO_TCP, TCP_NODELAY, no_delay);
	return r;
}

int inet_state_resume(const struct wire_blob *state, pid_t job, uint32_t elapsed_ms)
{
	struct copy c = { .job = job, .elapsed_ms = elapsed_ms };
	/* Both ends of a connection may be in the job, so all must hear before any sends. */
	int unlocked = each_copy(state, &c, unlock_one), started = each_copy(state, &c, start_one);

	return unlocked ? unlocked : started;
}
