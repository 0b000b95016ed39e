/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/text_file.h"
#include "migrate/deputy/order.h"
#include "migrate/plan/plan.h"

enum { LOCK_POLL_MS = 250, SILENT_WAIT_MS = 60000 };
enum { DEAD_AFTER_S = 2 * RESUME_HEARTBEAT_MS / 1000 }; /* since its last heartbeat */

static bool refuse(const char *path, const char *why)
{
	print_error("cfs run: --resume: %s: %s\n", path, why);
	return false;
}

static bool has(const struct resume_dir *d, const char *name)
{
	return !faccessat(d->fd, name, F_OK, 0) || errno != ENOENT;
}

/* ---- checkpoints ---- */

const char *resume_dir_checkpoint(const struct resume_dir *d)
{
	if (has(d, "checkpoint"))
		return "checkpoint";
	return has(d, "previous") ? "previous" : NULL;
}

void resume_dir_discard_partial(const struct resume_dir *d)
{
	file_remove_tree(PATH_JOIN(d->path, "partial"));
}

/* The rename keeps a half-removed checkpoint from being used. */
static void discard(const struct resume_dir *d, const char *name)
{
	const char *trash = PATH_JOIN(d->path, "trash");

	file_remove_tree(trash);
	if (!renameat(d->fd, name, AT_FDCWD, trash))
		file_remove_tree(trash);
}

int resume_dir_commit(const struct resume_dir *d, struct timespec begun, bool is_last)
{
	if (!resume_dir_heartbeat(d))
		return -ENOLCK;
	if (has(d, "checkpoint")) {
		discard(d, "previous");
		renameat(d->fd, "checkpoint", d->fd, "previous");
	}
	utimensat(d->fd, "partial", (struct timespec[]){ begun, begun }, 0);
	if (renameat(d->fd, "partial", d->fd, "checkpoint") || fsync(d->fd))
		return -errno;
	if (is_last)
		mknodat(d->fd, "clean-end", S_IFREG | 0600, 0);
	discard(d, "previous");
	return 0;
}

void resume_dir_mark_lost_step(const struct resume_dir *d)
{
	mknodat(d->fd, "lost-step", S_IFREG | 0600, 0);
	fsync(d->fd);
}

bool resume_dir_has_lost_step(const struct resume_dir *d)
{
	return has(d, "lost-step");
}

void resume_dir_discard_checkpoints(const struct resume_dir *d)
{
	discard(d, "previous");
	discard(d, "checkpoint");
	resume_dir_discard_partial(d);
}

void resume_dir_start_over(struct resume_dir *d)
{
	static const char *const files[] = { "finished",  "clean-end",	 "outputs", "sizes",
					     "stdin",	  "stdin.file",	 "stdout",  "stdout.sent",
					     "stderr",	  "stderr.sent", "cfs-job", "slurm_script",
					     "cfs-bin",	  "cfs-made",	 "cfs-old", "cfs-dirs",
					     "lost-step", "runs-again" };

	d->was_used = false;
	resume_dir_discard_checkpoints(d);
	for (size_t i = 0; i < ARRAY_LEN(files); i++)
		file_remove_tree(PATH_JOIN(d->path, files[i]));
}

void resume_dir_remove(struct resume_dir *d)
{
	resume_dir_start_over(d);
	unlinkat(d->fd, "command", 0);
	unlinkat(d->fd, RESUME_LOCK_FILE, 0);
	cleanup_close_p(&(int){ TAKE_FD(d->lock) });
	rmdir(d->path);
}

/* ---- opening ---- */

bool resume_dir_heartbeat(const struct resume_dir *d)
{
	return pwrite(d->lock, "\n", 1, 0) == 1 || (errno != EIO && errno != ESTALE);
}

bool resume_dir_is_in_cluster(int fd)
{
	struct plan_devs cfs;
	struct stat st;

	plan_devs_read(getpid(), "fuse.cfs", &cfs);
	return !fstat(fd, &st) && plan_devs_has(&cfs, st.st_dev);
}

bool resume_dir_is_locked(const char *path)
{
	_cleanup_close_ int lock = open(PATH_JOIN(path, RESUME_LOCK_FILE), O_RDONLY | O_CLOEXEC);

	return lock >= 0 && flock(lock, LOCK_SH | LOCK_NB);
}

static bool is_empty(const char *path)
{
	_cleanup_dir_ DIR *dir = opendir(path);

	DIR_FOREACH(dir, e)
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
			return false;
	return dir;
}

/* The lock of a node that has died lasts until the cluster gives that node's mount up. */
static bool take_lock(struct resume_dir *d, bool waits)
{
	struct stat first, now;

	if (d->lock < 0 || fstat(d->lock, &first))
		return refuse(d->path, strerror(errno));
	if (first.st_uid != geteuid())
		return refuse(d->path, "it belongs to another user: choose another directory");
	for (unsigned ms = 0;; ms += LOCK_POLL_MS, usleep(LOCK_POLL_MS * 1000)) {
		const bool is_locked = !flock(d->lock, LOCK_EX | LOCK_NB);

		if ((!is_locked && errno != EWOULDBLOCK) || fstat(d->lock, &now))
			return refuse(d->path, strerror(errno));
		d->last_write = now.st_mtime + DEAD_AFTER_S;
		if (!now.st_nlink)
			return refuse(d->path, "another run has just finished this job");
		if (is_locked)
			return true;
		if (!waits && now.st_mtime != first.st_mtime)
			return refuse(d->path,
				      "another run uses it: end that, or choose another directory");
		if (ms == SILENT_WAIT_MS)
			print_error("cfs run: %s is locked by an earlier run: waiting\n", d->path);
	}
}

/* A checkpoint names the spools by their paths, so the directory's path is a part of the command.
 */
static bool take_command(struct resume_dir *d, const char *command, size_t len)
{
	const size_t path_size = strlen(d->path) + 1, size = path_size + len;
	_cleanup_free_ char *wanted = malloc(size), *stored = NULL;
	size_t stored_len = 0;
	int r = file_load(d->path, "command", ORDER_SIZE_MAX, &stored, &stored_len);

	if (!wanted || (r && r != -ENOENT))
		return refuse(d->path, strerror(wanted ? -r : ENOMEM));
	memcpy(mempcpy(wanted, d->path, path_size), command, len);
	d->was_used = !r && stored_len == size && !memcmp(stored, wanted, size);
	if (d->was_used)
		return true;
	if (!r && resume_dir_checkpoint(d) && strcmp(stored, d->path) != 0) {
		print_error("cfs run: --resume: %s was moved or copied: rename it to %s\n", d->path,
			    stored);
		return false;
	}
	if (resume_dir_checkpoint(d))
		return refuse(d->path, "its checkpoint is of another command or working directory: "
				       "run that command, or remove the directory");
	resume_dir_start_over(d);
	r = file_replace(d->path, "command", wanted, size, 0600);
	return !r || refuse(d->path, strerror(-r));
}

bool resume_dir_open(struct resume_dir *d, const char *path, const char *command, size_t len,
		     bool waits)
{
	const bool is_new = !mkdir(path, 0700);

	if ((!is_new && errno != EEXIST) || !realpath(path, d->path))
		return refuse(path, strerror(errno));
	d->fd = open(d->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (d->fd < 0)
		return refuse(path, strerror(errno));
	if (!resume_dir_is_in_cluster(d->fd)) {
		if (is_new)
			rmdir(path);
		return refuse(d->path, "it is not on a CFS filesystem: work in /cluster, or give "
				       "--resume=/cluster/DIR");
	}
	if (!is_empty(d->path) && !has(d, RESUME_LOCK_FILE))
		return refuse(d->path, "it has other files: give a new or empty directory");
	d->lock = openat(d->fd, RESUME_LOCK_FILE, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC,
			 0600);
	return take_lock(d, waits) && take_command(d, command, len);
}
