/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries the processor affinity of threads, which CRIU does not save. The job's layers remember
 * what each thread wanted, so that it gets its old processors back after a stay on a smaller node.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/proc.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/process/affinity.h"

#define FILE_NAME "affinity.img"

struct threads {
	struct cpus node; /* the processors that an unbound thread has here */
	struct affinities known, bound;
};

typedef int (*thread_fn)(struct threads *all, pid_t pid, pid_t tid);

static void threads_release(struct threads *all)
{
	free(all->known.v);
	free(all->bound.v);
}

static int each_thread(const struct tree *tree, thread_fn fn, struct threads *all)
{
	int r = 0;

	for (size_t i = 0; i < tree->nr && !r; i++) {
		const struct tree_proc *p = &tree->procs[i];
		_cleanup_dir_ DIR *d = p->state == 'Z' ? NULL :
							 opendir(PROC_PATH("%d/task", p->pid));

		DIR_FOREACH_NUMBER(d, tid)
			r = r ?: fn(all, p->pid, tid);
	}
	return r;
}

static int find_available(const struct guest *g, struct cpus *ret_set)
{
	return cpus_of_thread(g && g->caller.pid ? g->caller.pid : getpid(), ret_set);
}

/* A missing file is an empty list. */
static int load(int dir, struct affinities *a)
{
	int fd = openat(dir, FILE_NAME, O_RDONLY | O_CLOEXEC), r;
	FILE *f;

	if (fd < 0)
		return errno == ENOENT ? 0 : -errno;
	f = fdopen(fd, "r");
	if (!f) {
		close(fd);
		return -ENOMEM;
	}
	r = affinities_read(f, a);
	fclose(f);
	return r;
}

static int store(int dir, const struct affinities *a)
{
	int fd = openat(dir, FILE_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600), failed;
	FILE *f;

	if (fd < 0)
		return -errno;
	f = fdopen(fd, "w");
	if (!f) {
		close(fd);
		return -ENOMEM;
	}
	affinities_write(a, f);
	failed = ferror(f);
	return fclose(f) || failed ? -ENOSPC : 0;
}

/* ---- the source ---- */

static int note_thread(struct threads *all, pid_t pid, pid_t tid)
{
	struct affinity now = { 0 };
	const struct affinity *known;
	struct proc_status status;
	bool is_bound;

	if (cpus_of_thread(tid, &now.given))
		return 0; /* it has ended */
	is_bound = !cpus_contain(&now.given, &all->node);
	if ((!is_bound && !all->known.nr) || proc_status_read_thread(pid, tid, &status))
		return 0;
	now.tid = status.nspid;
	known = affinities_find(&all->known, now.tid);
	if (known && cpus_equal(&known->given, &now.given))
		return affinities_add(&all->bound, known);
	now.wanted = now.given;
	return is_bound ? affinities_add(&all->bound, &now) : 0;
}

static int find_bound(const struct source *s, struct threads *all)
{
	const struct guest *g = s->p.guest;
	int r = find_available(g, &all->node);

	if (!r && g && g->layers >= 0)
		r = load(g->layers, &all->known);
	return r ? r : each_thread(&s->tree, note_thread, all);
}

static void save(struct source *s)
{
	struct threads all = { 0 };
	_cleanup_close_ int images = -1;
	int r = find_bound(s, &all);

	if (!r && all.bound.nr) {
		images = open(s->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
		r = images < 0 ? -errno : store(images, &all.bound);
	}
	if (r)
		source_fail(s, r, "cannot save the processor affinity: %s", strerror(-r));
	threads_release(&all);
}

/* ---- the target ---- */

static int bind_thread(struct threads *all, pid_t pid, pid_t tid)
{
	const struct affinity *a;
	struct proc_status status;

	if (proc_status_read_thread(pid, tid, &status))
		return 0;
	a = affinities_find(&all->bound, status.nspid);
	return a ? cpus_bind_thread(tid, &a->given) : 0;
}

static int bind_all(const struct guest *g, struct threads *all)
{
	_cleanup_tree_ struct tree tree = { 0 };
	int r = find_available(g, &all->node);

	if (r)
		return r;
	affinities_fit(&all->bound, &all->node);
	r = tree_read(&tree, g->job.root);
	if (!r)
		r = each_thread(&tree, bind_thread, all);
	return r || g->layers < 0 ? r : store(g->layers, &all->bound);
}

static void restore(struct target *t)
{
	_cleanup_close_ int images = open(t->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	struct threads all = { 0 };
	int r = images < 0 ? -errno : load(images, &all.bound);

	if (!r && all.bound.nr)
		r = bind_all(t->guest, &all);
	if (r)
		target_fail(t, "cannot set the processor affinity: %s", strerror(-r));
	threads_release(&all);
}

const struct transfer affinity_transfer = {
	.source_stage[SOURCE_STAGE_DUMPED] = save,
	.target_stage[TARGET_STAGE_RESTORED] = restore,
};
