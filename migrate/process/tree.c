/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/tree.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <dirent.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/proc.h"

/* The kernel takes no pid below the first once it has wrapped round; up to the second every node has them. */
#define PID_FIRST 300
#define PID_MAX_LEAST 32768

void tree_init(struct tree *t)
{
	memset(t, 0, sizeof(*t));
}

void tree_release(struct tree *t)
{
	free(t->procs);
	tree_init(t);
}

/* All zero for a process that is gone. */
static struct proc_status status_of(pid_t pid)
{
	struct proc_status s;

	return proc_status_read(pid, &s) ? (struct proc_status){ 0 } : s;
}

int tree_proc_read(pid_t pid, struct tree_proc *ret_proc)
{
	struct proc_stat st;
	pid_t nspid = proc_stat_read(pid, &st) ? 0 : status_of(pid).nspid;

	if (nspid <= 0)
		return -ESRCH;
	*ret_proc = (struct tree_proc){ .pid = pid, .nspid = nspid, .state = st.state, .start = st.start_ticks };
	return 0;
}

bool tree_has_ended(pid_t pid)
{
	struct proc_stat proc;
	char path[64];
	struct stat st;

	if (!proc_stat_read(pid, &proc) && proc.state != 'Z')
		return false;
	/* The main thread can be a zombie while other threads run. */
	snprintf(path, sizeof(path), "/proc/%d/task", pid);
	return stat(path, &st) || st.st_nlink <= 3;
}

bool tree_has(const struct tree *t, pid_t pid)
{
	for (size_t i = 0; i < t->nr; i++)
		if (t->procs[i].pid == pid)
			return true;
	return false;
}

static int tree_add(struct tree *t, pid_t pid)
{
	struct tree_proc proc;

	if (tree_has(t, pid) || tree_proc_read(pid, &proc))
		return 0;
	if (t->nr == t->cap) {
		size_t cap = t->cap ? 2 * t->cap : 16;
		struct tree_proc *bigger = realloc(t->procs, cap * sizeof(*bigger));

		if (!bigger)
			return -ENOMEM;
		t->procs = bigger;
		t->cap = cap;
	}
	t->procs[t->nr++] = proc;
	return 0;
}

/* Children belong to the thread that made them. */
static int add_children(struct tree *t, pid_t pid)
{
	char path[320];
	struct dirent *e;
	int r = 0;
	DIR *d;

	snprintf(path, sizeof(path), "/proc/%d/task", pid);
	d = opendir(path);
	while (d && !r && (e = readdir(d))) {
		FILE *f;
		int child;

		if (e->d_name[0] == '.')
			continue;
		snprintf(path, sizeof(path), "/proc/%d/task/%.20s/children", pid, e->d_name);
		f = fopen(path, "re");
		while (f && !r && fscanf(f, "%d", &child) == 1)
			r = tree_add(t, child);
		if (f)
			fclose(f);
	}
	if (d)
		closedir(d);
	return r;
}

int tree_read(struct tree *t, pid_t root)
{
	int r;

	t->nr = 0;
	r = tree_add(t, root);
	if (!r && t->nr == 0)
		return -ESRCH;
	for (size_t i = 0; i < t->nr && !r; i++)
		r = add_children(t, t->procs[i].pid);
	return r;
}

uint64_t tree_namespace(pid_t pid, const char *name)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/%s", pid, name);
	return stat(path, &st) ? 0 : st.st_ino;
}

pid_t tree_process_of(pid_t tid)
{
	return status_of(tid).tgid;
}

bool tree_is_stub(pid_t pid)
{
	char link[PATH_MAX];
	const char *base = proc_exe(pid, link, sizeof(link)) ? NULL : strrchr(link, '/');

	return base && !strcmp(base + 1, "cfs-stub");
}

pid_t tree_foreground_job(const struct tree *t)
{
	struct proc_stat root;

	if (proc_stat_read(t->procs[0].pid, &root) || root.tpgid <= 0 || root.tpgid == root.pgrp)
		return 0;
	for (size_t i = 1; i < t->nr; i++)
		if (getpgid(t->procs[i].pid) == root.tpgid)
			return status_of(t->procs[i].pid).nspgid;
	return 0;
}

pid_t tree_tracer(pid_t pid)
{
	return status_of(pid).tracer;
}

pid_t tree_parent(pid_t pid)
{
	return status_of(pid).ppid;
}

static int pids_add(struct pids *p, pid_t pid)
{
	if (p->nr == p->cap) {
		size_t cap = p->cap ? 2 * p->cap : 64;
		pid_t *bigger = realloc(p->pids, cap * sizeof(*bigger));

		if (!bigger)
			return -ENOMEM;
		p->pids = bigger;
		p->cap = cap;
	}
	p->pids[p->nr++] = pid;
	return 0;
}

/* A thread's own number, and its group and session: when their leader has ended, CRIU makes one for the time of the restore. */
static int add_thread(struct pids *p, pid_t pid, const char *tid)
{
	struct proc_status s;
	int r;

	if (proc_status_read_thread(pid, atoi(tid), &s))
		return 0;
	r = pids_add(p, s.nspid);
	if (!r)
		r = pids_add(p, s.nspgid);
	return r ? r : pids_add(p, s.nssid);
}

int tree_pids(const struct tree *t, struct pids *pids)
{
	int r = 0;

	for (size_t i = 0; i < t->nr && !r; i++) {
		char path[64];
		struct dirent *e;
		DIR *d;

		snprintf(path, sizeof(path), "/proc/%d/task", t->procs[i].pid);
		d = opendir(path);
		while (d && !r && (e = readdir(d)))
			if (e->d_name[0] != '.')
				r = add_thread(pids, t->procs[i].pid, e->d_name);
		if (d)
			closedir(d);
	}
	return r;
}

struct leaders {
	pid_t group, session;
};

/* As the process sees them. */
static struct leaders read_leaders(pid_t pid)
{
	struct proc_status s = status_of(pid);

	return (struct leaders){ s.nspgid, s.nssid };
}

bool tree_has_leader(const struct tree *t, pid_t number)
{
	struct leaders root = read_leaders(t->procs[0].pid), l;

	for (size_t i = 1; i < t->nr; i++) {
		l = read_leaders(t->procs[i].pid);
		if ((l.group == number && root.group != number) || (l.session == number && root.session != number))
			return true;
	}
	return false;
}

static int by_number(const void *a, const void *b)
{
	pid_t x = *(const pid_t *)a, y = *(const pid_t *)b;

	return (x > y) - (x < y);
}

pid_t pids_widest_gap(struct pids *p)
{
	pid_t from = PID_FIRST, best = from, length = -1;

	if (p->nr)
		qsort(p->pids, p->nr, sizeof(*p->pids), by_number);
	for (size_t i = 0; i <= p->nr; i++) {
		pid_t to = i < p->nr && p->pids[i] < PID_MAX_LEAST ? p->pids[i] : PID_MAX_LEAST;

		if (to - from > length) {
			length = to - from;
			best = from;
		}
		if (to > from)
			from = to;
	}
	return best;
}

void pids_release(struct pids *p)
{
	free(p->pids);
	*p = (struct pids){ 0 };
}

uint64_t tree_terminal(pid_t pid)
{
	struct proc_stat st;

	return proc_stat_read(pid, &st) ? 0 : st.tty;
}
