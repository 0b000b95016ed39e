/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_habits.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/move/source_state.h"
#include "migrate/pids/habits.h"
#include "migrate/pids/table.h"
#include "migrate/process/rights.h"

enum { ARGS_MAX = 16384, SCRIPT_MAX = 128 << 10 };

struct reading {
	uv_work_t work;
	struct source *s;
	pid_t root;
	struct tree_habits *habits;
	void (*done)(struct source *s);
	int dir;
	const char *name;
	size_t len;
	char args[ARGS_MAX], script[SCRIPT_MAX];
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
static unsigned habits_of(struct reading *r, pid_t pid)
{
	const size_t len = text_file_read(PROC_PATH("%d/cmdline", pid), r->args, sizeof(r->args));
	const char *name = habits_script(r->args, len);
	struct rights user;

	pid_table_find_numbers(r->args, len, r->habits->numbers, &r->habits->nr_numbers,
			       TREE_NUMBERS_MAX);
	r->len = 0;
	if (name && !rights_of_user(pid, &user)) {
		read_from(r, PROC_PATH("%d/%s", pid, name[0] == '/' ? "root" : "cwd"),
			  name + (name[0] == '/'), &user);
		read_from(r, PROC_PATH("%d/fd", pid), "255", &user);
		read_from(r, PROC_PATH("%d/fd", pid), "10", &user);
	}
	return habits_find(r->args, len, false) | habits_find(r->script, r->len, true);
}

/* [worker] */
static void read_tree(uv_work_t *work)
{
	struct reading *r = work->data;
	_cleanup_tree_ struct tree tree = { 0 };

	tree_read(&tree, r->root);
	for (size_t i = 0; i < tree.nr; i++) {
		const unsigned habits = habits_of(r, tree.procs[i].pid);

		r->habits->all |= habits;
		if (habits & HABIT_SEARCHES && !r->habits->searcher)
			r->habits->searcher = tree.procs[i].nspid;
		if (habits & HABIT_PUBLISHES && !r->habits->publisher)
			r->habits->publisher = tree.procs[i].nspid;
	}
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
	r->habits = habits;
	r->done = done;
	source_stage_hold(s);
	if (uv_queue_work(s->svc->loop, &r->work, read_tree, tree_is_read))
		tree_is_read(&r->work, 0);
}
