/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The life of a channel. */
#include <errno.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "migrate/unix/names.h"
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

uint32_t channel_next_of_job(struct relay_end *e)
{
	do
		e->last_id = (e->last_id + 1) | CHANNEL_OF_JOB;
	while (channel_find(e, e->last_id));
	return e->last_id;
}

void channel_attach(struct relay_end *e, struct channel *c, int fd)
{
	int r = relay_watch(e, fd, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, c);

	c->fd = fd;
	c->can_read = c->can_write = true;
	if (r && r != -EPERM) /* A regular file is always ready. */
		channel_cut(e, c, "%s", strerror(-r));
}

void channel_stop_waiting(struct relay_end *e, struct channel *c)
{
	if (!e->is_home && c->spec.flags & CHANNEL_WAITING)
		relay_put(e, FRAME_TAKEN, c->spec.listener, NULL, 0);
	c->spec.flags &= ~(uint32_t)CHANNEL_WAITING;
}

void channel_close(struct relay_end *e, struct channel *c)
{
	channel_stop_waiting(e, c);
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
	if (is_passed(c))
		log_warn("unix", "job %s loses a standard stream or a passed descriptor: %s",
			 e->job, why);
	else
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
	free(c->peeked);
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
