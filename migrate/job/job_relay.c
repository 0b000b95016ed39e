/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_relay.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/proc.h"
#include "migrate/job/stream_cut.h"

void relay_init(struct relay *r)
{
	memset(r, 0, sizeof(*r));
	r->in.fd = r->typed.fd = r->out.fd = r->err.fd = -1;
	r->out.sluice[0] = r->out.sluice[1] = r->err.sluice[0] = r->err.sluice[1] = -1;
}

static void close_end(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

static void release_out(struct relay_out *out)
{
	close_end(&out->fd);
	close_end(&out->sluice[0]);
	close_end(&out->sluice[1]);
	free(out->buf);
	free(out->pieces);
}

void relay_release(struct relay *r)
{
	close_end(&r->in.fd);
	close_end(&r->typed.fd);
	release_out(&r->out);
	release_out(&r->err);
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
	if (pipe2(out->sluice, O_CLOEXEC) < 0 || fcntl(out->sluice[0], F_SETPIPE_SZ, PIPE_BUF) < 0)
		return -errno;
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

/* Makes room for LEN more bytes. Any two of their pieces in a row have more than PIPE_BUF bytes. */
static int reserve(struct relay_out *out, size_t len)
{
	return ARRAY_RESERVE(out->buf, out->len + len) ?:
		       ARRAY_RESERVE(out->pieces, out->nr_pieces + 2 * len / PIPE_BUF + 2);
}

/* LEN bytes have come behind the others. A buffer is larger than PIPE_BUF where pages are. */
static void add_pieces(struct relay_out *out, size_t len, bool is_of_tty)
{
	while (len) {
		const size_t n = stream_cut(out->buf + out->len, len, PIPE_BUF);
		struct relay_piece *last = out->nr_pieces ? &out->pieces[out->nr_pieces - 1] : NULL;

		if (last && last->len + n <= PIPE_BUF && last->is_of_tty == is_of_tty)
			last->len += (uint16_t)n;
		else
			out->pieces[out->nr_pieces++] = (struct relay_piece){ (uint16_t)n, is_of_tty };
		out->len += n;
		len -= n;
	}
}

static void drop_pieces(struct relay_out *out, size_t len)
{
	size_t nr = 0;

	while (nr < out->nr_pieces && out->pieces[nr].len <= len)
		len -= out->pieces[nr++].len;
	out->nr_pieces -= nr;
	if (!out->nr_pieces)
		return;
	memmove(out->pieces, out->pieces + nr, out->nr_pieces * sizeof(*out->pieces));
	out->pieces[0].len -= (uint16_t)len;
}

static ssize_t read_buffer(const struct relay_out *out, void *to)
{
	ssize_t n;

	if (out->tty)
		return job_tty_read(out->tty, to, JOB_STREAM_CHUNK);
	n = splice(out->fd, NULL, out->sluice[1], NULL, JOB_STREAM_CHUNK, SPLICE_F_NONBLOCK);
	return n > 0 ? read(out->sluice[0], to, (size_t)n) : n;
}

static int pull_up_to(struct relay_out *out, size_t len)
{
	while (out->fd >= 0 && out->len < len) {
		ssize_t n;

		if (reserve(out, JOB_STREAM_CHUNK))
			return -ENOMEM;
		n = read_buffer(out, out->buf + out->len);
		if (n > 0)
			add_pieces(out, (size_t)n, false);
		else if (n < 0 && errno == EAGAIN)
			break;
		else if (!n || errno != EINTR)
			close_end(&out->fd);
	}
	return 0;
}

void relay_out_pull(struct relay_out *out)
{
	pull_up_to(out, RELAY_BUFFER);
}

void relay_out_pull_tty(struct relay_out *out, struct job_tty *tty, size_t max)
{
	ssize_t n;

	while (out->len < max && !reserve(out, PIPE_BUF) &&
	       (n = job_tty_read(tty, out->buf + out->len, PIPE_BUF)) > 0)
		add_pieces(out, (size_t)n, true);
}

void relay_out_discard(struct relay_out *out)
{
	uint8_t buf[JOB_STREAM_CHUNK];

	if (out->fd >= 0 && read(out->fd, buf, sizeof(buf)) == 0)
		close_end(&out->fd);
}

int relay_out_drain(struct relay_out *out)
{
	return pull_up_to(out, SIZE_MAX);
}

int relay_out_append(struct relay_out *out, const void *bytes, size_t len)
{
	if (reserve(out, len))
		return -ENOMEM;
	memcpy(out->buf + out->len, bytes, len);
	add_pieces(out, len, false);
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

uint32_t relay_out_part(const struct relay_out *out, uint64_t end, uint64_t *ret_cuts)
{
	const size_t most = end <= out->start ? 0 : MIN(out->len, end - out->start);
	size_t len = 0, last = 0;
	unsigned nr = 0;

	*ret_cuts = 0;
	if (out->tty)
		return (uint32_t)stream_cut(out->buf, most, JOB_STREAM_CHUNK);
	for (size_t i = 0; len < most && out->pieces[i].is_of_tty == out->pieces[0].is_of_tty; i++) {
		const size_t n = MIN(out->pieces[i].len, most - len);
		const bool needs_cut = len && (n < PIPE_BUF || last < PIPE_BUF);

		if (len + n > JOB_STREAM_CHUNK || (needs_cut && nr == STREAM_CUTS_MAX - 1))
			break;
		if (needs_cut)
			*ret_cuts = stream_cuts_add(*ret_cuts, nr++, len);
		len += n;
		last = n;
	}
	if (len)
		*ret_cuts = stream_cuts_add(*ret_cuts, nr, len);
	return (uint32_t)len;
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
	drop_pieces(out, (size_t)(off - out->start));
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
