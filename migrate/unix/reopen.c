/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Brings a job's listeners back at home when their home end is gone, as after a reboot. The job
 * end starts a new link, and asks for a new home end until one speaks. The request is u32
 * generation, the user, u32 highest channel, and the id and spec of each listener. A relay for
 * proxies has no listeners, and gets its first home end in the same way.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/process/tree.h"
#include "migrate/unix/relay.h"

enum { ASK_MS = 2000, REMOUNT_TRIES = 120 };
enum { DIR_OWNER, DIR_GROUP, DIR_MODE, DIR_FIELDS }; /* in channel_spec.dirs */

/* ---- the first home end ---- */

/* An abstract name of a job's own network namespace was never visible on the node. */
static bool is_in_own_network(int sock)
{
	_cleanup_close_ int ns = ioctl(sock, SIOCGSKNS);
	struct stat st;

	return !fstat(ns, &st) && st.st_ino == tree_namespace(getpid(), "net");
}

static bool note_dirs(struct channel_spec *spec)
{
	struct wire_u32s *dirs = &spec->dirs.list;
	char dir[PATH_MAX];
	struct stat st;

	snprintf(dir, sizeof(dir), "%s", spec->path);
	for (char *slash = dir; (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = 0;
		if (dirs->n + DIR_FIELDS > WIRE_U32S_MAX || lstat(dir, &st))
			return false;
		dirs->v[dirs->n + DIR_OWNER] = st.st_uid;
		dirs->v[dirs->n + DIR_GROUP] = st.st_gid;
		dirs->v[dirs->n + DIR_MODE] = st.st_mode & ALLPERMS;
		dirs->n += DIR_FIELDS;
	}
	return true;
}

void reopen_prepare(struct channel *c)
{
	if (c->spec.path ? note_dirs(&c->spec) : is_in_own_network(c->fd))
		c->spec.flags |= CHANNEL_REOPENS;
}

/* ---- the job end ---- */

bool reopen_is_for(const struct channel *c)
{
	return (c->spec.flags & (CHANNEL_REOPENS | CHANNEL_UNLINKED)) == CHANNEL_REOPENS &&
	       !c->got_close && !c->is_dead;
}

void reopen_ask(struct relay_end *e)
{
	struct relay_control control = { .op = RELAY_REOPEN, .node = e->peer_node };
	struct wire_writer w = { 0 };
	uint32_t last_id = 0;
	size_t head_len, len;

	if (!e->awaits_home || e->control < 0 || e->now_ms < e->reopen_at_ms)
		return;
	e->reopen_at_ms = e->now_ms + ASK_MS;
	FOREACH_CHANNEL(e, c)
		last_id = c->id & CHANNEL_OF_JOB ? last_id : MAX(last_id, c->id);
	wire_put_u32(&w, &e->generation);
	wire_put_u32(&w, &e->user.uid);
	wire_put_u32(&w, &e->user.gid);
	wire_put_u32s(&w, &e->user.groups);
	wire_put_u32(&w, &last_id);
	head_len = len = w.len;
	FOREACH_CHANNEL(e, c) {
		if (!reopen_is_for(c))
			continue;
		wire_put_u32(&w, &c->id);
		spec_encode(&c->spec, &w);
		len = w.len <= RELAY_DATA_MAX ? w.len : len;
	}
	if ((len > head_len || e->has_proxies) && !w.err)
		relay_send_control(e,
				   (struct iovec[]){ { &control, sizeof(control) },
						     { w.buf, len } },
				   2);
	wire_writer_release(&w);
}

/* The listener may have changed since the request. */
void reopen_take_frame(struct relay_end *e, struct link_frame *f)
{
	struct channel *c = channel_find(e, f->channel);
	uint8_t rights[12], backlog[4];
	uint32_t pid;

	if (!c || !reopen_is_for(c)) {
		relay_put(e, FRAME_CLOSE, f->channel, NULL, 0);
		return;
	}
	if (wire_get_u32(&f->body, &pid) || wire_get_u32(&f->body, &c->spec.real_fd) ||
	    wire_get_u64(&f->body, &c->spec.real_dev) || wire_get_u64(&f->body, &c->spec.real_ino))
		return;
	e->home_pid = (pid_t)pid;
	c->remount_tries = c->changes.is_mounted ? REMOUNT_TRIES : 0;
	if (!c->spec.path)
		return;
	put_le32(rights, c->spec.mode);
	put_le32(rights + 4, c->spec.owner);
	put_le32(rights + 8, c->spec.group);
	relay_put(e, FRAME_RIGHTS, c->id, rights, sizeof(rights));
	put_le32(backlog, c->spec.number);
	if ((c->spec.flags & (CHANNEL_BOUND_AWAY | CHANNEL_EARLY)) == CHANNEL_BOUND_AWAY)
		relay_put(e, FRAME_LISTENS, c->id, backlog, sizeof(backlog));
}

/* ---- the new home end ---- */

/* Elsewhere, a missing directory belongs to a filesystem that is not mounted yet. */
static bool is_emptied_at_boot(const char *path)
{
	return !strncmp(path, "/tmp/", 5) || !strncmp(path, "/run/", 5) ||
	       !strncmp(path, "/var/tmp/", 9) || !strncmp(path, "/dev/shm/", 9);
}

/* Root works for a user only where no user can replace what root creates. */
static bool may_create_in(const struct relay_end *e, int dir, bool is_socket)
{
	struct stat st;

	if (geteuid() == e->user.uid)
		return true;
	return !fstat(dir, &st) && !st.st_uid &&
	       (!(st.st_mode & (S_IWGRP | S_IWOTH)) || (!is_socket && st.st_mode & S_ISVTX));
}

/* A directory decides who may connect, so one that another user has created will not do. */
static int enter_dir(int parent, const char *name, const uint32_t *was, bool may_create)
{
	const bool is_new = may_create && !mkdirat(parent, name, 0700);
	_cleanup_close_ int dir = openat(parent, name,
					 O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;

	if (dir < 0)
		return -errno;
	if (is_new && (chown(FD_PATH(dir), was[DIR_OWNER], was[DIR_GROUP]) ||
		       chmod(FD_PATH(dir), was[DIR_MODE] & ALLPERMS))) {
		unlinkat(parent, name, AT_REMOVEDIR);
		return -EPERM;
	}
	return fstat(dir, &st) || (st.st_uid && st.st_uid != was[DIR_OWNER]) ? -EPERM :
									       TAKE_FD(dir);
}

/* Returns the directory of the listener's file, or -errno. */
static int make_dirs(const struct relay_end *e, const struct channel_spec *spec)
{
	const struct wire_u32s *dirs = &spec->dirs.list;
	int dir = open("/", O_PATH | O_CLOEXEC);
	char path[PATH_MAX], *rest = path + 1;

	snprintf(path, sizeof(path), "%s", spec->path);
	for (uint32_t at = 0; dir >= 0 && strchr(rest, '/'); at += DIR_FIELDS) {
		_cleanup_close_ int parent = dir;

		if (at + DIR_FIELDS > dirs->n || !may_create_in(e, parent, false))
			return -EPERM;
		dir = enter_dir(parent, strsep(&rest, "/"), dirs->v + at,
				is_emptied_at_boot(spec->path));
	}
	return dir;
}

/* The file of the old socket is still there, unless the boot has removed it. */
static void remove_stale(const struct channel *c, const struct sockaddr_un *name)
{
	_cleanup_close_ int probe = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct stat st;

	if (!lstat(name->sun_path, &st) && S_ISSOCK(st.st_mode) && st.st_uid == c->spec.owner &&
	    connect(probe, (const struct sockaddr *)name, sizeof(*name)) && errno == ECONNREFUSED)
		unlink(name->sun_path);
}

static int open_parent(const char *path)
{
	char dir[PATH_MAX];
	int fd;

	snprintf(dir, sizeof(dir), "%.*s/", (int)(strrchr(path, '/') - path), path);
	fd = open(dir, O_PATH | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

static int bind_file(const struct relay_end *e, struct channel *c, int sock)
{
	const bool is_again = c->spec.flags & CHANNEL_REOPENS;
	_cleanup_close_ int dir = is_again ? make_dirs(e, &c->spec) : open_parent(c->spec.path);
	const char *base = strrchr(c->spec.path, '/') + 1;
	struct sockaddr_un name = { .sun_family = AF_UNIX };
	int r;

	if (dir < 0 || !may_create_in(e, dir, true))
		return dir < 0 ? dir : -EPERM;
	snprintf(name.sun_path, sizeof(name.sun_path), "%s",
		 strlen(c->spec.path) < sizeof(name.sun_path) ? c->spec.path : base);
	if (fchdir(dir))
		return -errno;
	if (is_again)
		remove_stale(c, &name);
	umask(~c->spec.mode & ACCESSPERMS);
	r = bind(sock, (const struct sockaddr *)&name, sizeof(name)) ? -errno : 0;
	umask(0);
	if (!r && is_again &&
	    fchownat(dir, base, c->spec.owner, c->spec.group, AT_SYMLINK_NOFOLLOW)) {
		r = -errno;
		unlinkat(dir, base, 0);
	}
	if (!r)
		c->file = openat(dir, base, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	return chdir("/") ? -errno : r;
}

/* Sets c->given. 0 or -errno. */
static int bind_again(const struct relay_end *e, struct channel *c)
{
	_cleanup_close_ int sock = socket(AF_UNIX, (int)c->spec.type | SOCK_CLOEXEC, 0);
	int r = sock < 0 ? -errno : 0;

	if (!r && c->spec.path)
		r = bind_file(e, c, sock);
	else if (!r && bind(sock, (const struct sockaddr *)&c->spec.name, c->spec.name_len))
		r = -errno;
	if (!r)
		c->given = TAKE_FD(sock);
	return r;
}

/* Clients see the user who has called listen(2). */
int reopen_listen(struct relay_end *e, struct channel *c)
{
	int r = c->given < 0 ? bind_again(e, c) : 0;
	struct stat st;

	if (r)
		return r;
	if (listen(c->given, (int)c->spec.number) || fstat(c->given, &st))
		return -errno;
	c->spec.real_fd = (uint32_t)c->given;
	c->spec.real_dev = st.st_dev;
	c->spec.real_ino = st.st_ino;
	channel_attach(e, c, TAKE_FD(c->given));
	return 0;
}

static int listen_again(struct relay_end *e, struct channel *c)
{
	const int r = reopen_listen(e, c);
	uint8_t body[24];

	if (r)
		return r;
	put_le32(body, (uint32_t)getpid());
	put_le32(body + 4, c->spec.real_fd);
	put_le64(body + 8, c->spec.real_dev);
	put_le64(body + 16, c->spec.real_ino);
	relay_put(e, FRAME_REOPENED, c->id, body, sizeof(body));
	return 0;
}

/* A mount can hide the file, as that of /run/user/UID at the user's first login does. */
static bool is_covered(const struct channel *c)
{
	struct stat ours, there;

	if (fstat(c->file, &ours) || !ours.st_nlink)
		return false;
	for (char path[PATH_MAX], *slash = stpcpy(path, c->spec.path); slash && slash > path;
	     slash = strrchr(path, '/')) {
		*slash = 0;
		if (!lstat(path, &there))
			return there.st_dev != ours.st_dev;
	}
	return false;
}

void reopen_look(struct relay_end *e, struct channel *c)
{
	int r;

	if (!e->has_reopened || !reopen_is_for(c))
		return;
	if (c->fd >= 0 && c->spec.path && is_covered(c)) {
		close(TAKE_FD(c->fd));
		close(TAKE_FD(c->file));
	}
	r = c->fd < 0 ? listen_again(e, c) : 0;
	if (r && r != c->reopen_error)
		log_warn("unix", "job %s cannot be reached at its socket %s yet: %s", e->job,
			 c->spec.path ? ESCAPED_PATH(c->spec.path) : "with an abstract name",
			 strerror(-r));
	c->reopen_error = r;
}

int reopen_start(struct relay_end *e, struct wire_reader *rd)
{
	if (wire_get_u32(rd, &e->generation) || wire_get_u32(rd, &e->user.uid) ||
	    wire_get_u32(rd, &e->user.gid) || wire_get_u32s(rd, &e->user.groups) ||
	    wire_get_u32(rd, &e->last_id))
		return -EBADMSG;
	e->has_reopened = e->has_proxies = true;
	while (rd->p < rd->end) {
		struct channel_spec spec;
		struct channel *c;
		uint32_t id;

		if (wire_get_u32(rd, &id) || channel_find(e, id) || spec_decode(rd, &spec))
			return -EBADMSG;
		c = channel_new(e, id, &spec);
		if (!c)
			return -ENOMEM;
		if (c->spec.path && (c->spec.path[0] != '/' || strlen(c->spec.path) >= PATH_MAX))
			return -EBADMSG;
		/* The part that needs root. reopen_look() does the rest, and reports errors. */
		if (c->spec.path)
			bind_again(e, c);
	}
	return 0;
}
