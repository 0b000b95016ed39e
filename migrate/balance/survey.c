/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/balance/survey.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>

#include "cluster/config/config_balance.h"
#include "cluster/local/pidns.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/input.h"
#include "common/proc.h"
#include "migrate/process/own_programs.h"
#include "migrate/guest/pins.h"
#include "migrate/process/tree.h"

enum { LOOKS = 3, LOOK_PAUSE_US = 4000 };

static int each_number(const char *path, int (*fn)(void *ctx, pid_t pid), void *ctx)
{
	DIR *dir = file_open_dir(path);
	const struct dirent *e;
	uint64_t pid;
	int r;

	if (!dir)
		return -errno;
	while ((r = file_next_entry(dir, &e)) > 0) {
		r = text_u64(input_of(e->d_name), &pid) ? fn(ctx, (pid_t)pid) : 0;
		if (r)
			break;
	}
	closedir(dir);
	return r;
}

int survey_each_process(int (*fn)(void *ctx, pid_t pid), void *ctx)
{
	return each_number("/proc", fn, ctx);
}

/* ---- runnable threads ---- */

static int count_thread(void *count, pid_t tid)
{
	struct proc_stat stat;

	*(uint32_t *)count += !proc_stat_read_thread(tid, tid, &stat) && stat.state == 'R';
	return 0;
}

static uint32_t runnable_in(pid_t pid, const struct proc_stat *stat)
{
	uint32_t count = 0;

	if (stat->nr_threads <= 1)
		return stat->state == 'R';
	each_number(PROC_PATH("%d/task", pid), count_thread, &count);
	return count;
}

/* Leaves out the programs of CFS, which the question about the load has just woken. */
static int count_process(void *count, pid_t pid)
{
	struct proc_stat stat;

	if (!proc_stat_read(pid, &stat) && !own_programs_have(stat.name))
		*(uint32_t *)count += runnable_in(pid, &stat);
	return 0;
}

/* The fourth word of /proc/loadavg is RUNNABLE/ALL, and counts the reader too. */
static uint32_t runnable_on_machine(void)
{
	_cleanup_free_ char *content = NULL;
	struct text rest, word;
	unsigned long count;

	if (proc_load(AT_FDCWD, "/proc/loadavg", &content))
		return 0;
	rest = input_of(content);
	for (int i = 0; i < 4; i++)
		if (!text_word(&rest, &word))
			return 0;
	count = strtoul(word.p, NULL, 10);
	return count ? (uint32_t)count - 1 : 0;
}

uint32_t survey_runnable(void)
{
	uint32_t count = 0;

	/* In a container, /proc/loadavg describes the host. */
	if (!pidns_is_initial()) {
		survey_each_process(count_process, &count);
		return count;
	}
	count = runnable_on_machine();
	for (int i = 1; i < LOOKS && count; i++) {
		uint32_t again;

		usleep(LOOK_PAUSE_US);
		again = runnable_on_machine();
		count = MIN(count, again);
	}
	return count;
}

/* ---- trees ---- */

void survey_release(struct survey *s)
{
	free(s->v);
	*s = (struct survey){ 0 };
}

static int add_process(struct survey *s, const struct tree_proc *proc)
{
	const struct mobility m = mobility_of(proc->pid);
	struct proc_stat stat;
	struct surveyed *p;

	if (proc->state == 'Z' || proc_stat_read(proc->pid, &stat))
		return 0;
	p = BY_ID_ADD(s->v, s->nr, (uint32_t)proc->pid);
	if (!p)
		return -ENOMEM;
	*p = (struct surveyed){
		.pid = p->pid,
		.parent = (uint32_t)stat.ppid,
		.nspid = proc->nspid,
		.pgrp = stat.pgrp,
		.start = proc->start,
		.pidns = tree_namespace(proc->pid, "pid"),
		.has_terminal = stat.tty != 0,
		.demand = { runnable_in(proc->pid, &stat),
			    stat.rss_pages * (uint64_t)getpagesize() },
		.nr_processes = 1,
		.list = m.list,
		.must_stay = m.balance != MOBILITY_BALANCED || m.is_locked || pins_have(proc) ||
			     tree_is_stub(proc->pid),
	};
	memcpy(p->name, stat.name, sizeof(p->name));
	return 0;
}

static void add_to_parent(struct survey *s, pid_t pid)
{
	const struct surveyed *child = BY_ID_FIND(s->v, s->nr, (uint32_t)pid);
	struct surveyed *parent = child ? BY_ID_FIND(s->v, s->nr, child->parent) : NULL;

	if (!parent)
		return;
	parent->demand.threads += child->demand.threads;
	parent->demand.bytes += child->demand.bytes;
	parent->nr_processes += child->nr_processes;
	parent->list = parent->list ?: child->list;
	parent->must_stay |= child->must_stay ||
			     (parent->has_terminal && parent->pgrp != child->pgrp);
}

int survey_tree(struct survey *s, pid_t root)
{
	_cleanup_tree_ struct tree t = { 0 };
	int r = tree_read(&t, root);

	for (size_t i = 0; i < t.nr && !r; i++)
		r = add_process(s, &t.procs[i]);
	/* A tree lists each parent before its children. */
	for (size_t i = t.nr; i > 1 && !r; i--)
		add_to_parent(s, t.procs[i - 1].pid);
	return r;
}

/* ---- balanced processes ---- */

struct search {
	struct survey *survey;
	const char *programs;
};

static bool runs_listed_program(pid_t pid, const char *programs)
{
	struct proc_stat stat;
	char path[PATH_MAX];

	return *programs && !proc_exe(pid, path, sizeof(path)) && !proc_stat_read(pid, &stat) &&
	       balance_programs_match(programs, path, stat.name);
}

static void opt_in(pid_t root)
{
	_cleanup_tree_ struct tree t = { 0 };

	tree_read(&t, root);
	for (size_t i = 0; i < t.nr; i++) {
		struct mobility m = mobility_of(t.procs[i].pid);

		if (m.balance != MOBILITY_UNSET)
			continue;
		m.balance = MOBILITY_BALANCED;
		mobility_set(t.procs[i].pid, m);
	}
}

static int visit(void *ctx, pid_t pid)
{
	const struct search *search = ctx;
	const struct mobility m = mobility_of(pid);

	if (m.balance == MOBILITY_UNSET && runs_listed_program(pid, search->programs))
		opt_in(pid);
	else if (m.balance != MOBILITY_BALANCED)
		return 0;
	if (BY_ID_FIND(search->survey->v, search->survey->nr, (uint32_t)pid))
		return 0;
	return survey_tree(search->survey, pid) == -ENOMEM ? -ENOMEM : 0;
}

int survey_balanced(struct survey *s, const char *programs)
{
	return survey_each_process(visit, &(struct search){ s, programs });
}
