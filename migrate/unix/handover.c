/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A job end while its job moves on. Before the job stops, the home end is paused, so that little is
 * under way. After the dump, this end reads all that the job has written, and saves its state with
 * all that the job has not read. It changes nothing from then on, so it can go on if the move
 * fails. An end that also serves a process outside the tree stays instead.
 */
#include <errno.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/cleanup.h"
#include "migrate/process/held.h"
#include "migrate/process/unix_diag.h"
#include "migrate/unix/privilege.h"
#include "migrate/unix/relay.h"

enum {
	PAUSE_MS = 1000, /* for the home end's answer */
	READ_MS = 50, /* after that, for the job to read what has come */
	SETTLE_MS = 200, /* at a return, for the clients to take what the job has written */
};

enum { END_STAYS = 1 };

void handover_pause(struct relay_end *e)
{
	e->move = e->request.move;
	e->request_deadline_ms = e->now_ms + PAUSE_MS;
	e->wants_pause = true;
	e->is_paused = false;
	e->pauses++;
	relay_put(e, FRAME_PAUSE, 0, NULL, 0);
}

void handover_resume(struct relay_end *e)
{
	if (e->request.op)
		relay_reply(e, -ECANCELED, NULL, 0);
	if (e->state == RELAY_FROZEN)
		link_restart(&e->link);
	if (e->wants_pause)
		relay_put(e, FRAME_RESUME, 0, NULL, 0);
	e->wants_pause = e->is_paused = false;
	e->state = RELAY_RUNNING;
}

static bool has_read_all(const struct relay_end *e)
{
	FOREACH_CHANNEL(e, c)
		if (channel_is_connection(c) && !c->is_dead &&
		    (c->fd < 0 || c->inbox.next || channel_unread_bound(c)))
			return false;
	return true;
}

static void step_pause(struct relay_end *e)
{
	if (e->is_paused && e->request_deadline_ms > e->now_ms + READ_MS)
		e->request_deadline_ms = e->now_ms + READ_MS;
	if (e->peer_is_gone || e->now_ms >= e->request_deadline_ms ||
	    (e->is_paused && has_read_all(e)))
		relay_reply(e, 0, NULL, 0);
}

/* ---- the image ---- */

/* The job's descriptor of C, or NULL. */
static struct relayed_fd *find_held(const struct relayed_fds *list, const struct channel *c)
{
	struct stat own = { 0 };

	if (!c->given_ino && (c->spec.kind != CHANNEL_SOCKET || fstat(c->fd, &own)))
		return NULL;
	for (size_t i = 0; i < list->nr; i++) {
		struct relayed_fd *f = &list->v[i];

		if (c->given_ino ? f->ino == c->given_ino && f->dev == c->given_dev :
				   f->kind == RELAYED_CONNECTION && f->peer == own.st_ino)
			return f;
	}
	return NULL;
}

/* Root's rights are needed. Returns the bytes that the job has not read, or -errno. */
static int inspect(const struct relayed_fd *f, struct image_fd *ret_held)
{
	_cleanup_close_ int fd = held_dup(&(struct held){ .pid = f->pid, .fd = f->fd });
	int unread = 0;

	if (fd < 0)
		return fd;
	*ret_held = (struct image_fd){ .dev = f->dev, .ino = f->ino };
	options_read(fd, &ret_held->options);
	/* A terminal counts its input only after it was polled. */
	poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 0);
	if (f->kind != RELAYED_LISTENER)
		ioctl(fd, FIONREAD, &unread);
	return unread;
}

static bool is_unaccepted(const struct channel *c)
{
	struct unix_sock sock;
	struct stat st;

	if (!c->spec.listener || c->fd < 0)
		return c->spec.listener;
	if (fstat(c->fd, &st) || unix_sock_read(st.st_ino, &sock) || sock.peer)
		return false;
	/* A closed peer has no number either, but it has left nothing unread. */
	return !sock.shut_down || channel_unread_bound(c);
}

static bool has_pipes(const struct relay_end *e)
{
	if (!e->nr_passed)
		return false;
	FOREACH_CHANNEL(e, c)
		if ((c->spec.kind == CHANNEL_PIPE || c->spec.kind == CHANNEL_FILE) && !c->is_dead)
			return true;
	return false;
}

static bool is_idle(const struct relay_end *e, const struct channel *c, uint64_t unread)
{
	if (!e->is_paused || link_unacked(&e->link) || c->sent != c->credit || c->got_close)
		return false;
	if (c->spec.kind == CHANNEL_LISTENER)
		return !(c->spec.flags & (CHANNEL_SIGNALS | CHANNEL_REPLACED));
	if (c->spec.kind == CHANNEL_SOCKET && c->spec.flags & CHANNEL_SHARED)
		return c->credited == c->inbox.written - unread;
	/* The target expects a pipe where the job has one, and a process needs the relay. */
	if (c->spec.kind != CHANNEL_SOCKET && c->spec.kind != CHANNEL_TERMINAL)
		return false;
	/* An answer over a real socket would overtake what the job has done to such a pipe. */
	if (channel_is_connection(c) && has_pipes(e))
		return false;
	return !unread && !c->inbox.next;
}

static int explain(struct relay_end *e, const struct relayed_fd *f, int error)
{
	const char *why = "has data waiting that cannot be counted";

	if (error == -EBUSY)
		why = "has descriptors waiting in its queue";
	if (!f)
		return relay_fail(e, error, "ext-unix-socket: a new connection %s: try again", why);
	return relay_fail(e, error, "ext-unix-socket fd %d of %d %s: try again", f->fd, f->pid,
			  why);
}

static int save_held(struct relay_end *e, struct channel *c, struct relayed_fd *f,
		     struct wire_writer *image)
{
	struct image_fd held;
	int unread = inspect(f, &held), r;

	if (unread < 0)
		return unread;
	f->is_taken = true;
	/* Nothing is delivered in that direction, or the count includes an echo or a lost input. */
	if (c->write_failed ||
	    (c->spec.kind != CHANNEL_SOCKET && (uint64_t)unread > inbox_kept(&c->inbox)))
		unread = 0;
	/* Of datagrams, the kernel counts only the first. */
	if (c->spec.kind == CHANNEL_SOCKET && c->spec.type == SOCK_DGRAM && channel_unread_bound(c))
		return explain(e, f, -EAGAIN);
	inbox_trim(&c->inbox, channel_unread_bound(c));
	held.is_idle = is_idle(e, c, (uint64_t)unread);
	r = image_add(c, &held, (uint64_t)unread, image);
	return r ? explain(e, f, r) : 0;
}

/* CRIU takes a socket that is shut down, with the data in it. */
static bool is_for_criu(const struct channel *c)
{
	return c->got_close && c->spec.kind == CHANNEL_SOCKET && !c->inbox.next;
}

/* A daemon that the job has started holds it, or the home end of a part that has left. */
static bool is_held_outside(const struct relayed_fds *list, const struct channel *c)
{
	return !find_held(list, c) && c->given < 0 && c->spec.kind != CHANNEL_PROCESS &&
	       !is_unaccepted(c) && !is_for_criu(c);
}

static int save_channel(struct relay_end *e, struct channel *c, const struct relayed_fds *list,
			struct wire_writer *image)
{
	static const struct image_fd none;
	struct relayed_fd *f = find_held(list, c);
	int r;

	if (f)
		return save_held(e, c, f, image);
	if (c->given >= 0)
		return explain(e, NULL, -EBUSY);
	if (c->spec.kind == CHANNEL_PROCESS)
		return image_add(c, &none, 0, image);
	if (is_unaccepted(c)) {
		r = image_add(c, &none, inbox_kept(&c->inbox), image);
		return r ? explain(e, NULL, r) : 0;
	}
	return is_for_criu(c) ? 0 : explain(e, NULL, -EAGAIN);
}

/* The connections of the job's own processes that wait in a listener's queue would be lost. */
static int check_queue(struct relay_end *e, const struct channel *listener)
{
	struct unix_sock sock;
	uint32_t ours = 0;

	if (unix_sock_read(listener->given_ino, &sock) || !sock.waiting)
		return 0;
	FOREACH_CHANNEL(e, c)
		ours += c->spec.listener == listener->id && !c->is_dead && c->fd >= 0 &&
			is_unaccepted(c);
	if (sock.waiting <= ours)
		return 0;
	return relay_fail(
		e, -EAGAIN,
		"ext-unix-socket %s: a client on this node waits to be accepted: try again",
		listener->spec.path ? listener->spec.path : "with an abstract name");
}

/* Returns 0, END_STAYS or -errno. A passed descriptor may only be waiting in a queue of the tree.
 */
static int save_channels(struct relay_end *e, const struct relayed_fds *list,
			 struct wire_writer *image)
{
	bool lacks_passed = false;
	int r = 0;

	FOREACH_CHANNEL(e, c) {
		if (c->is_dead)
			continue;
		if (is_held_outside(list, c)) {
			if (c->spec.kind == CHANNEL_LISTENER || channel_is_connection(c))
				return END_STAYS;
			lacks_passed = true;
			continue;
		}
		if (!r && c->spec.kind == CHANNEL_LISTENER)
			r = check_queue(e, c);
		if (!r)
			r = save_channel(e, c, list, image);
	}
	return !r && lacks_passed ? END_STAYS : r;
}

/* An end that stays marks nothing in the list, so a new home end takes the tree's stand-ins. */
static int save(struct relay_end *e)
{
	struct relayed_fds list = { 0 };
	struct wire_writer image = { 0 };
	int r = request_list_read(e, &list);

	image_begin(e, &e->link, &image);
	privilege_raise();
	if (!r)
		r = save_channels(e, &list, &image);
	FOREACH_CHANNEL(e, c)
		c->is_passed_on = r == END_STAYS && find_held(&list, c);
	if (!r)
		r = image_write(e, e->peer_node, &image);
	privilege_drop(e);
	if (!r)
		r = request_list_write(e, &list);
	wire_writer_release(&image);
	free(list.v);
	return r;
}

/* ---- the freeze ---- */

static void drain_all(struct relay_end *e)
{
	job_end_look(e);
	FOREACH_CHANNEL(e, c) {
		channel_drain(e, c);
		/* An event for its end may not have come yet. */
		if (c->fd >= 0 && poll(&(struct pollfd){ .fd = c->fd }, 1, 0) > 0)
			c->hung_up = true;
		channel_serve(e, c, false);
	}
}

void handover_freeze(struct relay_end *e)
{
	e->move = e->request.move;
	e->request_deadline_ms = e->now_ms + (e->request.node == e->peer_node ? SETTLE_MS : 0);
	drain_all(e);
}

static bool is_settled(const struct relay_end *e)
{
	FOREACH_CHANNEL(e, c)
		if (c->sent != c->credit && !c->is_dead && !c->got_close)
			return false;
	return !link_unacked(&e->link);
}

static void step_freeze(struct relay_end *e)
{
	int r;

	if (e->now_ms < e->request_deadline_ms && e->is_paused && !is_settled(e))
		return;
	drain_all(e);
	r = save(e);
	if (relay_reply(e, r == END_STAYS ? 0 : r, NULL, 0) || r)
		handover_resume(e);
	else
		e->state = RELAY_FROZEN;
}

void handover_step(struct relay_end *e)
{
	e->look_soon = true;
	if (e->request.op == RELAY_PAUSE)
		step_pause(e);
	else
		step_freeze(e);
}
