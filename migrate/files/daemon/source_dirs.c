/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The source's part of dirs.h. source_private.c chooses and packs the files. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/move/source_state.h"
#include "migrate/move/supervisor.h"

#define MOUNT_TIMEOUT_MS 60000 /* The target may wait for the home node. */
#define COMMIT_WAIT_NS UINT64_C(5000000000)
#define RUN_MAX_US 300u
#define RUN_DOUBLINGS 7 /* A watcher may need longer to read its events. */
#define FROZEN_POLL_US 100

struct state {
	struct source_dirs dirs;
	uv_work_t work;
	bool is_frozen;
};

static struct state *state_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_dirs];
}

struct source_dirs *source_dirs_of(const struct source *s)
{
	return &state_of(s)->dirs;
}

/* ---- how the tree has its files now ---- */

static int read_home(int layers, uint32_t *ret_node, struct rights *ret_user)
{
	_cleanup_base_ struct private_base base = { .fd = -1 };
	int r = private_base_open(layers, &base);

	*ret_node = base.origin.node;
	*ret_user = (struct rights){ base.origin.uid, base.origin.gid, base.origin.groups };
	return r;
}

/* Takes LAYERS, which are those of the tree's job, or -1. */
static int classify(struct source *s, int layers)
{
	struct source_dirs *d = source_dirs_of(s);
	bool has_base = homefs_has(layers, PRIVATE_BASE);
	int r;

	d->layers = layers;
	if (has_base && !homefs_has(layers, HOMEFS_DIRS))
		source_fail(s, -EOPNOTSUPP,
			    "an older version of CFS has restarted the job on copies of its local "
			    "files: let it finish, or end it and restart its checkpoint");
	if (!has_base) {
		cleanup_close_p(&d->own_layers);
		d->own_layers = -1;
		return 0;
	}
	d->job = s->p.guest ? s->p.guest->job.root : 0;
	r = d->job ? read_home(layers, &d->home, &d->user) : -ESRCH;
	return r ? r : data_dirs_load(layers, &d->list);
}

static void got_layers(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct source *s = ctx;
	int r = status ? status : classify(s, fd);

	(void)rep;
	if (r)
		source_fail(s, r, "cannot find the local files of the process: %s", strerror(-r));
	source_stage_release(s);
}

static void supervisor_answered(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct source *s = ctx;

	(void)rep, (void)fd;
	s->is_supervised = !status;
	source_stage_release(s);
}

static uint64_t age_of(const struct source *s)
{
	const struct tree_proc *first = s->tree.procs;
	const struct job_times *times = s->p.guest ? &s->p.guest->job.times : NULL;
	uint64_t age_ns = proc_age_ns(first->start);

	for (size_t i = 0; times && i < times->nr; i++)
		if (!times->v[i].task.is_thread && times->v[i].task.id == first->pid &&
		    times->v[i].task.start_ticks == first->start)
			age_ns += (first->start - (uint64_t)times->v[i].birth_ticks) * DIRS_TICK_NS;
	return age_ns;
}

void source_dirs_check(struct source *s)
{
	struct state *st = source_state_new(s, TRANSFER_dirs, sizeof(*st));
	const struct guest *g = s->p.guest;
	struct plan_place place = source_place(g);

	if (!st)
		return;
	st->dirs.layers = st->dirs.own_layers = st->dirs.base_lock = -1;
	st->dirs.home = s->svc->conf.node_id;
	st->dirs.began_ns = nsec_now() - age_of(s);
	/* For the second plan, which a worker makes while the guest may end. */
	s->conf = source_plan_conf(&s->svc->conf, s->p.kind, &place, &s->tree, s->pipes);
	s->as_copies = s->p.kind != SOURCE_MOVE;
	if (s->whole)
		st->dirs.own_layers = fcntl(g->layers, F_DUPFD_CLOEXEC, 0);
	if (s->whole && s->p.kind == SOURCE_CHECKPOINT) {
		source_stage_hold(s);
		supervisor_ask_is_own(s, supervisor_answered);
	}
	if (!g || !g->job.moves)
		return;
	if (s->whole && st->dirs.own_layers < 0)
		source_fail(s, -errno, "cannot read the private files of the process: %s",
			    strerror(errno));
	source_stage_hold(s);
	guest_ask(g, JOB_LAYERS, NULL, -1, got_layers, s);
}

/* ---- the target mounts the directories while the tree runs ---- */

void source_dirs_prepare(struct source *s)
{
	const struct source_dirs *d = source_dirs_of(s);
	const struct msg_move_dirs_req req = {
		.move = s->rec.move,
		.origin = { d->home, "", d->user.uid, d->user.gid, d->user.groups },
		.dirs = { d->list.text, (uint32_t)d->list.len },
		.is_offline = d->is_offline,
	};

	if (!s->as_copies)
		source_stage_ask(s, MSG_move_dirs, &req, MOUNT_TIMEOUT_MS);
}

/* ---- stopping between two transactions ---- */

/* A thread finishes its system call first, which may take a lock. */
static bool freeze(const char *cgroup, uint64_t end_ns)
{
	_cleanup_close_ int events = -1;
	char path[CGROUP_PATH_MAX + 16], text[256];
	ssize_t n;

	snprintf(path, sizeof(path), "%s/cgroup.events", cgroup);
	events = cgroup_freeze(cgroup, true) ? -1 : open(path, O_RDONLY | O_CLOEXEC);
	while (uv_hrtime() < end_ns && (n = pread(events, text, sizeof(text) - 1, 0)) > 0) {
		text[n] = 0;
		if (strstr(text, "frozen 1"))
			return true;
		/* The kernel signals a change at most every 10 ms. */
		usleep(FROZEN_POLL_US);
	}
	return false;
}

/* [worker] A write lock cannot pass to the copy without a gap; read locks can overlap. */
static void freeze_between_transactions(uv_work_t *work)
{
	struct source *s = work->data;
	const struct source_dirs *dirs = source_dirs_of(s);
	uint64_t end = uv_hrtime() + COMMIT_WAIT_NS;
	struct plan_devs devs;
	_cleanup_tree_ struct tree tree = { 0 };

	plan_devs_of_tree(&s->tree, s->svc->conf.cfs_type, false, &devs);
	/* After the deadline, the plan's second look refuses the move. */
	for (unsigned i = 0; freeze(s->rec.cgroup, end) && !tree_read(&tree, s->p.root); i++) {
		const bool is_in_transaction = dirs->has_database &&
					       plan_locks_in_transaction(&devs, &tree);
		const unsigned max_us = RUN_MAX_US << (is_in_transaction ? 0 : i % RUN_DOUBLINGS);

		if (!is_in_transaction && (!dirs->cut_watches || dirs->cut_watches(s, &tree)))
			break;
		cgroup_freeze(s->rec.cgroup, false);
		usleep((useconds_t)(uv_hrtime() % max_us));
	}
}

void source_dirs_thaw(struct source *s)
{
	if (state_of(s) && state_of(s)->is_frozen) {
		cgroup_freeze(s->rec.cgroup, false);
		state_of(s)->is_frozen = false;
	}
}

static void frozen(uv_work_t *work, int status)
{
	struct source *s = work->data;

	(void)status;
	state_of(s)->is_frozen = true;
	if (s->state != SOURCE_DUMPING)
		source_dirs_thaw(s);
	source_stage_release(s);
}

void source_dirs_await_commit(struct source *s)
{
	struct state *st = state_of(s);
	int r;

	/* A tree that moves itself is frozen already. */
	if ((!st->dirs.has_database && !st->dirs.cut_watches) || s->from_inside)
		return;
	/* A checkpoint has no cgroup until it needs the freezer. */
	r = s->p.kind == SOURCE_CHECKPOINT ? cgroup_enter(s->rec.cgroup, &s->tree) : 0;
	if (r) {
		source_fail(s, r, "cannot put the process into a cgroup to freeze it: %s",
			    strerror(-r));
		return;
	}
	st->work.data = s;
	source_stage_hold(s);
	uv_queue_work(s->svc->loop, &st->work, freeze_between_transactions, frozen);
}

void source_dirs_release(struct source *s)
{
	if (!state_of(s))
		return;
	cleanup_close_p(&state_of(s)->dirs.layers);
	cleanup_close_p(&state_of(s)->dirs.own_layers);
	cleanup_close_p(&state_of(s)->dirs.base_lock);
	wire_writer_release(&state_of(s)->dirs.written);
	free(state_of(s));
}

/* ---- what users are shown ---- */

void source_dirs_depends(struct service *svc, const struct source_params *p,
			 const struct tree *tree)
{
	int layers = p->guest ? p->guest->layers : -1;
	uint32_t home = svc->conf.node_id;
	struct data_dirs list = { 0 };
	struct rights user;

	if (homefs_has(layers, PRIVATE_BASE) && read_home(layers, &home, &user))
		return;
	if (homefs_has(layers, HOMEFS_DIRS))
		data_dirs_load(layers, &list);
	else
		plan_data_dirs(tree, &list);
	DATA_DIRS_FOREACH(&list, DATA_DIR, path)
		depends_add(p->depends, "directory", home, "/%s", path);
}
