/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_relay.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/proc.h"

void relay_init(struct relay *r)
{
	memset(r, 0, sizeof(*r));
	r->in.fd = r->typed.fd = r->out.fd = r->err.fd = -1;
}

static void close_end(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

void relay_release(struct relay *r)
{
	close_end(&r->in.fd);
	close_end(&r->typed.fd);
	close_end(&r->out.fd);
	close_end(&r->err.fd);
	free(r->out.buf);
	free(r->err.buf);
	relay_init(r);
}

/* Ours is non-blocking, the job's is as a shell would have made it: the two ends have flags of their own. */
static int open_pipe(int ours, int fds[2], uint64_t *ret_ino)
{
	struct stat st;

	if (pipe2(fds, O_CLOEXEC) < 0)
		return -errno;
	if (fcntl(fds[ours], F_SETFL, O_NONBLOCK) < 0 || fstat(fds[0], &st) < 0) {
		int r = -errno;

		close(fds[0]);
		close(fds[1]);
		return r;
	}
	*ret_ino = st.st_ino;
	return 0;
}

int relay_in_open(struct relay_in *in, int *ret_fd)
{
	int fds[2], r = open_pipe(1, fds, &in->ino);

	if (r)
		return r;
	in->fd = fds[1];
	*ret_fd = fds[0];
	return 0;
}

int relay_out_open(struct relay_out *out, int *ret_fd)
{
	int fds[2], r;

	out->buf = malloc(RELAY_BUFFER);
	if (!out->buf)
		return -ENOMEM;
	r = open_pipe(0, fds, &out->ino);
	if (r)
		return r;
	out->fd = fds[0];
	*ret_fd = fds[1];
	return 0;
}

int relay_in_tty(struct relay_in *in, struct job_tty *tty)
{
	in->tty = tty;
	in->fd = fcntl(tty->master, F_DUPFD_CLOEXEC, 3);
	return in->fd < 0 ? -errno : 0;
}

int relay_out_tty(struct relay_out *out, struct job_tty *tty)
{
	out->buf = malloc(RELAY_BUFFER);
	out->tty = tty;
	out->fd = out->buf ? fcntl(tty->master, F_DUPFD_CLOEXEC, 3) : -1;
	return out->fd < 0 ? -ENOMEM : 0;
}

static void pull_into(struct relay_out *out, size_t room)
{
	while (out->fd >= 0 && room > 0) {
		uint8_t *to = out->buf + out->len;
		ssize_t n = out->tty ? job_tty_read(out->tty, to, room) : read(out->fd, to, room);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 && errno == EAGAIN)
			return;
		if (n <= 0) {
			close_end(&out->fd);
			return;
		}
		out->len += (size_t)n;
		room -= (size_t)n;
	}
}

void relay_out_pull(struct relay_out *out)
{
	if (out->len < RELAY_BUFFER)
		pull_into(out, RELAY_BUFFER - out->len);
}

void relay_out_discard(struct relay_out *out)
{
	uint8_t buf[JOB_STREAM_CHUNK];

	if (out->fd >= 0 && read(out->fd, buf, sizeof(buf)) == 0)
		close_end(&out->fd);
}

int relay_out_drain(struct relay_out *out)
{
	size_t before;

	if (out->fd < 0)
		return 0;
	do {
		if (ARRAY_RESERVE(out->buf, out->len + RELAY_BUFFER))
			return -ENOMEM;
		before = out->len;
		pull_into(out, RELAY_BUFFER);
	} while (out->len == before + RELAY_BUFFER);
	return 0;
}

int relay_out_append(struct relay_out *out, const void *bytes, size_t len)
{
	if (ARRAY_RESERVE(out->buf, out->len + len + RELAY_BUFFER))
		return -ENOMEM;
	memcpy(out->buf + out->len, bytes, len);
	out->len += len;
	return 0;
}

void relay_print(struct relay_out *out, const char *fmt, ...)
{
	char text[512];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	relay_out_drain(out);
	if (out->buf)
		relay_out_append(out, text, strlen(text));
}

bool relay_out_ended(const struct relay_out *out)
{
	return out->fd < 0;
}

int relay_out_ack(struct relay_out *out, uint64_t off)
{
	if ((out->ino == 0 && !out->tty) || off == JOB_CONTINUE)
		return 0;
	if (off == JOB_UNREAD) {
		close_end(&out->fd);
		off = relay_out_end(out);
	}
	if (off < out->start || off > relay_out_end(out))
		return -EINVAL;
	memmove(out->buf, out->buf + (off - out->start), (size_t)(relay_out_end(out) - off));
	out->len = (size_t)(relay_out_end(out) - off);
	out->start = off;
	return 0;
}

static void hang_up(struct relay_in *in)
{
	close_end(&in->fd);
	in->len = in->pos = 0;
	in->eof_wanted = false;
	in->ended = true;
}

static void drop_tty_out(struct relay_out *out)
{
	if (!out->tty)
		return;
	relay_out_ack(out, JOB_UNREAD);
	out->tty = NULL;
}

static void drop_tty_in(struct relay_in *in)
{
	if (!in->tty)
		return;
	hang_up(in);
	in->broken = true;
	in->tty = NULL;
}

void relay_drop_tty(struct relay *r)
{
	drop_tty_out(&r->out);
	drop_tty_out(&r->err);
	drop_tty_in(&r->in);
	drop_tty_in(&r->typed);
}

void relay_hang_up(struct relay *r)
{
	relay_drop_tty(r);
	relay_out_ack(&r->out, JOB_UNREAD);
	relay_out_ack(&r->err, JOB_UNREAD);
	hang_up(&r->in);
	hang_up(&r->typed);
}

void relay_hang_up_input(struct relay *r)
{
	hang_up(&r->in);
}

void relay_in_finish(struct relay_in *in)
{
	in->eof_wanted = !in->ended;
	relay_in_push(in);
}

int relay_in_put(struct relay_in *in, uint64_t off, const void *buf, size_t len, bool eof)
{
	if (in->pos < in->len || in->eof_wanted)
		return -EAGAIN;
	if (off != in->off || len > sizeof(in->buf))
		return -EINVAL;
	memcpy(in->buf, buf, len);
	in->pos = 0;
	in->len = len;
	in->eof_wanted = eof;
	return 0;
}

bool relay_in_push(struct relay_in *in)
{
	while (in->fd >= 0 && in->pos < in->len) {
		ssize_t n = write(in->fd, in->buf + in->pos, in->len - in->pos);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 && errno == EAGAIN)
			return false;
		if (n < 0) {
			in->broken = true;
			close_end(&in->fd);
			break;
		}
		in->pos += (size_t)n;
		in->off += (size_t)n;
	}
	in->len = in->pos = 0;
	if (in->eof_wanted) {
		in->eof_wanted = false;
		in->ended = true;
		close_end(&in->fd);
	}
	return true;
}

int relay_in_continue(struct relay_in *in, uint64_t end, const void *unread, size_t len, bool has_ended)
{
	int r;

	in->off = end - len;
	r = relay_in_put(in, in->off, unread, len, has_ended);
	relay_in_push(in);
	return r;
}

/* Opens the pipe INO as PID has it; -1 when it has not. */
static int open_from_process(pid_t pid, uint64_t ino)
{
	_cleanup_dir_ DIR *d = opendir(PROC_PATH("%d/fd", pid));
	char want[64], link[64];
	int fd;

	snprintf(want, sizeof(want), "pipe:[%" PRIu64 "]", ino);
	DIR_FOREACH(d, e) {
		ssize_t n = readlinkat(dirfd(d), e->d_name, link, sizeof(link));

		if (n > 0 && text_is(text_of(link, (size_t)n), want) && (fd = openat(dirfd(d), e->d_name, O_RDONLY | O_NONBLOCK | O_CLOEXEC)) >= 0)
			return fd;
	}
	return -1;
}

/* Our own end is closed once the input has ended; then the pipe is only known to those who still read it. */
static int open_reader(const struct relay_in *in)
{
	_cleanup_dir_ DIR *proc = NULL;
	int fd;

	if (in->fd >= 0)
		return open_from_process(getpid(), in->ino);
	proc = opendir("/proc");
	DIR_FOREACH_NUMBER(proc, pid)
		if ((fd = open_from_process(pid, in->ino)) >= 0)
			return fd;
	return -1;
}

int relay_in_unread(const struct relay_in *in, void *buf, size_t size)
{
	_cleanup_close_ int from = -1, to = -1, rd = -1;
	int fds[2];
	ssize_t n;

	if (in->tty && !in->broken)
		return (int)job_tty_unread(in->tty, buf, size);
	if (in->ino == 0 || in->broken)
		return 0;
	from = open_reader(in);
	if (from < 0)
		return 0;
	if (pipe2(fds, O_CLOEXEC | O_NONBLOCK) < 0)
		return -errno;
	rd = fds[0];
	to = fds[1];
	n = tee(from, to, size, SPLICE_F_NONBLOCK);
	if (n < 0)
		return errno == EAGAIN ? 0 : -errno;
	n = n ? read(rd, buf, (size_t)n) : 0;
	return n < 0 ? -errno : (int)n;
}
