/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lets a moved tree find the processes of its home by pid (docs/design/pids.md). The table travels
 * with the images, so the placeholders exist before the copy runs, even if home is away.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/array.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/text_file.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/pids/daemon/pids_habits.h"
#include "migrate/pids/daemon/pids_home.h"
#include "migrate/pids/daemon/pids_link.h"

#define FILE_NAME "home-pids.img"

enum {
	ARGS_MAX = 16384,
	NUMBERS_MAX = 256,
	/* The kernel reuses no lower pid, so such a number is hardly a user's process. */
	USER_PID_MIN = 300,
	PID_MAX_LEAST = 32768,
};

struct pids_service {
	struct pids_home home;
	struct pids_links links;
};

/* The numbers in a tree's arguments. */
struct numbers {
	uint32_t v[NUMBERS_MAX];
	size_t nr;
};

static void handlers(struct service *svc)
{
	static struct pids_service pids;

	svc->pids = &pids;
	pids_home_start(&pids.home, svc);
	pids_links_start(&pids.links, svc);
}

/* ---- the source ---- */

static void find_numbers(const struct tree *tree, struct numbers *n)
{
	char args[ARGS_MAX];

	for (size_t i = 0; i < tree->nr; i++) {
		const size_t len = text_file_read(PROC_PATH("%d/cmdline", tree->procs[i].pid), args,
						  sizeof(args));

		pid_table_find_numbers(args, len, n->v, &n->nr, NUMBERS_MAX);
	}
}

static void count_job(void *ctx, const char *id)
{
	(void)id;
	++*(size_t *)ctx;
}

/* A tree that root has started for a user, as with su, counts as that user's. */
static void init_table(const struct source *s, struct pid_table *t)
{
	struct proc_status status;
	size_t jobs = 0;

	jobs_each_away_job(s->svc->registry, count_job, &jobs);
	pid_table_init(t, s->svc->conf.node_id, 0, jobs);
	for (size_t i = 0; i < s->tree.nr; i++) {
		if (proc_status_read(s->tree.procs[i].pid, &status))
			continue;
		t->uid = t->uid ?: status.uid[PROC_ID_REAL];
		t->has_root |= !status.uid[PROC_ID_REAL];
	}
}

static void add_named(struct pid_table *t, const struct home_view *view, uint32_t pid)
{
	const struct home_process *p = BY_ID_FIND(view->v, view->nr, pid);

	if (p && t->nr < PID_TABLE_NAMED_MAX)
		pid_table_add_named(t, p);
}

/* For a tree that leaves home. Returns how many of its user's processes are left out, or -errno. */
static int make_table(const struct source *s, const struct numbers *named, struct pid_table *t)
{
	struct pids_home *home = &s->svc->pids->home;
	_cleanup_free_ struct home_process *others = NULL;
	struct home_view view = { 0 };
	int r = pids_home_refresh(home);

	for (size_t i = 0; i < home->scan.view.nr && !r; i++)
		if (!tree_has(&s->tree, (pid_t)home->scan.view.v[i].pid))
			r = ARRAY_ADD(others, view.nr, home->scan.view.v[i]);
	if (r)
		return r;
	view.v = others;
	view.boot = home->scan.view.boot;
	init_table(s, t);
	add_named(t, &view, (uint32_t)tree_parent(s->p.root));
	for (size_t i = 0; i < named->nr; i++)
		add_named(t, &view, named->v[i]);
	r = (int)pid_table_fill(t, &view);
	/* So no update adds the tree's own stub. */
	for (size_t i = 0; i < s->tree.nr; i++)
		t->since_ticks = MAX(t->since_ticks, s->tree.procs[i].start + 1);
	return r;
}

/* As make_table(), for any tree. -ENOENT: its job has never seen the processes of its home. */
static int get_table(const struct source *s, const struct numbers *named, struct pid_table *t)
{
	const struct pid_table *current;

	if (!s->p.guest)
		return s->p.kind == SOURCE_MOVE ? make_table(s, named, t) : -ENOENT;
	current = pids_link_table(&s->svc->pids->links, s->p.guest);
	if (!current)
		return -ENOENT;
	*t = *current;
	return 0;
}

static bool has_number(const struct numbers *n, uint32_t pid)
{
	for (size_t i = 0; i < n->nr; i++)
		if (n->v[i] == pid)
			return pid >= USER_PID_MIN;
	return false;
}

/* A part of a job gets no placeholders for the rest of that job, except for its parent. */
static void check_rest_of_job(struct source *s, const struct numbers *named)
{
	_cleanup_tree_ struct tree job = { 0 };
	const pid_t parent = tree_parent(s->p.root);

	tree_read(&job, s->p.guest->job.root);
	for (size_t i = 1; i < job.nr; i++) {
		const struct tree_proc *p = &job.procs[i];

		if (p->pid != parent && has_number(named, (uint32_t)p->nspid) &&
		    !tree_has(&s->tree, p->pid))
			source_fail(s, -EOPNOTSUPP,
				    "pid %d in its arguments is another process of its job, which "
				    "it would no longer find: move a parent of both",
				    p->nspid);
	}
}

static void check_older_target(struct source *s, const struct numbers *named,
			       const struct pid_table *t)
{
	struct tree_proc parent = { 0 };

	tree_proc_read(tree_parent(s->p.root), &parent);
	for (const struct pid_entry *e = t->v; e < t->v + t->nr; e++)
		if (e->flags & PID_OWN && e->pid != (uint32_t)parent.nspid &&
		    has_number(named, e->pid))
			source_fail(s, -EOPNOTSUPP,
				    "%s: pid %u in the arguments is a process that the job would "
				    "not find with that version of CFS: upgrade the node, or wait "
				    "until that process has ended",
				    service_node_name(s->svc, s->p.target), e->pid);
}

/* Arguments are read here, while the tree runs: in the pause its memory may be on its way. */
static void check(struct source *s)
{
	struct numbers *named;
	struct pid_table t;
	int r;

	if (s->p.kind != SOURCE_MOVE)
		return;
	named = source_state_new(s, TRANSFER_pids, sizeof(*named));
	if (!named)
		return;
	find_numbers(&s->tree, named);
	if (s->p.guest && !s->whole)
		check_rest_of_job(s, named);
	r = get_table(s, named, &t);
	if (r >= 0 && !s->error)
		pids_habits_check(s);
	if (r >= 0 && !transfer_is_at_target(s, TRANSFER_pids))
		check_older_target(s, named, &t);
	else if (r > 0)
		source_warn(s,
			    "it will not find %d of its user's other processes by pid: a job finds "
			    "%u, and those in its arguments",
			    r, t.own_max);
}

/*
 * The tree's new pids, and CRIU's, begin in the middle of the widest gap. Home's own next pids are
 * likely to follow one of the existing ones.
 */
static int choose_spare(struct source *s, const struct pid_table *t)
{
	struct pids pids = { 0 };
	pid_t from, to = PID_MAX_LEAST;
	int r = tree_pids(&s->tree, &pids);

	for (size_t i = 0; i < t->nr && !r; i++)
		r = ARRAY_ADD(pids.pids, pids.nr, (pid_t)t->v[i].pid);
	from = pids_widest_gap(&pids);
	for (size_t i = 0; i < pids.nr; i++)
		if (pids.pids[i] > from)
			to = MIN(to, pids.pids[i]);
	s->spare = from + (to - from) / 2;
	pids_release(&pids);
	return r;
}

static void save(struct source *s)
{
	uint8_t bytes[PID_TABLE_PACKED_MAX];
	struct pid_table t;
	int r = transfer_is_understood(s, TRANSFER_pids) ?
			get_table(s, s->transfers.state[TRANSFER_pids], &t) :
			-ENOENT;

	if (r == -ENOENT)
		return;
	if (r >= 0)
		r = choose_spare(s, &t);
	if (!r)
		r = file_replace(s->images_path, FILE_NAME, bytes, pid_table_pack(&t, bytes), 0600);
	if (r)
		source_fail(s, r, "cannot list the processes of the home node: %s", strerror(-r));
}

static void release(struct source *s)
{
	free(s->transfers.state[TRANSFER_pids]);
}

/* ---- the target ---- */

static void fail_target(struct target *t, int error)
{
	target_fail(t,
		    "cannot give the job the pids of its home node: %s; compare kernel.pid_max of "
		    "the two nodes",
		    strerror(-error));
}

static void ready(void *t, int error)
{
	if (error)
		fail_target(t, error);
	target_stage_release(t);
}

static void restored(struct target *t)
{
	_cleanup_free_ char *bytes = NULL;
	struct pid_table table;
	size_t len;
	int r = file_load(t->images_path, FILE_NAME, PID_TABLE_PACKED_MAX, &bytes, &len);

	if (r == -ENOENT || !t->guest)
		return;
	if (!r)
		r = pid_table_unpack(bytes, len, &table);
	if (!r)
		r = pids_link_new(&t->svc->pids->links, t->guest, &table, ready, t);
	if (r)
		fail_target(t, r);
	else
		target_stage_hold(t);
}

const struct transfer pids_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_VMS,
	.handlers = handlers,
	.source_stage[SOURCE_STAGE_CHECK] = check,
	.source_stage[SOURCE_STAGE_DUMPED] = save,
	.source_release = release,
	.target_stage[TARGET_STAGE_RESTORED] = restored,
};
