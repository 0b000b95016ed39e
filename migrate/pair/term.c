/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A timer drives the term through its steps, one at a time. Heartbeats and the cluster's decision
 * go on beside them, because a step can wait for a frozen job or a dead standby.
 */
#include "migrate/pair/term.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/boot.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "migrate/net/guest/guest_address.h"
#include "migrate/move/source_state.h"
#include "migrate/pair/undo.h"
#include "wire/errors.h"

enum {
	CALL_TIMEOUT_MS = 5000,
	RETRY_MS = 20,
	PATIENCE_MS = 2000, /* epochs may fail for this long, while the output waits */
};

enum step {
	STEP_INSPECT,
	STEP_CHECK, /* a dry run of a move to the standby */
	STEP_OPEN,
	STEP_COPY,
	STEP_RECORD, /* in the configuration */
	STEP_PREPARE, /* the cgroup and the undo log */
	STEP_HOLD,
	STEP_EPOCH, /* repeated */
	/* After the decision: */
	STEP_CLEAN,
	STEP_END,
};

struct term {
	struct term_conf conf;
	uint64_t id;
	struct fence fence;
	enum step step;
	bool is_stepping; /* the step has begun */
	bool is_deciding, is_beating, depends_on_standby;
	unsigned busy; /* requests on this node and workers, which the end waits for */
	unsigned refs; /* the timer and the calls to other nodes */
	uint64_t step_at, beat_at, failing_since;
	uv_timer_t timer;
	struct epochs *epochs;
	struct net_gate *gate;
	struct msg_pair_open_req open;
	struct msg_pair_heartbeat_req heartbeat;
	char reason[REASON_MAX];
	struct term *next;

	/* The worker's, while it runs. */
	uv_work_t work;
	struct undo_log undo;
	int freezer;
	char failure[UNDO_REASON_MAX];
};

static void advance(uv_timer_t *timer);

/* NULL: the job has ended. */
static struct guest *guest_of(const struct term *t)
{
	struct guest *g = guest_by_id(t->conf.svc, t->conf.job);

	return g && g->job.root == t->conf.subject.job ? g : NULL;
}

static const char *standby_name(const struct term *t)
{
	return service_node_name(t->conf.svc, t->conf.standby);
}

static void wake(struct term *t)
{
	uv_timer_start(&t->timer, advance, 0, 0); /* fails once it is closed */
}

static void unref(struct term *t)
{
	if (!--t->refs)
		free(t);
}

__attribute__((format(printf, 2, 3))) static void leave(struct term *t, const char *fmt, ...)
{
	va_list ap;

	if (!fence_is_open(&t->fence))
		return;
	va_start(ap, fmt);
	vsnprintf(t->reason, sizeof(t->reason), fmt, ap);
	va_end(ap);
	t->reason[strcspn(t->reason, "\n")] = 0;
	t->depends_on_standby = t->step >= STEP_CHECK && !epochs_found_obstacle(t->epochs);
	fence_primary_leave(&t->fence);
	epochs_cancel(t->epochs);
	wake(t);
}

/* ---- the steps up to the epochs ---- */

/* ERROR -EAGAIN repeats the step for a while. */
static void step_done(void *ctx, int error, const char *reason)
{
	struct term *t = ctx;
	const uint64_t now = boot_time_ms();

	if (!fence_is_open(&t->fence))
		return;
	t->is_stepping = false;
	t->failing_since = error ? t->failing_since ?: now : 0;
	if (error && (error != -EAGAIN || now - t->failing_since >= PATIENCE_MS))
		leave(t, "%s", reason);
	else if (error)
		t->step_at = now + RETRY_MS + (now - t->failing_since) / 4;
	else if (t->step < STEP_EPOCH)
		t->step++;
	else if (t->conf.protects)
		TAKE_PTR(t->conf.protects)(t->conf.ctx);
	wake(t);
}

static void checked(void *ctx, int error, const char *reason)
{
	struct term *t = ctx;

	t->busy--;
	/* The first call to a node that has rebooted only ends the old connection. */
	step_done(t, error && error != -EPERM ? -EAGAIN : error, reason);
}

static void opened(void *ctx, int status, const void *rep)
{
	struct term *t = ctx;

	(void)rep;
	if (status)
		leave(t, "%s cannot be the standby: %s", standby_name(t), wire_error_text(status));
	fence_primary_answered(&t->fence, t->beat_at);
	t->beat_at = 0; /* A supervised job's lease must reach the standby before an epoch does. */
	step_done(t, 0, "");
	unref(t);
}

static void recorded(void *ctx, int status, const void *rep)
{
	(void)rep;
	step_done(ctx, status,
		  status == -EMLINK ? "the cluster has too many pairs: end some" :
				      "the cluster has not recorded the pair: see cfs status");
	unref(ctx);
}

static void record(struct term *t)
{
	struct service *svc = t->conf.svc;
	const struct cmd_pair_begin cmd = { t->id, svc->conf.node_id, t->conf.standby,
					    svc->config->pairs_ended };
	int r = service_order(svc, CMD_pair_begin, &cmd, recorded, t);

	t->refs++;
	if (r)
		recorded(t, r, NULL);
}

/* cfs-job leaves the job's cgroup, so that it can freeze that. A descriptor, or negative. */
static int open_freezer(const struct term *t)
{
	char dir[CGROUP_PATH_MAX], path[CGROUP_PATH_MAX + 16];
	const size_t len = strlen(t->conf.job);

	if (cgroup_of(t->conf.subject.root, dir) ||
	    strncmp(strrchr(dir, '/') + 1, t->conf.job, len) != 0 ||
	    cgroup_join_daemons(dir, t->conf.subject.job))
		return -1;
	snprintf(path, sizeof(path), "%s/cgroup.freeze", dir);
	return open(path, O_WRONLY | O_CLOEXEC);
}

/* [worker] */
static void prepare(uv_work_t *work)
{
	struct term *t = work->data;

	t->freezer = open_freezer(t);
	if (t->freezer < 0)
		snprintf(t->failure, sizeof(t->failure),
			 "the job has no cgroup of its own: start cfs-jobs.service, and then the "
			 "job");
	else if (!undo_begin(&t->undo, t->conf.subject.job, t->failure))
		*t->failure = 0;
}

static void worked(uv_work_t *work, int status)
{
	struct term *t = work->data;

	(void)status;
	t->busy--;
	step_done(t, *t->failure ? -EIO : 0, t->failure);
	wake(t);
}

static void work(struct term *t, uv_work_cb task)
{
	t->busy++;
	uv_queue_work(t->conf.svc->loop, &t->work, task, worked);
}

static void job_answered(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct term *t = ctx;

	(void)rep;
	(void)fd;
	t->busy--;
	step_done(t, status,
		  status == -ENOSYS ? "an older version of CFS has started the job: move it once" :
				      "the job's cfs-job does not answer");
}

static void give_lease(struct term *t, int freezer, jobctl_done done)
{
	const union job_args args = { .hold = { (int64_t)t->id, t->conf.standby,
						(int64_t)fence_primary_lease(&t->fence) } };

	guest_ask(guest_of(t), JOB_PAIR_HOLD, &args, freezer, done, t);
}

static void hold_output(struct term *t, const struct guest *g)
{
	const struct guest_address *a = guest_address_of(g);
	int r = a ? net_gate_new(t->conf.svc->loop, a->link, &t->fence, &t->gate) : 0;

	if (r) {
		leave(t,
		      "cannot hold back the job's packets, which needs the kernel modules tun and "
		      "nft_fwd_netdev: %s",
		      strerror(-r));
		return;
	}
	fence_arm(&t->fence);
	t->busy++;
	give_lease(t, t->freezer, job_answered);
}

/* A checkpoint or a dry run of the job goes first. */
static bool has_source(const struct guest *g)
{
	const struct source *s;

	LL_SEARCH_SCALAR(g->svc->sources, s, p.guest, g);
	return s && s->state != SOURCE_FAILED;
}

static void begin_step(struct term *t, struct guest *g, uint64_t now)
{
	struct service *svc = t->conf.svc;

	t->is_stepping = true;
	switch ((int)t->step) {
	case STEP_INSPECT:
		epochs_inspect(t->epochs);
		break;
	case STEP_CHECK:
		t->busy++;
		source_start(svc,
			     &(struct source_params){ t->conf.subject.root, g, g->cpid,
						      t->conf.standby, .dry = true,
						      .is_automatic = true },
			     checked, t);
		break;
	case STEP_OPEN:
		t->refs++;
		t->beat_at = now;
		service_call(svc, t->conf.standby, MSG_pair_open, &t->open, CALL_TIMEOUT_MS, opened,
			     t);
		break;
	case STEP_COPY:
		epochs_copy_memory(t->epochs);
		break;
	case STEP_RECORD:
		record(t);
		break;
	case STEP_PREPARE:
		work(t, prepare);
		break;
	case STEP_HOLD:
		hold_output(t, g);
		break;
	default:
		t->step_at = now + t->conf.epoch_ms;
		epochs_take(t->epochs, t->conf.epoch_ms, t->gate);
	}
}

/* ---- the lease and the decision ---- */

static void beat_answered(void *ctx, int status, const void *rep)
{
	struct term *t = ctx;

	(void)rep;
	t->is_beating = false;
	if (!status)
		fence_primary_answered(&t->fence, t->beat_at);
	if (!status && (t->fence.state == FENCE_ARMED || t->fence.state == FENCE_DECIDING))
		give_lease(t, -1, NULL);
	unref(t);
}

static void beat(struct term *t, const struct guest *g, uint64_t now)
{
	bool shares_files;

	if (t->step <= STEP_OPEN || t->is_beating)
		return;
	shares_files = t->epochs && *epochs_doubt(t->epochs);
	if (now < t->beat_at + PAIR_HEARTBEAT_MS && shares_files == t->heartbeat.shares_files)
		return;
	t->heartbeat.shares_files = shares_files;
	t->heartbeat.supervised_ms = g && g->lease_until > now ? (uint32_t)(g->lease_until - now) :
								 0;
	t->is_beating = true;
	t->beat_at = now;
	t->refs++;
	service_call(t->conf.svc, t->conf.standby, MSG_pair_heartbeat, &t->heartbeat,
		     CALL_TIMEOUT_MS, beat_answered, t);
}

static void decided(void *ctx, int status, const void *rep)
{
	struct term *t = ctx;

	(void)rep;
	t->is_deciding = false;
	fence_decided(&t->fence, status);
	unref(t);
}

static void decide(struct term *t)
{
	const struct cmd_pair_decide cmd = { t->id, t->conf.svc->conf.node_id };

	t->is_deciding = !service_order(t->conf.svc, CMD_pair_decide, &cmd, decided, t);
	t->refs += t->is_deciding;
}

static void watch(struct term *t, const struct guest *g, uint64_t now)
{
	const struct config_node *standby = service_node(t->conf.svc, t->conf.standby);

	if (t->step > STEP_OPEN && fence_primary_is_overdue(&t->fence, now)) {
		leave(t, "the standby %s does not answer", standby_name(t));
	} else if (!standby || standby->use == NODE_DRAINED) {
		leave(t, "the standby %s is drained", standby_name(t));
	} else if (term_figures(t).number && machine_is_stopping()) {
		leave(t, "the node shuts down");
		t->fence.state = FENCE_LOST; /* before an epoch contains the shutdown's SIGTERM */
	} else if (!g || tree_has_ended(t->conf.subject.root)) {
		leave(t, "the job has ended");
	}
}

/* ---- the end ---- */

/* The job has not ended, so this is what a move does. */
static void discard_job(struct term *t, struct guest *g)
{
	const struct guest_address *a = guest_address_of(g);

	log_warn("pair", "pid %u is killed here, because %s takes it over", g->cpid,
		 standby_name(t));
	if (a) {
		job_link_mute(a->link);
		job_link_leave(a->link);
	}
	g->went_to = t->conf.standby;
	g->served = true;
	job_remove(g->svc->conf.state_dir, g->job.id);
	guest_kill(g);
}

static void release_job(struct term *t, const struct guest *g)
{
	const struct guest_address *a = guest_address_of(g);

	if (a && net_gate_bypass(a->link))
		log_error("pair", "pid %u cannot send: the nftables table cfs_pair was not removed",
			  g->cpid);
	t->busy++;
	guest_ask(g, JOB_PAIR_HOLD, NULL, -1, job_answered, t);
}

/* [worker] */
static void stop_undo_log(uv_work_t *work)
{
	undo_stop(&((struct term *)work->data)->undo);
}

static void timer_closed(uv_handle_t *timer)
{
	unref(timer->data);
}

static void wind_up(struct term *t, struct guest *g)
{
	const bool has_lost = t->fence.state == FENCE_LOST;

	if (t->step < STEP_CLEAN) {
		t->step = STEP_CLEAN;
		if (g && has_lost)
			discard_job(t, g);
		else if (g)
			release_job(t, g);
		net_gate_free(TAKE_PTR(t->gate));
	}
	if (t->busy || (has_lost && !tree_has_ended(t->conf.subject.job)))
		return;
	if (t->step == STEP_END) {
		LL_DELETE(t->conf.svc->pairs->terms, t);
		cleanup_close_p(&t->freezer);
		uv_close((uv_handle_t *)&t->timer, timer_closed);
		t->conf.ended(t->conf.ctx, t->reason, t->depends_on_standby);
	} else if (epochs_try_free(t->epochs)) {
		t->step = STEP_END;
		work(t, stop_undo_log);
	}
}

static void advance(uv_timer_t *timer)
{
	struct term *t = timer->data;
	struct guest *g = guest_of(t);
	const uint64_t now = boot_time_ms();
	const bool rests = fence_is_open(&t->fence) && now < t->step_at;

	uv_timer_start(timer, advance,
		       rests ? MIN(t->step_at - now, PAIR_HEARTBEAT_MS / 2) : RETRY_MS, 0);
	if (fence_is_open(&t->fence))
		watch(t, g, now);
	if (t->fence.state == FENCE_WON || t->fence.state == FENCE_LOST) {
		wind_up(t, g);
		return;
	}
	beat(t, g, now);
	if (t->fence.state == FENCE_DECIDING && !t->is_deciding)
		decide(t);
	if (g && fence_is_open(&t->fence) && !t->is_stepping && !rests && !has_source(g))
		begin_step(t, g, now);
}

static struct term *term_new(const struct term_conf *conf, uint64_t id)
{
	struct service *svc = conf->svc;
	struct term *t = malloc(sizeof(*t));

	if (!t)
		return NULL;
	*t = (struct term){ *conf,
			    id,
			    .refs = 1,
			    .heartbeat = { id },
			    .undo = { svc->conf.cfs_type, id },
			    .freezer = -1 };
	t->open = (struct msg_pair_open_req){ id, conf->identity.uid, conf->identity.inspector,
					      t->conf.identity.command, t->conf.job };
	t->epochs = epochs_new(&(struct epochs_conf){ svc, t->conf.job, conf->subject, id,
						      conf->standby, step_done, t });
	if (!t->epochs) {
		free(t);
		return NULL;
	}
	uv_timer_init(svc->loop, &t->timer);
	t->timer.data = t->work.data = t;
	LL_PREPEND(svc->pairs->terms, t);
	wake(t);
	return t;
}

struct term *term_start(const struct term_conf *conf)
{
	return term_new(conf, service_random());
}

struct term *term_adopt(const struct term_conf *conf, uint64_t id)
{
	struct term *t = term_new(conf, id);

	if (t) {
		t->step = STEP_EPOCH;
		fence_arm(&t->fence);
		leave(t, "cfs-migrated was restarted");
	}
	return t;
}

void term_leave(struct term *t, const char *reason)
{
	leave(t, "%s", reason);
}

struct epoch_figures term_figures(const struct term *t)
{
	return fence_is_open(&t->fence) ? epochs_figures(t->epochs) : (struct epoch_figures){ 0 };
}

const char *term_reason(const struct term *t)
{
	return t->reason;
}

const char *term_doubt(const struct term *t)
{
	return fence_is_open(&t->fence) ? epochs_doubt(t->epochs) : "";
}

bool term_is_deciding(const struct term *t)
{
	return t->fence.state == FENCE_DECIDING;
}

bool term_exists(const struct service *svc, uint64_t id)
{
	const struct term *t;

	LL_SEARCH_SCALAR(svc->pairs->terms, t, id, id);
	return t != NULL;
}
