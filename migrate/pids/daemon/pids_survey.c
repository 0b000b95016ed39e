/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_survey.h"

#include <errno.h>
#include <stdlib.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/move/source_state.h"
#include "migrate/pids/table.h"

enum { ARGS_MAX = 16384 };

struct reading {
	uv_work_t work;
	struct source *s;
	pid_t root;
	struct pids_survey *survey;
	void (*done)(struct source *s);
};

/* [worker] */
static void read_tree(uv_work_t *work)
{
	_cleanup_tree_ struct tree tree = { 0 };
	struct reading *r = work->data;
	char args[ARGS_MAX];

	tree_read(&tree, r->root);
	for (size_t i = 0; i < tree.nr; i++) {
		const size_t len = text_file_read(PROC_PATH("%d/cmdline", tree.procs[i].pid), args,
						  sizeof(args));

		pid_table_find_numbers(args, len, r->survey->numbers, &r->survey->nr_numbers,
				       TREE_NUMBERS_MAX);
	}
	r->survey->pty_with_lines = plan_pty_with_lines(&tree);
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
	r->survey = survey;
	r->done = done;
	source_stage_hold(s);
	if (uv_queue_work(s->svc->loop, &r->work, read_tree, tree_is_read))
		tree_is_read(&r->work, 0);
}
