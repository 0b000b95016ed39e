/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The source of a move: carries out what the core (move.h, states.def) says.
 *
 * Life: made when the plan found nothing against it -> through the states -> DONE or FAILED -> freed when the last
 * callback has come. After a decision a source lives until its target has confirmed, over restarts of cfs-migrated.
 */
#include "migrate/move/source_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/fault.h"
#include "common/log.h"
#include "migrate/guest/jobctl.h"
#include "migrate/events/job_events.h"
#include "migrate/move/load.h"
#include "migrate/move/target.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/robust.h"
#include "migrate/plan/plan.h"

#define DECIDE_TIMEOUT_MS 10000

void source_refuse(struct source *s, const char *reasons)
{
	if (s->error)
		return;
	s->error = -EOPNOTSUPP;
	snprintf(s->reason, sizeof(s->reason), "%s", reasons);
}

static void source_release(struct source *s)
{
	LL_DELETE(s->svc->sources, s);
	transfers_release_source(s);
	criu_free(s->criu);
	source_files_release(s);
	source_save_release(s);
	images_release(&s->images);
	tree_release(&s->tree);
	record_release(&s->rec);
	free(s->reasons.text);
	free(s->cpu_history);
	free(s->piece);
	free(s->leave);
	free(s->pids);
	free(s);
}

static bool is_over(const struct source *s)
{
	return (s->state == SOURCE_DONE || s->state == SOURCE_FAILED) && !s->pending && !s->todo && !s->acting && !s->criu;
}

void source_unpend(struct source *s)
{
	s->pending--;
	if (is_over(s))
		source_release(s);
}

static struct guest *its_guest(struct source *s)
{
	return guest_by_id(s->svc, s->job);
}

static void tell_job(struct source *s, enum job_op op)
{
	struct guest *g = its_guest(s);

	if (s->left && g && g->jc)
		jobctl_ask(g->jc, op, NULL, -1, NULL, NULL);
}

/* ---- actions ---- */

/* From here on neither CRIU's death nor ours lets the original run: checked, since CRIU may have died just before. */
static void act_hold(struct source *s)
{
	int r;

	if (fault_hit(FAULT_move_source_voted))
		source_fail(s, -EIO, "fault point");
	r = cgroup_freeze(s->rec.cgroup, true);
	if (r) {
		source_fail(s, r, "cannot freeze the cgroup: %s", strerror(-r));
		return;
	}
	if (s->is_vm && tree_has_ended(s->p.root))
		source_fail(s, -ESRCH, "the virtual machine ended during the move");
	if (!s->is_vm && !tree_tracer(s->p.root))
		source_fail(s, -EREMOTEIO, "criu detached from the process before the move was committed");
	s->held = true;
}

static void act_record(struct source *s)
{
	char *p = s->rec.pipes;
	int r;

	if (s->error) {
		source_feed(s, SOURCE_RECORD_FAILED);
		return;
	}
	for (int i = 0; i < 3; i++) {
		const int fd = s->pipes[i] ? plan_pipe_fd(s->p.root, i, s->pipes[i]) : -1;

		if (fd >= 0)
			p += fd == i ? sprintf(p, "%d", i) : sprintf(p, "%d=%d,", i, fd);
	}
	s->rec.decided = true;
	r = record_write(s->svc->conf.state_dir, &s->rec);
	if (r) {
		s->rec.decided = false;
		source_fail(s, r, "cannot record the commit of the move on disk: %s", strerror(-r));
		source_feed(s, SOURCE_RECORD_FAILED);
		return;
	}
	fault_hit(FAULT_move_source_decided);
	source_feed(s, SOURCE_RECORDED);
}

static void write_away(struct source *s)
{
	struct away a = { .node = s->p.target };

	snprintf(a.id, sizeof(a.id), "%s", s->job);
	a.cpids = calloc(s->pids_len / 8 + 1, sizeof(*a.cpids));
	if (!a.cpids)
		return;
	for (uint32_t i = 0; i < s->pids_len / 8; i++)
		a.cpids[i] = get_le32(s->pids + 8 * i + 4);
	a.nr_cpids = s->pids_len / 8;
	if (away_write(s->svc->conf.state_dir, &a))
		log_warn("migrate", "cannot record on disk which node job %s moved to", s->job);
	if (s->home != s->svc->conf.node_id)
		guest_announce(s->svc, s->job, s->home, s->p.target, a.cpids, a.nr_cpids);
	away_release(&a);
}

/* The original ends: when CRIU still holds it, it lets go first. */
static void act_kill(struct source *s)
{
	struct guest *g = its_guest(s);
	char warning[MOVE_WARNING_MAX];

	record_each_proc(&s->rec, robust_lists_clear);
	transfers_committed(s);
	source_tell_kept_warnings(s);
	/* A writer of `goto` and the balancer get no output. */
	for (const char *rest = s->reason; !s->error && warnings_next(&rest, warning);)
		log_warn("migrate", "pid %u has moved, but %s", s->p.cpid, warning);
	if (s->pids)
		write_away(s);
	tell_job(s, JOB_LEFT);
	if (g && s->whole) {
		g->went_to = s->p.target;
		job_remove(s->svc->conf.state_dir, s->job);
	}
	if (s->criu_waits) {
		s->criu_waits = false;
		criu_ack(s->criu, true);
		return;
	}
	source_end_original(s);
}

/* Everything back: what CRIU does first, then what we did. */
static void put_back(struct source *s)
{
	struct guest *g = its_guest(s);
	int r = 0;

	if (s->rec.cgroup[0]) {
		cgroup_freeze(s->rec.cgroup, false);
		r = cgroup_leave(s->rec.cgroup);
	}
	if (r)
		log_warn("migrate", "cannot move the processes back out of cgroup %s: %s", s->rec.cgroup, strerror(-r));
	tell_job(s, JOB_STAY);
	if (g)
		g->leaving = false;
	if (s->p.kind != SOURCE_EPOCH) { /* An epoch has no record, and its images are sent next. */
		record_remove(s->svc->conf.state_dir, s->rec.move);
		images_remove(s->images_path);
	}
	source_feed(s, SOURCE_THAWED);
}

static void act_thaw(struct source *s)
{
	transfers_stay(s);
	source_send_stop(s);
	if (s->criu_waits) {
		/* In a frozen cgroup CRIU could not put it back: it lets the processes execute something. They do not run before it is done. */
		if (s->held)
			cgroup_freeze(s->rec.cgroup, false);
		s->criu_waits = false;
		criu_ack(s->criu, false); /* its `done` goes on */
	} else if (!s->criu) {
		put_back(s);
	}
}

static void told(void *ctx, int status, const void *rep)
{
	struct source *s = ctx;

	(void)rep;
	s->telling = false;
	s->told_at = uv_hrtime();
	if (source_verdict(s->state) == MOVE_COMMIT && !status) {
		source_feed(s, SOURCE_CONFIRMED);
	} else if (source_verdict(s->state) == MOVE_COMMIT && status == -ESRCH) {
		source_fail(s, -ESRCH, "the process ended on %s before it could run there",
			    service_node_name(s->svc, s->p.target));
		source_feed(s, SOURCE_LOST);
	}
	source_unpend(s);
}

static void act_tell(struct source *s)
{
	const struct msg_move_decide_req req = { .move = s->rec.move, .commit = source_verdict(s->state) == MOVE_COMMIT };

	if (s->telling || s->p.kind != SOURCE_MOVE)
		return;
	if (req.commit && config_node_was_removed(s->svc->config, s->p.target)) {
		source_fail(s, -EHOSTDOWN, "the target node was lost, and the process with it");
		source_feed(s, SOURCE_LOST);
		return;
	}
	s->telling = true;
	source_call(s, MSG_move_decide, &req, DECIDE_TIMEOUT_MS, told);
}

static double ms(uint64_t from, uint64_t to)
{
	return (double)(to - from) / 1e6;
}

/* A refusal has one line for each cause. */
static void join_lines(const char *lines, char *buf, size_t size)
{
	size_t len = 0;

	for (const char *c = lines; *c && len + 2 < size; c++) {
		if (*c != '\n') {
			buf[len++] = *c;
		} else if (c[1]) {
			buf[len++] = ';';
			buf[len++] = ' ';
		}
	}
	buf[len] = 0;
}

static void log_end(struct source *s)
{
	const char *node = service_node_name(s->svc, s->p.target);
	char reason[sizeof(s->reason)];

	if (s->p.dry || s->p.kind == SOURCE_EPOCH)
		return;
	join_lines(s->reason, reason, sizeof(reason));
	if (s->save && !s->error)
		log_info("migrate", "saved pid %u in %s: it was paused for %.0f ms", s->p.cpid, s->p.save, ms(s->frozen_at, s->thawed_at));
	else if (s->p.kind == SOURCE_CHECKPOINT)
		log_info("migrate", "checkpoint of pid %u failed: %s", s->p.cpid, reason);
	else if (s->state == SOURCE_FAILED)
		log_info("migrate", "move of pid %u to %s failed: %s", s->p.cpid, node, reason);
	else if (s->restarted)
		log_info("migrate", "move of pid %u to %s is complete", s->p.cpid, node);
	else
		log_info("migrate", "moved pid %u to %s: frozen %.0f ms, %.0f MB (dump %.0f, transfer %.0f, restore %.0f, commit %.0f ms), its files compared in %.0f ms",
			 s->p.cpid, node, ms(s->frozen_at, s->told_at), (double)s->bytes / 1e6, ms(s->frozen_at, s->dumped_at),
			 ms(s->dumped_at, s->sent_at), ms(s->sent_at, s->voted_at), ms(s->voted_at, s->told_at),
			 ms(s->begun_at, s->compared_at));
}

void source_reply(struct source *s)
{
	source_done done = s->done;

	log_end(s);
	if (s->p.kind == SOURCE_CHECKPOINT)
		source_tell_kept_warnings(s);
	s->done = NULL;
	if (done)
		done(s->done_ctx, s->error ? s->error : s->state == SOURCE_DONE || s->p.dry || s->p.kind != SOURCE_MOVE ? 0 : -EIO, s->reason);
}

static void act_reply(struct source *s)
{
	if (s->state == SOURCE_FAILED)
		transfers_stay(s);
	if (s->p.dry)
		source_tell_kept_warnings(s);
	s->thawed_at = uv_hrtime();
	if (s->save)
		source_save_finish(s);
	else
		source_reply(s);
}

static void act(struct source *s, uint32_t action)
{
	switch (action) {
	case ACT_BEGIN: source_begin(s); break;
	case ACT_DUMP: source_dump(s); break;
	case ACT_SEND: source_send(s); break;
	case ACT_HOLD: act_hold(s); break;
	case ACT_RECORD: act_record(s); break;
	case ACT_TELL: act_tell(s); break;
	case ACT_KILL: act_kill(s); break;
	case ACT_THAW: act_thaw(s); break;
	case ACT_FORGET: record_remove(s->svc->conf.state_dir, s->rec.move); break;
	case ACT_REPLY: act_reply(s); break;
	default: log_error("migrate", "internal error: unknown action %x on the source of a move", action);
	}
}

/* An action may report at once, and so feed the next event from inside: its actions join the list. */
void source_feed(struct source *s, enum source_event event)
{
	s->todo |= source_step(&s->state, event);
	if (s->acting)
		return;
	s->acting = true;
	while (s->todo) {
		uint32_t action = s->todo & (~s->todo + 1);

		s->todo &= ~action;
		act(s, action);
	}
	s->acting = false;
	/* Whoever calls us from a callback holds a count in pending, or is CRIU's: those free. */
}

void source_stop_dump(struct source *s)
{
	source_feed(s, SOURCE_DUMP_FAILED);
}

/* ---- plan and start ---- */

static uint32_t cpid_of(const struct source *s, const struct tree_proc *p)
{
	return guest_cpid(s->svc, s->p.guest, p->nspid, p->pid);
}

static int pack_pids(struct source *s)
{
	uint8_t *p = malloc(8 * s->tree.nr + 1);

	if (!p)
		return -ENOMEM;
	for (size_t i = 0; i < s->tree.nr; i++) {
		put_le32(p + 8 * i, (uint32_t)s->tree.procs[i].nspid);
		put_le32(p + 8 * i + 4, cpid_of(s, &s->tree.procs[i]));
	}
	free(s->pids);
	s->pids = p;
	s->pids_len = (uint32_t)(8 * s->tree.nr);
	return 0;
}

static int find_spare(struct source *s)
{
	struct pids pids = { 0 };
	int r = tree_pids(&s->tree, &pids);

	s->spare = pids_widest_gap(&pids);
	pids_release(&pids);
	return r;
}

/* Process 1 is everybody's parent there, too. */
static void find_parent(struct source *s)
{
	struct tree_proc p;

	s->parent = (struct job_pid){ 0 };
	if (tree_proc_read(tree_parent(s->p.root), &p) == 0 && p.nspid > 1 && !tree_has_leader(&s->tree, p.nspid))
		s->parent = (struct job_pid){ (uint32_t)p.nspid, cpid_of(s, &p) };
}

int source_final_tree(struct source *s)
{
	struct plan_place place = source_place(s->p.guest);
	int r = tree_read(&s->tree, s->p.root);

	if (!r) {
		s->conf = source_plan_conf(&s->svc->conf, s->p.kind, &place, &s->tree, s->pipes);
		s->conf.as_copies = s->as_copies;
				s->conf.tracer = tree_tracer(s->p.root);
		r = pack_pids(s);
	}
	if (!r)
		r = record_set_procs(&s->rec, &s->tree, s->pids);
	if (!r)
		goto_file_find(&s->tree, s->pids, &s->goto_file);
	if (!r)
		find_parent(s);
	return r ? r : find_spare(s);
}

static void name_job(struct source *s)
{
	struct guest *g = s->p.guest;

	s->whole = g && s->tree.procs[0].nspid == g->root;
	if (s->whole) {
		snprintf(s->job, sizeof(s->job), "%s", g->job.id);
		s->home = g->job.home;
		s->moves = g->job.moves;
		return;
	}
	/* A part of a guest is a new job; it stays at home where that one was. */
	s->home = g ? g->job.home : s->svc->conf.node_id;
	snprintf(s->job, sizeof(s->job), "%u-%u-%" PRIx64, s->svc->conf.node_id, s->p.cpid, s->tree.procs[0].start);
}

static struct source *source_new(struct service *svc, const struct source_params *p)
{
	struct source *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->svc = svc;
	s->p = *p;
	s->is_vm = p->guest && p->guest->is_vm;
	s->transfers.unpend = source_unpend;
	s->images.fd = s->images.dir = -1;
	tree_init(&s->tree);
	LL_PREPEND(svc->sources, s);
	return s;
}

/* What has left is not in the way of what stayed of its job. */
static bool is_at_work(const struct source *s)
{
	return s->state != SOURCE_DONE && s->state != SOURCE_FAILED && s->state != SOURCE_REPLACED;
}

/* One at a time for a tree, and for a job: its cfs-job runs one CRIU. */
static bool is_busy(const struct source *s)
{
	struct source *o;

	LL_FOREACH(s->svc->sources, o)
	{
		if (o == s || !is_at_work(o) || o->p.kind == SOURCE_EPOCH) /* source_plan() waits for an epoch */
			continue;
		if (o->p.root == s->p.root || tree_has(&o->tree, s->p.root) || tree_has(&s->tree, o->p.root))
			return true;
		if (s->p.guest && (o->p.guest == s->p.guest || !strcmp(o->job, s->p.guest->job.id)))
			return true;
	}
	return false;
}

static void start_planned(struct source *s)
{
	name_job(s);
	s->from_inside = s->p.writer && tree_has(&s->tree, tree_process_of(s->p.writer));
	s->rec.move = s->p.kind == SOURCE_EPOCH ? s->p.pair_term : service_random();
	s->rec.target = s->p.target;
	s->rec.cpid = s->p.cpid;
	snprintf(s->rec.job, sizeof(s->rec.job), "%s", s->job);
	source_feed(s, SOURCE_START);
	source_unpend(s);
}

/* It comes to nothing before it has begun. */
static void refuse(struct source *s, int error, const char *reason)
{
	s->done(s->done_ctx, error, reason);
	source_release(s);
}

/* Meanwhile its job may have ended, or the move of a tree begun that has a part of this one. */
static void planned(void *ctx, int error, struct tree *tree, const struct plan_logs *logs, char *reasons)
{
	struct source *s = ctx;

	s->tree = *tree;
	s->logs = *logs;
	tree_init(tree);
	if (reasons)
		reasons_clip(reasons, WIRE_STR_MAX);
	if (s->error)
		refuse(s, s->error, s->reason);
	else if (error)
		refuse(s, error, strerror(-error));
	else if (reasons)
		refuse(s, -EOPNOTSUPP, reasons);
	else if (is_busy(s))
		refuse(s, -EBUSY, "the process is being moved already");
	else
		start_planned(s);
}

void source_start(struct service *svc, const struct source_params *p, source_done done, void *ctx)
{
	struct source *s = source_new(svc, p);
	int r;

	if (!s) {
		done(ctx, -ENOMEM, "out of memory");
		return;
	}
	s->done = done;
	s->done_ctx = ctx;
	if (p->guest && p->guest->is_container) {
		refuse(s, -EOPNOTSUPP, "a container cannot move: cfs job set NAME --nodes NODE restarts it there");
		return;
	}
	s->pending++; /* until the plan is made, and its outcome acted on */
	r = is_busy(s) ? -EBUSY : source_plan(svc, p, planned, s);
	if (r)
		refuse(s, r, r == -EBUSY ? "the process is being moved already" : strerror(-r));
}

/* ---- the world around ---- */

enum move_verdict source_query(struct service *svc, uint64_t move)
{
	struct source *s;

	LL_FOREACH(svc->sources, s)
	{
		if (s->rec.move == move)
			return source_verdict(s->state);
	}
	/* Still finding out what the last cfs-migrated left. */
	return svc->adopting ? MOVE_UNDECIDED : load_query(svc, move);
}

static void feed_all(struct service *svc, uint32_t node, enum source_event event)
{
	struct source *s, *tmp;

	LL_FOREACH_SAFE(svc->sources, s, tmp)
	{
		if (node && s->p.target != node)
			continue;
		if (event == SOURCE_PEER_LOST && source_verdict(s->state) == MOVE_UNDECIDED)
			source_fail(s, -EHOSTUNREACH, "%s cannot be reached", service_node_name(svc, s->p.target));
		s->pending++;
		source_feed(s, event);
		source_unpend(s);
	}
}

void sources_guest_gone(struct guest *g)
{
	struct source *s;

	job_events_gone(g);
	LL_FOREACH(g->svc->sources, s)
	{
		if (s->p.guest != g)
			continue;
		s->p.guest = NULL;
		if (source_verdict(s->state) == MOVE_UNDECIDED)
			source_fail(s, -ESRCH, "the job ended during the move");
	}
}

/* A source that is still IDLE waits for its plan, and ends when it finds the error. */
void source_cancel(struct source *s)
{
	source_fail(s, -ECANCELED, "the move was cancelled, and the process continues on %s",
		    service_node_name(s->svc, s->svc->conf.node_id));
	s->pending++;
	source_feed(s, SOURCE_CANCEL);
	source_unpend(s);
}

void source_peer_lost(struct service *svc, uint32_t node)
{
	feed_all(svc, node, SOURCE_PEER_LOST);
}

bool source_moves_to(const struct service *svc, uint32_t node)
{
	const struct source *s;

	LL_SEARCH_SCALAR(svc->sources, s, p.target, node);
	return s;
}

void sources_tick(struct service *svc)
{
	feed_all(svc, 0, SOURCE_TICK);
}

static int take_up(void *ctx, struct record *rec)
{
	struct service *svc = ctx;
	struct source_params p = { .target = rec->target, .cpid = rec->cpid };
	struct source *s = source_new(svc, &p);
	struct guest *g;

	if (!s)
		return -ENOMEM;
	s->rec = *rec;
	rec->procs = NULL;
	snprintf(s->job, sizeof(s->job), "%s", rec->job);
	g = its_guest(s);
	s->whole = s->left = g && g->leaving;
	s->restarted = true;
	s->home = g ? g->job.home : svc->conf.node_id;
	if (record_get_pids(&s->rec, &s->pids, &s->pids_len))
		s->pids = NULL;
	log_info("migrate", "move of pid %u to %s was %s when cfs-migrated ended", rec->cpid, service_node_name(svc, rec->target),
		 rec->decided ? "committed: the move continues" : "not committed: the process stays on this node");
	source_fail(s, -ECANCELED, "cfs-migrated was restarted");
	s->pending++;
	source_feed(s, rec->decided ? SOURCE_RESTART_DECIDED : SOURCE_RESTART_UNDECIDED);
	source_unpend(s);
	return 0;
}

static bool has_use(void *ctx, const char *path)
{
	struct service *svc = ctx;
	struct source *s;

	LL_FOREACH(svc->sources, s)
	{
		if (!strcmp(s->images_path, path))
			return true;
	}
	return target_uses(svc, path);
}

void sources_restart(struct service *svc)
{
	struct guest *g;
	int r = record_each(svc->conf.state_dir, take_up, svc);

	job_events_adopt(svc);
	/* Of moves that an earlier cfs-migrated had begun to send or to receive. */
	images_sweep(svc->images_dir, has_use, svc);

	if (r)
		log_warn("migrate", "cannot read the records of moves: %s", strerror(-r));
	LL_FOREACH(svc->guests, g)
	{
		if (g->leaving && !g->went_to && g->jc)
			jobctl_ask(g->jc, JOB_STAY, NULL, -1, NULL, NULL);
		g->leaving = false;
	}
}

/* ---- CRIU's end (called from source_io.c) ---- */

void source_criu_over(struct source *s, const char *reason)
{
	char where[LOG_WHERE_MAX];

	criu_free(s->criu);
	s->criu = NULL;
	s->criu_waits = false;
	s->pending++;
	switch (s->state) {
	case SOURCE_DUMPING:
	case SOURCE_SENDING:
		service_keep_log(s->svc, s->images_path, "dump.log", s->p.cpid, where);
		source_fail(s, -EOPNOTSUPP, "criu: %s%s", reason, where);
		source_feed(s, SOURCE_DUMP_FAILED);
		break;
	case SOURCE_ABORTING:
		put_back(s);
		break;
	case SOURCE_COMMITTED:
	case SOURCE_TOLD:
		source_end_original(s);
		break;
	case SOURCE_REPLACED:
	case SOURCE_DONE:
	case SOURCE_DECIDING:
	case SOURCE_IDLE:
	case SOURCE_PREPARING:
	case SOURCE_FAILED:
		break;
	}
	source_unpend(s);
}
