/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/job_threads.h"

#include <errno.h>
#include <string.h>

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

int job_threads_uninherited(pid_t job, const struct intake *intake, uint32_t pid,
			    struct ranges *areas)
{
	_cleanup_tree_ struct tree tree = { 0 };
	bool is_first = true;
	int r = 0;

	for (int round = 0; round < SEARCHES_MAX && is_first && !r; round++) {
		r = tree_read(&tree, job);
		for (size_t i = 1; i < tree.nr && !r; i++) {
			uint32_t its = (uint32_t)tree.procs[i].nspid;

			if (pid ? its == pid : !intake_find(intake, its))
				r = add_areas_of(tree.procs[i].pid, &is_first, areas);
		}
	}
	return r == -ESRCH ? 0 : r;
}

bool job_threads_exist(pid_t job)
{
	_cleanup_tree_ struct tree tree = { 0 };
	bool found = tree_read(&tree, job) == -ENOMEM;

	for (size_t i = 1; i < tree.nr && !found; i++)
		found = tree_has_threads(tree.procs[i].pid);
	return found;
}
