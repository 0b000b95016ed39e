/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The source's work up to the complete dump: a place at the target, and the dump.
 *
 * What the dump does, in order: a cgroup of its own for the tree (it runs on) | CRIU stops it (pre-dump hook: the clock
 * starts), writes the images, waits at post-dump | the job's pipes are drained and its files on CFS flushed, in a worker
 * thread, so that the target finds everything | DUMPED. source_send.c sends meanwhile.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/local/barrier.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/fault.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/move/cpu_check.h"
#include "migrate/move/file_copy.h"
#include "migrate/dump/filelocks.h"
#include "migrate/plan/plan.h"
#include "migrate/guest/jobctl.h"
#include "migrate/process/cgroup.h"
#include "migrate/move/source_internal.h"
#include "migrate/job/spec.h"
#include "migrate/dump/timers_dump.h"
#include "wire/errors.h"

#define BEGIN_TIMEOUT_MS 10000

/* ---- a place at the target ---- */

static void quiesced(struct source *s)
{
	source_feed(s, s->error ? SOURCE_REFUSED : SOURCE_ACCEPTED);
}

static void prepared(struct source *s)
{
	source_stage_run(s, SOURCE_STAGE_QUIESCE, quiesced);
}

static void compared(struct source *s)
{
	s->compared_at = uv_hrtime();
	if (s->p.dry)
		source_feed(s, SOURCE_REFUSED);
	else
		source_stage_run(s, SOURCE_STAGE_PREPARE, prepared);
}

static void begun(void *ctx, int status, const void *msg)
{
	const struct msg_move_begin_rep *rep = msg;
	struct source *s = ctx;
	const char *node = service_node_name(s->svc, s->p.target);

	if (status) {
		source_fail(s, -EHOSTUNREACH, "%s cannot be reached: %s", node, wire_error_text(status));
		source_feed(s, SOURCE_PEER_LOST);
	} else if (rep->error || s->error) {
		source_fail(s, -EOPNOTSUPP, "%s: %s", node, rep->reason);
		source_feed(s, SOURCE_REFUSED);
	} else {
		s->begun_at = uv_hrtime();
		source_files_compare(s, compared);
	}
	source_unpend(s);
}

static uint8_t waited(const struct source *s)
{
	const struct guest *g = s->p.guest;

	if (!s->whole)
		return (uint8_t)(JOB_WAITED | (plan_tty_streams(s->p.root) ? 0 : JOB_GOES_ON)); /* as when a terminal is closed */
	return (uint8_t)((g->waited ? JOB_WAITED : 0) | (g->alone_since ? JOB_ALONE : 0) | (g->goes_on ? JOB_GOES_ON : 0));
}

void source_begin_message(struct source *s, char limits[LIMITS_LEN], struct msg_move_begin_req *ret_req)
{
	cgroup_limits(s->p.root, limits); /* what cannot be said the plan has refused */
	*ret_req = (struct msg_move_begin_req){
		.move = s->rec.move,
		.job = s->job,
		.home = s->home,
		.moves = s->moves + 1,
		.cpid = s->p.cpid,
		.waited = waited(s),
		.limits = limits,
	};
}

static void ask_for_place(struct source *s)
{
	struct msg_move_begin_req req;
	char limits[LIMITS_LEN];

	source_begin_message(s, limits, &req);
	source_call(s, MSG_move_begin, &req, BEGIN_TIMEOUT_MS, begun);
}

static void checked(struct source *s)
{
	if (s->error) {
		source_feed(s, SOURCE_REFUSED);
	} else if (s->p.kind == SOURCE_EPOCH) {
		source_files_compare(s, quiesced);
	} else if (s->p.kind == SOURCE_CHECKPOINT) {
		source_save_begin(s);
	} else if (s->state == SOURCE_PREPARING) {
		ask_for_place(s);
	}
}

static void transfers_told(void *ctx, int status, const void *msg)
{
	const struct msg_move_transfers_rep *rep = msg;
	struct source *s = ctx;

	if (status && status != -ENOSYS) {
		begun(s, status, NULL);
		return;
	}
	s->transfers.at_target = status ? 0 : rep->bits;
	if (transfer_is_at_target(s, TRANSFER_LAST_NEEDED)) {
		source_stage_run(s, SOURCE_STAGE_CHECK, checked);
	} else {
		source_take_answer(s, 0, "its version of CFS is too old for a move: upgrade it, or choose another node");
		source_feed(s, SOURCE_REFUSED);
	}
	source_unpend(s);
}

static void cpu_told(void *ctx, int status, const void *rep)
{
	struct source *s = ctx;
	const char *node = service_node_name(s->svc, s->p.target);
	char reason[REASON_MAX] = "";
	int r = cpu_check_answer(s->cpu_history, node, status, rep, reason);

	if (*reason) {
		source_fail(s, r, "%s: %s", node, reason);
		source_feed(s, SOURCE_REFUSED);
	} else if (r) {
		begun(s, r, NULL);
		return;
	} else if (s->state == SOURCE_PREPARING) {
		source_call(s, MSG_move_transfers, &(struct msg_move_transfers_req){}, BEGIN_TIMEOUT_MS, transfers_told);
	}
	source_unpend(s);
}

void source_begin(struct source *s)
{
	int r = cpu_history_of(s->p.guest, &s->cpu_history);

	if (r) {
		source_fail(s, r, "cannot read which processors the job has run on: %s", strerror(-r));
		source_feed(s, SOURCE_REFUSED);
		return;
	}
	if (s->p.kind != SOURCE_MOVE) {
		source_stage_run(s, SOURCE_STAGE_CHECK, checked);
		return;
	}
	source_call(s, MSG_cpu_features, &(struct msg_cpu_features_req){}, BEGIN_TIMEOUT_MS, cpu_told);
}

/* ---- the dump ---- */

/*
 * NAME is a link of map_files, whose mode says whether the file was opened for writing. syncfs(2) would also wait for all disks, and take
 * the news of a loss from who asks next.
 */
static void write_back(int dir, const char *name, const struct plan_devs *cfs)
{
	_cleanup_close_ int fd = -1;
	struct stat st;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) || !(st.st_mode & S_IWUSR) || fstatat(dir, name, &st, 0) || !plan_devs_has(cfs, st.st_dev))
		return;
	fd = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd >= 0)
		sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
}

/* Dirty pages of shared mappings go to the mount. */
static void sync_files(const struct source *s, const struct plan_devs *cfs)
{
	for (size_t i = 0; i < s->tree.nr && cfs->nr; i++) {
		_cleanup_dir_ DIR *d = opendir(PROC_PATH("%d/map_files", s->tree.procs[i].pid));

		DIR_FOREACH(d, e)
			write_back(dirfd(d), e->d_name, cfs);
	}
}

/* What the tree has done must outlive this node, as the tree will. It may have done so anywhere, so all mounts are waited for. */
static void wait_for_mounts(struct source *s, const struct plan_devs *cfs)
{
	int r = cfs->nr ? barrier_all(s->svc->conf.cfs_type) : 0;

	if (r < 0)
		reasons_add(&s->reasons, "unsent: changes to the cluster's files %s",
			    r == -ETIMEDOUT ? "cannot be written back now, see cfs status" : "were lost, see the log of the mount");
}

static void look_again(struct source *s, const struct plan_devs *cfs)
{
	sync_files(s, cfs);
	plan_foreign_sync(&s->tree, cfs, &s->reasons);
	wait_for_mounts(s, cfs);
	if (plan_check(&s->conf, &s->tree, &s->reasons))
		reasons_add(&s->reasons, "unknown: the stopped processes cannot be read");
	if (s->is_vm)
		return;
	if (s->p.kind != SOURCE_EPOCH) /* A pair refuses locks. */
		filelocks_dump(&s->tree, cfs, s->rec.move, s->images_path, &s->reasons);
	if (!s->reasons.text)
		source_files_look_again(s);
	if (!s->reasons.text && s->p.kind != SOURCE_EPOCH)
		transfers_pack_files(s, &s->reasons);
}

/* [worker] Nothing changes any more: what came between the plan and the stop (a child that left the tree with one of its pipes,
   say) is found now. */
static void sync_and_look_again(uv_work_t *work)
{
	struct source *s = work->data;
	struct plan_devs cfs;

	source_devs(s, s->as_copies, &cfs);
	s->conf.devs = &cfs;
	look_again(s, &cfs);
	s->conf.devs = NULL;
}

static void dumped(struct source *s)
{
	source_feed(s, s->error ? SOURCE_DUMP_FAILED : SOURCE_DUMPED);
}

static void looked_again(struct source *s)
{
	if (s->state == SOURCE_DUMPING && fault_hit(FAULT_move_source_frozen))
		source_fail(s, -EIO, "fault point");
	source_stage_run(s, SOURCE_STAGE_DUMPED, dumped);
}

static void synced(uv_work_t *work, int status)
{
	struct source *s = work->data;

	(void)status;
	if (s->reasons.text)
		reasons_clip(s->reasons.text, REASON_MAX);
	if (s->reasons.text)
		source_refuse(s, s->reasons.text);
	source_files_ask(s, looked_again);
	source_unpend(s);
}

static void sync_then_dumped(struct source *s)
{
	s->sync_work.data = s;
	s->pending++;
	if (uv_queue_work(s->svc->loop, &s->sync_work, sync_and_look_again, synced))
		synced(&s->sync_work, 0);
}

static void job_left(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct source *s = ctx;

	if (fd >= 0)
		close(fd);
	s->leave = status ? NULL : malloc(sizeof(*s->leave));
	if (s->leave)
		memcpy(s->leave, rep, sizeof(*rep));
	else
		source_fail(s, status ? status : -ENOMEM, "cannot take over the job's pipes");
	sync_then_dumped(s);
	source_unpend(s);
}

static void at_post_dump(struct source *s)
{
	int r = source_final_tree(s);

	s->criu_waits = !s->is_vm;
	s->dumped_at = uv_hrtime();
	if (r)
		source_fail(s, r, "cannot read the stopped processes: %s", strerror(-r));
	else if (!s->is_vm && (r = timers_dump_correct(&s->tree, s->images_path)))
		source_fail(s, r, "cannot save the timers of the process: %s", strerror(-r));
	if (r) {
		source_feed(s, SOURCE_DUMP_FAILED);
		return;
	}
	if (!s->whole || !s->p.guest || s->p.kind == SOURCE_EPOCH) {
		sync_then_dumped(s);
		return;
	}
	s->left = true;
	s->pending++;
	guest_ask(s->p.guest, JOB_LEAVE, NULL, -1, job_left, s);
}

/*
 * Slurm looks only into the cgroups that it has made. It would not signal a tree in one below them, and could not remove them. So a
 * checkpoint uses one only if it must freeze the tree, and only until CRIU has that.
 */
static bool needs_own_cgroup(const struct source *s)
{
	return s->p.kind != SOURCE_CHECKPOINT || s->from_inside;
}

static void stopped(struct source *s)
{
	if (s->p.kind == SOURCE_CHECKPOINT)
		cgroup_leave(s->rec.cgroup); /* put_back() tries again, and logs a failure */
	if (s->error)
		source_feed(s, SOURCE_DUMP_FAILED);
	if (s->criu)
		criu_ack(s->criu, s->state == SOURCE_DUMPING);
}

static void criu_hook(void *ctx, enum criu_hook hook, pid_t pid)
{
	struct source *s = ctx;

	(void)pid;
	if (s->state != SOURCE_DUMPING) {
		criu_ack(s->criu, false); /* given up meanwhile */
		return;
	}
	if (hook == CRIU_HOOK_POST_DUMP) {
		at_post_dump(s);
		return;
	}
	if (hook == CRIU_HOOK_PRE_DUMP)
		s->frozen_at = uv_hrtime();
	if (hook == CRIU_HOOK_STOPPED && s->from_inside)
		cgroup_freeze(s->rec.cgroup, false); /* CRIU has them: it lets them execute what it needs */
	if (hook == CRIU_HOOK_STOPPED)
		source_stage_run(s, SOURCE_STAGE_STOPPED, stopped);
	else
		criu_ack(s->criu, true);
}

static void criu_over(void *ctx, int status, const char *reason)
{
	(void)status;
	source_criu_over(ctx, reason);
}

static const struct criu_events criu_events = { .hook = criu_hook, .done = criu_over };

static void dump_with(struct source *s, int sock)
{
	struct criu_options o = { 0 };
	int r = criu_new(s->svc->loop, sock, &criu_events, s, &s->criu);

	source_files_dump_options(s, &o);
	if (!r)
		r = transfers_dump_options(s, &o);
	if (!r)
		r = criu_dump(s->criu, s->images_path, s->p.guest ? s->tree.procs[0].nspid : s->p.root, !s->whole, &o);
	criu_options_release(&o);
	if (r) {
		criu_free(s->criu);
		s->criu = NULL;
		source_fail(s, r, "cannot send the dump request to criu: %s", strerror(-r));
		source_feed(s, SOURCE_DUMP_FAILED);
	}
}

static void criu_in_job(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct source *s = ctx;

	(void)rep;
	if (s->state != SOURCE_DUMPING) {
		/* Given up meanwhile: a criu without a socket ends. */
		if (fd >= 0)
			close(fd);
	} else if (status || fd < 0) {
		source_fail(s, status ? status : -EPROTO, "cannot start criu in the job");
		source_feed(s, SOURCE_DUMP_FAILED);
	} else {
		dump_with(s, fd);
	}
	source_unpend(s);
}

static void process_exited(void *s, int status, int sig)
{
	(void)status;
	(void)sig;
	source_unpend(s);
}

/* An ordinary process: CRIU runs in the node's namespaces, as it does. */
static int criu_here(struct source *s, int *ret_sock)
{
	int pair[2], r;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
		return -errno;
	r = spawn_program(s->svc->loop, &(struct spawn_options){ CFS_CRIU_PATH, SPAWN_ARGS("criu", "swrk", "3"), SPAWN_FDS(-1, -1, -1, pair[1]),
								 .exited = process_exited, .ctx = s });
	close(pair[1]);
	if (r < 0) {
		close(pair[0]);
		return r;
	}
	s->pending++;
	*ret_sock = pair[0];
	return 0;
}

static int store_cpu_history(const struct source *s)
{
	_cleanup_close_ int images = open(s->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);

	return images < 0 ? -errno : cpu_history_store(images, s->cpu_history);
}

static int make_room(struct source *s)
{
	char parent[CGROUP_PATH_MAX];
	int r = cgroup_of(s->p.root, parent);

	snprintf(s->images_path, sizeof(s->images_path), SOURCE_IMAGES_FORMAT, s->svc->images_dir, s->rec.move);
	if (r) {
		source_fail(s, r, "cannot put the process into a cgroup (v2) to freeze it: %s", strerror(-r));
		return r;
	}
	if (s->p.kind == SOURCE_EPOCH) /* The original never ends, so nothing has to be frozen or recorded. */
		return images_create(s->images_path) ?: store_cpu_history(s);
	snprintf(s->rec.cgroup, sizeof(s->rec.cgroup), "%.*s/cfs-move-%016" PRIx64, CGROUP_PATH_MAX - 64, parent, s->rec.move);
	r = record_write(s->svc->conf.state_dir, &s->rec);
	if (!r)
		r = images_create(s->images_path);
	if (!r)
		r = store_cpu_history(s);
	if (!r)
		r = needs_own_cgroup(s) ? cgroup_enter(s->rec.cgroup, &s->tree) : tree_read(&s->tree, s->p.root);
	if (!r && s->p.kind != SOURCE_CHECKPOINT)
		r = source_send_open(s);
	if (r)
		source_fail(s, r, "cannot prepare the dump of the process: %s", strerror(-r));
	return r;
}

/*
 * The one that waits for the end of the move is a part of what moves. It could not be stopped inside of its write(2), so that is
 * answered now; frozen, it returns from it at the target.
 */
static int answer_inside(struct source *s)
{
	source_done done = s->done;
	int r = cgroup_freeze(s->rec.cgroup, true);

	if (r) {
		source_fail(s, r, "cannot freeze the cgroup: %s", strerror(-r));
		return r;
	}
	s->done = NULL;
	if (done)
		done(s->done_ctx, 0, "");
	return 0;
}

static void start_dump(struct source *s)
{
	int sock = -1, r;

	if (s->state != SOURCE_DUMPING)
		return; /* given up meanwhile */
	if (s->p.guest) {
		s->pending++;
		guest_ask(s->p.guest, JOB_CRIU, JOB_ARGS(.criu.purpose = CRIU_FOR_DUMP), -1, criu_in_job, s);
		return;
	}
	r = criu_here(s, &sock);
	if (r) {
		source_fail(s, r, "cannot start criu: %s", strerror(-r));
		source_feed(s, SOURCE_DUMP_FAILED);
		return;
	}
	dump_with(s, sock);
}

static void vm_saved(struct source *s)
{
	if (s->error)
		source_feed(s, SOURCE_DUMP_FAILED);
	else if (s->state == SOURCE_DUMPING)
		at_post_dump(s);
}

static void vm_paused(struct source *s)
{
	s->frozen_at = uv_hrtime();
	source_stage_run(s, SOURCE_STAGE_STOPPED, vm_saved);
}

void source_dump(struct source *s)
{
	int r = s->error ? s->error : make_room(s);

	if (!r)
		r = plan_append(&s->logs);
	if (!r && s->from_inside)
		r = answer_inside(s);
	if (r) {
		source_fail(s, r, "cannot prepare the dump of the process: %s", strerror(-r));
		source_feed(s, SOURCE_DUMP_FAILED);
		return;
	}
	source_stage_run(s, SOURCE_STAGE_PAUSE, s->is_vm ? vm_paused : start_dump);
}
