/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Input that processes at home may read too: passed pipes, files and sockets, and standard streams.
 * The home end sends a copy, and takes out only what the job has read. It peeks again when all of
 * that copy is read.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "common/cleanup.h"
#include "migrate/unix/relay.h"

/* Copies or moves SIZE bytes at most. It needs no O_NONBLOCK, which other readers would notice. */
static ssize_t read_pipe(int fd, uint8_t *buf, size_t size, bool peeks)
{
	static int copy[2] = { -1, -1 };
	ssize_t n;

	if (copy[0] < 0 && pipe2(copy, O_CLOEXEC | O_NONBLOCK))
		return -errno;
	n = peeks ? tee(fd, copy[1], size, SPLICE_F_NONBLOCK) :
		    splice(fd, NULL, copy[1], NULL, size, SPLICE_F_NONBLOCK);
	for (ssize_t at = 0, got; at < n; at += got) {
		got = read(copy[0], buf + at, (size_t)(n - at));
		if (got <= 0)
			return -EIO;
	}
	return n < 0 ? -errno : n;
}

/* -EBADMSG: descriptors come with the data. */
static ssize_t read_socket(int fd, void *buf, size_t size, bool peeks)
{
	struct msghdr msg = { .msg_iov = &(struct iovec){ buf, size }, .msg_iovlen = 1 };
	ssize_t n = recvmsg(fd, &msg, MSG_DONTWAIT | (peeks ? MSG_PEEK : 0));

	/* The data that the peer sent before it closed comes after this error. */
	if (n < 0 && errno == ECONNRESET)
		n = recvmsg(fd, &msg, MSG_DONTWAIT | (peeks ? MSG_PEEK : 0));
	if (n < 0)
		return -errno;
	return n && msg.msg_flags & MSG_CTRUNC ? -EBADMSG : n;
}

static ssize_t read_stream(const struct channel *c, uint8_t *buf, size_t size, bool peeks)
{
	return c->spec.kind == CHANNEL_PIPE ? read_pipe(c->fd, buf, size, peeks) :
					      read_socket(c->fd, buf, size, peeks);
}

ssize_t shared_peek(struct channel *c, uint8_t *buf)
{
	ssize_t n;

	if (c->spec.kind == CHANNEL_FILE) {
		c->peeked_at = (uint64_t)lseek(c->fd, 0, SEEK_CUR);
		n = pread(c->fd, buf, CHANNEL_CHUNK, (off_t)c->peeked_at);
		return n < 0 ? -errno : n;
	}
	n = read_stream(c, buf, CHANNEL_CHUNK, true);
	if (n <= 0)
		return n;
	free(c->peeked);
	c->peeked = malloc((size_t)n);
	if (!c->peeked)
		return -ENOMEM;
	memcpy(c->peeked, buf, (size_t)n);
	c->peeked_at = 0;
	return n;
}

static bool consume(const struct channel *c, size_t len)
{
	static uint8_t buf[CHANNEL_CHUNK];

	if (c->spec.kind == CHANNEL_FILE)
		return lseek(c->fd, 0, SEEK_CUR) == (off_t)c->peeked_at &&
		       lseek(c->fd, (off_t)len, SEEK_CUR) >= 0;
	return read_stream(c, buf, len, true) == (ssize_t)len &&
	       !memcmp(buf, c->peeked + c->peeked_at, len) &&
	       read_stream(c, buf, len, false) == (ssize_t)len;
}

void shared_consume(struct relay_end *e, struct channel *c, size_t len)
{
	if (!consume(c, len))
		channel_cut(e, c, "a process on this node has read the same %zu bytes of its input",
			    len);
	c->peeked_at += len;
}
