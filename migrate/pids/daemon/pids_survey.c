/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_survey.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/move/source_state.h"
#include "migrate/pids/channels.h"
#include "migrate/pids/program.h"
#include "migrate/pids/table.h"
#include "migrate/process/own_programs.h"
#include "migrate/process/rights.h"

enum { ARGS_MAX = 16384, SCRIPT_MAX = 128 << 10 };

struct reading {
	uv_work_t work;
	struct source *s;
	pid_t root;
	bool is_whole_job, is_at_home;
	const char *cfs_type;
	struct tree tree;
	struct tree_habits *habits;
	void (*done)(struct source *s);
	int dir;
	const char *name;
	size_t args_len, len;
	char args[ARGS_MAX], script[SCRIPT_MAX]; /* or the constants of a compiled program */
};

/* [worker] With the user's rights. Only a regular file is opened, since that has no effect. */
static int read_script(void *ctx)
{
	struct reading *r = ctx;
	_cleanup_close_ int at = openat(r->dir, r->name, O_PATH | O_CLOEXEC);
	struct stat st;

	if (!fstat(at, &st) && S_ISREG(st.st_mode) && st.st_size)
		r->len = text_file_read(FD_PATH(at), r->script, sizeof(r->script));
	return 0;
}

/* [worker] */
static void read_from(struct reading *r, const char *dir, const char *name,
		      const struct rights *user)
{
	_cleanup_close_ int fd = r->len ? -1 : open(dir, O_PATH | O_CLOEXEC);

	r->dir = fd;
	r->name = name;
	if (fd >= 0)
		rights_use(user, read_script, r);
}

/* [worker] A shell may have changed its directory, but keeps its script open: bash at 255. */
static void find_script(struct reading *r, pid_t pid)
{
	const char *name = habits_script(r->args, r->args_len);
	struct rights user;

	if (!name || rights_of_user(pid, &user))
		return;
	read_from(r, PROC_PATH("%d/%s", pid, name[0] == '/' ? "root" : "cwd"),
		  name + (name[0] == '/'), &user);
	read_from(r, PROC_PATH("%d/fd", pid), "255", &user);
	read_from(r, PROC_PATH("%d/fd", pid), "10", &user);
}

/*
 * [worker] Returns CHANNEL_* bits. Standard streams carry all kinds of data, and a pid file is open
 * only for a moment. So these count as CHANNEL_IN or CHANNEL_OUT only if the process MENTIONS_PIDS.
 */
static unsigned channels_of(const struct reading *r, pid_t pid, bool mentions_pids)
{
	const unsigned found = channels_find(&r->tree, pid, r->cfs_type);

	if (!mentions_pids)
		return found;
	if (found & CHANNEL_NEAR_CLUSTER ||
	    channels_name_cluster(pid, r->cfs_type, r->args, r->args_len) ||
	    channels_name_cluster(pid, r->cfs_type, r->script, r->len))
		return CHANNEL_IN | CHANNEL_OUT;
	return found | (found & CHANNEL_STDIN ? CHANNEL_IN : 0) |
	       (found & CHANNEL_STDOUT ? CHANNEL_OUT : 0);
}

/* [worker] */
static unsigned read_words(struct reading *r, pid_t pid, bool with_script)
{
	r->args_len = text_file_read(PROC_PATH("%d/cmdline", pid), r->args, sizeof(r->args));
	r->len = 0;
	if (with_script)
		find_script(r, pid);
	return habits_find(r->args, r->args_len, HABITS_ARGUMENTS) |
	       habits_find(r->script, r->len, habits_script_kind(r->args));
}

/* [worker] */
static unsigned habits_of_words(struct reading *r, pid_t pid)
{
	unsigned habits = read_words(r, pid, true);

	if (habits & HABIT_PROBES && !(channels_of(r, pid, true) & CHANNEL_IN))
		habits &= ~(unsigned)HABIT_PROBES;
	return habits;
}

/* [worker] */
static bool has_pid_argument(const struct reading *r)
{
	uint32_t numbers[TREE_NUMBERS_MAX];
	struct tree_proc p;
	size_t nr = 0;

	pid_table_find_numbers(r->args, r->args_len, numbers, &nr, TREE_NUMBERS_MAX);
	for (size_t i = 0; i < nr; i++)
		if (numbers[i] >= USER_PID_MIN && !tree_has(&r->tree, (pid_t)numbers[i]) &&
		    !tree_proc_read((pid_t)numbers[i], &p))
			return true;
	return false;
}

/* [worker] An import is weak evidence, so it counts only with a channel for the pid. */
static unsigned habits_of_program(struct reading *r, pid_t pid)
{
	const size_t name_len = strnlen(r->args, r->args_len);
	unsigned habits = program_habits(pid, sizeof(r->script), r->script, &r->len), channels;

	if (!(habits & (HABIT_WAITS | HABIT_FORKS | HABIT_TUNES)))
		return habits;
	channels = channels_of(r, pid,
			       habits_mention_pids(r->args + name_len, r->args_len - name_len) ||
				       habits_mention_pids(r->script, r->len));
	/* Without children, it can only mean other processes. */
	if (channels & CHANNEL_STDIN && (habits & PROGRAM_HIDES_CALLS || !(habits & HABIT_FORKS)))
		channels |= CHANNEL_IN;
	habits &= ~(unsigned)PROGRAM_HIDES_CALLS;
	if (!(channels & CHANNEL_IN))
		habits &= ~(unsigned)(HABIT_WAITS | HABIT_PROBES);
	if (habits & HABIT_TUNES && !(channels & CHANNEL_IN) && !has_pid_argument(r))
		habits &= ~(unsigned)HABIT_TUNES;
	if (!(channels & CHANNEL_OUT))
		habits &= ~(unsigned)HABIT_FORKS;
	return habits;
}

static void add_habits(struct tree_habits *all, unsigned habits, pid_t nspid)
{
	for (int i = 0; i < HABITS; i++)
		if (habits & ~all->all & 1u << i)
			all->first[i] = nspid;
	all->all |= habits;
}

/* [worker] */
static void read_process(struct reading *r, const struct tree_proc *p)
{
	struct tree_habits *all = r->habits;

	add_habits(all, habits_of_words(r, p->pid), p->nspid);
	pid_table_find_numbers(r->args, r->args_len, all->numbers, &all->nr_numbers,
			       TREE_NUMBERS_MAX);
	if (!r->len)
		add_habits(all, habits_of_program(r, p->pid), p->nspid);
	add_habits(all, program_own_habits(p->pid), p->nspid);
}

/* A living child of the tree whose pid is a number in TEXT, or NULL. */
static const struct tree_proc *child_named_in(const struct tree *tree, const char *text, size_t len)
{
	uint32_t numbers[TREE_NUMBERS_MAX];
	size_t nr = 0;

	pid_table_find_numbers(text, len, numbers, &nr, TREE_NUMBERS_MAX);
	for (size_t i = 1; i < tree->nr; i++)
		for (size_t k = 0; k < nr && tree->procs[i].state != 'Z'; k++)
			if (numbers[k] == (uint32_t)tree->procs[i].nspid)
				return &tree->procs[i];
	return NULL;
}

/*
 * [worker] Another user must not be able to stop the move. So that user's process is never a sure
 * waiter, and its script is not read: it may be on a server that hangs.
 */
static void read_outsider(struct reading *r, const struct tree_proc *p, bool is_same_user)
{
	struct tree_waiters *w = &r->habits->waiters;
	const unsigned habits = read_words(r, p->pid, is_same_user);
	const bool takes_pids = (habits | habits_find(r->args, r->args_len, HABITS_SCRIPT)) &
				HABIT_WAITS;
	const struct tree_proc *child = child_named_in(&r->tree, r->args, r->args_len);
	const bool was_given_pid = child && child->nspid >= USER_PID_MIN &&
				   p->start >= child->start;

	if (was_given_pid && takes_pids && is_same_user) {
		/* A shell's fork has the same arguments, and moves with it. */
		if (w->sure && tree_parent(p->pid) == w->sure)
			return;
		w->sure = p->nspid;
		w->child = child->nspid;
		w->nr_sure++;
		return;
	}
	if (!(habits & (HABIT_SEARCHES | HABIT_PROBES | HABIT_SIGNALS)) && !was_given_pid &&
	    !(takes_pids && (child || child_named_in(&r->tree, r->script, r->len))))
		return;
	if (w->nr < TREE_WAITERS_MAX)
		w->pids[w->nr] = p->nspid;
	w->nr++;
}

/* A shell that moves itself has the command for that as a child. */
static bool has_living_child(const struct tree *tree)
{
	for (size_t i = 1; i < tree->nr; i++)
		if (tree->procs[i].state != 'Z' && !tree_runs(tree->procs[i].pid, "cfs"))
			return true;
	return false;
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
		    !tree_proc_read(pid, &p))
			read_outsider(r, &p,
				      rights_owner(pid) == uid ||
					      rights_owner(pid) == rights_owner(r->root));
}

/* [worker] The parent stays, but it may be timing the tree. CFS's own programs do not. */
static void read_parent(struct reading *r, const struct tree_proc *p)
{
	unsigned habits = habits_of_words(r, p->pid);
	char exe[PATH_MAX];

	if (!r->len && !proc_exe(p->pid, exe, sizeof(exe)) && !own_programs_have(basename(exe)))
		habits |= program_habits(p->pid, 0, r->script, &r->len);
	add_habits(r->habits, habits & HABIT_TIMES, p->nspid);
}

/* [worker] */
static void read_tree(uv_work_t *work)
{
	struct reading *r = work->data;
	struct tree_proc parent;

	tree_read(&r->tree, r->root);
	for (size_t i = 0; i < r->tree.nr; i++)
		read_process(r, &r->tree.procs[i]);
	r->habits->pty_with_lines = plan_pty_with_lines(&r->tree);
	if (!tree_proc_read(tree_parent(r->root), &parent))
		read_parent(r, &parent);
	/* A whole job that is away has been out of home's sight since its first move. */
	if (!r->is_whole_job || r->is_at_home)
		r->habits->waiters.may_miss_children = has_living_child(&r->tree) ||
						       program_may_spawn(r->root);
	if (!r->is_whole_job && has_living_child(&r->tree))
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

void pids_habits_read(struct source *s, struct tree_habits *habits, void (*done)(struct source *s))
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
	r->is_at_home = s->home == s->svc->conf.node_id;
	r->cfs_type = s->svc->conf.cfs_type;
	r->habits = habits;
	r->done = done;
	source_stage_hold(s);
	if (uv_queue_work(s->svc->loop, &r->work, read_tree, tree_is_read))
		tree_is_read(&r->work, 0);
}

pid_t pids_habits_who(const struct tree_habits *habits, unsigned habit)
{
	return habits->first[__builtin_ctz(habit)];
}
