/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The loop of a relay's end, and its connection to cfs-migrated. A packet for the other end is le32
 * generation of the job end, le64 offset, le64 acknowledgement, u8 resend, and the data.
 */
#include "migrate/unix/bind.h"
#include "migrate/unix/privilege.h"
#include "migrate/unix/proxy.h"
#include "migrate/unix/relay.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/unix.h"

enum {
	PACKET_HEAD = 21,
	SOON_MS = 5,
	LOOK_PASSED_MS = 100,
	LOOK_MS = 500,
	ORPHAN_MS = 600000, /* after its job has ended, an end waits so long for a silent peer */
};

/* The tags of epoll for all that is no channel. */
static char listener_tag, control_tag;

struct control_packet {
	struct relay_control head;
	uint8_t data[RELAY_DATA_MAX];
};

/* ---- to cfs-migrated ---- */

static bool can_send(const struct relay_end *e)
{
	return e->state == RELAY_RUNNING && e->control >= 0 && !e->control_is_full &&
	       !e->peer_is_gone;
}

static void send_packets(struct relay_end *e)
{
	struct link_packet p;

	while (can_send(e) && link_next(&e->link, e->now_ms, &p)) {
		struct relay_control control = { .op = RELAY_PACKET, .node = e->peer_node };
		uint8_t head[PACKET_HEAD];
		struct iovec iov[] = { { &control, sizeof(control) },
				       { head, sizeof(head) },
				       { (void *)(uintptr_t)p.data.p, p.data.len } };

		put_le32(head, e->generation);
		put_le64(head + 4, p.offset);
		put_le64(head + 12, p.ack);
		head[20] = p.resend;
		e->control_is_full = relay_send_control(e, iov, ARRAY_LEN(iov)) != 0;
		if (!e->control_is_full)
			link_sent(&e->link, e->now_ms, &p);
	}
}

/* ---- from cfs-migrated ---- */

/* IS_ABSENT: the other end does not exist any more, so a new home end can take its place. */
static void lose_peer(struct relay_end *e, bool is_absent)
{
	bool has_open = false;

	e->awaits_home = is_absent && !e->is_home;
	if (e->awaits_home) {
		link_release(&e->link);
		e->link = (struct link){ 0 };
		e->pauses = 0;
		e->is_probing = false;
	}
	FOREACH_CHANNEL(e, c) {
		c->spec.real_ino = 0;
		if (e->awaits_home && reopen_is_for(c))
			continue;
		has_open |= !c->got_close && !c->is_dead;
		c->got_close = true;
	}
	if (has_open && !e->job_ended_ms)
		log_warn("unix", "the Unix sockets of job %s are closed: the relay on %s is gone",
			 e->job, e->is_home ? "the job's node" : "the node that they came from");
	e->peer_is_gone = true;
	e->is_paused = false;
}

/* The job cannot have the real sockets any more, so their options are this end's. */
static void resume_home(struct relay_end *e)
{
	e->is_paused = false;
	FOREACH_CHANNEL(e, c)
		if (!c->is_dead)
			senders_ask(e, c, c->fd);
}

static void take_frames(struct relay_end *e)
{
	struct link_frame f;

	while (link_take(&e->link, &f)) {
		if (f.type == FRAME_PAUSE) {
			e->is_paused = true;
			bind_follow_files(e);
			relay_put(e, FRAME_PAUSED, 0, NULL, 0);
		} else if (f.type == FRAME_PAUSED) {
			e->is_paused = e->pauses && --e->pauses == 0 && e->wants_pause;
		} else if (f.type == FRAME_RESUME) {
			resume_home(e);
		} else if (!proxy_take_frame(e, &f) && !bind_take_frame(e, &f)) {
			channel_take_frame(e, &f);
		}
	}
}

static void take_packet(struct relay_end *e, const struct control_packet *in, size_t len)
{
	uint32_t generation = get_le32(in->data);
	struct link_packet p = {
		.offset = get_le64(in->data + 4),
		.ack = get_le64(in->data + 12),
		.resend = in->data[20],
		.data = { in->data + PACKET_HEAD, (uint32_t)(len - PACKET_HEAD) },
	};

	if (len >= PACKET_HEAD && e->awaits_home && e->state == RELAY_RUNNING)
		e->awaits_home = e->peer_is_gone = false;
	if (len < PACKET_HEAD || e->peer_is_gone || (e->is_home && generation < e->generation))
		return;
	/* A job end speaks only after the commit. */
	if (e->is_home && generation > e->generation) {
		e->state = RELAY_RUNNING;
		e->generation = generation;
		link_restart(&e->link);
	}
	if (e->state != RELAY_RUNNING)
		return;
	e->peer_node = in->head.node;
	e->heard_ms = e->now_ms;
	if (link_receive(&e->link, e->now_ms, &p))
		lose_peer(e, false);
	else
		take_frames(e);
	if (e->is_paused) /* A move waits for the acknowledgement. */
		e->link.ack_at_ms = e->now_ms;
}

/* HEAD->arg is the node that was tried. */
static void take_absent(struct relay_end *e, const struct relay_control *head)
{
	/* Only a node that cannot start a home end answers RELAY_REOPEN so. */
	if (e->request.op == RELAY_PROXY && e->awaits_home && !e->heard_ms)
		relay_reply(e, -ENOSYS, NULL, 0);
	if (e->state != RELAY_RUNNING || e->peer_is_gone || head->arg != e->peer_node)
		return;
	if (head->node)
		e->peer_node = head->node;
	else
		lose_peer(e, true);
}

static void take_verdict(struct relay_end *e, const struct relay_control *head)
{
	bool commit = head->op == RELAY_COMMIT;

	if (head->move != e->move)
		return;
	if (e->state == RELAY_WAITING && commit) {
		e->state = RELAY_RUNNING;
		if (!e->is_home)
			job_end_begin(e);
	} else if (e->state == RELAY_WAITING || (e->state == RELAY_FROZEN && commit)) {
		e->state = RELAY_OVER;
	} else if (!commit && !e->is_home) {
		FOREACH_CHANNEL(e, c)
			c->is_passed_on = false;
		handover_resume(e);
	}
}

static void start(struct relay_end *e)
{
	struct wire_writer reply = { 0 };
	int r;

	e->node = e->request.node;
	r = e->is_home ? home_end_start(e) : job_end_start(e, &reply);
	if (!r)
		r = reply.err;
	e->state = relay_reply(e, r, reply.buf, reply.len) || r ? RELAY_OVER : RELAY_WAITING;
	wire_writer_release(&reply);
}

static void start_for_proxies(struct relay_end *e)
{
	int r;

	e->node = e->request.node;
	r = job_end_start_empty(e);
	e->state = r ? RELAY_OVER : RELAY_RUNNING;
	if (r)
		relay_reply(e, r, NULL, 0);
	else
		proxy_take_request(e);
}

/* The job end repeats its request until a packet of this end reaches it. */
static void take_reopen(struct relay_end *e, const struct control_packet *in, size_t len)
{
	int r;

	if (!e->is_home || e->state != RELAY_NEW)
		return;
	r = home_end_start_again(e, &(struct wire_reader){ in->data, in->data + len });
	if (r)
		log_error("unix", "cannot listen again at the Unix sockets of job %s: %s", e->job,
			  strerror(-r));
	e->state = r ? RELAY_OVER : RELAY_RUNNING;
}

static void take_request(struct relay_end *e, const struct relay_control *head, int fds[2])
{
	if (e->request.op)
		relay_reply(e, -ECANCELED, NULL, 0);
	e->request = *head;
	e->request_fds[0] = TAKE_FD(fds[0]);
	e->request_fds[1] = TAKE_FD(fds[1]);
	if (head->op == (e->is_home ? RELAY_START_HOME : RELAY_START_JOB) &&
	    e->state == RELAY_NEW) {
		e->move = head->move;
		start(e);
	} else if (head->op == RELAY_PROXY && !e->is_home && e->state == RELAY_NEW) {
		start_for_proxies(e);
	} else if (e->is_home || e->state != RELAY_RUNNING) {
		relay_reply(e, -EBUSY, NULL, 0);
	} else if (head->op == RELAY_PAUSE) {
		handover_pause(e);
	} else if (head->op == RELAY_FREEZE) {
		handover_freeze(e);
	} else if (head->op == RELAY_PROXY) {
		proxy_take_request(e);
	} else {
		relay_reply(e, -ENOSYS, NULL, 0);
	}
}

/* Only an end that is waiting or frozen can count on a verdict from the next cfs-migrated. */
static void lose_control(struct relay_end *e)
{
	epoll_ctl(e->epoll, EPOLL_CTL_DEL, e->control, NULL);
	close(TAKE_FD(e->control));
	if (e->state == RELAY_NEW)
		e->state = RELAY_OVER;
	else if (e->state == RELAY_RUNNING && !e->is_home)
		handover_resume(e);
}

static void read_control(struct relay_end *e)
{
	static struct control_packet in;

	while (e->control >= 0 && e->state != RELAY_OVER) {
		int fds[2];
		ssize_t n = unix_recv_fds(e->control, &in, sizeof(in), MSG_DONTWAIT, fds, 2);

		if (n == -EAGAIN)
			return;
		/* The last packets of a dead cfs-migrated come after this error. */
		if (n == -ECONNRESET)
			continue;
		if (n < (ssize_t)sizeof(in.head))
			lose_control(e);
		else if (in.head.op == RELAY_PACKET)
			take_packet(e, &in, (size_t)n - sizeof(in.head));
		else if (in.head.op == RELAY_REOPEN)
			take_reopen(e, &in, (size_t)n - sizeof(in.head));
		else if (in.head.op == RELAY_ABSENT)
			take_absent(e, &in.head);
		else if (in.head.op == RELAY_COMMIT || in.head.op == RELAY_ABORT)
			take_verdict(e, &in.head);
		else
			take_request(e, &in.head, fds);
	}
}

static void accept_control(struct relay_end *e)
{
	int fd = accept4(RELAY_LISTENER_FD, NULL, NULL, SOCK_CLOEXEC), size = RELAY_SOCKET_BUFFER;
	bool has_user = !e->is_home && e->state != RELAY_NEW;

	if (fd < 0)
		return;
	read_control(e);
	if (e->control >= 0)
		lose_control(e);
	/* The replies of a job end need room beside a whole window of packets. */
	if (has_user)
		privilege_raise();
	setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size));
	if (has_user)
		privilege_drop(e);
	e->control = fd;
	e->control_is_full = false;
	link_restart(&e->link);
	if (relay_watch(e, fd, EPOLLIN | EPOLLOUT | EPOLLET, &control_tag))
		lose_control(e);
}

/* ---- the loop ---- */

static void take_event(struct relay_end *e, const struct epoll_event *event)
{
	struct channel *c = event->data.ptr;

	if (event->data.ptr == &listener_tag) {
		accept_control(e);
	} else if (event->data.ptr == &control_tag) {
		e->control_is_full = false;
		read_control(e);
	} else if (event->data.ptr == &e->stand_ins) {
		job_end_give_stand_ins(e);
	} else if (event->data.ptr == &e->proxies) {
		if (e->state == RELAY_RUNNING)
			proxies_accept(e);
	} else if (event->data.ptr == &e->job_pidfd) {
		e->job_ended_ms = e->now_ms;
		if (e->state == RELAY_WAITING)
			e->state = RELAY_OVER;
		e->look_soon = true;
	} else {
		c->can_read |= event->events & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR);
		c->can_write |= event->events & (EPOLLOUT | EPOLLHUP | EPOLLERR);
		c->hung_up |= event->events & (EPOLLHUP | EPOLLERR);
	}
}

/* Each channel reads once in a round, so that none starves. True: another round is due. */
static bool serve_channels(struct relay_end *e)
{
	bool may_read = !(e->is_home && e->is_paused) &&
			(e->peer_is_gone || link_unacked(&e->link) < LINK_WINDOW);
	bool more = false;

	e->look_soon = false;
	e->full_listener = 0;
	FOREACH_CHANNEL(e, c)
		more |= channel_serve(e, c, may_read);
	return more;
}

static bool is_orphan(const struct relay_end *e)
{
	return e->job_ended_ms && e->now_ms - e->job_ended_ms > ORPHAN_MS &&
	       e->now_ms - e->heard_ms > ORPHAN_MS;
}

static bool is_finished(const struct relay_end *e)
{
	if (e->channels || e->request.op)
		return false;
	if (e->has_proxies && !e->binder.is_alone && !e->job_ended_ms &&
	    (!e->peer_is_gone || e->awaits_home))
		return false;
	return e->peer_is_gone || (!link_unacked(&e->link) && e->link.told == e->link.received);
}

/* Returns the time until the next round in ms. */
static int run_round(struct relay_end *e, uint64_t *look_at_ms)
{
	uint64_t at;
	bool more;

	if (e->now_ms >= *look_at_ms) {
		(e->is_home ? home_end_look : job_end_look)(e);
		if (e->is_home)
			bind_follow_files(e);
		*look_at_ms = e->now_ms + LOOK_MS;
	}
	more = serve_channels(e);
	if (e->request.op == RELAY_PROXY)
		proxy_step(e);
	else if (e->request.op)
		handover_step(e);
	if (e->request.op != RELAY_PROXY)
		bind_cancel(e);
	channels_free_dead(e);
	send_packets(e);
	reopen_ask(e);
	if (e->state == RELAY_RUNNING && is_finished(e)) {
		e->state = RELAY_OVER;
	} else if (e->state == RELAY_RUNNING && is_orphan(e)) {
		log_warn("unix",
			 "the last output of job %s to its Unix sockets may be lost: the node that "
			 "they came from does not answer",
			 e->job);
		e->state = RELAY_OVER;
	}
	if (e->nr_passed && *look_at_ms > e->now_ms + LOOK_PASSED_MS)
		*look_at_ms = e->now_ms + LOOK_PASSED_MS;
	at = e->look_soon ? e->now_ms + SOON_MS : *look_at_ms;
	if (can_send(e) && link_deadline(&e->link) < at)
		at = link_deadline(&e->link);
	return more || at <= e->now_ms ? 0 : (int)(at - e->now_ms);
}

int relay_run(struct relay_end *e)
{
	static const struct job_end_callbacks job_end = {
		.connect = job_end_connect,
		.look = job_end_look,
		.look_at_terminal = job_end_look_at_terminal,
	};
	static const struct job_end_callbacks home_end = { .connect = proxy_connect };
	uint64_t look_at_ms = 0;
	int r, timeout_ms = -1;

	e->job_end = e->is_home ? &home_end : &job_end;
	e->epoll = epoll_create1(EPOLL_CLOEXEC);
	r = e->epoll < 0 ? -errno : relay_watch(e, RELAY_LISTENER_FD, EPOLLIN, &listener_tag);
	while (!r && e->state != RELAY_OVER) {
		struct epoll_event events[256];
		int n = epoll_wait(e->epoll, events, ARRAY_LEN(events), timeout_ms);

		e->now_ms = monotonic_ms();
		for (int i = 0; i < n; i++)
			take_event(e, &events[i]);
		timeout_ms = e->state == RELAY_RUNNING ? run_round(e, &look_at_ms) : -1;
		r = link_error(&e->link);
	}
	FOREACH_CHANNEL(e, c)
		c->is_dead = true;
	channels_free_dead(e);
	proxies_release(e);
	link_release(&e->link);
	return r;
}
