/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The end of a relay on the node where the job runs: its start from an image, and new channels. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <termios.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "common/unix.h"
#include "migrate/files/homefs/proxy_request.h"
#include "migrate/process/held.h"
#include "migrate/process/unix_diag.h"
#include "migrate/unix/privilege.h"
#include "migrate/unix/proxy.h"
#include "migrate/unix/names.h"
#include "migrate/unix/relay.h"

/* Until CRIU has a descriptor, given_dev and given_ino name the one that it replaces. */
static void note_given(struct channel *c)
{
	struct stat st = { 0 };

	fstat(c->given, &st);
	c->given_dev = st.st_dev;
	c->given_ino = st.st_ino;
}

/* A connection may have to wait for room in the listener's queue, so it needs the address. */
static int aim_at_listener(struct relay_end *e, struct channel *c)
{
	const struct channel *listener = channel_find(e, c->spec.listener);
	struct stat st;

	if (!listener)
		return -ECONNREFUSED;
	c->listener_ino = fstat(listener->given, &st) ? listener->given_ino : st.st_ino;
	c->spec.name = listener->spec.name;
	c->spec.name_len = listener->spec.name_len;
	if (listener->file < 0)
		return 0;
	c->file = fcntl(listener->file, F_DUPFD_CLOEXEC, 0);
	return c->file < 0 ? -errno : 0;
}

/* ---- the start ---- */

/* Back on the node of the home end, the job gets the real descriptor. */
static bool take_real(struct relay_end *e, struct channel *c)
{
	_cleanup_close_ int fd = -1;
	struct stat st;

	privilege_raise();
	fd = held_dup(&(struct held){ .pid = e->home_pid, .fd = (int)c->spec.real_fd });
	c->is_returned = fd >= 0 && !fstat(fd, &st) && st.st_dev == c->spec.real_dev &&
			 st.st_ino == c->spec.real_ino;
	if (c->is_returned && c->spec.kind == CHANNEL_LISTENER)
		c->file = unix_sock_open_file(fd);
	privilege_drop(e);
	if (c->is_returned && c->spec.kind == CHANNEL_LISTENER)
		names_show_real(e, c);
	if (!c->is_returned)
		return false;
	senders_stop_asking(c, fd);
	c->given = TAKE_FD(fd);
	return true;
}

static int listen_again(struct relay_end *e, struct channel *c)
{
	const char *name = c->spec.name.sun_path;
	int r = names_listen(e, c), len = (int)sizeof(c->spec.name.sun_path) - 1;

	if (!r)
		return 0;
	return relay_fail(e, r, "ext-unix-socket %c%.*s: cannot listen at this name: %s",
			  name[0] ? name[0] : '@', len, name + 1, strerror(-r));
}

static int restore_channel(struct relay_end *e, struct channel *c, const struct image_fd *held)
{
	int r = 0;

	privilege_drop(e);
	if (c->spec.kind == CHANNEL_PROCESS)
		return 0; /* CRIU could have a use for its pid: job_end_begin() makes it. */
	if (!held->ino) {
		if (aim_at_listener(e, c))
			channel_close(e, c);
		return 0;
	}
	if (c->spec.flags & CHANNEL_UNLINKED)
		free(TAKE_PTR(c->spec.path));
	if (!held->is_idle || e->node != e->peer_node || !take_real(e, c))
		r = c->spec.kind == CHANNEL_LISTENER ? listen_again(e, c) : stand_in_make(e, c);
	if (r)
		return r;
	options_apply(c->given, &held->options);
	c->given_dev = held->dev;
	c->given_ino = held->ino;
	if (c->is_returned || c->spec.kind != CHANNEL_SOCKET)
		return 0;
	if (c->read_ended || c->got_stop)
		shutdown(c->given, SHUT_WR);
	if (c->write_failed)
		shutdown(c->given, SHUT_RD);
	return 0;
}

/* Abstract names and the kernel's list of sockets belong to a network namespace. */
static int join_job(struct relay_end *e, pid_t job)
{
	e->job_pidfd = unix_pidfd_open(job);
	e->job_root = open(PROC_PATH("%d/root", job), O_PATH | O_CLOEXEC);
	e->job_mounts = open(PROC_PATH("%d/ns/mnt", job), O_RDONLY | O_CLOEXEC);
	e->job_pids = open(PROC_PATH("%d/ns/pid", job), O_RDONLY | O_CLOEXEC);
	if (e->job_pidfd < 0 || e->job_root < 0 || e->job_mounts < 0 || e->job_pids < 0)
		return -ESRCH;
	if (setns(e->job_pidfd, CLONE_NEWNET) || unshare(CLONE_NEWNS))
		return -errno;
	return relay_watch(e, e->job_pidfd, EPOLLIN | EPOLLET, &e->job_pidfd);
}

static int listen_for_criu(struct relay_end *e)
{
	e->stand_ins = unix_listen(SOCK_SEQPACKET, 0, 1, "%s/" RELAY_STAND_INS,
				   FD_PATH(e->request_fds[0]), e->id);
	if (e->stand_ins < 0)
		return e->stand_ins;
	return relay_watch(e, e->stand_ins, EPOLLIN, &e->stand_ins);
}

int job_end_start(struct relay_end *e, struct wire_writer *terminals)
{
	int r = join_job(e, (pid_t)e->request.arg);

	if (!r)
		r = names_prepare();
	if (!r)
		r = listen_for_criu(e);
	if (!r)
		r = image_read(e, restore_channel);
	privilege_drop(e);
	FOREACH_CHANNEL(e, c) {
		struct stat st;

		if (c->spec.kind == CHANNEL_TERMINAL && !fstat(c->given, &st))
			wire_put_bytes(terminals, &(struct relay_terminal){ st.st_dev, st.st_ino },
				       sizeof(struct relay_terminal));
	}
	return r;
}

int job_end_start_empty(struct relay_end *e)
{
	struct proxy_request request;
	int r = proxy_read_request(e, &request) ?: join_job(e, (pid_t)e->request.arg);

	r = r ? r : names_prepare();
	if (r)
		return r;
	e->proxy_dir = TAKE_FD(e->request_fds[0]);
	e->user = request.user;
	e->has_proxies = e->awaits_home = e->peer_is_gone = true;
	umask(S_IRWXG | S_IRWXO);
	privilege_drop(e);
	return 0;
}

void job_end_give_stand_ins(struct relay_end *e)
{
	_cleanup_close_ int criu = accept4(e->stand_ins, NULL, NULL, SOCK_CLOEXEC);
	int r = criu < 0 ? -errno : 0;

	close(TAKE_FD(e->stand_ins));
	FOREACH_CHANNEL(e, c) {
		char key[64];

		if (r || c->given < 0)
			continue;
		snprintf(key, sizeof(key), RELAYED_KEY, c->given_dev, c->given_ino);
		r = unix_send_fds(criu, key, strlen(key) + 1, &c->given, 1);
		note_given(c);
		close(TAKE_FD(c->given));
	}
	if (!r)
		unix_send_fds(criu, "", 1, NULL, 0);
}

static void start_process(struct relay_end *e, struct channel *c)
{
	int r = stand_in_make(e, c);

	if (r == -EEXIST)
		channel_cut(e, c,
			    "a process of the job has the client's pid %u: start the client again",
			    c->spec.number);
	else if (r)
		channel_cut(e, c, "cannot start a process for the client: %s", strerror(-r));
}

void job_end_begin(struct relay_end *e)
{
	FOREACH_CHANNEL(e, c) {
		if (c->is_returned)
			relay_put(e, FRAME_RETURNED, c->id, NULL, 0);
		else if (c->spec.kind == CHANNEL_PROCESS)
			start_process(e, c);
		if (c->spec.flags & CHANNEL_REPLACED) {
			names_keep(e, c);
			relay_put(e, FRAME_RETIRE, c->id, NULL, 0);
		}
		c->is_dead |= c->is_returned;
	}
	relay_put(e, FRAME_RESUME, 0, NULL, 0);
}

/* ---- while the job runs ---- */

void job_end_connect(struct relay_end *e, struct channel *c)
{
	int fd = c->spec.listener == e->full_listener ? -EAGAIN : stand_in_connect(e, c);

	if (fd >= 0) {
		channel_stop_waiting(e, c);
		channel_attach(e, c, fd);
		if (c->got_stop)
			shutdown(fd, SHUT_RD);
	} else if (fd == -EAGAIN) {
		e->full_listener = c->spec.listener;
		e->look_soon = true;
	} else if (fd == -ECONNREFUSED) {
		channel_close(e, c);
		job_end_look(e);
	} else {
		channel_cut(e, c, "%s", strerror(-fd));
	}
}

void job_end_open(struct relay_end *e, struct channel *c)
{
	int r;

	if (c->spec.kind == CHANNEL_PROCESS) {
		start_process(e, c);
	} else if (!c->spec.listener) {
		r = stand_in_make(e, c);
		note_given(c);
		if (r)
			channel_cut(e, c, "cannot make a stand-in for a passed descriptor: %s",
				    strerror(-r));
	} else if (aim_at_listener(e, c) ||
		   (c->spec.process && !channel_find(e, c->spec.process))) {
		channel_close(e, c);
	} else {
		job_end_connect(e, c);
	}
}

void job_end_look_at_terminal(struct relay_end *e, struct channel *c)
{
	uint8_t settings[JOB_TTY_SETTINGS];

	job_tty_settings(c->fd, settings);
	if (!memcmp(settings, c->spec.settings, sizeof(settings)))
		return;
	if (get_le32(settings + 12) & ICANON)
		channel_end_typing(e, c);
	memcpy(c->spec.settings, settings, sizeof(settings));
	relay_put(e, FRAME_SETTINGS, c->id, settings, sizeof(settings));
}

/* Returns NOW if it is new, else -1, as chown(2) takes it. */
static uint32_t note_id(uint32_t now, uint32_t *seen, uint32_t *wanted)
{
	if (now == *seen)
		return UINT32_MAX;
	*seen = *wanted = now;
	return now;
}

/* Home repeats what the job does to the file of a listener, since it decides who may connect. */
static void look_at_file(struct relay_end *e, struct channel *c)
{
	uint8_t body[12];
	struct statx st;

	if (c->file < 0 || c->spec.flags & CHANNEL_UNLINKED ||
	    statx(c->file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_BASIC_STATS, &st))
		return;
	if (!st.stx_nlink) {
		c->spec.flags |= CHANNEL_UNLINKED;
		relay_put(e, FRAME_UNLINKED, c->id, NULL, 0);
		return;
	}
	if ((st.stx_mode & ACCESSPERMS) == c->spec.mode && st.stx_uid == c->seen_owner &&
	    st.stx_gid == c->seen_group)
		return;
	c->spec.mode = st.stx_mode & ACCESSPERMS;
	put_le32(body, c->spec.mode);
	put_le32(body + 4, note_id(st.stx_uid, &c->seen_owner, &c->spec.owner));
	put_le32(body + 8, note_id(st.stx_gid, &c->seen_group, &c->spec.group));
	relay_put(e, FRAME_RIGHTS, c->id, body, sizeof(body));
}

void job_end_look(struct relay_end *e)
{
	proxies_accept(e);
	FOREACH_CHANNEL(e, c) {
		bool listens = c->spec.kind == CHANNEL_LISTENER;
		struct unix_sock sock;

		if (c->is_dead)
			continue;
		if (c->spec.kind == CHANNEL_TERMINAL)
			job_end_look_at_terminal(e, c);
		if (listens)
			look_at_file(e, c);
		if (c->remount_tries && !e->awaits_home)
			c->remount_tries = names_mount_again(e, c) ? c->remount_tries - 1 : 0;
		if (!listens && (c->spec.kind != CHANNEL_SOCKET || c->spec.type != SOCK_DGRAM))
			continue;
		if (unix_sock_read(c->given_ino, &sock) == -ENOENT) {
			/* The mount has kept the job from removing the file. */
			if (c->spec.flags & CHANNEL_BOUND_AWAY &&
			    (c->changes.is_mounted || c->is_passed_on))
				relay_put(e, FRAME_UNLINKED, c->id, NULL, 0);
			channel_drain(e, c);
			channel_close(e, c);
		}
	}
}
