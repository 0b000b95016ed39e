/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/tree.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/text_file.h"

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

DIR *tree_threads(pid_t pid)
{
	return file_open_dir(PROC_PATH("%d/task", pid));
}

bool tree_has_threads(pid_t pid)
{
	struct stat st;

	/* The directory has two links, and one for each thread. */
	return !stat(PROC_PATH("%d/task", pid), &st) && st.st_nlink > 3;
}

struct thread_call tree_thread_call(pid_t pid, pid_t tid)
{
	struct thread_call call = { .nr = -1 };
	char text[256];

	text_file_read(PROC_PATH("%d/task/%d/syscall", pid, tid), text, sizeof(text));
	sscanf(text, "%ld %" SCNx64 " %" SCNx64 " %" SCNx64, &call.nr, &call.args[0], &call.args[1], &call.args[2]);
	call.is_running = !strcmp(text, "running\n");
	return call;
}

bool tree_has_ended(pid_t pid)
{
	struct proc_stat proc;

	if (!proc_stat_read(pid, &proc) && proc.state != 'Z')
		return false;
	/* The main thread can be a zombie while other threads run. */
	return !tree_has_threads(pid);
}

bool tree_has(const struct tree *t, pid_t pid)
{
	for (size_t i = 0; i < t->nr; i++)
		if (t->procs[i].pid == pid)
			return true;
	return false;
}

uint64_t tree_process_run_ns(pid_t pid)
{
	struct timespec ts;
	clockid_t clock;

	return clock_getcpuclockid(pid, &clock) || clock_gettime(clock, &ts) ? 0 : nsec_of(ts);
}

uint64_t tree_run_ns(const struct tree *t)
{
	uint64_t ns = 0;

	for (size_t i = 0; i < t->nr; i++)
		ns += tree_process_run_ns(t->procs[i].pid);
	return ns;
}

static int tree_add(struct tree *t, pid_t pid)
{
	struct tree_proc proc;

	if (tree_has(t, pid) || tree_proc_read(pid, &proc))
		return 0;
	return ARRAY_ADD(t->procs, t->nr, proc);
}

/* Children belong to the thread that made them. */
static int add_children(struct tree *t, pid_t pid)
{
	_cleanup_dir_ DIR *threads = tree_threads(pid);

	DIR_FOREACH_NUMBER(threads, tid)
		TEXT_FILE_FOREACH(PROC_PATH("%d/task/%d/children", pid, tid), ' ', f)
			if (tree_add(t, atoi(f.line)))
				return -ENOMEM;
	return 0;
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
	struct stat st;

	return stat(PROC_PATH("%d/ns/%s", pid, name), &st) ? 0 : st.st_ino;
}

pid_t tree_process_of(pid_t tid)
{
	return status_of(tid).tgid;
}

static const char *program_of(pid_t pid, char link[PATH_MAX])
{
	const char *base = proc_exe(pid, link, PATH_MAX) ? NULL : strrchr(link, '/');

	return base ? base + 1 : "";
}

bool tree_runs(pid_t pid, const char *name)
{
	char link[PATH_MAX];

	return !strcmp(program_of(pid, link), name);
}

bool tree_is_stub(pid_t pid)
{
	return tree_runs(pid, "cfs-stub");
}

bool tree_shares_no_files(pid_t pid)
{
	char link[PATH_MAX];
	const char *program = program_of(pid, link);

	return !strcmp(program, "cfs-forward") || !strcmp(program, "cfs-pids");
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

bool tree_is_held(pid_t pid)
{
	char waits_in[64] = "";

	text_file_read(PROC_PATH("%d/wchan", pid), waits_in, sizeof(waits_in));
	return !strcmp(waits_in, "do_freezer_trap") || tree_runs(tree_tracer(pid), "criu");
}

pid_t tree_parent(pid_t pid)
{
	return status_of(pid).ppid;
}

/* A thread's own number, and its group and session: when their leader has ended, CRIU makes one for the time of the restore. */
static int add_thread(struct pids *p, pid_t pid, pid_t tid)
{
	struct proc_status s;
	int r;

	if (proc_status_read_thread(pid, tid, &s))
		return 0;
	r = ARRAY_ADD(p->pids, p->nr, s.nspid);
	if (!r)
		r = ARRAY_ADD(p->pids, p->nr, s.nspgid);
	return r ? r : ARRAY_ADD(p->pids, p->nr, s.nssid);
}

int tree_pids(const struct tree *t, struct pids *pids)
{
	for (size_t i = 0; i < t->nr; i++) {
		_cleanup_dir_ DIR *threads = tree_threads(t->procs[i].pid);

		DIR_FOREACH_NUMBER(threads, tid)
			if (add_thread(pids, t->procs[i].pid, tid))
				return -ENOMEM;
	}
	return 0;
}

bool tree_has_leader(const struct tree *t, pid_t number)
{
	const struct proc_status root = status_of(t->procs[0].pid);

	for (size_t i = 1; i < t->nr; i++) {
		const struct proc_status s = status_of(t->procs[i].pid);

		if ((s.nspgid == number && root.nspgid != number) || (s.nssid == number && root.nssid != number))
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
