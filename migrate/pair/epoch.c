/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An epoch sends the pages that were written while the job still runs. It then stops the job for a
 * dump, and reads the pages that were written meanwhile. Those and the images travel after the
 * stop.
 */
#include "migrate/pair/epoch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
#include <string.h>

#include "common/boot.h"
#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/memory/batch.h"
#include "migrate/memory/precopy.h"
#include "migrate/memory/track.h"
#include "migrate/move/source_state.h"
#include "migrate/pair/recording.h"
#include "migrate/pair/replica.h"
#include "migrate/pair/upload.h"
#include "migrate/pair/undo.h"
#include "migrate/move/written.h"

enum {
	READ_AHEAD = 4 << 20, /* bytes of a running job's pages that wait here */
	DOUBT_MS = 30000, /* a file counts as shared for this long after another program's change */
	SEEK_MS = 1500, /* for a moment without locks, in one epoch */
	SEEK_STEPS = 300, /* a busy node may take until SEEK_MAX_MS for as many */
	SEEK_MAX_MS = 10000,
	SEEK_STEP_US = 100, /* the job runs for at least this long between two looks */
	PAUSE_MAX_MS = 5000, /* the job thaws by itself if this daemon dies */
	FREEZE_WAIT_MS = 3000,
};

struct epochs {
	struct epochs_conf conf;
	struct undo_log undo;
	struct upload *upload;
	struct net_gate *gate;
	uint32_t epoch_ms; /* 0 during the first copy of the memory */
	bool can_track, has_failed, has_obstacle, is_cancelled;
	unsigned busy; /* workers and sources */
	struct source *source;
	struct epoch_figures current, committed;
	char written[REASON_MAX]; /* an obstacle that cfs-job has seen */
	void (*knows_written)(struct epochs *e);
	char doubt[UNDO_REASON_MAX];
	uint64_t doubt_until;
	uint64_t seek_since, paused_at; /* boot_time_ms(), and uv_hrtime() or 0 */
	unsigned nr_steps;

	/* The worker's, while it runs. */
	uv_work_t work;
	int (*task)(struct epochs *e);
	void (*then)(struct epochs *e);
	int error;
	char reason[REASON_MAX];
	char conflict[UNDO_REASON_MAX];
	bool has_lock; /* at the last look */
	bool uses_locks;
	char program[PATH_MAX], images[PATH_MAX];
	struct precopy precopy;
	unsigned round;
	uint64_t round_bytes, bytes_before;
	struct wire_writer pages, page_list, recording, recording_end;
};

static void finish(struct epochs *e, int error, const char *reason)
{
	e->has_failed = error != 0;
	if (!e->is_cancelled)
		e->conf.done(e->conf.ctx, error, reason);
}

/* ---- workers ---- */

static void run_task(uv_work_t *work)
{
	struct epochs *e = work->data;

	*e->reason = 0;
	e->error = e->task(e);
	if (e->error && !*e->reason)
		snprintf(e->reason, sizeof(e->reason), "cannot read the state of the job: %s",
			 strerror(-e->error));
}

static void task_done(uv_work_t *work, int status)
{
	struct epochs *e = work->data;

	(void)status;
	e->busy--;
	e->has_obstacle = e->error == -EAGAIN;
	if (e->source) {
		if (e->error)
			source_fail(e->source, e->error, "%s", e->reason);
		source_stage_release(e->source);
	} else if (e->error || e->is_cancelled) {
		finish(e, e->error, e->reason);
	} else {
		e->then(e);
	}
}

static void work(struct epochs *e, int (*task)(struct epochs *e), void (*then)(struct epochs *e))
{
	e->task = task;
	e->then = then;
	e->busy++;
	uv_queue_work(e->conf.svc->loop, &e->work, run_task, task_done);
}

/* [worker] */
static int read_pages(struct epochs *e, size_t max)
{
	while (e->precopy.left && e->pages.len < max) {
		uint8_t *room = wire_reserve(&e->pages, BATCH_MAX);
		const ssize_t len = room ? precopy_next_batch(&e->precopy, room) : -ENOMEM;

		if (len <= 0)
			return len ? (int)len : -EIO;
		e->pages.len -= BATCH_MAX - (size_t)len;
		e->current.bytes += (size_t)len;
	}
	return 0;
}

/* ---- cfs-job ---- */

static void ask_job(struct epochs *e, enum job_op op, const union job_args *args, jobctl_done done)
{
	e->busy += done != NULL;
	guest_ask(guest_by_id(e->conf.svc, e->conf.job), op, args, -1, done, e);
}

static void written_told(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct epochs *e = ctx;

	(void)fd;
	e->busy--;
	written_explain(status, rep, e->written);
	if (e->source || !e->is_cancelled)
		e->knows_written(e);
}

static void ask_written(struct epochs *e, void (*then)(struct epochs *e))
{
	e->knows_written = then;
	ask_job(e, JOB_PAIR_WRITTEN, NULL, written_told);
}

static void end_pause(struct epochs *e)
{
	if (e->paused_at)
		ask_job(e, JOB_PAIR_PAUSE, NULL, NULL);
}

/* ---- after the stop ---- */

/* [worker] */
static int forget_changes(struct epochs *e)
{
	if (undo_check_own(&e->undo, e->committed.number, e->conflict) != -EBUSY)
		*e->conflict = 0;
	return undo_forget(&e->undo, e->committed.number, e->reason) ? -EIO : 0;
}

static void succeed(struct epochs *e)
{
	finish(e, 0, "");
}

static void note_conflict(struct epochs *e)
{
	if (*e->conflict) {
		memcpy(e->doubt, e->conflict, sizeof(e->doubt));
		e->doubt_until = boot_time_ms() + DOUBT_MS;
	}
	succeed(e);
}

static void committed(void *ctx)
{
	struct epochs *e = ctx;

	e->committed = e->current;
	net_gate_release(e->gate);
	ask_job(e, JOB_PAIR_COMMIT, NULL, NULL);
	work(e, forget_changes, note_conflict);
}

static void send_epoch(struct epochs *e)
{
	e->current.bytes += e->recording.len;
	upload_start(e->upload, &(struct upload_order){ &e->pages, &e->recording, &e->page_list,
							e->current.number, committed });
}

/* [worker] */
static int record_images(struct epochs *e)
{
	int r = pairs_write_image(e->images, e->epoch_ms, e->conf.svc->conf.node_id);

	r = r ?: recording_finish(&e->recording, e->images, &e->recording_end);
	images_remove(e->images);
	return r;
}

static void resumed(void *ctx, int error, const char *reason)
{
	struct epochs *e = ctx;
	struct source *s = TAKE_PTR(e->source);

	e->busy--;
	end_pause(e);
	if (!error) {
		e->current.pause_us = (s->thawed_at - (e->paused_at ?: s->frozen_at)) / 1000;
		error = e->error = s->p.guest ? recording_begin(s, e->conf.standby, &e->recording,
								&e->recording_end) :
						-ESRCH;
		reason = strerror(-error);
	}
	if (!error) {
		work(e, record_images, send_epoch);
		return;
	}
	images_remove(e->images);
	finish(e, e->error ?: -EAGAIN, reason);
}

/* ---- the stop ---- */

int epoch_dump_options(struct source *s, struct criu_options *o)
{
	const struct epochs *e = s->done_ctx;

	o->is_epoch = true;
	return precopy_has_offer(&e->precopy) ? precopy_write_offer(&e->precopy, s->images_path) :
						0;
}

/* [worker] */
static int check_obstacles(struct epochs *e)
{
	e->conf.subject.is_stopped = e->source != NULL;
	if (!pair_find_obstacle(&e->conf.subject, e->reason))
		memcpy(e->reason, e->written, sizeof(e->reason));
	return *e->reason ? -EAGAIN : 0;
}

/* Before CRIU reads the sockets, so that the epoch knows of all that these frames say. */
void epoch_stopped(struct source *s)
{
	struct epochs *e = s->done_ctx;

	end_pause(e); /* CRIU has the processes, and lets them execute what it needs. */
	net_gate_cut(e->gate);
}

/* [worker] */
static int read_stopped(struct epochs *e)
{
	struct precopy *p = &e->precopy;
	int r = check_obstacles(e);

	e->uses_locks |= r && pair_holds_lock(&e->conf.subject);
	if (!r && undo_mark(&e->undo, e->current.number, e->reason))
		r = -EIO;
	if (!r && precopy_has_offer(p))
		r = precopy_scan_last(p, &e->source->tree, e->images) ?: read_pages(e, SIZE_MAX);
	e->page_list.len = 0;
	for (size_t i = 0; i < p->nr; i++)
		replica_list_add(&e->page_list, (uint32_t)p->procs[i].id.nspid,
				 &p->procs[i].current);
	return r ?: e->page_list.err;
}

static void streams_saved(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct source *s = ctx;

	(void)fd;
	s->leave = status ? NULL : malloc(sizeof(*s->leave));
	if (s->leave)
		memcpy(s->leave, rep, offsetof(struct job_packet, data) + rep->len[0]);
	else
		source_fail(s, -EIO, "cannot save the job's pipes: %s",
			    strerror(-status ?: ENOMEM));
	source_stage_release(s);
}

static void start_reading_stopped(struct epochs *e)
{
	work(e, read_stopped, NULL);
}

void epoch_dumped(struct source *s)
{
	struct epochs *e = s->done_ctx;
	_cleanup_close_ int images = open(s->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	_cleanup_close_ int output = openat(images, PAIR_OUTPUT_IMAGE,
					    O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	e->source = s;
	source_stage_hold(s);
	guest_ask(s->p.guest, JOB_PAIR_SAVE, NULL, output, streams_saved, s);
	source_stage_hold(s);
	ask_written(e, start_reading_stopped);
}

static void dump_job(struct epochs *e)
{
	struct guest *g = guest_by_id(e->conf.svc, e->conf.job);

	if (!g) {
		finish(e, -ESRCH, "the job has ended");
		return;
	}
	e->busy++;
	source_start(e->conf.svc,
		     &(struct source_params){ e->conf.subject.root, g, g->cpid,
					      .kind = SOURCE_EPOCH, .pair_term = e->conf.term },
		     resumed, e);
}

/* ---- a moment without locks: the freezer finds one far sooner than repeated dumps would ---- */

/* [worker] A process that waits for the filesystem is frozen when it has its answer. */
static int look_for_lock(struct epochs *e)
{
	const uint64_t until = boot_time_ms() + FREEZE_WAIT_MS;
	char cgroup[CGROUP_PATH_MAX];
	bool is_frozen = false;
	int r = cgroup_of(e->conf.subject.root, cgroup);

	while (!r && !is_frozen && boot_time_ms() < until) {
		usleep(SEEK_STEP_US);
		is_frozen = text_file_number(PATH_JOIN(cgroup, "cgroup.events"), "frozen ", 10);
	}
	e->has_lock = is_frozen && pair_holds_lock(&e->conf.subject);
	return 0;
}

static void pause_job(struct epochs *e, int64_t run_us);

static void looked_for_lock(struct epochs *e)
{
	const uint64_t sought_ms = boot_time_ms() - e->seek_since;
	const bool has_time = sought_ms < (++e->nr_steps < SEEK_STEPS ? SEEK_MAX_MS : SEEK_MS);

	/* Short steps stop after each system call. Longer ones get through a long transaction. */
	if (e->has_lock && has_time)
		pause_job(e, (int64_t)(SEEK_STEP_US + service_random() % (2 * e->nr_steps)));
	else
		dump_job(e);
}

static void paused(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct epochs *e = ctx;

	(void)rep;
	(void)fd;
	e->busy--;
	e->paused_at = status ? 0 : uv_hrtime();
	if (e->is_cancelled)
		return; /* The end of the term thaws the job. */
	if (status)
		dump_job(e);
	else
		work(e, look_for_lock, looked_for_lock);
}

static void pause_job(struct epochs *e, int64_t run_us)
{
	ask_job(e, JOB_PAIR_PAUSE, JOB_ARGS(.pause = { run_us, PAUSE_MAX_MS }), paused);
}

static void stop_job(struct epochs *e)
{
	e->seek_since = boot_time_ms();
	e->nr_steps = 0;
	if (e->uses_locks)
		pause_job(e, 0);
	else
		dump_job(e);
}

/* ---- while the job runs ---- */

/* [worker] */
static int read_running(struct epochs *e)
{
	return read_pages(e, READ_AHEAD);
}

/* [worker] A job that cannot have an epoch is not stopped over and over. */
static int begin_round(struct epochs *e)
{
	int r = e->has_failed ? check_obstacles(e) : 0;

	if (r || !e->can_track)
		return r;
	precopy_continue(&e->precopy);
	r = precopy_scan(&e->precopy);
	e->round++;
	e->bytes_before = e->round_bytes;
	e->round_bytes = e->precopy.left;
	return r ?: read_running(e);
}

static void send_pages(struct epochs *e);

static void pages_sent(void *ctx)
{
	struct epochs *e = ctx;

	if (e->precopy.left)
		work(e, read_running, send_pages);
	else if (e->epoch_ms)
		stop_job(e);
	else if (precopy_goes_on(e->round, e->round_bytes, e->bytes_before))
		work(e, begin_round, send_pages);
	else
		succeed(e);
}

static void send_pages(struct epochs *e)
{
	/* The last pages wait for the epoch, because the job writes more while they travel. */
	if (e->epoch_ms && !e->precopy.left && !e->has_failed)
		stop_job(e);
	else
		upload_start(e->upload,
			     &(struct upload_order){
				     &e->pages, .page_list = e->epoch_ms ? NULL : &e->page_list,
				     .then = pages_sent });
}

static void inspect(struct epochs *e)
{
	work(e, check_obstacles, succeed);
}

void epochs_inspect(struct epochs *e)
{
	ask_written(e, inspect);
}

void epochs_copy_memory(struct epochs *e)
{
	work(e, begin_round, send_pages);
}

void epochs_take(struct epochs *e, uint32_t epoch_ms, struct net_gate *gate)
{
	e->epoch_ms = epoch_ms;
	e->gate = gate;
	e->current = (struct epoch_figures){ .number = e->current.number + 1 };
	ask_written(e, epochs_copy_memory);
}

/* ---- life ---- */

static void upload_failed(void *ctx, int error, const char *reason)
{
	finish(ctx, error, reason);
}

struct epochs *epochs_new(const struct epochs_conf *conf)
{
	_cleanup_free_ struct epochs *e = calloc(1, sizeof(*e));
	struct service *svc = conf->svc;

	if (!e)
		return NULL;
	e->conf = *conf;
	e->undo = (struct undo_log){ svc->conf.cfs_type, conf->term };
	e->can_track = !track_kernel_problem();
	e->work.data = e;
	e->precopy = (struct precopy){ e->program, conf->subject.root };
	snprintf(e->program, sizeof(e->program), "%s/cfs-pages", svc->conf.programs);
	snprintf(e->images, sizeof(e->images), SOURCE_IMAGES_FORMAT, svc->images_dir, conf->term);
	e->upload = upload_new(
		&(struct upload_conf){ svc, conf->term, conf->standby, upload_failed, e });
	return e->upload ? TAKE_PTR(e) : NULL;
}

struct epoch_figures epochs_figures(const struct epochs *e)
{
	return e->committed;
}

bool epochs_found_obstacle(const struct epochs *e)
{
	return e->has_obstacle;
}

const char *epochs_doubt(const struct epochs *e)
{
	return boot_time_ms() < e->doubt_until ? e->doubt : "";
}

void epochs_cancel(struct epochs *e)
{
	if (!e->is_cancelled)
		upload_free(e->upload);
	e->is_cancelled = true;
	e->gate = NULL;
}

/* [worker] */
static int end_tracking(struct epochs *e)
{
	precopy_release(&e->precopy);
	wire_writer_release(&e->pages);
	malloc_trim(0);
	return 0;
}

bool epochs_try_free(struct epochs *e)
{
	if (!e->busy && e->precopy.procs)
		work(e, end_tracking, NULL);
	if (e->busy)
		return false;
	wire_writer_release(&e->pages);
	wire_writer_release(&e->page_list);
	wire_writer_release(&e->recording);
	wire_writer_release(&e->recording_end);
	free(e);
	return true;
}
