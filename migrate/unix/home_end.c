/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The end of a relay that holds the real descriptors. It takes them from the stopped tree as root,
 * and has only the user's rights from then on. It reads nothing before the move is committed, so a
 * failed move leaves the sockets as they were.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <termios.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/proc.h"
#include "common/unix.h"
#include "migrate/files/private.h"
#include "migrate/net/inet_sockets.h"
#include "migrate/process/held.h"
#include "migrate/process/unix_diag.h"
#include "migrate/unix/relay.h"

static uint32_t size_of(int terminal)
{
	struct winsize window = { 0 };

	ioctl(terminal, TIOCGWINSZ, &window);
	return (uint32_t)window.ws_row << 16 | window.ws_col;
}

static void path_of(int fd, char ret_path[PATH_MAX])
{
	ssize_t n = readlink(FD_PATH(fd), ret_path, PATH_MAX - 1);

	ret_path[n > 0 ? n : 0] = 0;
}

pid_t home_end_read_peer(const struct relay_end *e, int sock, struct rights *ret_peer)
{
	socklen_t len = sizeof(struct ucred), groups_len = sizeof(ret_peer->groups.v);
	struct ucred cred;

	/* A datagram socket knows no peer. */
	if (getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &cred, &len) || cred.uid == (uid_t)-1) {
		*ret_peer = e->user;
		return 0;
	}
	*ret_peer = (struct rights){ .uid = cred.uid, .gid = cred.gid };
	if (!getsockopt(sock, SOL_SOCKET, SO_PEERGROUPS, ret_peer->groups.v, &groups_len))
		ret_peer->groups.n = groups_len / sizeof(ret_peer->groups.v[0]);
	return cred.pid;
}

/* A description of our own can be non-blocking without an effect on the client's. */
static int reopen(int fd)
{
	int access = fcntl(fd, F_GETFL) & O_ACCMODE;
	int own = open(FD_PATH(fd), access | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);

	if (own < 0)
		return fd;
	close(fd);
	return own;
}

/* Completes SPEC from FD, and takes FD over. NULL: no memory. */
static struct channel *add_channel(struct relay_end *e, struct channel_spec *spec, int fd)
{
	struct stat st = { 0 };
	struct channel *c;

	fstat(fd, &st);
	if (spec->kind == CHANNEL_TERMINAL) {
		spec->number = minor(st.st_rdev);
		spec->size = size_of(fd);
		job_tty_settings(fd, spec->settings);
	}
	/* A FIFO that is opened again would not report the end of its input. */
	if (spec->kind == CHANNEL_TERMINAL ||
	    (spec->kind == CHANNEL_PIPE && fcntl(fd, F_GETFL) & O_WRONLY))
		fd = reopen(fd);
	if (spec->kind == CHANNEL_SOCKET || spec->kind == CHANNEL_LISTENER)
		spec->type = (uint32_t)inet_option_get(fd, SOL_SOCKET, SO_TYPE);
	spec->access = spec->kind == CHANNEL_PROCESS ? O_WRONLY :
						       (uint32_t)fcntl(fd, F_GETFL) & O_ACCMODE;
	spec->real_fd = (uint32_t)fd;
	spec->real_dev = st.st_dev;
	spec->real_ino = st.st_ino;
	do
		e->last_id++;
	while (e->last_id == CHANNEL_NULL || channel_find(e, e->last_id));
	c = channel_new(e, e->last_id, spec);
	if (c)
		channel_attach(e, c, fd);
	else
		close(fd);
	return c;
}

/* The same, and tells the job end. */
static struct channel *open_channel(struct relay_end *e, struct channel_spec *spec, int fd)
{
	struct channel *c = add_channel(e, spec, fd);
	struct wire_writer w = { 0 };

	if (!c || c->is_dead)
		return NULL;
	spec_encode(&c->spec, &w);
	c->is_dead = w.err;
	if (!w.err)
		relay_put(e, FRAME_OPEN, c->id, w.buf, w.len);
	wire_writer_release(&w);
	return c->is_dead ? NULL : c;
}

/* ---- the start ---- */

/* Does PATH lead process PID to the file FILE? */
static bool leads_to(pid_t pid, const char *path, const struct stat *file)
{
	_cleanup_close_ int root = private_root(pid), at = rights_find(NULL, root, path, 0);
	struct stat st;

	return path[0] == '/' && !fstat(at, &st) && st.st_dev == file->st_dev &&
	       st.st_ino == file->st_ino;
}

static int describe_listener(struct channel *c, const struct relayed_fd *f)
{
	socklen_t len = sizeof(c->spec.name);
	char path[PATH_MAX];
	struct stat st;

	if (getsockname(c->fd, (struct sockaddr *)&c->spec.name, &len))
		return -errno;
	c->spec.name_len = len < sizeof(c->spec.name) ? len : sizeof(c->spec.name);
	c->spec.number = f->backlog;
	c->spec.flags = f->signals_clients ? CHANNEL_SIGNALS : 0;
	if (!c->spec.name.sun_path[0]) {
		reopen_prepare(c);
		return 0;
	}
	c->file = unix_sock_open_file(c->fd);
	if (c->file < 0 || fstat(c->file, &st))
		return c->file < 0 ? c->file : -errno;
	c->spec.mode = st.st_mode & ACCESSPERMS;
	c->spec.owner = st.st_uid;
	c->spec.group = st.st_gid;
	path_of(c->file, path);
	/* Another relay's stand-in may be mounted at its name. */
	if (!leads_to(f->pid, path, &st))
		snprintf(path, sizeof(path), "%.*s", (int)sizeof(c->spec.name.sun_path),
			 c->spec.name.sun_path);
	if (!leads_to(f->pid, path, &st))
		return 0;
	c->spec.path = strdup(path);
	if (!c->spec.path)
		return -ENOMEM;
	if (leads_to(getpid(), path, &st))
		reopen_prepare(c);
	else if (!plan_relay_node(c->fd) && !plan_relay_is_bound_away(c->fd))
		c->spec.flags |= CHANNEL_REPLACED;
	return 0;
}

static int take_descriptor(struct relay_end *e, const struct relayed_fd *f,
			   struct wire_writer *image)
{
	static const uint8_t kinds[] = {
		[RELAYED_LISTENER] = CHANNEL_LISTENER,
		[RELAYED_CONNECTION] = CHANNEL_SOCKET,
		[RELAYED_PIPE] = CHANNEL_PIPE,
		[RELAYED_TERMINAL] = CHANNEL_TERMINAL,
	};
	int fd = held_dup(&(struct held){ .pid = f->pid, .fd = f->fd }), r = 0;
	struct image_fd held = { .dev = f->dev, .ino = f->ino };
	struct channel_spec spec = { .kind = kinds[f->kind] };
	struct channel *c;

	if (fd < 0)
		return fd;
	options_read(fd, &held.options);
	if (f->kind == RELAYED_CONNECTION)
		home_end_read_peer(e, fd, &spec.peer);
	if (f->kind == RELAYED_PIPE ||
	    (f->is_stdio && inet_option_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_STREAM))
		spec.flags = CHANNEL_SHARED;
	c = add_channel(e, &spec, fd);
	if (!c || c->is_dead)
		return -ENOMEM;
	if (f->kind == RELAYED_TERMINAL)
		c->wants_input = !(get_le32(c->spec.settings + 12) & ICANON);
	if (f->kind == RELAYED_LISTENER)
		r = describe_listener(c, f);
	return r ? r : image_add(c, &held, 0, image);
}

static int become_user(const struct rights *user)
{
	if (setgroups(user->groups.n, user->groups.v) || setgid(user->gid) || setuid(user->uid))
		return -errno;
	/* The user must not take the connection to cfs-migrated. */
	return prctl(PR_SET_DUMPABLE, 0) || chdir("/") ? -errno : 0;
}

/* Takes the descriptors of one user's processes: a tree of root's may have others too. */
static int take_descriptors(struct relay_end *e, struct relayed_fds *list,
			    struct wire_writer *image)
{
	struct rights user = { 0 };
	pid_t holder = 0;
	int r = 0;

	for (size_t i = 0; i < list->nr && !r; i++) {
		struct relayed_fd *f = &list->v[i];

		if (f->is_taken)
			continue;
		if (f->pid != holder && rights_of_user(f->pid, &user))
			return -ESRCH;
		if (!holder) {
			e->user = user;
			image_begin(e, &e->link, image);
		}
		holder = f->pid;
		f->is_taken = rights_equal(&user, &e->user);
		if (f->is_taken)
			r = take_descriptor(e, f, image);
	}
	return holder ? r : -ENOENT;
}

int home_end_start(struct relay_end *e)
{
	struct relayed_fds list = { 0 };
	struct wire_writer image = { 0 };
	int r = request_list_read(e, &list);

	e->home_pid = getpid();
	if (!r)
		r = take_descriptors(e, &list, &image);
	if (!r)
		r = image_write(e, e->node, &image);
	if (!r)
		r = request_list_write(e, &list);
	wire_writer_release(&image);
	free(list.v);
	return r ? r : become_user(&e->user);
}

int home_end_start_again(struct relay_end *e, struct wire_reader *request)
{
	int r = reopen_start(e, request);

	return r ? r : become_user(&e->user);
}

/* ---- new connections ---- */

/* Returns the id of its channel; 0 if it has ended. */
static uint32_t open_process(struct relay_end *e, pid_t pid)
{
	struct channel_spec spec = { .kind = CHANNEL_PROCESS, .number = (uint32_t)pid };
	const struct channel *opened;
	int pidfd;

	FOREACH_CHANNEL(e, c)
		if (c->spec.kind == CHANNEL_PROCESS && c->spec.number == spec.number && !c->is_dead)
			return c->id;
	pidfd = unix_pidfd_open(pid);
	opened = pidfd < 0 ? NULL : open_channel(e, &spec, pidfd);
	return opened ? opened->id : 0;
}

void home_end_accept(struct relay_end *e, struct channel *listener)
{
	struct channel_spec spec = { .kind = CHANNEL_SOCKET,
				     .flags = CHANNEL_WAITING,
				     .listener = listener->id };
	int flags = nonblocking_begin(listener->fd);
	int fd = accept4(listener->fd, NULL, NULL, SOCK_CLOEXEC);
	const struct channel *c;
	pid_t pid;

	nonblocking_end(listener->fd, flags);
	/* Without a free descriptor the client waits, and home_end_look() tries again. */
	listener->can_read = fd >= 0;
	if (fd < 0)
		return;
	pid = home_end_read_peer(e, fd, &spec.peer);
	if (listener->spec.flags & CHANNEL_SIGNALS)
		spec.process = open_process(e, pid);
	c = open_channel(e, &spec, fd);
	if (!c)
		return;
	listener->nr_waiting++;
	senders_ask(e, c, fd);
}

void home_end_retire(struct relay_end *e, struct channel *listener)
{
	do
		home_end_accept(e, listener);
	while (listener->can_read);
	channel_close(e, listener);
}

/* ---- passed descriptors ---- */

/* The kind of channel that can serve FD, or 0. */
static uint32_t kind_of(int fd, const struct stat *st, const char *path)
{
	int flags = fcntl(fd, F_GETFL);
	unsigned number;

	if (flags & O_PATH)
		return 0;
	if (S_ISCHR(st->st_mode)) /* Only the master of a pseudo-terminal knows its number. */
		return isatty(fd) && ioctl(fd, TIOCGPTN, &number) ? CHANNEL_TERMINAL : 0;
	if (S_ISSOCK(st->st_mode))
		return inet_option_get(fd, SOL_SOCKET, SO_DOMAIN) == AF_UNIX &&
				       inet_option_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_STREAM &&
				       !inet_option_get(fd, SOL_SOCKET, SO_ACCEPTCONN) ?
			       CHANNEL_SOCKET :
			       0;
	if ((flags & O_ACCMODE) == O_RDWR)
		return 0;
	if (S_ISFIFO(st->st_mode))
		return CHANNEL_PIPE;
	/* Shared memory is passed to be mapped. */
	if (!strncmp(path, "/memfd:", 7) || !strncmp(path, "/dev/shm/", 9))
		return 0;
	return S_ISREG(st->st_mode) ? CHANNEL_FILE : 0;
}

bool home_end_take_passed(struct relay_end *e, struct channel *via, int fd, uint32_t *ret_id)
{
	struct channel_spec spec = { 0 };
	struct stat st = { 0 };
	char path[PATH_MAX];
	struct channel *c;

	fstat(fd, &st);
	path_of(fd, path);
	spec.kind = kind_of(fd, &st, path);
	*ret_id = CHANNEL_NULL;
	if (!spec.kind) {
		if (!S_ISCHR(st.st_mode) || st.st_rdev != makedev(1, 3))
			channel_cut(e, via,
				    "the client passed %s, but only terminals, pipes, Unix "
				    "stream sockets and files that are only read or only written "
				    "reach another node",
				    path);
		close(fd);
		return !via->is_dead;
	}
	if (e->nr_passed >= RELAY_PASSED_MAX) {
		channel_cut(e, via,
			    "clients have passed more than %d descriptors that are still open",
			    RELAY_PASSED_MAX);
		close(fd);
		return false;
	}
	spec.flags = spec.kind == CHANNEL_TERMINAL ? 0 : CHANNEL_SHARED;
	if (spec.kind == CHANNEL_SOCKET)
		home_end_read_peer(e, fd, &spec.peer);
	c = open_channel(e, &spec, fd);
	if (c)
		*ret_id = c->id;
	else
		channel_cut(e, via, "out of memory");
	return c;
}

void home_end_look(struct relay_end *e)
{
	FOREACH_CHANNEL(e, c) {
		uint32_t size = c->spec.kind == CHANNEL_TERMINAL ? size_of(c->fd) : 0;
		uint8_t body[4];

		reopen_look(e, c);
		c->can_read |= c->spec.kind == CHANNEL_LISTENER && c->fd >= 0;
		if (!size || size == c->spec.size || c->is_dead)
			continue;
		c->spec.size = size;
		put_le32(body, size);
		relay_put(e, FRAME_SIZE, c->id, body, sizeof(body));
	}
}

/* ---- a listener's file ---- */

void home_end_set_rights(struct channel *listener, struct wire_reader *body)
{
	uint32_t mode, owner, group;
	const char *link = FD_PATH(listener->file);

	if (wire_get_u32(body, &mode) || wire_get_u32(body, &owner) || wire_get_u32(body, &group))
		return;
	listener->spec.mode = mode;
	listener->spec.owner = owner == UINT32_MAX ? listener->spec.owner : owner;
	listener->spec.group = group == UINT32_MAX ? listener->spec.group : group;
	if (listener->file < 0)
		return;
	if (chmod(link, mode & ACCESSPERMS) || chown(link, owner, group))
		log_warn("unix",
			 "cannot change the owner or mode of the socket %s as its job has: %s",
			 ESCAPED_PATH(listener->spec.path ? listener->spec.path : ""),
			 strerror(errno));
}

/* The job may have been unable to remove it, and a file without its socket is of no use. */
void home_end_remove_file(const struct channel *listener)
{
	struct stat ours, there;

	if (listener->spec.path && !fstat(listener->file, &ours) &&
	    !lstat(listener->spec.path, &there) && ours.st_dev == there.st_dev &&
	    ours.st_ino == there.st_ino)
		unlink(listener->spec.path);
}
