/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/job_threads.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <sys/syscall.h>

#include "common/proc.h"
#include "migrate/memory/areas.h"
#include "migrate/process/tree.h"

/* A list of children can miss one while another ends. A parent that was killed is never found. */
#define SEARCHES_MAX 3

/*
 * Reads the areas of PID if one of its threads may be waiting in fork(2); else -ESRCH. Such a
 * thread sleeps, but every other event that is read wakes it, and it is runnable until it gets a
 * processor.
 */
static int read_areas_if_waiting(pid_t pid, struct areas *areas)
{
	_cleanup_dir_ DIR *threads = tree_threads(pid);

	DIR_FOREACH_NUMBER(threads, tid) {
		struct proc_stat st;
		int r;

		if (proc_stat_read_thread(pid, tid, &st) || (st.state != 'D' && st.state != 'R'))
			continue;
		r = areas_read(PROC_PATH("%d/smaps", tid), areas);
		/* A thread that is ending has no smaps. */
		if (r != -ESRCH && r != -ENOENT)
			return r;
		areas_release(areas);
	}
	return -ESRCH;
}

static bool are_equal(const struct ranges *a, const struct ranges *b)
{
	return a->nr == b->nr && (!a->nr || !memcmp(a->v, b->v, a->nr * sizeof(*a->v)));
}

/* *IS_FIRST: no other process has fitted so far. */
static int add_areas_of(pid_t pid, bool *is_first, struct ranges *areas)
{
	__attribute__((cleanup(areas_release))) struct areas its = { 0 };
	int r = read_areas_if_waiting(pid, &its);

	if (r == -ESRCH)
		return 0;
	if (r || !its.is_being_filled)
		return r;
	if (!*is_first)
		return are_equal(areas, &its.uninherited) ? 0 : -ENOTUNIQ;
	*is_first = false;
	ranges_unite(areas, &its.uninherited);
	return areas->err;
}

static bool fits(const struct tree_proc *proc, const struct intake *intake, uint32_t pid)
{
	const uint32_t its = (uint32_t)proc->nspid;

	return pid ? its == pid : !intake_find(intake, its);
}

int job_threads_uninherited(pid_t job, const struct intake *intake, uint32_t pid,
			    struct ranges *areas)
{
	_cleanup_tree_ struct tree tree = { 0 };
	bool is_first = true;
	int r = 0;

	for (int round = 0; round < SEARCHES_MAX && is_first && !r; round++) {
		r = tree_read(&tree, job);
		for (size_t i = 1; i < tree.nr && !r; i++)
			if (fits(&tree.procs[i], intake, pid))
				r = add_areas_of(tree.procs[i].pid, &is_first, areas);
	}
	return r == -ESRCH ? 0 : r;
}

/* NULL: neither. */
static struct tids *list_for(struct job_waiters *w, struct thread_call call)
{
	switch (call.nr) {
	case SYS_brk:
	case SYS_madvise:
	case SYS_mmap:
	case SYS_mremap:
	case SYS_munmap:
		return &w->freeing;
	case SYS_clone:
		return call.args[0] & CLONE_VM ? NULL : &w->forking;
#ifdef SYS_fork
	case SYS_fork:
		return &w->forking;
#endif
	default:
		return NULL;
	}
}

/* False: there are too many. */
static bool add_waiters_of(pid_t pid, struct job_waiters *w)
{
	_cleanup_dir_ DIR *threads = tree_threads(pid);

	DIR_FOREACH_NUMBER(threads, tid) {
		struct tids *list = list_for(w, tree_thread_call(pid, tid));

		if (list && list->nr == JOB_WAITERS_MAX)
			return false;
		if (list)
			list->v[list->nr++] = tid;
	}
	return true;
}

struct job_waiters job_threads_waiting(pid_t job, const struct intake *intake, uint32_t pid)
{
	_cleanup_tree_ struct tree tree = { 0 };
	struct job_waiters w = { 0 };

	tree_read(&tree, job);
	for (size_t i = 1; i < tree.nr; i++)
		if (fits(&tree.procs[i], intake, pid) && !add_waiters_of(tree.procs[i].pid, &w))
			return (struct job_waiters){ 0 };
	return w;
}

bool job_threads_exist(pid_t job)
{
	_cleanup_tree_ struct tree tree = { 0 };
	bool found = tree_read(&tree, job) == -ENOMEM;

	for (size_t i = 1; i < tree.nr && !found; i++)
		found = tree_has_threads(tree.procs[i].pid);
	return found;
}
