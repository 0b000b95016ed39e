/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/sharing.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "common/process/proc_maps.h"
#include "migrate/process/held.h"
#include "migrate/process/tree.h"

/* Turns an open(2) into an openat(2). */
static struct thread_call opening_of(pid_t pid, pid_t tid)
{
	struct thread_call call = tree_thread_call(pid, tid);

#ifdef SYS_open
	if (call.nr == SYS_open)
		return (struct thread_call){ SYS_openat, { (uint64_t)AT_FDCWD, call.args[0] } };
#endif
	return call;
}

int sharing_awaited_fifo(pid_t pid, pid_t tid)
{
	const struct thread_call call = opening_of(pid, tid);
	_cleanup_close_ int memory = -1, dir = -1, at = -1;
	char path[PATH_MAX] = "";
	struct stat st;

	if (call.nr != SYS_openat)
		return -1;
	memory = open(PROC_PATH("%d/mem", pid), O_RDONLY | O_CLOEXEC);
	if (pread(memory, path, sizeof(path) - 1, (off_t)call.args[1]) <= 0)
		return -1;
	if (*path == '/' || (int)call.args[0] == AT_FDCWD)
		dir = open(PROC_PATH("%d/%s", pid, *path == '/' ? "root" : "cwd"),
			   O_PATH | O_CLOEXEC);
	else
		dir = open(PROC_PATH("%d/fd/%d", pid, (int)call.args[0]), O_PATH | O_CLOEXEC);
	at = openat(dir, path + strspn(path, "/"), O_PATH | O_CLOEXEC);
	return at >= 0 && !fstat(at, &st) && S_ISFIFO(st.st_mode) ? TAKE_FD(at) : -1;
}

struct wanted {
	const struct stat *file;
	bool counts_reading;
};

static int is_use(void *ctx, pid_t pid, int nr, uint64_t dev, uint64_t ino)
{
	const struct wanted *w = ctx;
	struct held fd;

	return ino == w->file->st_ino && dev == w->file->st_dev && held_fd(pid, nr, &fd) &&
	       !(fd.flags & O_PATH) && (w->counts_reading || (fd.flags & O_ACCMODE) != O_RDONLY);
}

static bool has_open(pid_t pid, const struct stat *file, bool counts_reading)
{
	return held_fd_inodes(pid, is_use, &(struct wanted){ file, counts_reading });
}

static bool has_mapped(pid_t pid, const struct stat *file, bool counts_reading)
{
	PROC_MAPS_FOREACH(pid, map)
		if (map.ino == file->st_ino && map.dev == file->st_dev && map.mode[3] == 's' &&
		    (counts_reading || map.mode[1] == 'w'))
			return true;
	return false;
}

static bool waits_to_open(pid_t pid, const struct stat *fifo)
{
	_cleanup_dir_ DIR *threads = tree_threads(pid);

	DIR_FOREACH_NUMBER(threads, tid) {
		_cleanup_close_ int at = sharing_awaited_fifo(pid, tid);
		struct stat st;

		if (!fstat(at, &st) && st.st_ino == fifo->st_ino && st.st_dev == fifo->st_dev)
			return true;
	}
	return false;
}

pid_t sharing_find(int at, bool writes)
{
	_cleanup_dir_ DIR *proc = opendir("/proc");
	struct stat st;

	if (fstat(at, &st))
		return 0;
	DIR_FOREACH_NUMBER(proc, pid) {
		if (pid == getpid() || tree_shares_no_files(pid))
			continue;
		if ((S_ISFIFO(st.st_mode) ?
			     has_open(pid, &st, true) || waits_to_open(pid, &st) :
			     has_open(pid, &st, writes) || has_mapped(pid, &st, writes)) &&
		    !tree_is_held(pid))
			return pid;
	}
	return 0;
}
