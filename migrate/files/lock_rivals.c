/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/lock_rivals.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/proc.h"
#include "migrate/process/held_locks.h"
#include "migrate/process/own_programs.h"
#include "migrate/process/rights.h"

/* A program that only tries the lock has closed the file by then. */
#define PATIENCE_MS 2000
#define RETRY_US 2000

struct search {
	const struct locked_files *files;
	struct stat *inodes; /* of those */
	bool pauses;
	struct pids paused; /* threads */
	struct lock_rival rival;
};

bool lock_rivals_spare(const struct locked_files *files, pid_t pid)
{
	return pid == getpid() || (files->tree && tree_has(files->tree, pid)) ||
	       (files->pidns && tree_namespace(pid, "pid") == files->pidns);
}

static bool is_own_program(pid_t pid)
{
	char exe[PATH_MAX];

	return !proc_exe(pid, exe, sizeof(exe)) && own_programs_have(basename(exe));
}

static bool is_lock_call(long nr)
{
	return nr == SYS_flock || nr == SYS_fcntl;
}

static bool has_ended(pid_t tid)
{
	struct tree_proc p;

	return tree_proc_read(tid, &p) || p.state == 'Z' || p.state == 'X';
}

/* A thread in another system call stops before it returns from that. */
static bool is_still(pid_t tid)
{
	long nr = tree_thread_call(tid, tid).nr;
	struct tree_proc p;

	return (nr >= 0 && !is_lock_call(nr)) || has_ended(tid) ||
	       (!tree_proc_read(tid, &p) && p.state == 't');
}

/* Nobody waits for the stop: that would take away a signal which the thread is just getting. */
static int pause_thread(struct search *s, pid_t tid)
{
	for (size_t i = 0; i < s->paused.nr; i++)
		if (s->paused.pids[i] == tid)
			return 0;
	if (ptrace(PTRACE_SEIZE, tid, 0, 0) || ptrace(PTRACE_INTERRUPT, tid, 0, 0))
		return has_ended(tid) ? 0 : -EBUSY;
	return ARRAY_ADD(s->paused.pids, s->paused.nr, tid);
}

static int meet(struct search *s, const struct locked_file *file, const struct held *fd)
{
	const uint32_t uid = s->files->uid;
	_cleanup_dir_ DIR *threads = NULL;
	struct rights rights;
	bool is_users = fd->pid > 1 && (!uid || !rights_of_plain(fd->pid, uid, &rights));
	int r = 0;

	if (fd->flags & O_PATH || ((is_users || !rights_owner(fd->pid)) && is_own_program(fd->pid)))
		return 0;
	if (!is_users && !held_waits_for_lock(fd))
		return -EBUSY;
	if (!s->pauses)
		return tree_tracer(fd->pid) ? -EBUSY : 0;
	if (file->allows_no_rival)
		return -EBUSY;
	threads = tree_threads(fd->pid);
	DIR_FOREACH_NUMBER(threads, tid)
		if (!r && (is_users || is_lock_call(tree_thread_call(fd->pid, tid).nr)))
			r = pause_thread(s, tid);
	return r;
}

static int search_fd(void *ctx, pid_t pid, int nr, uint64_t dev, uint64_t ino)
{
	struct search *s = ctx;
	struct held fd;
	int r = 0;

	for (size_t i = 0; i < s->files->nr && !r; i++) {
		if (s->inodes[i].st_ino != ino || s->inodes[i].st_dev != dev ||
		    !held_fd(pid, nr, &fd))
			continue;
		s->rival = (struct lock_rival){ pid, s->files->v[i].fd };
		r = meet(s, &s->files->v[i], &fd);
	}
	return r;
}

/* A rival may fork until it stands still, so only a search that begins after that is final. */
static int search_once(struct search *s)
{
	_cleanup_dir_ DIR *proc = NULL;
	const size_t before = s->paused.nr;
	int r = 0;

	for (size_t i = 0; i < before; i++)
		if (!is_still(s->paused.pids[i]))
			return -EBUSY;
	proc = opendir("/proc");
	if (!proc)
		return -errno;
	DIR_FOREACH_NUMBER(proc, pid)
		if (!r && !lock_rivals_spare(s->files, pid) && !tree_shares_no_files(pid))
			r = held_fd_inodes(pid, search_fd, s);
	return !r && s->paused.nr > before ? -EBUSY : r;
}

static int search(const struct locked_files *files, bool pauses, struct lock_rival *ret_rival)
{
	_cleanup_free_ struct stat *inodes = calloc(files->nr + 1, sizeof(*inodes));
	struct search s = { .files = files, .inodes = inodes, .pauses = pauses };
	const uint64_t end_ms = monotonic_ms() + PATIENCE_MS;
	int r;

	if (!inodes)
		return -ENOMEM;
	for (size_t i = 0; i < files->nr; i++)
		fstat(files->v[i].fd, &inodes[i]);
	while ((r = search_once(&s)) == -EBUSY && monotonic_ms() < end_ms)
		usleep(RETRY_US);
	if (r == -EBUSY)
		*ret_rival = s.rival;
	pids_release(&s.paused);
	return r;
}

int lock_rivals_check(const struct locked_files *files, struct lock_rival *ret_rival)
{
	return search(files, false, ret_rival);
}

int lock_rivals_pause(const struct locked_files *files, struct lock_rival *ret_rival)
{
	return search(files, true, ret_rival);
}
