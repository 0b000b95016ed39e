/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The target of a move: carries out what the core (move.h, states.def) says.
 *
 * Life: made by move_begin, with an empty cfs-job -> images arrive -> restored and held -> told -> RUNNING (the guest
 * stays, the target is freed when the source has been answered) or GONE. Found again after a restart of cfs-migrated as
 * long as its cfs-job holds it.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/fault.h"
#include "common/log.h"
#include "migrate/move/cpu_check.h"
#include "migrate/move/load.h"
#include "migrate/dump/images.h"
#include "migrate/job/spec.h"
#include "migrate/guest/jobctl.h"
#include "migrate/events/job_events.h"
#include "migrate/process/tree.h"
#include "migrate/move/target_internal.h"
#include "migrate/process/robust.h"
#include "migrate/dump/timers.h"
#include "wire/errors.h"

#define ASK_TIMEOUT_MS 3000
#define COMPLAIN_AFTER_NS 5000000000u

void target_reply(struct rpc_req **rq, enum msg_type type, int error, const char *reason)
{
	struct msg_move_begin_rep begin = { .error = wire_status_from_errno(error), .reason = reason };
	struct msg_move_restore_rep restore = { .error = begin.error, .reason = reason };

	if (!*rq)
		return;
	if (type == MSG_move_begin)
		rpc_reply(*rq, 0, &begin);
	else if (type == MSG_move_restore)
		rpc_reply(*rq, 0, &restore);
	else
		rpc_reply(*rq, error, NULL);
	*rq = NULL;
}

static void target_release(struct target *t)
{
	LL_DELETE(t->svc->targets, t);
	transfers_release_target(t);
	target_reply(&t->begin_rq, MSG_move_begin, -ECANCELED, t->reason);
	target_reply(&t->restore_rq, MSG_move_restore, -ECANCELED, t->reason);
	target_reply(&t->decide_rq, MSG_move_decide, -ESRCH, NULL);
	if (t->guest)
		t->guest->target = NULL;
	criu_free(t->criu);
	target_files_release(t);
	filelocks_close(&t->mounts);
	images_remove(t->images_path);
	free(t->pipes);
	free(t);
}

struct target *target_by_move(struct service *svc, uint64_t move)
{
	struct target *t;

	LL_SEARCH_SCALAR(svc->targets, t, move, move);
	return t;
}

struct target *target_receiving(struct service *svc, uint64_t move)
{
	struct target *t = target_by_move(svc, move);

	return t && t->state == TARGET_RECEIVING && t->guest ? t : NULL;
}

void target_unpend(struct target *t)
{
	t->pending--;
	if ((t->state == TARGET_GONE || t->state == TARGET_RUNNING) && !t->pending && !t->acting && !t->criu)
		target_release(t);
}

void target_fail(struct target *t, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (!t->reason[0])
		vsnprintf(t->reason, sizeof(t->reason), fmt, ap);
	va_end(ap);
}

static void fail(struct target *t, const char *what, int error)
{
	target_fail(t, "%s: %s", what, strerror(-error));
	target_feed(t, TARGET_RESTORE_FAILED);
}

/* ---- restore ---- */

static void arrived(struct target *t)
{
	target_feed(t, TARGET_RESUMED);
}

static void resumed(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;

	(void)rep;
	(void)fd;
	if (status)
		log_error("migrate", "cfs-job cannot take over the restored processes of job %s: %s", t->id, strerror(-status));
	target_stage_run(t, TARGET_STAGE_RUNNING, arrived);
	target_unpend(t);
}

/* The job of a checkpoint is named after the move that restarts it. */
static bool is_restart(const struct target *t)
{
	char id[JOB_ID_MAX];

	snprintf(id, sizeof(id), LOAD_JOB_FORMAT, t->source, t->move);
	return !strcmp(id, t->id);
}

/* CRIU has detached: the copy runs. */
static void take_over(struct target *t)
{
	struct guest *g = t->guest;

	fault_hit(FAULT_move_target_resumed);
	g->running = true;
	g->last_move = t->move;
	away_remove(t->svc->conf.state_dir, t->id);
	job_events_running(g, is_restart(t) ? 0 : t->taken_from ?: t->source);
	t->pending++;
	guest_ask(g, JOB_RESUMED, JOB_ARGS(.resumed = { g->root, g->waited }), -1, resumed, t);
}

static void criu_over(void *ctx, int status, const char *reason)
{
	struct target *t = ctx;

	criu_free(t->criu);
	t->criu = NULL;
	t->criu_waits = false;
	t->pending++;
	if (t->state == TARGET_RESUMING && t->guest) {
		if (status)
			log_warn("migrate", "criu failed after it resumed job %s: %s", t->id, reason);
		take_over(t);
	} else if (t->state == TARGET_RESTORING) {
		char where[LOG_WHERE_MAX];

		service_keep_log(t->svc, t->images_path, "restore.log", t->cpid, where);
		snprintf(t->reason, sizeof(t->reason), "criu: %.500s%s", reason, where);
		target_feed(t, TARGET_RESTORE_FAILED);
	}
	target_unpend(t);
}

/* cfs-job knows now that this copy is promised: from here on a restart finds it. */
static void promised(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;
	int r = status;

	(void)rep;
	(void)fd;
	if (!r && t->guest)
		r = guest_publish(t->guest);
	if (!r && fault_hit(FAULT_move_target_restored))
		r = -EIO;
	if (r)
		fail(t, "cannot record the restored job", r);
	else
		target_feed(t, TARGET_RESTORED);
	target_unpend(t);
}

static void rearm_timers(const struct guest *g)
{
	_cleanup_tree_ struct tree tree = { 0 };

	if (tree_read(&tree, g->job.root) == 0)
		for (size_t i = 1; i < tree.nr; i++)
			timers_rearm(tree.procs[i].pid);
}

static void links_back(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;

	(void)rep;
	(void)fd;
	if (status) {
		fail(t, "cannot prepare the job's mounts", status);
	} else if (t->guest && t->state == TARGET_RESTORING) {
		t->pending++;
		guest_keep(t->guest, t->move, t->source, promised, t);
	}
	target_unpend(t);
}

/* Nothing of the copy has run yet. */
static void files_checked(struct target *t, const char *reason)
{
	if (!t->guest || t->state != TARGET_RESTORING)
		return; /* given up meanwhile: cfs-job dies, and all with it */
	if (reason) {
		snprintf(t->reason, sizeof(t->reason), "%.*s", (int)strcspn(reason, "\n"), reason);
		target_feed(t, TARGET_RESTORE_FAILED);
		return;
	}
	t->pending++;
	guest_ask(t->guest, JOB_LINKS, JOB_ARGS(.follows_links = 1), -1, links_back, t);
}

static void links_off(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;

	(void)rep;
	(void)fd;
	if (status)
		fail(t, "cannot prepare the job's mounts", status);
	else if (t->criu)
		criu_ack(t->criu, true);
	target_unpend(t);
}

/* False: a transfer has failed the restore, or it was given up meanwhile. */
static bool stage_passed(struct target *t)
{
	if (t->reason[0])
		target_feed(t, TARGET_RESTORE_FAILED);
	return t->guest && t->state == TARGET_RESTORING;
}

static void restored(struct target *t)
{
	if (stage_passed(t))
		target_files_check(t, files_checked);
}

static void criu_hook(void *ctx, enum criu_hook hook, pid_t pid)
{
	struct target *t = ctx;
	char name[LIMIT_NAME_LEN];
	int r;

	(void)pid;
	if (hook != CRIU_HOOK_PRE_RESTORE && hook != CRIU_HOOK_PRE_RESUME) {
		criu_ack(t->criu, true);
		return;
	}
	t->criu_waits = hook == CRIU_HOOK_PRE_RESUME;
	if (!t->guest || t->state != TARGET_RESTORING)
		return; /* given up meanwhile: cfs-job dies, and all with it */
	if (hook == CRIU_HOOK_PRE_RESUME) {
		r = guest_limit(t->guest, t->limits, name);
		if (r) {
			snprintf(t->reason, sizeof(t->reason), "cannot set the cgroup limit %s: %s", name, strerror(-r));
			target_feed(t, TARGET_RESTORE_FAILED);
			return;
		}
		rearm_timers(t->guest);
		filelocks_stop(&t->mounts, t->move);
		target_stage_run(t, TARGET_STAGE_RESTORED, restored);
		return;
	}
	t->pending++;
	guest_ask(t->guest, JOB_LINKS, JOB_ARGS(.follows_links = 0), -1, links_off, t);
}

static const struct criu_events criu_events = { .hook = criu_hook, .done = criu_over };

static void criu_started(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;
	struct criu_options o = { 0 };
	int r = status;

	if (!r && rep->args.criu_fd >= 0) /* CRIU's names of files have no slash in front */
		criu_options_inherit(&o, t->goto_file.open_as + 1, (int)rep->args.criu_fd);
	for (int i = 0; i < 3 && t->pipes; i++)
		if (t->pipes->args.pipe_fds[i] >= 0)
			criu_options_inherit(&o, t->keys[i], (int)t->pipes->args.pipe_fds[i]);
	if (!r)
		r = criu_new(t->svc->loop, fd, &criu_events, t, &t->criu);
	if (!r)
		r = transfers_restore_options(t, &o);
	if (!r)
		r = criu_restore(t->criu, t->images_path, &o);
	criu_options_release(&o);
	if (r)
		fail(t, "cannot start criu", r);
	target_unpend(t);
}

static int ask_for_criu(struct target *t)
{
	_cleanup_free_ struct job_packet *rq = calloc(1, sizeof(*rq));

	if (!rq)
		return -ENOMEM;
	rq->op = JOB_CRIU;
	rq->args.criu.purpose = CRIU_FOR_RESTORE;
	rq->args.criu.last_pid = t->spare;
	rq->args.criu.root = t->guest->root;
	rq->args.criu.parent = t->guest->job.parent.nspid;
	rq->args.criu.session = t->session;
	rq->len[0] = t->goto_file.open_as[0] ? (uint32_t)strlen(t->goto_file.path) + 1 : 0;
	memcpy(rq->data, t->goto_file.path, rq->len[0]);
	return jobctl_call(t->guest->jc, rq, -1, criu_started, t);
}

/* False: the restore has failed, or was given up meanwhile. That was the end of the callback. */
static bool files_go_on(struct target *t, int status)
{
	if (!status && t->guest && t->state == TARGET_RESTORING)
		return true;
	fail(t, "cannot set up the job's private files", status ? status : -ECANCELED);
	target_unpend(t);
	return false;
}

/* CRIU takes the tree's file locks again: the mounts must know whose they are. */
static void ready_for_criu(struct target *t)
{
	int r;

	if (!stage_passed(t))
		return;
	filelocks_take(&t->mounts, t->move, tree_namespace(t->guest->job.root, "pid"));
	t->pending++;
	r = ask_for_criu(t);
	if (r)
		criu_started(t, r, NULL, -1);
}

static void files_shown(struct target *t)
{
	if (stage_passed(t))
		target_stage_run(t, TARGET_STAGE_RESTORE, ready_for_criu);
}

/* For the job's next move. A source of an older version sends none. */
static int keep_cpu_history(int images, int layers)
{
	_cleanup_free_ char *history = NULL;
	int r = cpu_history_load(images, &history);

	return r || !history ? r : cpu_history_store(layers, history);
}

/* [worker] */
static void prepare_files(uv_work_t *work)
{
	struct target *t = work->data;
	_cleanup_close_ int layers = t->layers, images = open(t->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);

	t->unpacked = images < 0 ? -errno : keep_cpu_history(images, layers) ?: transfers_unpack_files(t, images, layers);
	filelocks_open(&t->mounts, t->svc->conf.cfs_type);
}

static void files_prepared(uv_work_t *work, int status)
{
	struct target *t = work->data;

	if (!files_go_on(t, status ? status : t->unpacked))
		return;
	target_stage_run(t, TARGET_STAGE_MOUNT, files_shown);
	target_unpend(t);
}

static void got_layers(void *ctx, int status, const struct job_packet *rep, int fd)
{
	_cleanup_close_ int layers = fd;
	struct target *t = ctx;

	(void)rep;
	if (!files_go_on(t, status))
		return;
	t->layers = fcntl(layers, F_DUPFD_CLOEXEC, 0);
	cleanup_close_p(&t->guest->layers);
	t->guest->layers = TAKE_FD(layers);
	t->work.data = t;
	files_go_on(t, uv_queue_work(t->svc->loop, &t->work, prepare_files, files_prepared));
}

static void start_criu(struct target *t)
{
	t->pending++;
	guest_ask(t->guest, JOB_LAYERS, NULL, -1, got_layers, t);
}

static void pipes_made(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;

	(void)fd;
	if (status || !rep || !t->guest) {
		fail(t, "cannot make the job's pipes", status ? status : -ECONNRESET);
	} else {
		memcpy(t->pipes, rep, offsetof(struct job_packet, data));
		start_criu(t);
	}
	target_unpend(t);
}

static void vm_restored(struct target *t)
{
	if (!stage_passed(t))
		return;
	t->pending++;
	guest_keep(t->guest, t->move, t->source, promised, t);
}

static void vm_loaded(struct target *t)
{
	if (stage_passed(t))
		target_stage_run(t, TARGET_STAGE_RESTORED, vm_restored);
}

static void act_restore(struct target *t)
{
	struct guest *g = t->guest;
	int r;

	if (g->is_vm) {
		target_stage_run(t, TARGET_STAGE_RESTORE, vm_loaded);
		return;
	}
	if (!t->pipes) {
		start_criu(t);
		return;
	}
	t->pending++;
	r = jobctl_call(g->jc, t->pipes, -1, pipes_made, t);
	if (r)
		pipes_made(t, r, NULL, -1);
}

/* ---- actions ---- */

static void act_open(struct target *t)
{
	int r = images_create(t->images_path);

	if (!r)
		r = guest_spawn(t->svc, t->id, t->home, t->moves, load_caller(t->svc, t->move).pid, &t->guest);
	if (r) {
		snprintf(t->reason, sizeof(t->reason), "cannot create the job on the target: %s", strerror(-r));
		t->guest = NULL;
		return;
	}
	t->guest->target = t;
	t->guest->cpid = t->cpid;
	t->guest->waited = t->waited & JOB_WAITED;
	t->guest->goes_on = t->waited & JOB_GOES_ON;
	/* Who follows a stub's comes when it is in its place, if ever. */
	t->guest->alone_since = t->waited & (JOB_ALONE | JOB_GOES_ON) ? uv_now(t->svc->loop) : 0;
	guest_bind(t->guest, load_caller(t->svc, t->move), t->reason);
	guest_check_limits(t->guest, t->limits, t->reason); /* better now than when all is here */
}

static void act_accept(struct target *t)
{
	if (!t->reason[0]) {
		target_reply(&t->begin_rq, MSG_move_begin, 0, "");
		return;
	}
	target_reply(&t->begin_rq, MSG_move_begin, -EAGAIN, t->reason);
	target_feed(t, TARGET_ABORT);
}

static void act_discard(struct target *t)
{
	struct guest *g = t->guest;

	transfers_discarded(t);
	filelocks_stop(&t->mounts, t->move);
	if (!g)
		return;
	job_remove(t->svc->conf.state_dir, t->id);
	robust_lists_clear_below(g->job.root);
	guest_kill(g); /* guest_down() finds no target and nothing published */
}

static void complain_once(struct target *t)
{
	const char *node = target_source_name(t);

	if (t->complained || uv_hrtime() - t->held_at < COMPLAIN_AFTER_NS)
		return;
	t->complained = true;
	log_warn("migrate", "process %u is restored here but suspended, because %s has not confirmed the move. If %s is off "
		 "for good, run `cfs node remove %s` or `cfs migrate --force %u %s`", t->cpid, node, node, node, t->cpid,
		 service_node_name(t->svc, t->svc->conf.node_id));
}

static void asked(void *ctx, int status, const void *msg)
{
	const struct msg_move_query_rep *rep = msg;
	struct target *t = ctx;

	t->asking = false;
	if (!status && rep->verdict == MOVE_COMMIT)
		target_feed(t, TARGET_COMMIT);
	else if (!status && rep->verdict == MOVE_ABORT)
		target_feed(t, TARGET_ABORT);
	else if (t->state == TARGET_HELD)
		complain_once(t);
	target_unpend(t);
}

static void act_ask(struct target *t)
{
	if (t->asking || t->taken_from)
		return;
	if (!t->held_at)
		t->held_at = uv_hrtime();
	if (config_node_was_removed(t->svc->config, t->source)) {
		/* The source may not have put the disk back. */
		if (t->guest && t->guest->is_vm && is_restart(t)) {
			target_feed(t, TARGET_ABORT);
			return;
		}
		log_info("migrate", "process %u resumes here: its source node was removed from the cluster", t->cpid);
		target_feed(t, TARGET_COMMIT);
		return;
	}
	t->asking = true;
	t->pending++;
	service_call(t->svc, t->source, MSG_move_query, &(struct msg_move_query_req){ t->move }, ASK_TIMEOUT_MS, asked, t);
}

static void resume(struct target *t)
{
	if (t->criu_waits) {
		t->criu_waits = false;
		if (criu_ack(t->criu, true) == 0)
			return;
	}
	/* It had been told before cfs-migrated restarted, and has ended since. */
	if (t->guest && !t->criu)
		take_over(t);
}

static void act_resume(struct target *t)
{
	filelocks_moved(&t->mounts, t->move);
	target_stage_run(t, TARGET_STAGE_RESUME, resume);
}

static void act(struct target *t, uint32_t action)
{
	switch (action) {
	case ACT_OPEN: act_open(t); break;
	case ACT_ACCEPT: act_accept(t); break;
	case ACT_RESTORE: act_restore(t); break;
	case ACT_VOTE_YES: target_reply(&t->restore_rq, MSG_move_restore, 0, t->warning); break;
	case ACT_VOTE_NO: target_reply(&t->restore_rq, MSG_move_restore, -EIO, t->reason); break;
	case ACT_DISCARD: act_discard(t); break;
	case ACT_ASK: act_ask(t); break;
	case ACT_RESUME: act_resume(t); break;
	case ACT_CONFIRM: target_reply(&t->decide_rq, MSG_move_decide, 0, NULL); break;
	case ACT_DENY: target_reply(&t->decide_rq, MSG_move_decide, -ESRCH, NULL); break;
	default: log_error("migrate", "internal error: unknown action %x on the target of a move", action);
	}
}

/* As source_feed(): whoever calls holds a count in pending. */
void target_feed(struct target *t, enum target_event event)
{
	t->todo |= target_step(&t->state, event);
	if (t->acting)
		return;
	t->acting = true;
	while (t->todo) {
		uint32_t action = t->todo & (~t->todo + 1);

		t->todo &= ~action;
		act(t, action);
	}
	t->acting = false;
}

struct target *target_new(struct service *svc, uint64_t move, uint32_t source, const char *id)
{
	struct target *t = calloc(1, sizeof(*t));

	if (!t)
		return NULL;
	t->svc = svc;
	t->move = move;
	t->transfers.unpend = target_unpend;
	t->source = source;
	snprintf(t->id, sizeof(t->id), "%s", id);
	snprintf(t->images_path, sizeof(t->images_path), "%s/in-%016" PRIx64, svc->images_dir, move);
	LL_PREPEND(svc->targets, t);
	return t;
}

/* ---- the world around ---- */

static void feed_all(struct service *svc, const struct rpc_conn *conn, enum target_event event)
{
	struct target *t, *tmp;

	LL_FOREACH_SAFE(svc->targets, t, tmp)
	{
		if (conn && t->conn != conn)
			continue;
		if (event == TARGET_PEER_LOST) {
			t->conn = NULL;
			target_fail(t, "the connection to the source node was lost");
		}
		t->pending++;
		target_feed(t, event);
		target_unpend(t);
	}
}

void target_peer_lost(struct service *svc, const struct rpc_conn *conn)
{
	feed_all(svc, conn, TARGET_PEER_LOST);
}

void targets_tick(struct service *svc)
{
	feed_all(svc, NULL, TARGET_TICK);
}

struct target *target_held(struct service *svc, uint32_t cpid)
{
	struct target *t;

	LL_FOREACH(svc->targets, t)
	{
		if (t->state == TARGET_HELD && t->guest &&
		    (t->cpid == cpid || tree_namespace((pid_t)cpid, "pid") == t->guest->job.pidns))
			return t;
	}
	return NULL;
}

const char *target_source_name(const struct target *t)
{
	return service_node_name(t->svc, t->source);
}

void target_force(struct target *t)
{
	log_warn("migrate", "process %u resumes here: cfs migrate --force declared that %s is off",
		 t->cpid, target_source_name(t));
	t->pending++;
	target_feed(t, TARGET_COMMIT);
	target_unpend(t);
}

bool target_uses(struct service *svc, const char *path)
{
	struct target *t;

	LL_FOREACH(svc->targets, t)
	{
		if (!strcmp(t->images_path, path))
			return true;
	}
	return false;
}

void target_guest_down(struct target *t)
{
	t->guest = NULL;
	t->pending++;
	job_remove(t->svc->conf.state_dir, t->id);
	if (t->state == TARGET_RESTORING) {
		fail(t, "cfs-job ended", -ECHILD);
	} else if (t->state == TARGET_HELD || t->state == TARGET_RESUMING) {
		/* A promise that cannot be kept: somebody killed it. The source learns that nothing is here. */
		log_error("migrate", "job %s was killed on this node after its restore, before it could resume", t->id);
		t->state = TARGET_GONE;
	} else {
		target_feed(t, TARGET_ABORT);
	}
	target_unpend(t);
}

void target_adopt(struct guest *g, uint64_t move, uint32_t source, int criu_sock)
{
	struct target *t = target_new(g->svc, move, source, g->job.id);

	if (!t || (!g->is_vm && (criu_sock < 0 || criu_new(g->svc->loop, criu_sock, &criu_events, t, &t->criu)))) {
		guest_kill(g);
		return;
	}
	guest_load_record(g);
	if (!g->root && g->job.nr_pids)
		g->root = (pid_t)g->job.pids[0].nspid;
	job_identify(&g->job);
	t->guest = g;
	t->cpid = g->cpid;
	g->target = t;
	if (t->criu)
		criu_adopt(t->criu);
	t->criu_waits = t->criu != NULL;
	t->pending++;
	target_feed(t, TARGET_RESTART_HELD);
	target_unpend(t);
}
