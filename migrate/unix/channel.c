/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The life of a channel, and the frames that the other end sends for it. */
#include <errno.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <termios.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "migrate/unix/relay.h"

bool channel_is_connection(const struct channel *c)
{
	return c->spec.kind == CHANNEL_SOCKET && !(c->spec.flags & CHANNEL_SHARED);
}

static bool is_passed(const struct channel *c)
{
	return c->spec.kind != CHANNEL_LISTENER && !channel_is_connection(c);
}

struct channel *channel_new(struct relay_end *e, uint32_t id, struct channel_spec *spec)
{
	struct channel *c = calloc(1, sizeof(*c));

	if (!c) {
		free(TAKE_PTR(spec->path));
		return NULL;
	}
	c->id = id;
	c->spec = *spec;
	spec->path = NULL;
	c->fd = c->file = c->given = -1;
	c->wants_input = !e->is_home || spec->kind != CHANNEL_TERMINAL;
	c->inbox.messages = spec->kind == CHANNEL_SOCKET && spec->type != SOCK_STREAM;
	e->nr_passed += is_passed(c);
	HASH_ADD(hh, e->channels, id, sizeof(c->id), c);
	return c;
}

struct channel *channel_find(const struct relay_end *e, uint32_t id)
{
	struct channel *c;

	HASH_FIND(hh, e->channels, &id, sizeof(id), c);
	return c && !c->is_dead ? c : NULL;
}

void channel_attach(struct relay_end *e, struct channel *c, int fd)
{
	int r = relay_watch(e, fd, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, c);

	c->fd = fd;
	c->can_read = c->can_write = true;
	if (r && r != -EPERM) /* A regular file is always ready. */
		channel_cut(e, c, "%s", strerror(-r));
}

void channel_close(struct relay_end *e, struct channel *c)
{
	if (!c->is_dead && !c->got_close)
		relay_put(e, FRAME_CLOSE, c->id, NULL, 0);
	c->is_dead = true;
}

void channel_cut(struct relay_end *e, struct channel *c, const char *fmt, ...)
{
	const struct channel *listener = channel_find(e, c->spec.listener);
	const char *path = (listener ? listener : c)->spec.path;
	char why[512];
	va_list ap;

	va_start(ap, fmt);
	vformat_line(why, sizeof(why), fmt, ap);
	va_end(ap);
	log_warn("unix", "job %s loses a connection to %s: %s", e->job,
		 path ? ESCAPED_PATH(path) : "a Unix socket", why);
	channel_close(e, c);
}

void channel_drop_passed(struct relay_end *e, struct wire_blob passed)
{
	for (uint32_t i = 0; i + 4 <= passed.len; i += 4) {
		struct channel *c = channel_find(e, get_le32((const uint8_t *)passed.p + i));

		if (c && c->given >= 0)
			close(TAKE_FD(c->given));
	}
}

static void channel_free(struct relay_end *e, struct channel *c)
{
	struct inbox_piece piece;

	for (; inbox_next(&c->inbox, &piece); inbox_advance(&c->inbox, piece.data.len))
		channel_drop_passed(e, piece.passed);
	if (c->spec.kind == CHANNEL_LISTENER && !e->is_home)
		names_withdraw(e, c);
	/* Closing alone would not end the watch on a description that others hold too. */
	if (c->fd >= 0)
		epoll_ctl(e->epoll, EPOLL_CTL_DEL, c->fd, NULL);
	cleanup_close_p(&c->fd);
	cleanup_close_p(&c->file);
	cleanup_close_p(&c->given);
	e->nr_passed -= is_passed(c);
	HASH_DEL(e->channels, c);
	inbox_release(&c->inbox);
	free(c->spec.path);
	free(c);
}

void channels_free_dead(struct relay_end *e)
{
	struct channel *c, *next;

	HASH_ITER(hh, e->channels, c, next)
		if (c->is_dead)
			channel_free(e, c);
}

/* ---- frames ---- */

static void take_open(struct relay_end *e, struct link_frame *f)
{
	struct channel_spec spec;
	struct channel *c = spec_decode(&f->body, &spec) ? NULL : channel_new(e, f->channel, &spec);

	if (c)
		job_end_open(e, c);
	else
		relay_put(e, FRAME_CLOSE, f->channel, NULL, 0);
}

/* C is NULL if the channel is closed here. */
static void take_data(struct relay_end *e, struct channel *c, struct wire_reader *body)
{
	struct inbox_piece piece;

	if (wire_get_blob(body, &piece.passed) || piece.passed.len > 4 * CHANNEL_PASSED_MAX) {
		if (c)
			channel_cut(e, c, "the other end of the relay sent an invalid frame");
		return;
	}
	piece.data = (struct wire_blob){ body->p, (uint32_t)(body->end - body->p) };
	if (c && !inbox_put(&c->inbox, &piece)) {
		/* At once: a terminal must show its output before the client reads a later message.
		 */
		channel_serve(e, c, false);
		return;
	}
	channel_drop_passed(e, piece.passed);
	if (c)
		channel_cut(e, c, "out of memory");
}

static void take_credit(struct relay_end *e, struct channel *c, uint64_t offset)
{
	if (offset <= c->credit || offset > c->sent)
		return;
	if (e->is_home && c->spec.flags & CHANNEL_SHARED)
		channel_consume(c, offset - c->credit);
	c->credit = offset;
}

/* The job's terminal echoes, so the real one must not while it supplies the input. */
static void take_settings(struct channel *c, const struct wire_reader *body)
{
	uint8_t settings[JOB_TTY_SETTINGS];
	uint32_t local_modes;

	if (body->end - body->p != sizeof(settings))
		return;
	memcpy(settings, body->p, sizeof(settings));
	local_modes = get_le32(settings + 12);
	c->wants_input = !(local_modes & ICANON);
	if (c->wants_input)
		put_le32(settings + 12, local_modes & ~(uint32_t)ECHO);
	job_tty_set(c->fd, settings, sizeof(settings));
	c->can_read = true;
}

static void take_size(struct channel *c, uint32_t size)
{
	struct winsize window = { .ws_row = (uint16_t)(size >> 16), .ws_col = (uint16_t)size };

	c->spec.size = size;
	ioctl(c->fd, TIOCSWINSZ, &window);
}

static void take_stop(struct channel *c)
{
	c->got_stop = true;
	if (channel_is_connection(c) && c->fd >= 0)
		shutdown(c->fd, SHUT_RD);
}

void channel_take_frame(struct relay_end *e, struct link_frame *f)
{
	struct channel *c = channel_find(e, f->channel);
	uint64_t offset;
	uint32_t value;

	if (f->type == FRAME_OPEN && !c && !e->is_home)
		take_open(e, f);
	else if (f->type == FRAME_DATA)
		take_data(e, c, &f->body);
	else if (!c)
		return;
	else if (f->type == FRAME_CREDIT && !wire_get_u64(&f->body, &offset))
		take_credit(e, c, offset);
	else if (f->type == FRAME_EOF)
		c->got_eof = true;
	else if (f->type == FRAME_STOP)
		take_stop(c);
	else if (f->type == FRAME_CLOSE)
		c->got_close = true;
	else if (f->type == FRAME_RETIRE && c->spec.kind == CHANNEL_LISTENER)
		home_end_retire(e, c);
	else if (f->type == FRAME_RETURNED)
		c->is_dead = true;
	else if (f->type == FRAME_SETTINGS && c->spec.kind == CHANNEL_TERMINAL)
		take_settings(c, &f->body);
	else if (f->type == FRAME_SIZE && !wire_get_u32(&f->body, &value))
		take_size(c, value);
	else if (f->type == FRAME_MODE && !wire_get_u32(&f->body, &value))
		home_end_set_mode(c, value);
}
