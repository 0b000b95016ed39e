/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/daemon/keeper.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/local/job_lease.h"
#include "common/boot.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/text_file.h"
#include "migrate/declared/daemon/check.h"
#include "migrate/deputy/order.h"
#include "migrate/deputy/restart.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/pair/pair.h"
#include "migrate/move/written.h"
#include "migrate/start/start.h"
#include "migrate/vm/vm.h"

enum {
	SOON_MS = 100,
	FIRST_CHECKS_MS = 500, /* between the checks of a run that is not ready yet */
	DAEMON_LOOK_MS = 1000,
	HUNG_STOP_MS = 5000, /* the time to end that a run gets after failed checks */
};

static uint64_t now_of(const struct keeper *k)
{
	return uv_now(k->all->svc->loop);
}

void keeper_wake_agent(struct declared *all)
{
	if (all->step)
		uv_timer_start(&all->timer, all->step, 0, 0);
}

const struct config_job *keeper_job(const struct keeper *k)
{
	return config_job_by_id(k->all->svc->config, k->stay.id.job);
}

/* ---- life ---- */

struct keeper *keeper_new(struct declared *all, struct copy_id id, enum stay_state state)
{
	struct keeper *k = calloc(1, sizeof(*k));

	/* The agent would release a run that it does not know. The next cfs-migrated adopts it. */
	if (!k)
		abort();
	k->stay.id = id;
	k->stay.state = state;
	k->all = all;
	k->refs = 1;
	uv_timer_init(all->svc->loop, &k->timer);
	k->timer.data = k;
	DL_APPEND(all->stays, &k->stay);
	keeper_wake_agent(all);
	return k;
}

void keeper_unref(struct keeper *k)
{
	if (--k->refs)
		return;
	unit_release(&k->unit);
	free(k);
}

static void timer_closed(uv_handle_t *timer)
{
	keeper_unref(timer->data);
}

void keeper_drop(struct keeper *k)
{
	DL_DELETE(k->all->stays, &k->stay);
	output_free(TAKE_PTR(k->output));
	uv_close((uv_handle_t *)&k->timer, timer_closed);
	keeper_wake_agent(k->all);
}

/* ---- the end ---- */

static void tick(uv_timer_t *timer);
static void started(void *ctx, int error, const char *text, uint32_t cpid);
static void launch(struct keeper *k);

static void arm(struct keeper *k)
{
	const uint64_t times[] = { k->check_at_ms, k->signal_at_ms, k->kill_at_ms,
				   k->account_at_ms };
	uint64_t next_ms = UINT64_MAX;

	for (size_t i = 0; i < ARRAY_LEN(times); i++)
		next_ms = times[i] ? MIN(next_ms, times[i]) : next_ms;
	if (k->guest && next_ms != UINT64_MAX)
		uv_timer_start(&k->timer, tick, next_ms - MIN(next_ms, now_of(k)), 0);
}

/* The first cause counts. */
static void set_end(struct keeper *k, enum copy_state state, const char *reason)
{
	if (k->stay.end.state)
		return;
	k->stay.end.state = state;
	k->stay.end.was_stable = k->running_ms && now_of(k) - k->running_ms >= RESTART_DELAY_MAX_MS;
	format_line(k->stay.end.reason, sizeof(k->stay.end.reason), "%s", reason);
	output_note(k->output, "%s", reason);
	k->check_at_ms = 0;
}

void keeper_kill(struct keeper *k)
{
	k->is_killed = true;
	if (k->guest)
		guest_kill(k->guest);
	else if (k->awaits_account)
		started(k, -ECANCELED, "", 0);
}

static void signal_answered(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct keeper *k = ctx;

	(void)rep;
	(void)fd;
	/* A move or an epoch has stopped the job. */
	if (status == -EBUSY)
		k->signal_at_ms = now_of(k) + SOON_MS;
	arm(k);
}

/* The first process of a server ends the others in good order. A stopped one must continue. */
static void send_stop_signal(struct keeper *k)
{
	const bool is_mixed = unit_number(&k->unit, UNIT_KILL_MODE, 0);
	const int64_t whom = k->exit_ms ? JOB_TO_ALL : is_mixed ? JOB_TO_ROOT : JOB_TO_GROUP;
	int64_t signo = (int64_t)unit_number(&k->unit, UNIT_KILL_SIGNAL, SIGTERM);

	if (k->exit_ms && is_mixed)
		signo = SIGKILL;
	else if (unit_keeps_runner(&k->unit))
		signo = SIGTERM;
	k->signal_at_ms = 0;
	/* A signal would cut the guest's power. */
	if (k->guest->vm && !k->exit_ms && !unit_number(&k->unit, UNIT_KILL_SIGNAL, 0)) {
		k->signal_at_ms = now_of(k) + (monitor_press_power_button(k->guest->vm->monitor) ?
						       POWER_BUTTON_MS :
						       SOON_MS);
		return;
	}
	guest_ask(k->guest, JOB_SIGNAL, JOB_ARGS(.signal = { signo, whom }), -1, signal_answered,
		  k);
	guest_ask(k->guest, JOB_SIGNAL, JOB_ARGS(.signal = { SIGCONT, whom }), -1, NULL, NULL);
}

void keeper_stop(struct keeper *k, enum copy_state state, const char *fmt, ...)
{
	const uint64_t timeout_ms = 1000 * unit_stop_seconds(&k->unit);
	char reason[REASON_MAX];
	va_list ap;

	if (k->stay.end.state || (k->guest ? k->guest->went_to != 0 : !k->awaits_account))
		return;
	va_start(ap, fmt);
	vsnprintf(reason, sizeof(reason), fmt, ap);
	va_end(ap);
	set_end(k, state, reason);
	if (!k->guest || !k->guest->running) {
		keeper_kill(k);
		return;
	}
	k->stop_ms = now_of(k);
	k->kill_at_ms = now_of(k) +
			(state == COPY_FAILED ? MIN(timeout_ms, HUNG_STOP_MS) : timeout_ms);
	send_stop_signal(k);
	arm(k);
}

static bool has_exceeded_memory(const struct keeper *k)
{
	return k->guest && *k->guest->cgroup && limits_memory_was_exceeded(k->guest->cgroup);
}

static uint32_t exited(void *ctx, int status, bool is_empty)
{
	struct keeper *k = ctx;
	const struct config_job *job = keeper_job(k);
	const bool is_first = !k->exit_ms;
	char how[64], reason[COPY_REASON_MAX];

	k->exit_ms = k->exit_ms ?: now_of(k);
	if (is_first && k->stay.end.state && !is_empty)
		send_stop_signal(k);
	/* A shutdown ends the job with SIGTERM. The run is then lost, and has not finished. */
	if (k->stay.end.state || machine_is_stopping()) {
		if (is_empty)
			keeper_kill(k);
		return is_empty ? 0 : SOON_MS;
	}
	if (!status && !is_empty && job && !config_job_is_scheduled(job->def) &&
	    !unit_is_oneshot(&k->unit)) {
		if (!k->is_daemon && now_of(k) - k->exit_ms >= DAEMON_LOOK_MS)
			output_note(k->output,
				    "warning: it has gone into the background, so it cannot move "
				    "or have a standby: keep the command in the foreground");
		k->is_daemon = now_of(k) - k->exit_ms >= DAEMON_LOOK_MS;
		return DAEMON_LOOK_MS;
	}
	snprintf(reason, sizeof(reason), "%s%s%s",
		 k->is_daemon ? "its processes in the background have ended" : "it ",
		 k->is_daemon ? "" : check_describe_end(status, how),
		 (status || k->is_daemon) && has_exceeded_memory(k) ?
			 " after it exceeded its memory limit" :
			 "");
	set_end(k, status || k->is_daemon ? COPY_FAILED : COPY_FINISHED, reason);
	keeper_kill(k);
	return 0;
}

/* Without an end, the agent releases the run: it goes on elsewhere, or is lost. */
static void settle(struct keeper *k)
{
	if (k->guest || k->command)
		return;
	k->stay.state = STAY_ENDED;
	if (k->stay.end.state)
		keeper_wake_agent(k->all);
	else
		keeper_drop(k);
}

void keeper_guest_gone(struct keeper *k)
{
	const struct guest *g = TAKE_PTR(k->guest);

	uv_timer_stop(&k->timer);
	output_follow(k->output, NULL);
	if (g->went_to)
		k->stay.end.state = COPY_NEW;
	else if (g->running && !k->stay.end.state)
		output_note(k->output, "it was killed, because %s",
			    machine_is_stopping() ? "the node shuts down" :
			    k->is_killed	  ? "the cluster has given it up" :
					   "the node has lost its lease, or cfs-job was killed");
	settle(k);
}

/* ---- the user's account ---- */

enum { ACCOUNT_CHECK_MS = 30000 };

#define ACCOUNT_IS_GONE \
	"this node lacks the account of user %u, or it has another name: remove the job, or " \
	"create the account"

static void got_account(void *ctx, const struct account *account)
{
	struct keeper *k = ctx;

	k->account = *account;
	k->account_revision = k->lookup_revision;
	k->lookup_revision = 0;
	k->has_seen_account |= !account->is_gone;
	if (k->awaits_account)
		launch(k);
	else if (account->is_gone && k->has_seen_account && k->guest && !k->guest->went_to &&
		 keeper_job(k))
		keeper_stop(k, COPY_FAILED, ACCOUNT_IS_GONE, keeper_job(k)->def->uid);
	keeper_wake_agent(k->all);
	keeper_unref(k);
}

static void look_up_account(struct keeper *k, const struct config_job *job)
{
	struct declared *all = k->all;

	if (k->lookup_revision)
		return;
	if (!all->resolver && worker_new(all->svc->loop, &all->resolver))
		abort();
	k->lookup_revision = job->revision;
	k->refs++;
	account_find(all->resolver, job, got_account, k);
}

static void check_account(struct keeper *k)
{
	const struct config_job *job = keeper_job(k);

	k->account_at_ms = 0;
	if (!job || !account_needs_lookup(job) || !job->def->account.len || k->stay.end.state)
		return;
	look_up_account(k, job);
	k->account_at_ms = now_of(k) + ACCOUNT_CHECK_MS;
}

/* Is k->account that of the present definition? If not, it is looked up. */
static bool load_account(struct keeper *k, const struct config_job *job)
{
	if (!account_needs_lookup(job)) {
		k->account = account_as_stored(job);
		k->account_revision = job->revision;
	}
	if (k->account_revision == job->revision)
		return true;
	look_up_account(k, job);
	return false;
}

/* ---- health checks ---- */

static bool is_paused(const struct keeper *k)
{
	const struct source *s;

	LL_FOREACH(k->all->svc->sources, s)
		if (s->p.guest == k->guest && !s->p.dry && s->p.kind != SOURCE_EPOCH)
			return true;
	return false;
}

static void judge_failure(struct keeper *k, const char *failure)
{
	const uint64_t limit_s = unit_start_seconds(&k->unit);

	/* A restart would not help, and the job is not to blame. */
	if (is_paused(k) || copy_unserved_fs(k->all->svc->config) || machine_is_stopping())
		return;
	if (!k->stay.is_ready && now_of(k) - k->running_ms >= 1000 * limit_s)
		keeper_stop(k, COPY_FAILED, "it was not ready within %u s: its %s %s",
			    (unsigned)limit_s, k->has_started ? "check" : "command", failure);
	else if (k->stay.is_ready &&
		 ++k->nr_failed_checks >=
			 unit_number(&k->unit, UNIT_CHECK_FAILURES, UNIT_CHECK_FAILURES_MAX))
		keeper_stop(k, COPY_FAILED, "its check %s", failure);
	else if (k->stay.is_ready)
		output_note(k->output, "its check %s", failure);
}

static void schedule_check(struct keeper *k)
{
	const uint64_t interval_s = unit_number(&k->unit, UNIT_CHECK_INTERVAL,
						UNIT_CHECK_INTERVAL_S);

	if (k->stay.end.state || k->is_checking || k->check_at_ms)
		return;
	k->check_at_ms = now_of(k) + (!k->has_started  ? SOON_MS :
				      k->stay.is_ready ? 1000 * interval_s :
							 FIRST_CHECKS_MS);
	arm(k);
}

static void checked(void *ctx, const char *failure)
{
	struct keeper *k = ctx;

	k->is_checking = false;
	if (k->guest && !k->guest->went_to && !k->stay.end.state && !k->is_killed &&
	    unit_text(&k->unit, UNIT_CHECK)) {
		if (failure)
			judge_failure(k, failure);
		k->nr_failed_checks *= failure != NULL;
		if ((!failure && !k->stay.is_ready) ||
		    k->stay.is_failing != (k->nr_failed_checks > 0))
			keeper_wake_agent(k->all);
		k->stay.is_ready |= !failure;
		schedule_check(k);
	}
	keeper_unref(k);
}

/* A job without an address of its own has its ports on its home node. */
static const char *addresses_for_job(const struct keeper *k, const char *own)
{
	const struct config_node *home = service_node(k->all->svc, k->guest->job.home);

	return *own || !home ? own : home->host;
}

static void await_command(struct keeper *k)
{
	const pid_t first = guest_first_process(k->guest);
	char name[32] = "";

	k->check_at_ms = 0;
	if (!first)
		return;
	text_file_read(PROC_PATH("%d/comm", first), name, sizeof(name));
	k->has_started = *name && strcmp(name, COMMAND_RUNNER "\n") != 0;
	if (k->has_started) {
		keeper_wake_agent(k->all);
		return;
	}
	judge_failure(k, "has not started, or has not said that it is ready");
	schedule_check(k);
}

static void check(struct keeper *k)
{
	const struct command_source from = { keeper_job(k),
					     &k->unit,
					     k->stay.id.index,
					     addresses_for_job(k, k->stay.addresses),
					     true,
					     &k->account,
					     k->all->svc->conf.programs };

	k->check_at_ms = 0;
	if (!from.job || !unit_text(&k->unit, UNIT_CHECK) || k->guest->went_to ||
	    !load_account(k, from.job))
		return;
	k->is_checking = !check_run(k->guest, &from, checked, k);
	k->refs += k->is_checking;
	schedule_check(k);
}

static void tick(uv_timer_t *timer)
{
	struct keeper *k = timer->data;
	const uint64_t now_ms = now_of(k);

	if (k->kill_at_ms && now_ms >= k->kill_at_ms && !k->guest->went_to) {
		output_note(k->output, "it is killed, because it has not ended in time");
		keeper_kill(k);
	}
	if (now_ms >= k->kill_at_ms)
		k->kill_at_ms = 0;
	if (k->signal_at_ms && now_ms >= k->signal_at_ms)
		send_stop_signal(k);
	if (k->check_at_ms && now_ms >= k->check_at_ms)
		(k->has_started ? check : await_command)(k);
	if (k->account_at_ms && now_ms >= k->account_at_ms)
		check_account(k);
	arm(k);
}

/* ---- what the definition says ---- */

static void open_log(struct keeper *k, const struct config_job *job)
{
	struct declared *all = k->all;
	struct output_conf conf = { all->svc, .log = { job->owner, .index = k->stay.id.index },
				    .exited = exited, .ctx = k };

	if (k->output)
		return;
	if (!all->writer && worker_new(all->svc->loop, &all->writer))
		abort();
	conf.writer = all->writer;
	memcpy(conf.log.job, job->name, sizeof(conf.log.job));
	k->output = output_new(&conf);
	if (!k->output)
		abort();
}

/* A run keeps its settings if the new ones cannot be read. */
static bool load_unit(struct keeper *k, const struct config_job *job, struct unit_error *error)
{
	struct unit unit = { 0 };

	if (k->unit_revision == job->revision)
		return true;
	if (!unit_parse_job(&unit, job, error)) {
		unit_release(&unit);
		return false;
	}
	unit_release(&k->unit);
	k->unit = unit;
	k->unit_revision = job->revision;
	return true;
}

/* Once for each definition, so that a write to the file `pair` holds until the next one. */
static void apply_pairing(struct keeper *k)
{
	const uint64_t epoch_ms = unit_number(&k->unit, UNIT_PAIR, 0) *
				  unit_number(&k->unit, UNIT_EPOCH, PAIR_EPOCH_DEFAULT_MS);

	if (k->pair_revision == k->unit_revision || !pairs_are_known(k->all->svc))
		return;
	k->pair_revision = k->unit_revision;
	if (epoch_ms != pair_epoch_ms(k->guest))
		pair_set(k->guest, &(struct pair_wish){ (uint32_t)epoch_ms });
}

static void refresh_running(struct keeper *k, const struct config_job *job)
{
	const struct config_copy *copy = config_copy_by_id(k->all->svc->config, k->stay.id);
	const struct guest *g = k->guest;

	if (!k->running_ms) {
		const struct guest_address *address = guest_address_of(g);

		k->running_ms = now_of(k);
		k->stay.cpid = g->cpid;
		if (address)
			job_ips_format(&address->ips, k->stay.addresses);
		if (k->is_admitted && g->job.moves)
			output_note(k->output, "it has moved here");
		check_account(k);
		arm(k);
	}
	if (!load_unit(k, job, &(struct unit_error){ 0 }))
		return;
	/* Root can end a long stop by setting a shorter timeout. */
	if (k->kill_at_ms > k->stop_ms + 1000 * unit_stop_seconds(&k->unit)) {
		k->kill_at_ms = k->stop_ms + 1000 * unit_stop_seconds(&k->unit);
		arm(k);
	}
	k->guest->is_container = unit_is_container(&k->unit);
	k->stay.is_ready |= copy && copy->run == k->stay.id.run && copy->state == COPY_READY;
	k->has_started |= k->stay.is_ready || !unit_has_runner(&k->unit);
	k->stay.is_ready |= k->has_started && !unit_text(&k->unit, UNIT_CHECK) &&
			    !unit_is_oneshot(&k->unit);
	if (!unit_text(&k->unit, UNIT_CHECK))
		k->nr_failed_checks = 0;
	k->stay.is_failing = k->nr_failed_checks > 0;
	if (k->has_started ? unit_text(&k->unit, UNIT_CHECK) && load_account(k, job) :
			     !unit_is_oneshot(&k->unit))
		schedule_check(k);
	apply_pairing(k);
}

void keeper_refresh(struct keeper *k)
{
	const struct config_job *job = keeper_job(k);
	const struct guest *g = k->guest;

	if (!g)
		return;
	if (job && (g->running || g->went_to)) {
		open_log(k, job);
		output_follow(k->output, g);
	}
	if (g->went_to || k->is_killed)
		k->stay.state = STAY_LEAVING;
	else if (g->running)
		k->stay.state = STAY_RUNNING;
	if (job && k->stay.state == STAY_RUNNING)
		refresh_running(k, job);
	k->stay.source = g->target && g->target->source != k->all->agent.node ? g->target->source :
										0;
}

/* ---- the start ---- */

static void lease_taken(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	(void)fd;
	if (status)
		keeper_kill(ctx);
}

/* -ENOSYS: the cfs-job is of version 0.3.0. -EBADF: the cfs-lease is. */
static void alarm_taken(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)ctx, (void)rep, (void)fd;
	if (status && status != -ENOSYS && status != -EBADF && status != -ESRCH &&
	    status != -ECONNRESET)
		log_warn("job", "do not stop cfs-job: it would not wake up to end its job: %s",
			 strerror(-status));
}

void keeper_admit(struct keeper *k)
{
	_cleanup_close_ int alarm = job_lease_open_alarm(k->all->lease.pidfd);

	k->is_admitted = true;
	if (alarm < 0)
		alarm_taken(NULL, alarm, NULL, -1);
	else
		guest_ask(k->guest, JOB_LEASE_ALARM, NULL, alarm, alarm_taken, NULL);
	guest_ask(k->guest, JOB_NODE_LEASE, NULL, k->all->lease.pidfd, lease_taken, k);
}

static void spawned(void *ctx, struct guest *g)
{
	struct keeper *k = ctx;

	if (unit_number(&k->unit, UNIT_PAIR, 0))
		written_watch(g);
	keeper_admit(k);
}

static int build_command(struct keeper *k, const char *addresses)
{
	const struct command_source from = {
		keeper_job(k), &k->unit,    k->stay.id.index,	       addresses,
		false,	       &k->account, k->all->svc->conf.programs
	};

	return from.job ? command_build(k->command, &from) : -ESRCH;
}

static int complete(void *ctx, const char *addresses, struct msg_job_start_req *request)
{
	struct keeper *k = ctx;
	const int r = k->is_killed ? -ECANCELED : build_command(k, addresses_for_job(k, addresses));

	*request = k->command->start;
	return r;
}

static void started(void *ctx, int error, const char *text, uint32_t cpid)
{
	struct keeper *k = ctx;
	char reason[REASON_MAX + 32];

	if (k->awaits_account)
		uv_timer_stop(&k->timer);
	k->awaits_account = false;
	command_release(k->command);
	free(TAKE_PTR(k->command));
	node_lease_update(&k->all->lease);
	snprintf(reason, sizeof(reason), "it did not start: %s", text);
	if (!error) {
		output_note(k->output, "it has started, with pid %u", cpid);
	} else if (k->all->lease.epoch && !k->is_killed && !k->stay.end.state) {
		set_end(k, COPY_FAILED, reason);
		k->stay.end.cause = COPY_CAUSE_NOT_STARTED;
	}
	keeper_wake_agent(k->all);
	settle(k);
}

static void spawn(struct keeper *k, const struct config_job *job)
{
	const char *earlier = job->copies[k->stay.id.index].addresses;
	const char *addresses = *earlier ? earlier : job->def->addresses;
	char problem[REASON_MAX] = "";
	int r = build_command(k, "");

	if (!r && k->account.is_gone) {
		snprintf(problem, sizeof(problem), ACCOUNT_IS_GONE, job->def->uid);
		r = -ENOENT;
	}
	if (!r && unit_is_container(&k->unit))
		r = stores_prepare(&k->all->stores, job, k->stay.id.index, problem);
	if (r) {
		started(k, r, *problem ? problem : strerror(-r), 0);
		return;
	}
	start_job(k->all->svc, &(struct start_params){ copy_id_format(k->stay.id, k->id),
						       k->command->start,
						       { *addresses ? addresses : NULL,
							 { job->owner, k->account.gid },
							 k->account.groups },
						       .spawned = spawned,
						       .complete = complete,
						       .done = started,
						       .ctx = k });
}

static void account_is_late(uv_timer_t *timer)
{
	started(timer->data, -ETIMEDOUT,
		"the name service does not answer: check the node's directory server", 0);
}

/* Called again when the account is known. */
static void launch(struct keeper *k)
{
	const struct config_job *job = keeper_job(k);
	struct unit_error error;

	/* Under a later lease, the node has been evicted, and the copy may run elsewhere. */
	node_lease_update(&k->all->lease);
	if (!config_copy_by_id(k->all->svc->config, k->stay.id) ||
	    k->all->lease.epoch != k->claim_epoch) {
		k->is_killed = true;
		started(k, -ECANCELED, "", 0);
	} else if (!load_unit(k, job, &error)) {
		started(k, -EINVAL, error.text, 0);
	} else if (load_account(k, job)) {
		k->awaits_account = false;
		uv_timer_stop(&k->timer);
		spawn(k, job);
	} else if (!k->awaits_account) {
		k->awaits_account = true;
		uv_timer_start(&k->timer, account_is_late,
			       1000 * unit_number(&k->unit, UNIT_START_TIMEOUT,
						  UNIT_START_TIMEOUT_S),
			       0);
	}
}

void keeper_start(struct declared *all, struct copy_id id)
{
	struct keeper *k = keeper_new(all, id, STAY_STARTING);
	const struct config_job *job = keeper_job(k);
	const uint32_t lost_with = job->copies[id.index].lost_with;

	open_log(k, job);
	if (lost_with)
		output_note(k->output,
			    "the run before was lost with %s, and its last output may be missing",
			    service_node_name(all->svc, lost_with));
	k->command = calloc(1, sizeof(*k->command));
	if (!k->command)
		abort();
	k->claim_epoch = config_job_epoch(service_node(all->svc, all->agent.node));
	launch(k);
}
