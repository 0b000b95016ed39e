/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_survey.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/move/source_state.h"
#include "migrate/pids/table.h"
#include "migrate/process/own_programs.h"
#include "migrate/process/rights.h"

enum { ARGS_MAX = 16384 };

struct reading {
	uv_work_t work;
	struct source *s;
	pid_t root;
	bool is_whole_job;
	struct tree tree;
	struct pids_survey *survey;
	void (*done)(struct source *s);
	size_t args_len;
	char args[ARGS_MAX], parent_args[ARGS_MAX];
};

/* [worker] Reads the arguments of PID, and adds the numbers in them to NUMBERS. */
static void read_numbers(struct reading *r, pid_t pid, uint32_t *numbers, size_t *nr)
{
	r->args_len = text_file_read(PROC_PATH("%d/cmdline", pid), r->args, sizeof(r->args));
	pid_table_find_numbers(r->args, r->args_len, numbers, nr, TREE_NUMBERS_MAX);
}

/* [worker] A living child of the tree whose pid P has got as an argument, or 0. */
static pid_t child_named_by(struct reading *r, const struct tree_proc *p)
{
	uint32_t numbers[TREE_NUMBERS_MAX];
	size_t nr = 0;

	read_numbers(r, p->pid, numbers, &nr);
	for (size_t i = 1; i < r->tree.nr; i++) {
		const struct tree_proc *child = &r->tree.procs[i];

		if (child->state == 'Z' || child->nspid < USER_PID_MIN || child->start > p->start)
			continue;
		for (size_t k = 0; k < nr; k++)
			if (numbers[k] == (uint32_t)child->nspid)
				return child->nspid;
	}
	return 0;
}

/* [worker] A child of the tree for which P holds a pidfd, as pidwait does, or 0. */
static pid_t child_held_by(const struct reading *r, const struct tree_proc *p)
{
	_cleanup_dir_ DIR *fds = file_open_dir(PROC_PATH("%d/fd", p->pid));
	char link[PROC_PATH_SIZE];
	struct tree_proc child;

	DIR_FOREACH_NUMBER(fds, fd) {
		pid_t pid;

		if (!text_file_read_link(PROC_PATH("%d/fd/%d", p->pid, fd), link, sizeof(link)) ||
		    !strstr(link, "pidfd"))
			continue;
		pid = (pid_t)text_file_number(PROC_PATH("%d/fdinfo/%d", p->pid, fd), "Pid:", 10);
		/* An older holder, such as systemd or D-Bus, only keeps track of its clients. */
		if (pid != r->root && tree_has(&r->tree, pid) && !tree_proc_read(pid, &child) &&
		    child.start <= p->start)
			return child.nspid;
	}
	return 0;
}

/* [worker] Does PID or one of its descendants sleep for SECONDS? Then that number is no pid. */
static bool sleeps_for(pid_t pid, time_t seconds)
{
	_cleanup_tree_ struct tree tree = { 0 };

	tree_read(&tree, pid);
	for (size_t i = 0; i < tree.nr; i++) {
		const pid_t each = tree.procs[i].pid;
		const struct thread_call call = tree_thread_call(each, each);
		struct timespec span;
		const struct iovec ours = { &span, sizeof(span) },
				   theirs = { (void *)(uintptr_t)call.args[2], sizeof(span) };

		if (call.nr == SYS_clock_nanosleep &&
		    process_vm_readv(each, &ours, 1, &theirs, 1, 0) == sizeof(span) &&
		    span.tv_sec == seconds)
			return true;
	}
	return false;
}

/* [worker] Does PARENT have the arguments that were read last, as the parent of a subshell does? */
static bool has_same_arguments(struct reading *r, pid_t parent)
{
	const size_t len = text_file_read(PROC_PATH("%d/cmdline", parent), r->parent_args,
					  sizeof(r->parent_args));

	return len == r->args_len && !memcmp(r->args, r->parent_args, len);
}

/* [worker] A waiter's child moves with it, so only the parent counts. */
static void add_waiter(struct tree_waiters *w, const struct tree_proc *p, pid_t child)
{
	if (child && (!w->nr || tree_parent(p->pid) != w->pid))
		*w = (struct tree_waiters){ w->nr + 1, p->nspid, child };
}

/* [worker] Another user must not be able to prevent the move. */
static void check_outsider(struct reading *r, const struct tree_proc *p, bool is_same_user)
{
	const pid_t child = child_named_by(r, p);

	if (child && !has_same_arguments(r, tree_parent(p->pid)) && !sleeps_for(p->pid, child))
		add_waiter(is_same_user ? &r->survey->blockers : &r->survey->followers, p, child);
	else
		add_waiter(&r->survey->followers, p, child_held_by(r, p));
}

/*
 * [worker] A waiter that has moved keeps finding the children, so its stub does not count. Nor does
 * init, which in a container may be a script that can stop processes.
 */
static void find_waiters(struct reading *r)
{
	_cleanup_dir_ DIR *proc = file_open_dir("/proc");
	const uint64_t pid_ns = tree_namespace(r->root, "pid");
	const uint32_t uid = rights_owner(r->tree.procs[r->tree.nr - 1].pid);
	char exe[PATH_MAX];
	struct tree_proc p;

	DIR_FOREACH_NUMBER(proc, pid)
		if (pid != 1 && !tree_has(&r->tree, pid) && !proc_exe(pid, exe, sizeof(exe)) &&
		    !own_programs_have(basename(exe)) && tree_namespace(pid, "pid") == pid_ns &&
		    !tree_proc_read(pid, &p) && p.start >= r->tree.procs[0].start)
			check_outsider(r, &p,
				       rights_owner(pid) == uid ||
					       rights_owner(pid) == rights_owner(r->root));
}

/* [worker] */
static void read_tree(uv_work_t *work)
{
	struct reading *r = work->data;

	tree_read(&r->tree, r->root);
	for (size_t i = 0; i < r->tree.nr; i++)
		read_numbers(r, r->tree.procs[i].pid, r->survey->numbers, &r->survey->nr_numbers);
	r->survey->pty_with_lines = plan_pty_with_lines(&r->tree);
	if (!r->is_whole_job && r->tree.nr > 1)
		find_waiters(r);
	tree_release(&r->tree);
}

static void tree_is_read(uv_work_t *work, int status)
{
	_cleanup_free_ struct reading *r = work->data;

	(void)status;
	if (!r->s->error)
		r->done(r->s);
	source_stage_release(r->s);
}

void pids_survey_run(struct source *s, struct pids_survey *survey, void (*done)(struct source *s))
{
	struct reading *r = calloc(1, sizeof(*r));

	if (!r) {
		source_fail(s, -ENOMEM, "out of memory");
		return;
	}
	r->work.data = r;
	r->s = s;
	r->root = s->p.root;
	r->is_whole_job = s->whole;
	r->survey = survey;
	r->done = done;
	source_stage_hold(s);
	if (uv_queue_work(s->svc->loop, &r->work, read_tree, tree_is_read))
		tree_is_read(&r->work, 0);
}
