/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries start times, CPU times and I/O priorities, which CRIU does not. The target records
 * offsets for /cluster/proc in the job's file, hands them to cfs-job for the job's own /proc, and
 * gives the clock hook to each process (docs/design/clocks.md). Workers do the work, because
 * reading a process's memory can block.
 */
#include <errno.h>
#include <linux/ioprio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "migrate/clocks/hook_install.h"
#include "migrate/clocks/hook_reserve.h"
#include "migrate/events/job_events.h"
#include "migrate/job/job_stat.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/process/rlimits.h"

/* The guest can end while a worker runs, so the worker has its own copy of what it needs. */
struct times_work {
	uv_work_t work;
	struct source *source;
	struct target *target;
	pid_t job_root;
	struct job_times times;
	struct samples originals, copies;
	struct job_stat *stats;
	size_t nr_stats;
	int error;
	int hook_error; /* the last one, and the process that had it */
	pid_t hook_error_id;
};

static void work_free(struct times_work *w)
{
	free(w->times.v);
	free(w->originals.v);
	free(w->copies.v);
	free(w->stats);
	free(w);
}

static int sample_tree(const struct tree *tree, struct samples *all)
{
	for (size_t i = 0; i < tree->nr; i++) {
		int r = samples_add_process(all, tree->procs[i].pid);

		if (r && r != -ESRCH)
			return r;
	}
	return 0;
}

static struct job_task task_of(const struct sample *s)
{
	return (struct job_task){ s->start_ticks, s->local_id, s->flags & SAMPLE_THREAD };
}

/* ---- the source ---- */

static void add_earlier_stays(struct sample *s, const struct job_times *times, uint64_t boot_ticks)
{
	const struct job_time *earlier = job_times_find(times, task_of(s));

	s->birth_ticks = boot_ticks + (earlier ? (uint64_t)earlier->birth_ticks : s->start_ticks);
	for (int i = 0; i < PROC_TIMES; i++)
		s->total_ticks[i] = earlier ? job_time_total(earlier, i, s->ticks[i]) : s->ticks[i];
}

/* [worker] */
static void save_times(uv_work_t *work)
{
	struct times_work *w = work->data;
	const char *dir = w->source->images_path;
	struct samples *all = &w->originals;
	uint64_t boot_ticks = sample_boot_ticks();
	int r = sample_tree(&w->source->tree, all);

	if (!r && w->times.nr && !w->source->is_vm)
		r = samples_look_from_job(all, w->job_root, w->source->p.root);
	for (size_t i = 0; i < all->nr && !r; i++) {
		struct sample *s = &all->v[i];

		add_earlier_stays(s, &w->times, boot_ticks);
		if (!(s->flags & SAMPLE_THREAD) && !w->source->is_vm)
			r = hook_reserve(dir, s, samples_count_threads(all, s));
	}
	w->error = r ? r : samples_store(all, dir);
}

static void fail_source(struct source *s, int error)
{
	source_fail(s, error, "cannot save the CPU times: %s", strerror(-error));
}

static void saved(uv_work_t *work, int status)
{
	struct times_work *w = work->data;
	struct source *s = w->source;

	if (status || w->error)
		fail_source(s, status ? status : w->error);
	work_free(w);
	source_stage_release(s);
}

static void check_traits(struct source *s)
{
	struct rlimit limits[RLIM_NLIMITS];

	if (s->p.kind != SOURCE_MOVE || transfer_is_at_target(s, TRANSFER_traits))
		return;
	for (const struct tree_proc *p = s->tree.procs; p < s->tree.procs + s->tree.nr; p++)
		if (rlimits_read(p->pid, limits) && limits[RLIMIT_CPU].rlim_cur != RLIM_INFINITY)
			source_take_answer(s, 0,
					   "rlimit: its version of CFS would start the limit of "
					   "processor time again: upgrade that node");
		else if (sample_io_priority(p->pid))
			source_warn(s,
				    "it loses its I/O priority, because %s runs an older version "
				    "of CFS: upgrade that node",
				    service_node_name(s->svc, s->p.target));
}

static void save(struct source *s)
{
	struct times_work *w = calloc(1, sizeof(*w));
	int r;

	if (!w) {
		fail_source(s, -ENOMEM);
		return;
	}
	w->work.data = w;
	w->source = s;
	w->job_root = s->p.guest ? s->p.guest->job.root : 0;
	source_stage_hold(s);
	r = s->p.guest ? job_times_append(&w->times, &s->p.guest->job.times) : 0;
	job_times_sort(&w->times);
	r = r ? r : uv_queue_work(s->svc->loop, &w->work, save_times, saved);
	if (r)
		saved(&w->work, r);
}

/* ---- the target ---- */

static void continue_task(struct times_work *w, const struct sample *copy, uint64_t boot_ticks)
{
	const struct sample *original = samples_find(&w->originals, copy);
	struct clock_move move = { .source = &w->originals, .copy = copy };
	struct job_time *time;
	int r;

	if (!original)
		return; /* cfs-job, CRIU or the placeholder of the parent */
	time = &w->times.v[w->times.nr++];
	time->task = task_of(copy);
	time->birth_ticks = (int64_t)(original->birth_ticks - boot_ticks);
	/* The source's wall clock may be ahead of ours, but no process starts in the future. */
	if (time->birth_ticks > (int64_t)copy->start_ticks)
		time->birth_ticks = (int64_t)copy->start_ticks;
	for (int i = 0; i < PROC_TIMES; i++)
		time->offset_ticks[i] = (int64_t)(original->total_ticks[i] - copy->ticks[i]);
	if (original->io_priority &&
	    syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, copy->local_id, original->io_priority))
		w->error = -errno;
	if (!(copy->flags & SAMPLE_THREAD)) {
		struct job_stat *stat = &w->stats[w->nr_stats++];

		*stat = (struct job_stat){ copy->id, copy->start_ticks,
					   original->seen_start_ticks };
		memcpy(stat->offset_ticks, time->offset_ticks, sizeof(stat->offset_ticks));
	}
	if (!(original->flags & SAMPLE_HOOK))
		return;
	move.nr_threads = samples_count_threads(&w->copies, copy);
	r = hook_install(&move);
	if (r) {
		w->hook_error = r;
		w->hook_error_id = copy->id;
	}
}

static int continue_tree(struct times_work *w)
{
	uint64_t boot_ticks = sample_boot_ticks();
	struct tree tree;
	int r;

	tree_init(&tree);
	r = tree_read(&tree, w->job_root);
	r = r ? r : sample_tree(&tree, &w->copies);
	tree_release(&tree);
	if (r)
		return r;
	w->times.v = calloc(w->copies.nr + 1, sizeof(*w->times.v));
	w->stats = calloc(w->copies.nr + 1, sizeof(*w->stats));
	if (!w->times.v || !w->stats)
		return -ENOMEM;
	for (size_t i = 0; i < w->copies.nr; i++)
		continue_task(w, &w->copies.v[i], boot_ticks);
	return w->error;
}

/* [worker] */
static void restore_times(uv_work_t *work)
{
	struct times_work *w = work->data;

	w->error = samples_load(&w->originals, w->target->images_path);
	if (!w->error && w->originals.nr)
		w->error = continue_tree(w);
}

static void fail_target(struct target *t, int error)
{
	target_fail(t, "cannot restore the start times, CPU times or I/O priorities: %s",
		    strerror(-error));
}

/* The source cannot foresee this. A restart has no source. */
static void warn_of_hook(struct target *t, const struct times_work *w)
{
	log_info("migrate", "process %d of job %s gets no clock hook: %s", w->hook_error_id, t->id,
		 hook_strerror(w->hook_error));
	snprintf(t->warning, sizeof(t->warning),
		 "process %d sees its own CPU time go back: read that time from /cluster/proc",
		 w->hook_error_id);
	if (t->guest)
		job_events_warn(t->guest, t->warning);
}

static void covered(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	(void)fd;
	if (status)
		fail_target(ctx, status);
	target_stage_release(ctx);
}

static int cover_stats(struct target *t, const struct times_work *w)
{
	_cleanup_close_ int file = memfd_create("stats", MFD_CLOEXEC);
	int r = file < 0 ? -errno :
			   file_write_all(file, w->stats, w->nr_stats * sizeof(*w->stats), 0);

	r = r ?: jobctl_ask(t->guest->jc, JOB_STAT, NULL, file, covered, t);
	if (!r)
		target_stage_hold(t);
	return r;
}

static void restored(uv_work_t *work, int status)
{
	struct times_work *w = work->data;
	struct target *t = w->target;
	int r = status ? status : w->error;

	if (!r && t->guest)
		r = job_times_append(&t->guest->job.times, &w->times);
	if (!r && t->guest && w->nr_stats && !t->guest->is_vm && t->state == TARGET_RESTORING)
		r = cover_stats(t, w);
	if (r)
		fail_target(t, r);
	else if (w->hook_error && t->state == TARGET_RESTORING)
		warn_of_hook(t, w);
	work_free(w);
	target_stage_release(t);
}

static void restore(struct target *t)
{
	struct times_work *w = calloc(1, sizeof(*w));
	int r;

	if (!w) {
		fail_target(t, -ENOMEM);
		return;
	}
	w->work.data = w;
	w->target = t;
	w->job_root = t->guest->job.root;
	target_stage_hold(t);
	r = uv_queue_work(t->svc->loop, &w->work, restore_times, restored);
	if (r)
		restored(&w->work, r);
}

const struct transfer times_transfer = {
	.source_stage[SOURCE_STAGE_DUMPED] = save,
	.target_stage[TARGET_STAGE_RESTORED] = restore,
};

/* Its number says that a node reads the second image of sample.h. */
const struct transfer traits_transfer = {
	.skips = SKIP_VMS,
	.source_stage[SOURCE_STAGE_CHECK] = check_traits,
};
