/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the tree shares with processes that would stay behind: pipes and sockets, files whose offset somebody else moves
 * too, counters, memory. One list of objects, one look at all descriptors and shared mappings of the node.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/kcmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/process/proc_maps.h"
#include "migrate/plan/plan.h"
#include "migrate/plan/plan_relay.h"

static int by_place(const void *a, const void *b)
{
	const struct held *x = &(*(struct object *const *)a)->h, *y = &(*(struct object *const *)b)->h;

	if (x->ino != y->ino)
		return x->ino < y->ino ? -1 : 1;
	return (x->dev > y->dev) - (x->dev < y->dev);
}

/* The first of those with this inode; o->nr: none. They are in order. */
static size_t find_first(const struct objects *o, uint64_t ino)
{
	size_t from = 0, to = o->nr;

	while (from < to) {
		size_t mid = from + (to - from) / 2;

		if (o->v[mid]->h.ino < ino)
			from = mid + 1;
		else
			to = mid;
	}
	return from;
}

/* ---- one process that stays ---- */

/* One of the tree, or born to it since the tree was read: it moves, too. */
static bool belongs(const struct tree *tree, pid_t pid)
{
	for (int depth = 0; pid > 1 && depth < 64; depth++) {
		if (tree_has(tree, pid))
			return true;
		pid = tree_parent(pid);
	}
	return false;
}

static bool is_same_open(const struct held *h, pid_t pid, int fd)
{
	return h->kind == HELD_FD && syscall(SYS_kcmp, h->pid, pid, KCMP_FILE, h->fd, fd) == 0;
}

struct look {
	const struct plan_conf *conf;
	const struct tree *tree;
	const struct objects *objects;
	uint64_t line[3]; /* inode numbers of pipes that may be shared: plan_conf.pipes */
	pid_t pid; /* whose things are looked at */
};

/* At descriptor NR of the first process, and used by nobody of the tree but as one uses that. */
static uint64_t find_line(const struct objects *o, const struct tree *tree, int nr)
{
	int mode = nr ? O_WRONLY : O_RDONLY;
	uint64_t ino = 0;

	for (size_t i = 0; i < o->nr; i++)
		if (!strcmp(o->v[i]->reason, "pipe") && o->v[i]->h.pid == tree->procs[0].pid && o->v[i]->h.fd == nr)
			ino = o->v[i]->h.ino;
	for (size_t i = 0; i < o->nr; i++)
		if (o->v[i]->h.ino == ino && !strcmp(o->v[i]->reason, "pipe") && (o->v[i]->h.flags & O_ACCMODE) != mode)
			return 0;
	return ino;
}

/*
 * A program that redirects or captures its own output keeps the original at another descriptor, as a Jupyter kernel or
 * `exec 3>&1 >log` does. Returns the lowest such pipe that no stream of LINE carries yet.
 */
static uint64_t find_saved_line(const struct objects *o, const struct tree *tree, const uint64_t line[3])
{
	int lowest = INT_MAX;
	uint64_t found = 0;

	for (size_t i = 0; i < o->nr; i++) {
		const struct held *h = &o->v[i]->h;

		if (h->pid != tree->procs[0].pid || h->fd <= STDERR_FILENO || h->fd >= lowest || strcmp(o->v[i]->reason, "pipe") != 0 ||
		    h->ino == line[1] || h->ino == line[2] || !find_line(o, tree, h->fd))
			continue;
		lowest = h->fd;
		found = h->ino;
	}
	return found;
}

/* WHAT: S_IRUSR or S_IWUSR; the link shows what a descriptor may do. */
static bool can(pid_t pid, int fd, mode_t what)
{
	struct stat st;

	if (lstat(PROC_PATH("%d/fd/%d", pid, fd), &st))
		return errno != ENOENT && errno != ESRCH; /* or else it has just ended */
	return st.st_mode & what;
}

enum log_use { LOG_NONE, LOG_WRITTEN, LOG_READ };

/* Who reads by pread(2), as databases do, stays at offset 0. */
static enum log_use log_use_of(const struct held *h)
{
	int dir = h->kind == HELD_FD && S_ISREG(h->mode) && h->nlink && h->link[0] == '/' ? private_dir_of(h->link + 1) : -1;

	if (dir < 0 || dir == PRIVATE_SHM || h->flags & O_PATH)
		return LOG_NONE;
	if ((h->flags & O_ACCMODE) == O_RDONLY)
		return h->pos || h->size < PRIVATE_BLOCK ? LOG_READ : LOG_NONE;
	return h->flags & O_APPEND || (h->flags & O_ACCMODE) == O_WRONLY ? LOG_WRITTEN : LOG_NONE;
}

/* A checkpoint can do with a copy: both only read it, or it is a log that one writes and the other reads, or that both append to. */
static bool can_part(const struct object *o, pid_t pid, int fd)
{
	enum log_use ours = log_use_of(&o->h), theirs;
	struct held other;

	if (fd < 0 || strcmp(o->reason, "shared-file"))
		return false;
	if (!held_fd(pid, fd, &other) || ((o->h.flags | other.flags) & O_ACCMODE) == O_RDONLY)
		return true;
	if (other.flags & O_PATH && o->h.has_advisory_lock)
		return true; /* The reason is local-lock. */
	theirs = log_use_of(&other);
	return ours != LOG_NONE && theirs != LOG_NONE && (ours != theirs || o->h.flags & other.flags & O_APPEND) &&
	       !o->h.has_lock && !other.has_lock && o->h.size <= PRIVATE_MAX;
}

static bool is_line(const struct look *l, const struct object *o, int fd)
{
	bool found = false;

	for (int i = 0; i < 3; i++) {
		if (!l->line[i] || l->line[i] != o->h.ino || strcmp(o->reason, "pipe") != 0 || (i == 0 && can(l->pid, fd, S_IRUSR)))
			continue;
		l->conf->pipes[i] = o->h.ino;
		found = true;
	}
	return found;
}

/* Leases do not count: cfs-migrated itself holds them on the files that it compares. */
static bool holds_lock(pid_t pid, int fd)
{
	struct held other;

	return held_fd(pid, fd, &other) && other.has_advisory_lock;
}

/* Does descriptor FD of PID, or its mapping (-1), of the same inode share the object? */
static bool shares(const struct object *o, pid_t pid, int fd)
{
	if (fd < 0)
		return o->by & BY_MAP;
	return o->by & BY_INODE || (o->by & BY_OPEN && is_same_open(&o->h, pid, fd)) ||
	       (o->by & BY_LOCK && holds_lock(pid, fd) && plan_locks_may_wait(&o->h));
}

/* PID has the inode DEV, INO at its descriptor FD, or in a shared mapping: -1. */
static void take_use(const struct look *l, uint64_t dev, uint64_t ino, int fd)
{
	for (size_t i = find_first(l->objects, ino); i < l->objects->nr && l->objects->v[i]->h.ino == ino; i++) {
		struct object *o = l->objects->v[i];

		if (o->h.dev != dev || o->other == l->pid)
			continue;
		if (!shares(o, l->pid, fd))
			continue;
		/* cfs-job relays pipes, and opens the job's files to follow them (job_written.h). */
		if (belongs(l->tree, l->pid) ||
		    (l->pid == l->conf->relay && (!strcmp(o->reason, "pipe") || !strcmp(o->reason, "shared-file") || !strcmp(o->reason, "fifo"))))
			return;
		if (is_line(l, o, fd) || (o->is_relayed && plan_is_relay(l->pid)))
			return;
		if (can_part(o, l->pid, fd))
			continue;
		o->other = l->pid;
		o->nr_others++;
	}
}

static int look_at_fd(void *look, pid_t pid, int fd, uint64_t dev, uint64_t ino)
{
	(void)pid;
	take_use(look, dev, ino, fd);
	return 0;
}

static void look_at_maps(const struct look *l)
{
	PROC_MAPS_FOREACH(l->pid, map)
		if (map.ino && map.mode[3] == 's')
			take_use(l, map.dev, map.ino, -1);
}

static void look_at_session(const struct look *l)
{
	pid_t session = getsid(l->pid);

	for (size_t i = 0; i < l->objects->nr; i++) {
		struct object *o = l->objects->v[i];

		if (o->by & BY_SESSION && o->session == session && o->other != l->pid && !belongs(l->tree, l->pid)) {
			o->other = l->pid;
			o->nr_others++;
		}
	}
}

/* ---- all of them ---- */

/* Two of the tree have it: one line is enough. */
static bool is_told(const struct objects *o, size_t nr)
{
	const struct held *h = &o->v[nr]->h;

	for (size_t i = nr; i-- > 0 && o->v[i]->h.ino == h->ino;) {
		const struct object *before = o->v[i];

		if (before->other && before->h.dev == h->dev && !strcmp(before->reason, o->v[nr]->reason) &&
		    (before->by & (BY_INODE | BY_MAP | BY_LOCK) || is_same_open(h, before->h.pid, before->h.fd)))
			return true;
	}
	return false;
}

static void tell(const struct object *o, struct reasons *reasons)
{
	const char *path = o->h.link[0] == '/' ? o->h.link : "", *space = *path ? " " : "";
	char what[32] = "map", name[64], more[32] = "";

	if (o->h.kind == HELD_FD)
		snprintf(what, sizeof(what), "fd %d", o->h.fd);
	if (!o->other) {
		reasons_add(reasons, "%s %s of %d has its peer outside", o->reason, what, o->h.pid);
		return;
	}
	if (!text_file_read(PROC_PATH("%d/comm", o->other), name, sizeof(name)))
		strcpy(name, "?");
	name[strcspn(name, "\n")] = 0;
	if (o->nr_others > 1)
		snprintf(more, sizeof(more), " and %u more", o->nr_others - 1);
	reasons_add(reasons, "%s %s of %d%s%s %s process %d (%s)%s", o->reason, what, o->h.pid, space, path,
		    o->is_peer ? "has its other end in" : o->by & BY_LOCK ? "is locked by" : "is shared with",
		    o->other, name, more);
}

static uint64_t offset_of(const struct held *h)
{
	uint64_t at = text_file_number(PROC_PATH("%d/fdinfo/%d", h->pid, h->fd), "pos:", 10);

	return at > INT64_MAX ? 0 : at;
}

/* Who writes to it just now has changed the size before the offset. */
static bool is_at_end(const struct held *h)
{
	for (int ms = 0; ms < 50; ms++) {
		if (offset_of(h) >= h->size)
			return true;
		usleep(1000);
	}
	return false;
}

static bool is_log(const struct held *h)
{
	return h->kind == HELD_FD && (h->fd == STDOUT_FILENO || h->fd == STDERR_FILENO) && (h->flags & O_ACCMODE) == O_WRONLY && is_at_end(h);
}

static bool note_log(const struct plan_conf *conf, const struct object *o)
{
	struct plan_logs *logs = conf->logs;

	if (!logs || strcmp(o->reason, "shared-offset") != 0 || !is_log(&o->h) || logs->nr == sizeof(logs->v) / sizeof(logs->v[0]))
		return false;
	logs->v[logs->nr].pid = o->h.pid;
	logs->v[logs->nr++].fd = o->h.fd;
	return true;
}

int plan_append(const struct plan_logs *logs)
{
	int r = 0;

	for (size_t i = 0; i < logs->nr && !r; i++) {
		_cleanup_close_ int fd = held_dup(&(struct held){ .pid = logs->v[i].pid, .fd = logs->v[i].fd });
		int flags = fd < 0 ? -1 : fcntl(fd, F_GETFL);

		/* It has ended or closed the log since the plan. The check after the dump finds a log that is still shared. */
		if (fd == -ESRCH || fd == -EBADF)
			continue;
		if (fd < 0)
			r = fd;
		else if (flags < 0 || fcntl(fd, F_SETFL, flags | O_APPEND))
			r = -errno;
	}
	return r;
}

int objects_check(struct objects *o, const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons)
{
	struct look l = { .conf = conf, .tree = tree, .objects = o };
	_cleanup_dir_ DIR *d = NULL;
	unsigned by = 0;

	if (conf->pipes)
		memset(conf->pipes, 0, 3 * sizeof(*conf->pipes));
	for (size_t i = 0; i < o->nr; i++)
		by |= o->v[i]->by;
	if (!by)
		return 0;
	d = file_open_dir("/proc");
	if (!d)
		return -errno;
	qsort(o->v, o->nr, sizeof(struct object *), by_place);
	for (int i = 0; i < 3 && conf->pipes && !conf->relay; i++)
		l.line[i] = find_line(o, tree, i);
	for (int i = 1; i < 3 && conf->pipes && !conf->relay; i++)
		if (!l.line[i] && !plan_tty_streams(tree->procs[0].pid))
			l.line[i] = find_saved_line(o, tree, l.line);
	DIR_FOREACH_NUMBER(d, pid) {
		l.pid = pid;
		if (pid == conf->tracer || tree_has(tree, pid) || tree_shares_no_files(pid))
			continue;
		if (by & (BY_INODE | BY_OPEN | BY_LOCK))
			held_fd_inodes(pid, look_at_fd, &l);
		if (by & BY_MAP)
			look_at_maps(&l);
		if (by & BY_SESSION)
			look_at_session(&l);
	}
	for (size_t i = 0; i < o->nr; i++)
		if (o->v[i]->other ? !is_told(o, i) && !note_log(conf, o->v[i]) : o->v[i]->is_peer)
			tell(o->v[i], reasons);
	return 0;
}
