/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks that the node's kernel keeps: flock(2), POSIX and OFD locks and leases on anything but the
 * regular files of the cluster. CRIU would take them again on the target's file, or on the job's
 * private copy, where they exclude none of the processes that they were taken against. In a data
 * directory the copy locks the same file (files/daemon/locks_transfer.c).
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <uv.h>

#include "cluster/local/lock_ioctl.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "common/process/proc_maps.h"
#include "common/text_file.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/process/held_locks.h"
#include "migrate/plan/depends.h"
#include "migrate/plan/plan.h"

#define COMMIT_WAIT_NS 300000000u /* cantmove waits for three plans */
#define COMMIT_POLL_US 200

static int each_lock(const struct plan_devs *devs, const struct held *fd, held_lock_fn fn,
		     void *ctx)
{
	return homefs_each_lock(devs->homefs, fd, fn, ctx);
}

static int is_any(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	(void)ctx;
	(void)fd;
	(void)lock;
	return true;
}

static int is_not_sqlite(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	(void)ctx;
	return lock->is_flock || !sqlite_is_lock(fd->link, lock->start, lock->len);
}

/* The cfs-home of version 0.2.0 passes only a shared flock(2) and SQLite's read locks. */
static int is_new_kind(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	return lock->is_flock ? lock->is_exclusive : is_not_sqlite(ctx, fd, lock);
}

/* Any record lock but one that keeps all other users out. */
static int admits_others(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	return !lock->is_flock && is_not_sqlite(ctx, fd, lock) &&
	       !(lock->is_exclusive && !lock->start && !lock->len);
}

static int is_same_file(void *ctx, const struct held *fd)
{
	const struct held *file = ctx;

	return fd->dev == file->dev && fd->ino == file->ino;
}

static int is_shared_mapping(void *file, const struct held *map)
{
	return map->shared && is_same_file(file, map);
}

/* Why the locks of FD, a regular file in a data directory, cannot move; or NULL. */
static const char *find_obstacle(const struct plan_conf *conf, const struct plan_devs *devs,
				 const struct held *fd)
{
	const unsigned kinds = homefs_locks_to_pass(devs->homefs, fd);
	struct held file = *fd;

	if (fd->dev == devs->homefs && !homefs_passes_locks(fd) &&
	    each_lock(devs, fd, is_new_kind, NULL))
		return "the job came here under an older CFS: try again when it is unlocked";
	if (fd->dev == devs->homefs && kinds & PASS_EXCLUSIVE && !conf->relay)
		return "this lock moves only with the whole job: move the job's first process";
	if (!(kinds & PASS_LMDB) && each_lock(devs, fd, admits_others, NULL) &&
	    held_maps(fd->pid, is_shared_mapping, &file))
		return "its record locks guard a mapping, which other nodes cannot share: try "
		       "again when it is closed";
	return NULL;
}

static int is_transaction(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	return lock->is_exclusive && !is_not_sqlite(ctx, fd, lock);
}

static int is_in_transaction(void *devs, const struct held *fd)
{
	return S_ISREG(fd->mode) && plan_stays_at_home(devs, fd) &&
	       each_lock(devs, fd, is_transaction, NULL);
}

bool plan_locks_in_transaction(const struct plan_devs *devs, const struct tree *tree)
{
	for (size_t i = 0; i < tree->nr; i++)
		if (held_fds(tree->procs[i].pid, is_in_transaction, (void *)(uintptr_t)devs))
			return true;
	return false;
}

/* The move waits for the end of a transaction, so only one that lasts is a reason. */
static void check_database(const struct plan_conf *conf, const struct plan_devs *devs,
			   const struct held *fd, struct reasons *reasons)
{
	uint64_t end = uv_hrtime() + COMMIT_WAIT_NS;

	while (each_lock(devs, fd, is_transaction, NULL)) {
		if (conf->tracer || uv_hrtime() > end) {
			reasons_add(reasons,
				    "local-lock fd %d of %d %s: SQLite is in a write transaction, "
				    "or in exclusive locking mode: try again after the commit",
				    fd->fd, fd->pid, fd->link);
			return;
		}
		usleep(COMMIT_POLL_US);
	}
}

static int is_older_connection(void *ctx, const struct held *fd)
{
	const struct held *newer = ctx;
	int opened = fd->dev == newer->dev && fd->ino == newer->ino ? homefs_database_opened(fd) :
								      -1;

	return opened >= 0 && opened != HOMEFS_OPENED_HERE;
}

/* cfs-home keeps such connections apart (homefs/locks.c), and the next one could not. */
static void check_connections(const struct held *fd, struct reasons *reasons)
{
	if (homefs_database_opened(fd) == HOMEFS_OPENED_HERE &&
	    held_fds(fd->pid, is_older_connection, (void *)(uintptr_t)fd))
		reasons_add(
			reasons,
			"local-lock fd %d of %d %s: this SQLite database was opened both before "
			"and after the last move: try again when one connection is closed",
			fd->fd, fd->pid, fd->link);
}

static bool is_local(const struct plan_conf *conf, const struct plan_devs *devs,
		     const struct held *h)
{
	/* The private files of a job that has moved or resumes concern only that job. */
	if (conf->relay && (devs->saved.len || (devs->homefs && h->dev != devs->homefs)) &&
	    plan_is_private(devs, h))
		return false;
	if (S_ISREG(h->mode) && plan_devs_has(devs, h->dev))
		return false;
	/* plan_foreign_check() looks at shared filesystems. */
	return h->link[0] == '/' && !plan_place_of(devs, h);
}

/* Bytes 18 and 19 of an SQLite database are 2 in WAL mode. */
static bool is_wal_database(pid_t pid, const char *path)
{
	_cleanup_close_ int root = private_root(pid), at = private_open(root, path + 1, O_PATH);
	_cleanup_close_ int fd = private_reopen(at, O_RDONLY);

	return fd >= 0 && private_has(fd, 0, "SQLite format 3", 16) &&
	       private_has(fd, 18, "\2\2", 2);
}

/* An exclusive lock on the database itself is a request to keep other programs out. */
static int is_not_routine(void *is_index, const struct held *fd, const struct held_lock *lock)
{
	(void)fd;
	return lock->is_flock || !lock->start || (lock->is_exclusive && !*(bool *)is_index);
}

/*
 * Every connection to an SQLite database in WAL mode has locks on it and on its index, NAME-shm.
 * They guard only the contents, which move with the process. If another process has the database
 * open, the reason is shared-file.
 */
static bool has_only_wal_locks(const struct plan_devs *devs, const struct held *fd)
{
	size_t len = strlen(fd->link);
	bool is_index = len > 4 && !strcmp(fd->link + len - 4, "-shm");
	char database[sizeof(fd->link)];

	if (!plan_is_private(devs, fd))
		return false;
	snprintf(database, sizeof(database), "%.*s", (int)(is_index ? len - 4 : len), fd->link);
	return !each_lock(devs, fd, is_not_routine, &is_index) &&
	       is_wal_database(fd->pid, database);
}

static int is_watch_of(void *file, const struct held *fd)
{
	_cleanup_free_ char *text = NULL;
	char ino[32];

	if (strcmp(fd->link, "anon_inode:inotify"))
		return false;
	snprintf(ino, sizeof(ino), " ino:%llx ", (unsigned long long)((struct held *)file)->ino);
	return !proc_load(AT_FDCWD, PROC_PATH("%d/fdinfo/%d", fd->pid, fd->fd), &text) &&
	       strstr(text, ino);
}

bool plan_locks_may_wait(const struct held *fd)
{
	struct held file = *fd;

	/* An empty file is good only for locking, unless the process follows it as tail does. */
	if (S_ISREG(fd->mode) && !fd->size && !held_fds(fd->pid, is_watch_of, &file))
		return true;
	return held_waits_for_lock(fd);
}

int plan_locks_check_fd(const struct plan_conf *conf, const struct plan_devs *devs,
			const struct held *fd, struct objects *objects, struct reasons *reasons)
{
	bool is_through_home = devs->homefs && fd->dev == devs->homefs;
	bool has_lock = fd->has_lock || (is_through_home && homefs_locks(fd, is_any, NULL));
	bool has_only_leases = fd->has_lock && !fd->has_advisory_lock;
	bool is_at_home = S_ISREG(fd->mode) && fd->nlink && plan_stays_at_home(devs, fd);
	unsigned by;

	/* files/daemon/dir_locks_transfer.c carries it. */
	if (conf->is_move && fd->nlink && held_shares_directory_lock(fd) &&
	    plan_stays_at_home(devs, fd)) {
		if (conf->depends)
			depends_add(conf->depends, "lock", DEPENDS_HOME, "%s", fd->link);
		return 0;
	}
	if (!is_local(conf, devs, fd) || fd->flags & O_PATH)
		return 0;
	if (is_through_home)
		check_connections(fd, reasons);
	if (has_lock && fd->nlink) {
		if (!has_only_leases && is_at_home) {
			const char *obstacle = find_obstacle(conf, devs, fd);

			if (obstacle)
				reasons_add(reasons, "local-lock fd %d of %d %s: %s", fd->fd,
					    fd->pid, fd->link, obstacle);
			check_database(conf, devs, fd, reasons);
			if (conf->depends)
				depends_add(conf->depends,
					    homefs_keeps_locks(devs->homefs, fd) ? "kept-lock" :
										   "lock",
					    DEPENDS_HOME, "%s", fd->link);
			return 0;
		}
		if (!has_only_leases && has_only_wal_locks(devs, fd))
			return 0;
		reasons_add(reasons, "local-lock fd %d of %d %s", fd->fd, fd->pid, fd->link);
		return 0;
	}
	if (is_at_home || (!S_ISREG(fd->mode) && !S_ISDIR(fd->mode)))
		return 0;
	/*
	 * The lock of a nameless file matters only to processes that have it open. A process that
	 * waits for another one's lock would get it at once on the target.
	 */
	by = has_lock ? BY_INODE : BY_LOCK;
	return objects_add(objects, "local-lock", by, fd) ? 0 : -ENOMEM;
}

static int is_inode_of(void *ctx, pid_t pid, int fd, uint64_t dev, uint64_t ino)
{
	const struct held *file = ctx;

	(void)pid, (void)fd;
	return dev == file->dev && ino == file->ino;
}

static bool is_used_outside(const struct tree *tree, const struct held *map)
{
	_cleanup_dir_ DIR *proc = opendir("/proc");
	struct held file = *map;

	DIR_FOREACH_NUMBER(proc, pid) {
		if (tree_has(tree, pid))
			continue;
		if (held_fd_inodes(pid, is_inode_of, &file))
			return true;
		PROC_MAPS_FOREACH(pid, other)
			if (other.dev == map->dev && other.ino == map->ino)
				return true;
	}
	return false;
}

/* A line of /proc/locks: "1: FLOCK  ADVISORY  WRITE 4711 00:2f:12 0 EOF". */
static bool locks_mapping(const char *line, const struct tree *tree, const struct held *map,
			  bool is_private)
{
	unsigned long long ino;
	unsigned maj, min;
	char kind[16], type[16];
	int pid;

	if (sscanf(line, "%*d: %15s %*s %15s %d %x:%x:%llu", kind, type, &pid, &maj, &min, &ino) !=
		    6 ||
	    ino != map->ino)
		return false;
	/* An OFD lock has no pid, and anybody's read lock on libc must not stop all moves. */
	if (!strcmp(kind, "OFDLCK"))
		return makedev(maj, min) == map->dev &&
		       (is_private || !strcmp(type, "WRITE") || !is_used_outside(tree, map));
	/* On btrfs the minor number differs from that of stat(2). */
	return !strcmp(kind, "FLOCK") && tree_has(tree, pid) &&
	       (is_private || maj == major(map->dev));
}

/*
 * Every Java virtual machine locks its file of counters, so that another one does not delete the
 * file as stale. That one also spares the file while the pid exists, and the stub keeps the pid.
 */
static bool is_java_counters(const struct held *map)
{
	return !fnmatch("/tmp/hsperfdata_*/[0-9]*", map->link, FNM_PATHNAME);
}

static bool tree_took_lock(const struct tree *tree, const struct held *map)
{
	_cleanup_close_ int fd = open(HELD_PATH(map), O_RDONLY | O_CLOEXEC);
	uint32_t thread = 0;

	while (fd >= 0 && !ioctl(fd, LOCK_IOCTL_TAKER, &thread))
		if (tree_has(tree, tree_process_of((pid_t)thread)))
			return true;
	return false;
}

static int is_locked_through(void *file, const struct held *fd)
{
	return fd->has_advisory_lock && is_same_file(file, fd);
}

static bool has_locked_descriptor(const struct tree *tree, const struct held *map)
{
	struct held file = *map;

	for (size_t i = 0; i < tree->nr; i++)
		if (held_fds(tree->procs[i].pid, is_locked_through, &file))
			return true;
	return false;
}

/* A lock that FUSE keeps moves through a descriptor, so it would be lost without one. */
static void check_locked_map(const struct tree *tree, const struct held *map,
			     struct reasons *reasons)
{
	struct held file = *map;

	for (size_t i = 0; i < tree->nr; i++)
		if (held_fds(tree->procs[i].pid, is_same_file, &file))
			return;
	reasons_add(reasons,
		    "local-lock map of %d %s: only a mapping keeps its lock: "
		    "try again when the process has unmapped the file",
		    map->pid, map->link);
}

void plan_locks_check_map(const struct plan_conf *conf, const struct plan_devs *devs,
			  const struct tree *tree, const struct held *map, char **locks,
			  struct reasons *reasons)
{
	const bool is_private = plan_is_private(devs, map);
	char ino[24];

	if (!conf->tracer && S_ISREG(map->mode) && plan_devs_has(devs, map->dev) &&
	    tree_took_lock(tree, map))
		check_locked_map(tree, map, reasons);
	if (conf->relay && map->shared && devs->homefs && map->dev == devs->homefs && map->nlink &&
	    !is_java_counters(map) && homefs_is_locked(map))
		check_locked_map(tree, map, reasons);
	/* Reading /proc/locks waits for an RCU grace period, too long for a stopped tree or an
	 * epoch. */
	if (conf->tracer || !map->nlink || !(is_private || conf->is_move || conf->is_checkpoint) ||
	    !is_local(conf, devs, map) || is_java_counters(map))
		return;
	snprintf(ino, sizeof(ino), ":%llu ", (unsigned long long)map->ino);
	if ((!*locks && !(*locks = held_locks_load())) || !strstr(*locks, ino))
		return;
	for (const char *line = *locks, *end; (end = strchr(line, '\n')); line = end + 1) {
		if (locks_mapping(line, tree, map, is_private)) {
			if (!plan_stays_at_home(devs, map) || !has_locked_descriptor(tree, map))
				reasons_add(reasons, "local-lock map of %d %s", map->pid,
					    map->link);
			return;
		}
	}
}
