/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/stdio.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "migrate/job/stream_cut.h"

#define BLOCK_MAX_US 100000

static void on_alarm(int signo)
{
	(void)signo;
}

/* Interrupts system calls every US microseconds; 0 ends that. */
static void interrupt_every(int us)
{
	if (us)
		sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm }, NULL);
	setitimer(ITIMER_REAL, &(struct itimerval){ { 0, us }, { 0, us } }, NULL);
}

ssize_t stdio_read(int fd, void *buf, size_t size)
{
	ssize_t n;

	interrupt_every(lseek(fd, 0, SEEK_CUR) < 0 ? BLOCK_MAX_US : 0);
	n = read(fd, buf, size);
	interrupt_every(0);
	return n;
}

int stdio_poll_init(uv_loop_t *loop, uv_poll_t *poll, int fd, uint32_t events)
{
	int ep = epoll_create1(EPOLL_CLOEXEC), r;

	if (ep < 0)
		return -errno;
	r = epoll_ctl(ep, EPOLL_CTL_ADD, fd, &(struct epoll_event){ .events = events }) ? -errno : 0;
	if (!r)
		r = uv_poll_init(loop, poll, ep);
	if (r)
		close(ep);
	return r;
}

void stdio_output_init(struct stdio_output *o, uv_loop_t *loop, int fd, void (*done)(void *ctx), void *ctx)
{
	struct stat st;

	*o = (struct stdio_output){ .fd = fd, .loop = loop, .done = done, .ctx = ctx };
	o->is_file = fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
}

bool stdio_output_is_busy(const struct stdio_output *o)
{
	return o->pos < o->len;
}

/* The job's pipe will be closed, wherever it is: so its next write ends it by SIGPIPE, or fails, as if it wrote here itself. */
static void give_up(struct stdio_output *o, int err)
{
	bool is_closed = err == EPIPE || (err == EIO && !o->is_file); /* EIO: a hung-up terminal */

	o->error = is_closed ? 0 : err;
	o->off = JOB_UNREAD;
	o->pos = o->len = 0;
}

static size_t next_write(const struct stdio_output *o)
{
	const size_t left = o->len - o->pos, cut = stream_cuts_next(o->cuts, o->pos);

	if (o->is_file)
		return left;
	return cut ? MIN(cut - o->pos, left) : stream_cut(o->buf + o->pos, left, PIPE_BUF);
}

/* False: the stream is not ready. A ready one still blocks if another writer takes the room first. */
static bool push(struct stdio_output *o)
{
	while (stdio_output_is_busy(o)) {
		struct pollfd p = { .fd = o->fd, .events = POLLOUT };
		ssize_t n;

		if (poll(&p, 1, 0) <= 0)
			return false;
		interrupt_every(o->is_file ? 0 : BLOCK_MAX_US);
		n = write(o->fd, o->buf + o->pos, next_write(o));
		interrupt_every(0);
		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			return false;
		if (n < 0)
			give_up(o, errno);
		if (n > 0) {
			o->pos += (size_t)n;
			o->off += (size_t)n;
		}
	}
	return true;
}

static void ready(uv_poll_t *p, int status, int events)
{
	struct stdio_output *o = p->data;

	(void)status;
	(void)events;
	if (!push(o))
		return;
	uv_poll_stop(p);
	o->done(o->ctx);
}

void stdio_output_forget(struct stdio_output *o)
{
	if (o->polled)
		uv_poll_stop(&o->poll);
	if (stdio_output_is_busy(o))
		give_up(o, EPIPE);
	o->fd = -1;
}

void stdio_output_put(struct stdio_output *o, uint64_t off, const struct wire_blob *part, uint64_t cuts)
{
	int r = 0;

	if (o->off == JOB_CONTINUE)
		o->off = off;
	if (o->fd < 0 && part->len && o->off != JOB_UNREAD)
		give_up(o, EPIPE);
	if (o->fd < 0 || off != o->off || part->len > sizeof(o->buf))
		return;
	memcpy(o->buf, part->p, part->len);
	o->pos = 0;
	o->len = part->len;
	o->cuts = cuts;
	if (push(o))
		return;
	if (!o->polled)
		r = stdio_poll_init(o->loop, &o->poll, o->fd, EPOLLOUT);
	if (r) {
		give_up(o, -r);
		return;
	}
	o->polled = true;
	o->poll.data = o;
	uv_poll_start(&o->poll, UV_READABLE, ready);
}
