/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A change through an inherited descriptor can come from any of the job's processes, even from one
 * that has ended before it can be identified. So the watch goes by opens: while no other program
 * has opened a file for writing, all changes are the job's.
 */
#include "migrate/files/writers.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>

#include "cluster/local/authors.h"
#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/process/held.h"
#include "migrate/process/tree.h"

/*
 * A struct authorship. Its mtime is 0 while the watch lasts. At its end, old_size gets the size,
 * and `rewritten` the result of undated_sum().
 */
#define RECORD "trusted.cfs.writers"
/*
 * Has a file for each author. That is empty until the job has ended, and then has the date. It
 * lists a struct ending for each file, and an empty one.
 */
#define ENDS_DIR "/run/cfs/ends"
#define EVENTS (FAN_OPEN | FAN_CLOSE_WRITE)

enum { OPENERS_MAX = 64, CLOSE_WAIT_MS = 20, END_WAIT_MS = 1000 };

struct watched {
	uint64_t dev, ino;
	bool is_over;
};

struct ending {
	uint64_t ino, mtime;
};

struct watch {
	const char *paths;
	size_t len;
	int group;
	uint32_t author;
	pid_t first, daemon; /* The daemon opens the files for a job that is away. */
	struct watched *v;
	size_t nr, nr_over;
	pid_t openers[OPENERS_MAX]; /* the latest of other programs */
	size_t nr_openers;
};

/* The date of the boot, by the clock that has dated the files before it. */
static uint64_t boot_ns(void)
{
	struct statx st;

	return statx(AT_FDCWD, "/run", 0, STATX_BTIME, &st) || !(st.stx_mask & STATX_BTIME) ?
		       0 :
		       nsec_of_stamp(st.stx_btime);
}

static struct authorship load(int file)
{
	uint8_t bytes[AUTHORSHIP_LEN] = { 0 };

	fgetxattr(file, RECORD, bytes, sizeof(bytes));
	return authorship_decode(bytes);
}

static int store(int file, const struct authorship *a)
{
	uint8_t bytes[AUTHORSHIP_LEN];

	authorship_encode(a, bytes);
	return fsetxattr(file, RECORD, bytes, sizeof(bytes), 0);
}

static bool is_watched(const struct authorship *a, uint32_t author)
{
	return a->author == author && !a->mtime && a->began >= boot_ns();
}

static int open_end(uint32_t author, int flags)
{
	char path[64];

	snprintf(path, sizeof(path), ENDS_DIR "/%x", author);
	return open(path, flags | O_CLOEXEC, 0600);
}

/* On tmpfs, a store into a mapping can leave the dates alone. 0 for other files. */
static uint64_t undated_sum(int file, uint64_t size)
{
	struct statfs fs;
	uint64_t sum;

	return fstatfs(file, &fs) || fs.f_type != TMPFS_MAGIC ||
			       private_read(file, size, NULL, NULL, &sum) ?
		       0 :
		       sum;
}

/* ---- watching ---- */

static bool has_writer(int file)
{
	return fcntl(file, F_SETLEASE, F_RDLCK) || fcntl(file, F_SETLEASE, F_UNLCK);
}

static bool is_own(const struct watch *w, pid_t pid)
{
	return pid && (pid == w->first || pid == w->daemon || pid == getpid() ||
		       authors_find(pid) == w->author);
}

static struct watched *find(const struct watch *w, uint64_t dev, uint64_t ino)
{
	for (struct watched *f = w->v; f < w->v + w->nr; f++)
		if (f->dev == dev && f->ino == ino)
			return f;
	return NULL;
}

static void end_watch(struct watch *w, struct watched *f, int file)
{
	fanotify_mark(w->group, FAN_MARK_REMOVE, EVENTS, file, NULL);
	w->nr_over += !f->is_over;
	f->is_over = true;
}

/* Another program has opened the file for writing. */
static void give_up(struct watch *w, struct watched *f, int file)
{
	if (load(file).author == w->author && !fremovexattr(file, RECORD))
		fsync(file);
	end_watch(w, f, file);
}

static int check_descriptor(void *watch, pid_t pid, int fd, uint64_t dev, uint64_t ino)
{
	struct watched *f = find(watch, dev, ino);
	_cleanup_close_ int file = -1;
	struct held h;

	if (f && held_fd(pid, fd, &h) && (h.flags & O_ACCMODE) != O_RDONLY && !is_own(watch, pid) &&
	    (file = held_open(&h)) >= 0)
		give_up(watch, f, file);
	return 0;
}

/* The kernel reports a close just before it counts one writer less. */
static void finish_if_closed(struct watch *w, struct watched *f, int file, const struct stat *st)
{
	struct authorship a = load(file);

	for (int ms = 0; has_writer(file); ms++)
		if (ms == CLOSE_WAIT_MS || usleep(1000))
			return;
	a.mtime = nsec_of(st->st_mtim);
	a.old_size = (uint64_t)st->st_size;
	a.rewritten = undated_sum(file, a.old_size);
	if (a.author == w->author)
		store(file, &a);
	end_watch(w, f, file);
}

static void take_event(struct watch *w, const struct fanotify_event_metadata *e)
{
	_cleanup_close_ int file = e->fd;
	struct stat st;
	struct watched *f = fstat(file, &st) ? NULL : find(w, st.st_dev, st.st_ino);
	bool has_opened = false;

	if (f && e->mask & FAN_OPEN && !is_own(w, e->pid)) {
		w->openers[w->nr_openers++ % OPENERS_MAX] = e->pid ?: -1;
		usleep(1000); /* The descriptor appears after the event. */
		held_fd_inodes(e->pid, check_descriptor, w);
	}
	if (!f || !(e->mask & FAN_CLOSE_WRITE))
		return;
	for (size_t i = 0; i < OPENERS_MAX; i++)
		has_opened |= w->openers[i] == (e->pid ?: -1);
	if (has_opened)
		give_up(w, f, file);
	else if (!f->is_over)
		finish_if_closed(w, f, file, &st);
}

static void take_events(struct watch *w)
{
	struct fanotify_event_metadata e;

	while (read(w->group, &e, sizeof(e)) == sizeof(e))
		take_event(w, &e);
}

static bool note_end(const struct watch *w, int end)
{
	_cleanup_close_ int root = private_root(getpid());
	FILE *list = fdopen(end, "w");
	struct private_version v;

	if (!list)
		return false;
	for (const char *path = w->paths; path < w->paths + w->len; path += strlen(path) + 1)
		if (!private_look(root, path, &v))
			fwrite(&(struct ending){ v.f.ino, v.f.mtime }, sizeof(struct ending), 1,
			       list);
	fwrite(&(struct ending){ 0 }, sizeof(struct ending), 1, list);
	return !fclose(list);
}

/* END is the job's file in ENDS_DIR, and PIDFD that of its first process; or both are -1. */
static void serve(struct watch *w, int end, int pidfd)
{
	struct pollfd p[] = { { w->group, POLLIN }, { pidfd, POLLIN } };
	_cleanup_dir_ DIR *proc = w->nr ? opendir("/proc") : NULL;

	DIR_FOREACH_NUMBER(proc, pid)
		if (!tree_shares_no_files(pid))
			held_fd_inodes(pid, check_descriptor, w);
	while ((w->nr_over < w->nr || p[1].fd >= 0) && poll(p, ARRAY_LEN(p), -1) >= 0) {
		if (p[1].revents) {
			p[1].fd = -1;
			if (!note_end(w, end))
				return;
		}
		take_events(w);
	}
}

/* An earlier checkpoint's watch of the file goes on, and serves this one too. */
static int add_file(struct watch *w, int root, const char *path)
{
	_cleanup_close_ int at = private_open(root, path, O_PATH);
	_cleanup_close_ int file = private_reopen(at, O_RDONLY);
	struct authorship a = load(file);
	struct stat st;

	if (fstat(file, &st) || is_watched(&a, w->author) || !has_writer(file) ||
	    fanotify_mark(w->group, FAN_MARK_ADD, EVENTS, file, NULL))
		return 0;
	a = (struct authorship){ w->author, nsec_of(st.st_mtim), .began = nsec_now() };
	if (store(file, &a))
		return fanotify_mark(w->group, FAN_MARK_REMOVE, EVENTS, file, NULL) ? -errno : 0;
	return ARRAY_ADD(w->v, w->nr, (struct watched){ st.st_dev, st.st_ino });
}

int writers_watch(uint32_t author, pid_t first, const char *paths, size_t len)
{
	_cleanup_close_ int root = private_root(getpid()), end = -1, pidfd = -1;
	struct watch w = { paths, len, .author = author, .first = first, .daemon = getppid() };
	pid_t child;
	int r = 0;

	signal(SIGIO, SIG_IGN); /* for has_writer() */
	mkdir(ENDS_DIR, 0700);
	end = open_end(author, O_WRONLY | O_CREAT);
	/* If the file is locked, an earlier checkpoint's watch waits for the end. */
	if (!flock(end, LOCK_EX | LOCK_NB) && !ftruncate(end, 0) && first)
		pidfd = unix_pidfd_open(first);
	if (pidfd < 0)
		close(TAKE_FD(end));
	w.group = fanotify_init(FAN_CLASS_NOTIF | FAN_NONBLOCK | FAN_CLOEXEC | FAN_UNLIMITED_QUEUE,
				O_RDONLY | O_LARGEFILE | O_NONBLOCK | O_CLOEXEC);
	for (const char *path = paths; !r && path < paths + len && *path; path += strlen(path) + 1)
		r = add_file(&w, root, path);
	child = r ? 1 : fork();
	if (!child)
		serve(&w, end, pidfd);
	free(w.v);
	cleanup_close_p(&w.group);
	return child < 0 ? -errno : r;
}

/* The watch takes the daemon for the saved job, but the daemon writes for all that are away. */
void writers_note_change(int file, uint32_t author)
{
	uint8_t bytes[AUTHORSHIP_LEN] = { 0 };
	struct authorship a;

	getxattr(FD_PATH(file), RECORD, bytes, sizeof(bytes));
	a = authorship_decode(bytes);
	if (a.author != AUTHOR_NONE && a.author != author && !a.mtime &&
	    !removexattr(FD_PATH(file), RECORD))
		fsync(file);
}

/* ---- at a restart, which may come before the watch has seen the job end ---- */

uint64_t writers_job_end(uint32_t author, uint64_t saved_ns)
{
	_cleanup_close_ int end = open_end(author, O_RDONLY);
	struct stat st;

	if (end < 0)
		return saved_ns < boot_ns() ? boot_ns() : UINT64_MAX;
	for (int ms = 0; ms < END_WAIT_MS && flock(end, LOCK_SH | LOCK_NB); ms++)
		usleep(1000);
	return !fstat(end, &st) && st.st_size ? nsec_of(st.st_mtim) : UINT64_MAX;
}

bool writers_changed_before_end(uint32_t author, const struct wire_pfile *saved)
{
	_cleanup_close_ int end = open_end(author, O_RDONLY);
	struct ending e;

	while (read(end, &e, sizeof(e)) == sizeof(e))
		if (e.ino == saved->ino)
			return e.mtime != saved->mtime;
	return false;
}

enum writers writers_of(int file, uint32_t author, uint64_t end_ns, const struct wire_pfile *saved,
			const struct wire_pfile *now)
{
	struct authorship a = load(file);

	for (int ms = 0; ms < END_WAIT_MS && is_watched(&a, author); ms++) {
		usleep(1000);
		a = load(file);
	}
	if (a.author != author || a.old_mtime > saved->mtime)
		return WRITERS_UNKNOWN;
	/* The watch has lasted until the node went down. */
	if (!a.mtime)
		return a.began < boot_ns() && now->ctime < boot_ns() ? WRITERS_JOB :
								       WRITERS_UNKNOWN;
	if (a.mtime == now->mtime && a.old_size == now->size)
		return a.rewritten == undated_sum(file, now->size) ? WRITERS_JOB : WRITERS_UNKNOWN;
	return a.mtime == saved->mtime && a.old_size == saved->size && now->ctime > end_ns ?
		       WRITERS_OTHERS :
		       WRITERS_UNKNOWN;
}
