/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/job_threads.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "migrate/memory/areas.h"
#include "migrate/process/tree.h"

/* A list of children can miss one while another ends. A parent that was killed is never found. */
#define SEARCHES_MAX 3

#define _cleanup_tree_ __attribute__((cleanup(tree_release)))

/* A thread of PID that sleeps as it would for an event; 0: none. */
static pid_t find_waiting_thread(pid_t pid)
{
	const struct dirent *e;
	char path[64];
	pid_t found = 0;
	DIR *d;

	snprintf(path, sizeof(path), "/proc/%d/task", pid);
	d = opendir(path);
	while (d && !found && (e = readdir(d))) {
		pid_t tid = (pid_t)strtol(e->d_name, NULL, 10);
		struct proc_stat st;

		if (tid > 0 && !proc_stat_read_thread(pid, tid, &st) && st.state == 'D')
			found = tid;
	}
	if (d)
		closedir(d);
	return found;
}

static bool are_equal(const struct ranges *a, const struct ranges *b)
{
	return a->nr == b->nr && (!a->nr || !memcmp(a->v, b->v, a->nr * sizeof(*a->v)));
}

/* *IS_FIRST: no other process has fitted so far. */
static int add_areas_of(pid_t pid, bool *is_first, struct ranges *areas)
{
	__attribute__((cleanup(areas_release))) struct areas its = { 0 };
	_cleanup_free_ char *smaps = NULL;
	pid_t tid = find_waiting_thread(pid);
	int r = tid ? areas_load(tid, "smaps", &smaps) : -ESRCH;

	if (r == -ESRCH || r == -ENOENT)
		return 0;
	r = r ? r : areas_parse(smaps, &its);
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

	for (size_t i = 1; i < tree.nr && !found; i++) {
		char path[64];
		struct stat st;

		/* The directory has two links, and one for each thread. */
		snprintf(path, sizeof(path), "/proc/%d/task", tree.procs[i].pid);
		found = !stat(path, &st) && st.st_nlink > 3;
	}
	return found;
}
