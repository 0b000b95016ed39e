/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/watch/replayer.h"

#define FUSE_USE_VERSION 314
#include <errno.h>
#include <fuse_lowlevel.h>
#include <linux/fuse.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/text_file.h"
#include "migrate/files/private.h"
#include "migrate/files/watch/watches.h"
#include "migrate/process/held.h"

enum { OPEN_MAX = 256, CHECK_MS = 500 };
enum { NOTIFY_PRUNE = 9 }; /* FUSE_NOTIFY_PRUNE, which older headers lack */

/* A file that a process at home has open. */
struct opened {
	uint64_t dir;
	char name[NAME_MAX + 1];
	int fd, dir_fd; /* dir_fd: -1 if only the file is watched */
	bool writes;
};

struct replayer {
	pid_t job;
	struct fuse_session *session;
	const struct replay_step *step;
	pthread_t thread;
	_Atomic pid_t tid;
	int wakes[2];
	/* The thread's own. The first two keep the job's mounts, so only during a replay. */
	int root, mount;
	struct opened open[OPEN_MAX]; /* the oldest first */
	size_t nr_open;
};

/* ---- an open without a close, and the reverse ---- */

struct muted {
	struct muted_watch {
		int inotify, fd;
	} *v;
	size_t nr;
	uint32_t event;
};

static bool is_on(const struct watch *w, int fd)
{
	struct stat st;

	return fd >= 0 && !fstat(fd, &st) && st.st_dev == w->dev && st.st_ino == w->ino;
}

/*
 * Takes EVENT out of the job's watches of DIR and FILE. The job's own such events are lost
 * meanwhile, so this is only for the rare open or close whose other half cannot be replayed.
 */
static struct muted mute(const struct replayer *r, int dir, int file, uint32_t event)
{
	_cleanup_watches_ struct watches list = { 0 };
	_cleanup_tree_ struct tree tree = { 0 };
	struct muted m = { .event = event };

	if (!tree_read(&tree, r->job))
		watches_list(&tree, &list);
	for (const struct watch *w = list.v; w < list.v + list.nr; w++) {
		int fd = !(w->mask & event) ? -1 : is_on(w, dir) ? dir : is_on(w, file) ? file : -1;
		int inotify = fd < 0 ? -1 : held_dup(&(struct held){ .pid = w->pid, .fd = w->fd });

		/* A mask must not be empty. */
		if (inotify >= 0 && !ARRAY_ADD(m.v, m.nr, (struct muted_watch){ inotify, fd }))
			inotify_add_watch(inotify, FD_PATH(fd), (w->mask & ~event) | IN_UNMOUNT);
		else
			cleanup_close_p(&inotify);
	}
	return m;
}

static void unmute(struct muted *m)
{
	for (size_t i = 0; i < m->nr; i++) {
		inotify_add_watch(m->v[i].inotify, FD_PATH(m->v[i].fd), m->event | IN_MASK_ADD);
		close(m->v[i].inotify);
	}
	free(m->v);
}

static void close_at(struct replayer *r, size_t i, bool is_muted)
{
	struct opened *o = &r->open[i];
	_cleanup_close_ int at = is_muted ? open(FD_PATH(o->fd), O_PATH | O_CLOEXEC) : -1;
	struct muted m = { 0 };

	if (is_muted)
		m = mute(r, o->dir_fd, at, o->writes ? IN_CLOSE_WRITE : IN_CLOSE_NOWRITE);
	close(o->fd);
	unmute(&m);
	cleanup_close_p(&o->dir_fd);
	memmove(o, o + 1, (--r->nr_open - i) * sizeof(*o));
}

static int reopen(int at, bool writes)
{
	return open(FD_PATH(at), (writes ? O_WRONLY : O_RDONLY) | O_CLOEXEC);
}

static int replay_open(struct replayer *r, int dir, int at)
{
	const struct replay_step *s = r->step;
	struct opened *o;
	int fd = reopen(at, s->will_write);

	if (fd < 0)
		return -errno;
	if (r->nr_open == OPEN_MAX)
		close_at(r, 0, true);
	o = &r->open[r->nr_open++];
	*o = (struct opened){ .dir = s->file ? s->file : s->from.dir,
			      .fd = fd,
			      .dir_fd = fcntl(dir, F_DUPFD_CLOEXEC, 0),
			      .writes = s->will_write };
	memcpy(o->name, s->from.name, sizeof(o->name));
	return 0;
}

/* Of the step's file, preferably with that mode. nr_open: none. */
static size_t find_opened(const struct replayer *r, bool writes)
{
	const struct replay_step *s = r->step;
	size_t found = r->nr_open;

	for (size_t i = 0; i < r->nr_open; i++)
		if (r->open[i].dir == (s->file ? s->file : s->from.dir) &&
		    !strcmp(r->open[i].name, s->from.name) &&
		    (found == r->nr_open || r->open[i].writes == writes))
			found = i;
	return found;
}

static int replay_close(struct replayer *r, int dir, int at)
{
	const bool writes = r->step->mask & IN_CLOSE_WRITE;
	const size_t i = find_opened(r, writes);
	struct muted m = { 0 };
	int fd;

	if (i < r->nr_open) {
		const bool fits = r->open[i].writes == writes;

		close_at(r, i, !fits);
		if (fits)
			return 0;
	}
	if (r->step->are_opens_watched)
		m = mute(r, dir, at, IN_OPEN);
	fd = reopen(at, writes);
	fd = fd < 0 ? -errno : fd;
	unmute(&m);
	return fd < 0 ? fd : close(fd);
}

/* The open files keep the job's mounts, and so cfs-home, alive. */
static void close_unless_watched(struct replayer *r)
{
	_cleanup_watches_ struct watches list = { 0 };
	_cleanup_tree_ struct tree tree = { 0 };
	uint32_t mask = 0;

	if (!tree_read(&tree, r->job) && watches_list(&tree, &list))
		return;
	for (size_t i = 0; i < list.nr; i++)
		mask |= list.v[i].mask;
	while (!(mask & IN_OPEN) && r->nr_open)
		close_at(r, 0, mask & IN_CLOSE);
}

/* ---- one step ---- */

/* The kernel derives the event from the times that are set. */
static int set_times(int at, bool atime, bool mtime)
{
	const struct timespec times[2] = { { .tv_nsec = atime ? UTIME_NOW : UTIME_OMIT },
					   { .tv_nsec = mtime ? UTIME_NOW : UTIME_OMIT } };

	return utimensat(at, "", times, AT_EMPTY_PATH) ? -errno : 0;
}

static int use_file(struct replayer *r, int dir)
{
	const struct replay_step *s = r->step;
	const char *name = *s->from.name ? s->from.name : ".";
	_cleanup_close_ int at = s->file ? watch_open_fuse_node(r->mount, s->file) :
					   openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	if (at < 0)
		return -errno;
	if (s->mask & IN_OPEN)
		return replay_open(r, dir, at);
	if (s->mask & IN_CLOSE)
		return replay_close(r, dir, at);
	if (s->mask & IN_DELETE_SELF)
		return 0;
	return set_times(at, s->mask & (IN_ACCESS | IN_ATTRIB), s->mask & (IN_MODIFY | IN_ATTRIB));
}

static void drop_entry(const struct replayer *r, const struct replay_place *p)
{
	fuse_lowlevel_notify_inval_entry(r->session, p->dir, p->name, strlen(p->name));
}

/* Newer kernels end the watches of a removed file only with its last entry. Older ones refuse this.
 */
static bool drop_all_entries(const struct replayer *r, uint64_t node)
{
	const struct {
		struct fuse_out_header header;
		uint32_t count, padding;
		uint64_t spare, node;
	} prune = { { .len = sizeof(prune), .error = NOTIFY_PRUNE }, .count = 1, .node = node };

	return write(fuse_session_fd(r->session), &prune, sizeof(prune)) > 0;
}

static int change_name(const struct replayer *r, int dir)
{
	const struct replay_step *s = r->step;
	const bool is_dir = s->mask & IN_ISDIR;
	_cleanup_close_ int to = -1;
	int status;

	/* The kernel would take a directory from its cache, which may be a later one. */
	if (is_dir && !(s->mask & IN_CREATE))
		drop_entry(r, &s->from);
	if (s->mask & IN_MOVE) {
		to = private_open_beneath(r->root, s->to.path, O_PATH, 0);
		status = renameat(dir, s->from.name, to, s->to.name);
	} else if (s->mask & IN_DELETE) {
		status = unlinkat(dir, s->from.name, is_dir ? AT_REMOVEDIR : 0);
	} else {
		status = is_dir ? mkdirat(dir, s->from.name, 0) :
				  mknodat(dir, s->from.name, S_IFREG, 0);
	}
	return status ? -errno : 0;
}

static int take_step(struct replayer *r)
{
	const struct replay_step *s = r->step;
	_cleanup_close_ int dir = -1;
	int status;

	if (!s->file && (dir = private_open_beneath(r->root, s->from.path, O_PATH, 0)) < 0)
		return dir;
	status = s->mask & (IN_CREATE | IN_DELETE | IN_MOVE) ? change_name(r, dir) :
							       use_file(r, dir);
	if (s->drops_entry)
		drop_entry(r, s->mask & IN_MOVE ? &s->to : &s->from);
	if (s->removed)
		drop_all_entries(r, s->removed);
	return status;
}

/* A handle needs an open directory, and the attic is one that nobody watches. False: try again. */
static bool take_steps(struct replayer *r)
{
	_cleanup_close_ int root = private_root(r->job);
	_cleanup_close_ int mount = openat(root, REPLAY_ATTIC, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct statfs unused;

	r->root = root;
	r->mount = mount;
	while (!fstatfs(mount, &unused)) {
		int status = take_step(r);

		/* The mounts end with the job. */
		if (status && !fstatat(root, REPLAY_ATTIC, &(struct stat){ 0 }, 0))
			log_warn("home", "cannot replay the inotify event %#x of /%s/%s: %s",
				 r->step->mask, r->step->from.path, r->step->from.name,
				 strerror(-status));
	}
	return errno == ENODATA;
}

static void *run(void *arg)
{
	struct replayer *r = arg;
	struct pollfd wake = { .fd = r->wakes[0], .events = POLLIN };
	bool is_done = true;
	char byte;

	r->tid = gettid();
	for (;;) {
		const bool is_woken = poll(&wake, 1, r->nr_open || !is_done ? CHECK_MS : -1) > 0;

		if (is_woken && read(wake.fd, &byte, 1) != 1)
			return NULL;
		if (is_woken || !is_done)
			is_done = take_steps(r);
		if (!is_woken && r->nr_open)
			close_unless_watched(r);
	}
}

int replayer_new(pid_t job, struct fuse_session *session, const struct replay_step *step,
		 struct replayer **ret_replayer)
{
	_cleanup_free_ struct replayer *r = calloc(1, sizeof(*r));
	int error;

	if (!r || pipe2(r->wakes, O_CLOEXEC | O_NONBLOCK))
		return -errno;
	r->job = job;
	r->session = session;
	r->step = step;
	error = pthread_create(&r->thread, NULL, run, r);
	if (error) {
		close(r->wakes[0]);
		close(r->wakes[1]);
		return -error;
	}
	*ret_replayer = TAKE_PTR(r);
	return 0;
}

void replayer_free(struct replayer *r)
{
	if (!r)
		return;
	close(r->wakes[1]);
	pthread_join(r->thread, NULL);
	close(r->wakes[0]);
	free(r);
}

void replayer_wake(struct replayer *r)
{
	if (write(r->wakes[1], "", 1) < 0)
		log_warn("home", "cannot wake the thread for inotify events: %s", strerror(errno));
}

pid_t replayer_thread(const struct replayer *r)
{
	return r->tid;
}
