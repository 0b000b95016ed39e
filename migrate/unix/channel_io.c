/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves data from a channel's descriptor to the link, and from its inbox to the descriptor. */
#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <termios.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/unix.h"
#include "migrate/process/tell_user.h"
#include "migrate/process/unix_diag.h"
#include "migrate/unix/bind.h"
#include "migrate/unix/privilege.h"
#include "migrate/unix/relay.h"

enum { TERMINAL_BUFFER = 128 << 10 }; /* more than the kernel keeps for a pseudo-terminal */

#define NO_DESCRIPTORS "descriptors cannot be passed over it"

union control {
	struct cmsghdr head;
	char room[CMSG_SPACE(CHANNEL_PASSED_MAX * sizeof(int)) + CMSG_SPACE(sizeof(struct ucred))];
};

/* What one read gave. */
struct input {
	uint8_t *data;
	int fds[CHANNEL_PASSED_MAX];
	size_t nr_fds;
	size_t before_fds; /* the bytes that were sent before the descriptors */
	int flags; /* of recvmsg(2) */
	struct sender sender;
};

/* Two, because passed descriptors are read between reading and sending a connection's data. */
static uint8_t message_buffer[CHANNEL_MESSAGE_MAX], stream_buffer[CHANNEL_CHUNK];

static int poll_now(int fd)
{
	struct pollfd p = { .fd = fd, .events = POLLRDHUP };

	return poll(&p, 1, 0) > 0 ? p.revents : 0;
}

static uint64_t count_of(int fd, unsigned long request)
{
	int n = 0;

	return ioctl(fd, request, &n) || n < 0 ? 0 : (uint64_t)n;
}

static bool is_socket(const struct relay_end *e, const struct channel *c)
{
	return c->spec.kind == CHANNEL_SOCKET || (c->spec.kind == CHANNEL_PROCESS && !e->is_home);
}

static bool is_pipe(const struct channel *c)
{
	return c->spec.kind == CHANNEL_PIPE || c->spec.kind == CHANNEL_FILE;
}

/* `access` is the job's. At home the real descriptor has the same; the job end has the opposite. */
static bool is_read(const struct relay_end *e, const struct channel *c)
{
	return c->spec.access != (e->is_home ? O_WRONLY : O_RDONLY);
}

/* ---- what the job has read ---- */

uint64_t channel_unread_bound(const struct channel *c)
{
	if (!inbox_kept(&c->inbox) && c->inbox.first == c->inbox.next)
		return 0;
	if (c->spec.kind == CHANNEL_TERMINAL)
		return TERMINAL_BUFFER;
	return count_of(c->fd, is_pipe(c) ? FIONREAD : SIOCOUTQ);
}

void channel_end_typing(struct relay_end *e, const struct channel *c)
{
	_cleanup_close_ int slave = -1;
	uint8_t body[8];

	if (e->is_home || c->spec.kind != CHANNEL_TERMINAL ||
	    get_le32(c->spec.settings + 12) & ICANON)
		return;
	slave = ioctl(c->fd, TIOCGPTPEER, O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
	/* A terminal counts its input only after it was polled. */
	poll_now(slave);
	put_le64(body, c->inbox.written - MIN(count_of(slave, FIONREAD), c->inbox.written));
	relay_put(e, FRAME_INPUT_ENDS, c->id, body, sizeof(body));
}

static void send_credit(struct relay_end *e, struct channel *c, uint64_t offset)
{
	uint8_t body[8];

	if (offset <= c->credited)
		return;
	c->credited = offset;
	put_le64(body, offset);
	relay_put(e, FRAME_CREDIT, c->id, body, sizeof(body));
}

/* Home takes out of a shared descriptor what is credited, so only what the job has read counts. */
static void credit_what_was_read(struct relay_end *e, struct channel *c)
{
	struct unix_sock sock = { 0 };
	uint64_t unread;

	if (c->write_failed || c->inbox.written <= c->credited)
		return;
	unread = channel_unread_bound(c);
	if (is_pipe(c)) {
		send_credit(e, c, c->inbox.written - unread);
		e->look_soon |= unread && !c->hung_up;
		return;
	}
	if (unread && unix_sock_read(c->given_ino, &sock))
		return;
	/* A close throws away what is unread, and leaves an error here first. */
	if (!c->was_reset && !(poll_now(c->fd) & POLLERR))
		send_credit(e, c, c->inbox.written - sock.waiting);
}

/* ---- reading ---- */

/* Descriptors that are not wanted are closed, and show as MSG_CTRUNC. */
static void take_fds(struct input *in, const struct cmsghdr *h, bool are_wanted)
{
	size_t nr = (h->cmsg_len - CMSG_LEN(0)) / sizeof(int);
	int fds[sizeof(union control) / sizeof(int)];

	memcpy(fds, CMSG_DATA(h), nr * sizeof(int));
	if (are_wanted && nr <= CHANNEL_PASSED_MAX) {
		memcpy(in->fds, fds, nr * sizeof(int));
		in->nr_fds = nr;
		return;
	}
	in->flags |= MSG_CTRUNC;
	while (nr)
		close(fds[--nr]);
}

/* Reads SIZE bytes at most to offset AT of in->data. */
static ssize_t receive(const struct relay_end *e, const struct channel *c, int flags,
		       struct input *in, size_t at, size_t size)
{
	struct iovec iov = { in->data + at, size };
	union control control;
	struct msghdr msg = { .msg_iov = &iov,
			      .msg_iovlen = 1,
			      .msg_control = &control,
			      .msg_controllen = sizeof(control) };
	ssize_t n = recvmsg(c->fd, &msg, flags | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

	if (n < 0)
		return -errno;
	in->flags = msg.msg_flags;
	in->sender = sender_of(e, c, &msg);
	for (struct cmsghdr *h = CMSG_FIRSTHDR(&msg); h; h = CMSG_NXTHDR(&msg, h))
		if (h->cmsg_level == SOL_SOCKET && h->cmsg_type == SCM_RIGHTS)
			take_fds(in, h, channel_is_connection(c) && !(flags & MSG_PEEK));
	return n;
}

/*
 * One read of a stream joins earlier data with the data that has descriptors. The job may read the
 * earlier data with read(2), which would drop them. Only single bytes show where they belong.
 */
static ssize_t receive_from_client(const struct relay_end *e, const struct channel *c,
				   struct input *in)
{
	ssize_t all = receive(e, c, MSG_PEEK, in, 0, CHANNEL_CHUNK), at = 0, n;

	if (all <= 0)
		return all;
	if (!(in->flags & MSG_CTRUNC))
		return receive(e, c, 0, in, 0, (size_t)all);
	do {
		n = receive(e, c, 0, in, (size_t)at, 1);
		if (n <= 0)
			return at ? at : n;
	} while (++at < all && !in->nr_fds && !(in->flags & MSG_CTRUNC));
	in->before_fds = in->nr_fds ? (size_t)at - 1 : 0;
	n = at < all ? recv(c->fd, in->data + at, (size_t)(all - at), MSG_DONTWAIT) : 0;
	return at + (n > 0 ? n : 0);
}

static ssize_t read_now(int fd, void *buf, size_t size)
{
	int flags = nonblocking_begin(fd);
	ssize_t n = read(fd, buf, size);

	if (n < 0)
		n = -errno;
	nonblocking_end(fd, flags);
	return n;
}

/* An ordinary read would drop it. */
static bool has_urgent_data(const struct channel *c)
{
	return c->spec.kind == CHANNEL_SOCKET && c->spec.type == SOCK_STREAM &&
	       recv(c->fd, &(char){ 0 }, 1, MSG_OOB | MSG_PEEK | MSG_DONTWAIT) > 0;
}

static ssize_t read_input(const struct relay_end *e, struct channel *c, struct input *in)
{
	ssize_t n;

	in->sender = sender_of(e, c, &(struct msghdr){ 0 });
	if (e->is_home && c->spec.flags & CHANNEL_SHARED)
		return shared_peek(c, in->data);
	if (e->is_home && channel_is_connection(c) && !c->inbox.messages)
		return receive_from_client(e, c, in);
	if (is_socket(e, c))
		return receive(e, c, 0, in, 0,
			       c->inbox.messages ? CHANNEL_MESSAGE_MAX : CHANNEL_CHUNK);
	n = read_now(c->fd, in->data, CHANNEL_CHUNK);
	/* With VMIN 0, a terminal without input gives 0. */
	return !n && c->spec.kind == CHANNEL_TERMINAL && !c->hung_up ? -EAGAIN : n;
}

/* A read of 0 bytes can also be an empty message. */
static bool is_end(const struct channel *c, const struct input *in)
{
	if (!c->inbox.messages)
		return true;
	return c->spec.type != SOCK_DGRAM && !in->nr_fds && poll_now(c->fd) & POLLRDHUP &&
	       !count_of(c->fd, FIONREAD);
}

/* A client, as of tmux, would only say that its server has gone. */
static void refuse_descriptor(struct relay_end *e, struct channel *c)
{
	socklen_t len = sizeof(struct ucred);
	struct ucred client;

	if (c->id & CHANNEL_OF_JOB && !getsockopt(c->fd, SOL_SOCKET, SO_PEERCRED, &client, &len) &&
	    client.pid != getpid()) {
		privilege_raise();
		tell_user("unix", client.pid,
			  "the process has passed a descriptor to %s on its home node, which ends "
			  "the connection: move it home",
			  c->spec.path);
		privilege_drop(e);
	}
	channel_cut(e, c, "the job passed a descriptor, which cannot leave its node");
}

/* Fills IDS. False: the connection was cut. */
static bool pass_descriptors(struct relay_end *e, struct channel *c, struct input *in, uint8_t *ids)
{
	size_t nr_open = 0;

	if (in->flags & MSG_TRUNC)
		channel_cut(e, c, "a message is longer than %d bytes", CHANNEL_MESSAGE_MAX);
	else if (in->flags & MSG_CTRUNC && !channel_is_connection(c))
		channel_cut(e, c, NO_DESCRIPTORS);
	else if (in->flags & MSG_CTRUNC)
		channel_cut(e, c, "a message has more than %d descriptors", CHANNEL_PASSED_MAX);
	else if (in->nr_fds && !e->is_home)
		refuse_descriptor(e, c);
	for (size_t i = 0; i < in->nr_fds; i++) {
		uint32_t id;

		if (c->is_dead || c->got_stop)
			close(in->fds[i]);
		else if (home_end_take_passed(e, c, in->fds[i], &id))
			put_le32(ids + 4 * nr_open++, id);
	}
	for (size_t i = 0; i < nr_open && c->is_dead; i++) {
		struct channel *passed = channel_find(e, get_le32(ids + 4 * i));

		if (passed)
			channel_close(e, passed);
	}
	return !c->is_dead;
}

static void put_data(struct relay_end *e, const struct channel *c, const struct inbox_piece *piece)
{
	uint8_t head[12 + 4 * CHANNEL_PASSED_MAX];

	put_le32(head, piece->sender.uid);
	put_le32(head + 4, piece->sender.gid);
	put_le32(head + 8, piece->passed.len);
	memcpy(head + 12, piece->passed.p, piece->passed.len);
	link_put(&e->link, FRAME_DATA, c->id, (struct wire_blob){ head, 12 + piece->passed.len },
		 piece->data);
}

static void send_input(struct relay_end *e, struct channel *c, struct input *in, size_t len)
{
	uint8_t ids[4 * CHANNEL_PASSED_MAX] = { 0 };
	struct inbox_piece piece = { { in->data, (uint32_t)in->before_fds },
				     { ids, 0 },
				     in->sender };

	if (!pass_descriptors(e, c, in, ids) || c->got_stop)
		return;
	if (in->before_fds)
		put_data(e, c, &piece);
	piece.data = (struct wire_blob){ in->data + in->before_fds,
					 (uint32_t)(len - in->before_fds) };
	piece.passed.len = (uint32_t)(4 * in->nr_fds);
	put_data(e, c, &piece);
	c->sent += inbox_cost(&c->inbox, len);
}

static bool may_read_more(const struct relay_end *e, const struct channel *c)
{
	if (c->is_dead || c->got_close || c->read_ended || !c->wants_input || !is_read(e, c))
		return false;
	if (e->is_home && c->spec.flags & CHANNEL_SHARED)
		return c->sent == c->credit && !c->got_stop;
	return c->sent - c->credit < CHANNEL_WINDOW;
}

/* A close must not reach home as a shutdown, which would hit all that share the real socket. */
static bool job_has_closed(const struct channel *c)
{
	struct unix_sock sock;

	return c->given_ino && unix_sock_read(c->given_ino, &sock) == -ENOENT;
}

static void end_input(struct relay_end *e, struct channel *c)
{
	c->read_ended = true;
	channel_end_typing(e, c);
	if (c->spec.kind != CHANNEL_SOCKET)
		channel_close(e, c);
	else if (job_has_closed(c))
		c->hung_up = true;
	else
		relay_put(e, FRAME_EOF, c->id, NULL, 0);
}

/* Returns the length, -ENODATA at the end of the input, or -EAGAIN if there is nothing to send. */
static ssize_t read_once(struct relay_end *e, struct channel *c, struct input *in)
{
	ssize_t n;

	if (has_urgent_data(c)) {
		channel_cut(e, c, "out-of-band data cannot be relayed");
		return -EAGAIN;
	}
	n = read_input(e, c, in);
	if (!e->is_home && c->spec.kind == CHANNEL_TERMINAL)
		e->job_end->look_at_terminal(e, c);
	/* The data that the peer sent before it closed comes after this error. */
	if (n == -ECONNRESET) {
		c->was_reset = true;
		n = read_input(e, c, in);
	}
	if (n >= 0)
		return !n && is_end(c, in) ? -ENODATA : n;
	if (n == -EAGAIN)
		c->can_read = false;
	else if (n == -EBADMSG && c->spec.kind == CHANNEL_SOCKET)
		channel_cut(e, c, NO_DESCRIPTORS);
	else if (n == -EIO && c->spec.kind == CHANNEL_TERMINAL)
		return -ENODATA;
	else
		channel_cut(e, c, "cannot read from it: %s", strerror((int)-n));
	return -EAGAIN;
}

static bool forward_stream(struct relay_end *e, struct channel *c)
{
	struct input in = { .data = stream_buffer };
	ssize_t n = read_once(e, c, &in);

	if (n == -ENODATA)
		end_input(e, c);
	else if (n >= 0)
		send_input(e, c, &in, (size_t)n);
	return n >= 0;
}

/*
 * A program changes a terminal first, and then tells its peer so. The peer must find the changes
 * when the message arrives: the new size in the job, the last output and the settings at home.
 * Likewise, the input that the job has read must be gone at home.
 */
static void forward_earlier_changes(struct relay_end *e)
{
	if (e->is_home) {
		home_end_look(e);
		return;
	}
	FOREACH_CHANNEL(e, c) {
		if (c->spec.flags & CHANNEL_SHARED && !c->is_dead)
			credit_what_was_read(e, c);
		if (c->spec.kind == CHANNEL_TERMINAL || is_pipe(c))
			while (may_read_more(e, c) && forward_stream(e, c))
				;
	}
}

static bool forward(struct relay_end *e, struct channel *c)
{
	struct input in = { .data = message_buffer };
	ssize_t n;

	if (!is_socket(e, c))
		return forward_stream(e, c);
	n = read_once(e, c, &in);
	if (n == -EAGAIN)
		return false;
	if (e->nr_passed)
		forward_earlier_changes(e);
	if (n == -ENODATA) {
		end_input(e, c);
		return false;
	}
	if (c->spec.kind == CHANNEL_PROCESS) /* screen shows its state in its socket's mode. */
		e->job_end->look(e);
	send_input(e, c, &in, (size_t)n);
	return true;
}

void channel_drain(struct relay_end *e, struct channel *c)
{
	while (c->fd >= 0 && !c->is_dead && !c->got_close && !c->read_ended && is_read(e, c) &&
	       forward(e, c))
		;
}

/* ---- writing ---- */

static ssize_t send_piece(struct relay_end *e, struct channel *c, const struct inbox_piece *piece)
{
	struct iovec iov = { (void *)(uintptr_t)piece->data.p, piece->data.len };
	size_t nr_fds = e->is_home ? 0 : piece->passed.len / 4;
	_cleanup_close_ int null = nr_fds ? open("/dev/null", O_RDWR | O_CLOEXEC) : -1;
	union control control = { 0 };
	struct msghdr msg = { .msg_iov = &iov, .msg_iovlen = 1, .msg_control = &control };

	for (size_t i = 0; i < nr_fds; i++) {
		uint32_t id = get_le32((const uint8_t *)piece->passed.p + 4 * i);
		const struct channel *passed = channel_find(e, id);
		int fd = passed ? passed->given : null;

		memcpy(CMSG_DATA(&control.head) + i * sizeof(fd), &fd, sizeof(fd));
	}
	if (nr_fds) {
		control.head.cmsg_len = CMSG_LEN(nr_fds * sizeof(int));
		control.head.cmsg_level = SOL_SOCKET;
		control.head.cmsg_type = SCM_RIGHTS;
		msg.msg_controllen = CMSG_SPACE(nr_fds * sizeof(int));
	}
	return sender_send(e, c->fd, &msg, piece->sender);
}

static ssize_t write_piece(struct relay_end *e, struct channel *c, const struct inbox_piece *piece)
{
	ssize_t n;
	int flags;

	if (is_socket(e, c))
		return send_piece(e, c, piece);
	if (c->spec.kind == CHANNEL_PROCESS) {
		if (piece->data.len)
			unix_pidfd_send_signal(c->fd, *(const uint8_t *)piece->data.p, NULL);
		return piece->data.len ? 1 : 0;
	}
	/* Input that follows the end of raw mode cannot be counted afterwards. */
	if (!e->is_home && c->spec.kind == CHANNEL_TERMINAL)
		e->job_end->look_at_terminal(e, c);
	flags = nonblocking_begin(c->fd);
	n = write(c->fd, piece->data.p, piece->data.len);
	if (n < 0)
		n = -errno;
	nonblocking_end(c->fd, flags);
	return n;
}

static void fail_write(struct relay_end *e, struct channel *c, int error)
{
	bool is_closed = error == -EPIPE || error == -ECONNRESET || error == -ECONNREFUSED ||
			 (error == -EIO && c->spec.kind == CHANNEL_TERMINAL);

	c->write_failed = true;
	c->was_reset |= error == -ECONNRESET;
	if (!is_closed)
		channel_cut(e, c, "cannot write to it: %s", strerror(-error));
	else if (c->spec.kind != CHANNEL_SOCKET || c->spec.type == SOCK_DGRAM)
		c->hung_up = c->read_ended = true;
	else if (!job_has_closed(c))
		relay_put(e, FRAME_STOP, c->id, NULL, 0);
}

static void deliver(struct relay_end *e, struct channel *c)
{
	struct inbox_piece piece;

	while ((c->can_write || c->write_failed) && !c->is_dead && inbox_next(&c->inbox, &piece)) {
		ssize_t n = c->write_failed ? piece.data.len : write_piece(e, c, &piece);

		if (n == -EAGAIN) {
			c->can_write = false;
		} else if (n < 0) {
			fail_write(e, c, (int)n);
		} else {
			channel_drop_passed(e, piece.passed);
			inbox_advance(&c->inbox, (size_t)n);
		}
	}
	if (c->inbox.next || c->is_shut_down || c->spec.kind != CHANNEL_SOCKET)
		return;
	if (c->got_eof)
		shutdown(c->fd, SHUT_WR);
	c->is_shut_down = c->got_eof;
}

/* Returns the bound of what the job has not read. */
static uint64_t settle(struct relay_end *e, struct channel *c)
{
	uint64_t unread = e->is_home ? 0 : channel_unread_bound(c);

	if (!e->is_home && c->spec.flags & CHANNEL_SHARED)
		credit_what_was_read(e, c);
	else if (e->is_paused || c->inbox.written >= c->credited + CHANNEL_WINDOW / 4)
		send_credit(e, c, c->inbox.written);
	inbox_trim(&c->inbox, unread);
	return unread;
}

/* ---- one round ---- */

/* Only now, because the job's last output may clear the screen. */
static void warn_of_lost_keys(const struct channel *c)
{
	const int flags = nonblocking_begin(c->fd);

	dprintf(c->fd, "\r\ncfs: warning: the last keys that you typed went to a job on another "
		       "node, which has not read them: type them again\r\n");
	nonblocking_end(c->fd, flags);
}

/* Until the job has read a connection's last data, a move may have to carry that data. */
static void finish(struct relay_end *e, struct channel *c, uint64_t unread)
{
	if (c->inbox.next || c->given >= 0)
		return;
	if (c->has_lost_keys)
		warn_of_lost_keys(c);
	if (!unread || e->is_home || !channel_is_connection(c)) {
		channel_close(e, c);
	} else if (!c->hung_up) {
		shutdown(c->fd, SHUT_RDWR);
		c->hung_up = true;
	}
}

static bool is_hung_up(const struct relay_end *e, const struct channel *c)
{
	if (!c->hung_up)
		return false;
	if (c->spec.kind == CHANNEL_SOCKET && c->spec.type == SOCK_DGRAM)
		return c->read_ended;
	return c->read_ended || !c->wants_input || !is_read(e, c) ||
	       (c->got_stop && c->spec.flags & CHANNEL_SHARED);
}

static bool serve_listener(struct relay_end *e, struct channel *c, bool may_read)
{
	/* Without its home end, a stand-in still serves the job's own processes. */
	if (!e->is_home) {
		c->is_dead = c->got_close && c->spec.flags & CHANNEL_REPLACED;
		if (c->spec.flags & CHANNEL_EARLY)
			bind_look(e, c);
		return false;
	}
	if (c->got_close) {
		if (!(c->spec.flags & CHANNEL_BOUND_AWAY))
			home_end_remove_file(c);
		c->is_dead = true;
		return false;
	}
	/* Further clients wait in the real queue, so a job that accepts none gets no more data. */
	if (!may_read || !c->can_read || c->nr_waiting >= LISTENER_WAITING_MAX ||
	    c->spec.flags & CHANNEL_EARLY)
		return false;
	home_end_accept(e, c);
	return c->can_read;
}

bool channel_serve(struct relay_end *e, struct channel *c, bool may_read)
{
	bool more = false, has_ended;
	uint64_t unread;

	if (c->is_dead)
		return false;
	if (c->spec.kind == CHANNEL_LISTENER)
		return serve_listener(e, c, may_read);
	if (c->fd < 0)
		e->job_end->connect(e, c);
	if (c->fd < 0)
		return false;
	deliver(e, c);
	if (may_read && c->can_read && may_read_more(e, c))
		more = forward(e, c);
	if (c->is_dead)
		return false;
	unread = settle(e, c);
	/* The pidfd of a client is readable when the client has ended. */
	has_ended = e->is_home && c->spec.kind == CHANNEL_PROCESS ?
			    poll(&(struct pollfd){ .fd = c->fd, .events = POLLIN }, 1, 0) > 0 :
			    is_hung_up(e, c);
	if (c->got_close)
		finish(e, c, unread);
	else if (has_ended && !(e->is_home && e->is_paused))
		channel_close(e, c);
	return more;
}
