/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_source.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/array.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/deputy/order.h"
#include "migrate/move/source_state.h"
#include "migrate/pids/daemon/pids_service.h"
#include "migrate/pids/daemon/pids_survey.h"
#include "migrate/plan/depends.h"

enum {
	PID_MAX_LEAST = 32768,
	PREPARE_TIMEOUT_MS = 30000,
};

struct leaving {
	struct pids_survey survey;
	struct pid_table table; /* home 0: the job has none */
	struct pid_table prepared; /* that the target has */
	bool has_clash; /* the tree has taken a pid of that one */
};

static struct leaving *leaving_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_pids];
}

static struct pids_link *link_of(const struct source *s)
{
	return s->p.guest ? pids_link_of(&s->svc->pids->links, s->p.guest) : NULL;
}

/* ---- the table ---- */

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
		t->gid = t->uid ? t->gid : status.gid[PROC_ID_REAL];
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

/* For a tree that leaves home. 0 or -errno. */
static int make_table(const struct source *s, const struct pids_survey *survey, struct pid_table *t)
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
	for (size_t i = 0; i < survey->nr_numbers; i++)
		add_named(t, &view, survey->numbers[i]);
	pid_table_fill(t, &view);
	/* So no update adds the tree's own stubs. */
	for (size_t i = 0; i < s->tree.nr; i++)
		t->since_ticks = MAX(t->since_ticks, s->tree.procs[i].start + 1);
	return 0;
}

/* As make_table(), for any tree. -ENOENT: its job has never seen the processes of its home. */
static int get_table(const struct source *s, struct leaving *v)
{
	const struct pid_table *current = link_of(s) ? pids_link_table(link_of(s)) : NULL;

	if (!s->p.guest)
		return make_table(s, &v->survey, &v->table);
	if (!current)
		return -ENOENT;
	v->table = *current;
	return 0;
}

/* ---- the session ---- */

static bool has_process(const struct tree *tree, pid_t nspid)
{
	for (size_t i = 0; i < tree->nr; i++)
		if (tree->procs[i].nspid == nspid)
			return true;
	return false;
}

/*
 * The id of the root's session, if the target must make it anew and can do so
 * (docs/design/migration.md); else 0.
 */
static pid_t session_to_make(const struct source *s)
{
	const pid_t leader = getsid(s->p.root);
	struct proc_status root;

	if (proc_status_read(s->p.root, &root) || root.nssid <= 1 ||
	    has_process(&s->tree, root.nssid))
		return 0;
	if (tree_terminal(s->p.root) || plan_tty_streams(s->p.root) ||
	    tree_has_leader(&s->tree, root.nssid) || (leader != root.ppid && !kill(leader, 0)))
		return 0;
	return root.nssid;
}

/* ---- refusals and warnings ---- */

static bool has_number(const struct pids_survey *n, uint32_t pid)
{
	for (size_t i = 0; i < n->nr_numbers; i++)
		if (n->numbers[i] == pid)
			return pid >= USER_PID_MIN;
	return false;
}

/* A part of a job gets no placeholders for the rest of that job, except for its parent. */
static void check_rest_of_job(struct source *s, const struct pids_survey *named)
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

static void add_dependency(struct depends *d, const struct pid_table *t)
{
	depends_add(d, "pids", t->home, "the processes that it sees");
}

void pids_source_depends(struct service *svc, const struct source_params *p,
			 const struct tree *tree)
{
	const struct pids_link *link = p->guest ? pids_link_of(&svc->pids->links, p->guest) : NULL;

	(void)tree;
	if (link && pids_link_table(link))
		add_dependency(p->depends, pids_link_table(link));
}

static void judge(struct source *s)
{
	struct leaving *v = leaving_of(s);

	if (s->p.guest && !s->whole)
		check_rest_of_job(s, &v->survey);
	if (v->survey.pty_with_lines >= 0)
		source_warn(s,
			    "a zero byte in the unread input of /dev/pts/%d would become an end of "
			    "file: move it when that has been read",
			    v->survey.pty_with_lines);
	if (get_table(s, v) || s->error)
		return;
	/* A tree that leaves home had no table when the plan was made. */
	add_dependency(s->p.depends, &v->table);
}

/* Arguments are read here, while the tree runs: in the pause its memory may be on its way. */
void pids_source_check(struct source *s)
{
	struct leaving *v = s->p.kind == SOURCE_MOVE ?
				    source_state_new(s, TRANSFER_pids, sizeof(*v)) :
				    NULL;

	if (v)
		pids_survey_run(s, &v->survey, judge);
}

/* ---- the pids that the restore needs ---- */

static int find_needed(const struct source *s, struct pids *needed)
{
	struct tree_proc parent;
	const int r = tree_pids(&s->tree, needed);

	if (r || tree_proc_read(tree_parent(s->p.root), &parent))
		return r;
	return ARRAY_ADD(needed->pids, needed->nr, parent.nspid);
}

static bool is_among(const struct pids *pids, uint32_t pid)
{
	for (size_t i = 0; i < pids->nr; i++)
		if ((uint32_t)pids->pids[i] == pid)
			return true;
	return false;
}

static bool clashes(const struct pid_table *prepared, const struct pids *needed)
{
	for (const struct pid_entry *e = prepared->v; e < prepared->v + prepared->nr; e++)
		if (!(e->flags & (PID_HELD_BACK | PID_RETIRED)) && is_among(needed, e->pid))
			return true;
	return prepared->spare && is_among(needed, prepared->spare);
}

/*
 * The tree's new pids, and CRIU's, begin in the middle of the widest gap. Home's own next pids are
 * likely to follow one of the existing ones. Adds those to PIDS. Returns the pid, or -errno.
 */
static pid_t choose_spare(struct pids *pids, const struct pid_table *t)
{
	pid_t from, to = PID_MAX_LEAST;

	for (size_t i = 0; i < t->nr; i++)
		if (ARRAY_ADD(pids->pids, pids->nr, (pid_t)t->v[i].pid))
			return -ENOMEM;
	from = pids_widest_gap(pids);
	for (size_t i = 0; i < pids->nr; i++)
		if (pids->pids[i] > from)
			to = to > from ? MIN(to, pids->pids[i]) : pids->pids[i];
	return to > from ? from + (to - from + 1) / 2 : from + 1;
}

static void fail(struct source *s, int error)
{
	source_fail(s, error, "cannot list the processes of the home node: %s", strerror(-error));
}

static void copy_news(struct source *s, struct pid_table *table, const struct pid_table *known,
		      pids_copied done)
{
	const struct pids_link *link = link_of(s);

	source_stage_hold(s);
	if (s->p.guest && (!link || pids_link_copies(link) < 0))
		done(s, 0, &(struct wire_blob){ 0 });
	else
		pids_copier_run(&s->svc->pids->home.copier, link ? pids_link_copies(link) : -1,
				table, known, done, s);
}

/* ---- before the pause ---- */

static void send_prepared(void *ctx, int error, const struct wire_blob *copies)
{
	struct source *s = ctx;
	uint8_t bytes[PID_TABLE_PACKED_MAX];
	const struct msg_pids_prepare_req req = {
		s->rec.move,
		{ bytes, (uint32_t)pid_table_pack(&leaving_of(s)->prepared, bytes) },
		*copies
	};

	(void)error; /* the image gets another try */
	if (!s->error)
		source_stage_ask(s, MSG_pids_prepare, &req, PREPARE_TIMEOUT_MS);
	source_stage_release(s);
}

void pids_source_prepare(struct source *s)
{
	static const struct pid_table none;
	struct leaving *v = leaving_of(s);
	struct pids needed = { 0 };
	int r;

	if (!v || !v->table.home || s->p.kind != SOURCE_MOVE)
		return;
	r = s->p.guest ? get_table(s, v) : 0;
	if (!r)
		r = find_needed(s, &needed);
	v->prepared = v->table;
	for (size_t i = 0; i < v->prepared.nr; i++)
		if (is_among(&needed, v->prepared.v[i].pid))
			v->prepared.v[i].flags |= PID_HELD_BACK;
	if (!r)
		r = choose_spare(&needed, &v->prepared);
	pids_release(&needed);
	if (r < 0) {
		fail(s, r);
		return;
	}
	v->prepared.spare = (uint32_t)r;
	copy_news(s, &v->prepared, &none, send_prepared);
}

void pids_source_quiesce(struct source *s)
{
	if (!s->p.guest && leaving_of(s))
		pids_home_refresh(&s->svc->pids->home);
}

/* ---- in the pause ---- */

static void write_image(void *ctx, int error, const struct wire_blob *copies)
{
	struct source *s = ctx;
	const struct leaving *v = leaving_of(s);
	uint8_t bytes[PID_TABLE_PACKED_MAX];
	struct wire_writer w;
	int r;

	/* Home sends them later, and a job that searches before that is warned. */
	if (error)
		log_warn("migrate",
			 "cannot copy the names of the processes at home for process %d: %s",
			 s->p.root, strerror(-error));
	wire_writer_init(&w);
	wire_put_u8(&w, &(uint8_t){ v->has_clash });
	wire_put_blob(&w, &(struct wire_blob){ bytes, (uint32_t)pid_table_pack(&v->table, bytes) });
	wire_put_blob(&w, copies);
	r = wire_put_u32(&w, &(uint32_t){ (uint32_t)session_to_make(s) }) ?:
		    file_replace(s->images_path, PIDS_IMAGE, w.buf, w.len, 0600);
	wire_writer_release(&w);
	if (r)
		fail(s, r);
	source_stage_release(s);
}

/* What home can send later stays out of the pause, and out of each epoch of a pair. */
static void postpone_copies(const struct source *s, struct leaving *v)
{
	for (struct pid_entry *e = v->table.v; e < v->table.v + v->table.nr; e++) {
		const struct pid_entry *old = pid_table_find(&v->prepared, e->pid);

		if (s->p.kind != SOURCE_MOVE)
			e->looks = (struct pid_looks){ 0 };
		else if (old && old->looks.identity == e->looks.identity)
			e->looks = old->looks;
	}
}

void pids_source_save(struct source *s)
{
	struct leaving *v = leaving_of(s);
	struct pids needed = { 0 };
	int r;

	if (!v && !link_of(s))
		return;
	v = v ?: source_state_new(s, TRANSFER_pids, sizeof(*v));
	r = v ? get_table(s, v) : -ENOMEM;
	if (r == -ENOENT && !v->prepared.home)
		return;
	if (!r)
		r = find_needed(s, &needed);
	if (!r) {
		v->has_clash = clashes(&v->prepared, &needed);
		r = choose_spare(&needed, &v->table);
	}
	pids_release(&needed);
	if (r < 0) {
		fail(s, r);
		return;
	}
	s->spare = r;
	v->table.spare = v->prepared.spare && !v->has_clash ? v->prepared.spare : (uint32_t)r;
	postpone_copies(s, v);
	copy_news(s, &v->table, &v->prepared, write_image);
}

void pids_source_release(struct source *s)
{
	free(leaving_of(s));
}
