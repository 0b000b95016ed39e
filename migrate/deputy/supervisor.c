/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/supervisor.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/wait.h>

#include "cluster/config/config_pair.h"
#include "common/boot.h"
#include "common/cleanup.h"
#include "common/ip.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/deputy/cluster_link.h"
#include "migrate/deputy/lease_link.h"
#include "migrate/deputy/order.h"
#include "migrate/deputy/standby_link.h"
#include "migrate/job/chan.h"
#include "migrate/job/spec.h"
#include "wire/errors.h"

enum {
	TIMEOUT_MS = 3000,
	COMPLAIN_MS = 5000, /* a longer wait is explained to the user */
	TEXT_MAX = 1200,
	STATUS_LOST = W_EXITCODE(EXIT_LOST, 0),
};

enum phase {
	STARTING,
	RUNNING,
	CLEARING, /* the run has failed, and may have left processes */
	WAITING, /* for the back-off and for a node */
	ENDING, /* for good, as soon as the standby knows */
	ENDED,
};

struct supervisor {
	struct deputy *d;
	enum phase phase;
	struct restart_policy policy;
	struct cluster_link cluster;
	struct lease_link lease;
	struct standby_link standby;
	struct msg_job_start_supervised_req request;
	struct msg_job_start_req start; /* request.start, decoded */
	char addresses[2 * IP_TEXT_MAX];
	uint64_t started_at, restart_at;
	int status; /* of an end that no job reports; -1: the job reports it */
	bool has_run; /* the first start has succeeded */
	uv_timer_t beat, soon;
	uv_signal_t term, hangup;

	uint64_t protected_at; /* there was a standby */
	bool told_unprotected, told_doubt, told_waiting;
};

static const char *name_of(const struct supervisor *s, uint32_t node)
{
	const struct config_node *n = config_node_by_id(s->cluster.config, node);

	return n ? n->name : "a removed node";
}

__attribute__((format(printf, 2, 3))) static void tell(struct supervisor *s, const char *fmt, ...)
{
	char text[TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	log_info("deputy", "job %s of user %u: %s", s->lease.job, s->d->user, text);
	deputy_say(s->d, "cfs run", text);
}

static void advance(uv_timer_t *timer);

static void advance_soon(void *ctx)
{
	struct supervisor *s = ctx;

	uv_timer_start(&s->soon, advance, 0, 0);
}

static void had_quorum(void *ctx)
{
	struct supervisor *s = ctx;

	config_set(&s->d->client.config, s->cluster.config);
	standby_view_had_quorum(&s->standby.view, s->cluster.own_quorum_at);
	advance_soon(s);
}

/* ---- the end of a run ---- */

static void end(struct supervisor *s, int status)
{
	s->phase = ENDING;
	s->status = status;
	if (status >= 0)
		follow_drop_job(s->d->follow);
	advance_soon(s);
}

static void send_lease(struct supervisor *s)
{
	const uint32_t guess = follow_node(s->d->follow);
	enum lease_action action = s->phase == CLEARING ? LEASE_REVOKE : LEASE_RENEW;

	if (standby_view_is_in_doubt(&s->standby.view, boot_time_ms()))
		action = LEASE_ASK;
	if (guess != s->lease.node)
		lease_link_send(&s->lease, config_node_by_id(s->d->client.config, guess), action);
	lease_link_send(&s->lease, config_node_by_id(s->d->client.config, s->lease.node), action);
}

/* A takeover may need longer than the lease that it has inherited. */
static void seek_takeover(struct supervisor *s)
{
	const struct config *c = s->cluster.config;

	cluster_link_refresh(&s->cluster);
	for (const struct config_pair *p = c->pairs; p < c->pairs + c->nr_pairs; p++)
		if (p->primary == s->lease.node && p->winner == p->standby)
			lease_link_send(&s->lease, config_node_by_id(c, p->winner), LEASE_ASK);
}

/* Schedules a restart, or ends with STATUS. WHAT says how the run has ended. */
static void run_failed(struct supervisor *s, int status, const char *what)
{
	const char *obstacle = follow_restart_obstacle(s->d->follow);
	const uint64_t now = boot_time_ms();
	uint32_t delay_ms;

	if (restart_stop_signal(&s->policy, now))
		obstacle = "cfs run has received a signal";
	else if (s->policy.count >= s->policy.limit)
		obstacle = "it has reached the limit of --restart";
	if (obstacle) {
		tell(s, "%s; it is not restarted, because %s", what, obstacle);
		end(s, status);
		return;
	}
	delay_ms = restart_count(&s->policy, now - s->started_at);
	tell(s, "%s; restart %u of %u follows in %u s", what, s->policy.count, s->policy.limit,
	     delay_ms / 1000);
	s->restart_at = now + delay_ms;
	s->told_waiting = false;
	s->phase = CLEARING;
	follow_drop_job(s->d->follow);
	send_lease(s);
	cluster_link_refresh(&s->cluster);
	uv_timer_again(&s->beat);
	advance_soon(s);
}

static void exited(void *ctx, int status)
{
	struct supervisor *s = ctx;
	const char *node = name_of(s, follow_node(s->d->follow));
	char what[TEXT_MAX];

	if (s->phase != RUNNING)
		return;
	if (WIFSIGNALED(status))
		snprintf(what, sizeof(what), "the job was killed by signal %d (%s) on %s",
			 WTERMSIG(status), strsignal(WTERMSIG(status)), node);
	else
		snprintf(what, sizeof(what), "the job exited with status %d on %s",
			 WEXITSTATUS(status), node);
	if (restart_is_failure(&s->policy, status, boot_time_ms())) {
		run_failed(s, -1, what);
		return;
	}
	if (!s->d->root)
		tell(s, "%s", what); /* no process receives the status */
	end(s, -1);
}

static void run_lost(struct supervisor *s)
{
	char what[TEXT_MAX];

	if (s->lease.is_gone)
		snprintf(what, sizeof(what), "the job no longer exists on %s",
			 name_of(s, s->lease.node));
	else if (s->lease.is_paired)
		snprintf(what, sizeof(what),
			 "the pair is lost: neither %s nor a standby has had the job for %d s",
			 name_of(s, s->lease.node), RESTART_LEASE_MS / 1000);
	else
		snprintf(what, sizeof(what), "the job is lost: %s has not answered for %d s",
			 name_of(s, s->lease.node), RESTART_LEASE_MS / 1000);
	s->lease.is_gone = true;
	run_failed(s, STATUS_LOST, what);
}

/* ---- the start of a run ---- */

static void start_run(struct supervisor *s, uint32_t node)
{
	s->phase = STARTING;
	s->started_at = boot_time_ms();
	lease_link_begin(&s->lease, s->standby.record.key, s->policy.count, node);
	follow_start_supervised(s->d->follow, node, &s->start, &s->request);
}

static void beat_standby(struct supervisor *s)
{
	if (s->request.has_standby && s->has_run)
		standby_link_beat(&s->standby, s->cluster.config, s->d->client.id.id);
}

static void started(void *ctx, int status, const struct msg_job_start_rep *rep)
{
	struct supervisor *s = ctx;
	const bool is_ok = !status && !rep->error;
	char what[TEXT_MAX];

	s->phase = RUNNING;
	s->lease.heard_at = boot_time_ms();
	s->lease.has_started = is_ok;
	if (!s->has_run) {
		s->d->started(s->d, status, rep); /* ends the program after a failure */
		if (is_ok) /* in place of "auto" */
			snprintf(s->addresses, sizeof(s->addresses), "%s", rep->reason);
		s->has_run = true;
		s->protected_at = boot_time_ms();
		beat_standby(s);
	} else if (status) {
		/* The job may have started. */
		follow_drop_job(s->d->follow);
		follow_job(s->d->follow, s->lease.node, s->lease.job);
	} else if (is_ok) {
		tell(s, "the job runs again on %s, with pid %u", name_of(s, s->lease.node),
		     rep->cpid);
	} else {
		snprintf(what, sizeof(what), "the job did not start on %s: %s",
			 name_of(s, s->lease.node), rep->reason);
		s->lease.is_gone = true;
		run_failed(s, STATUS_LOST, what);
	}
}

static void keep_allowed(void *ctx, const struct wire_blob *list)
{
	struct supervisor *s = ctx;
	void *copy;

	if (s->has_run)
		return;
	copy = malloc(list->len);
	if (!copy)
		abort();
	s->standby.record.allowed = (struct wire_blob){ memcpy(copy, list->p, list->len),
							list->len };
}

static bool may_restart(const struct supervisor *s, uint64_t now)
{
	const struct standby_link *standby = &s->standby;

	return s->phase == WAITING && now >= s->restart_at &&
	       !restart_stop_signal(&s->policy, now) && !follow_is_writing(s->d->follow) &&
	       !standby_view_is_in_doubt(&standby->view, now) &&
	       (!standby->view.is_armed || standby->known_count == s->policy.count);
}

static void placed(void *ctx, uint32_t node, const char *reason)
{
	struct supervisor *s = ctx;
	const uint64_t now = boot_time_ms();

	if (!may_restart(s, now))
		return;
	if (node) {
		start_run(s, node);
	} else if (!s->told_waiting && now > s->restart_at + COMPLAIN_MS) {
		s->told_waiting = true;
		tell(s, "the restart waits: %s", reason);
	}
}

/* ---- the steps ---- */

static void update_standby(struct supervisor *s)
{
	struct msg_job_standby_req *record = &s->standby.record;

	/* A successor must find the failed run, as long as that has processes. */
	if (s->phase != CLEARING)
		record->count = s->policy.count;
	record->node = s->lease.node;
	record->limit = s->policy.stop_signal ? 0 : s->policy.limit;
	record->has_ended = s->phase >= ENDING;
	if (standby_link_has_news(&s->standby))
		beat_standby(s);
}

static void report_standby(struct supervisor *s, uint64_t now)
{
	const bool is_in_doubt = standby_view_is_in_doubt(&s->standby.view, now);

	if (is_in_doubt && !s->told_doubt && !s->standby.has_taken_over)
		tell(s,
		     "this node has lost contact with the cluster, so %s may take the job over; "
		     "the job is not kept running from here until that node answers",
		     name_of(s, s->standby.node));
	s->told_doubt = is_in_doubt;
	if (s->standby.view.is_armed || !s->request.has_standby || !s->has_run) {
		s->protected_at = now;
		s->told_unprotected = false;
	} else if (!s->told_unprotected && s->phase < ENDING &&
		   now > s->protected_at + (s->standby.node ? COMPLAIN_MS : RESTART_BEAT_MS / 2)) {
		s->told_unprotected = true;
		tell(s,
		     "warning: the job is not restarted if %s dies: no other node is up, not "
		     "drained, and of a version that can take it over",
		     s->d->client.id.name);
	}
}

static void finish(struct supervisor *s)
{
	s->phase = ENDED;
	if (s->status < 0)
		follow_accept_end(s->d->follow);
	else
		follow_end(s->d->follow, s->status);
}

bool supervisor_relays_output(const struct msg_job_start_req *start)
{
	return start->out.kind == STDFD_RELAY || start->err.kind == STDFD_RELAY;
}

static void advance(uv_timer_t *timer)
{
	struct supervisor *s = timer->data;
	const uint64_t now = boot_time_ms();
	const int signo = restart_stop_signal(&s->policy, now);
	const bool is_in_doubt = standby_view_is_in_doubt(&s->standby.view, now);

	if (s->phase == ENDED)
		return;
	report_standby(s, now);
	if (s->standby.has_taken_over) {
		tell(s, "%s has taken the job over%s", name_of(s, s->standby.node),
		     supervisor_relays_output(&s->start) ?
			     ", and writes its output to a file cfs-run-*.out" :
			     "");
		end(s, STATUS_LOST);
		finish(s);
		return;
	}
	if (s->phase == RUNNING && lease_link_has_ended(&s->lease) && (!is_in_doubt || signo))
		run_lost(s);
	if (s->phase == CLEARING && lease_link_has_ended(&s->lease))
		s->phase = WAITING;
	if (signo && (s->phase == CLEARING || s->phase == WAITING))
		end(s, signo);
	update_standby(s);
	if (may_restart(s, now))
		cluster_link_place(&s->cluster,
				   &(struct msg_job_place_again_req){ s->lease.node, s->d->user,
								      s->standby.record.allowed });
	if (s->phase == ENDING && (!s->standby.view.is_armed || is_in_doubt))
		finish(s);
}

static void on_beat(uv_timer_t *timer)
{
	struct supervisor *s = timer->data;
	const bool misses_standby = s->request.has_standby && s->phase != ENDED &&
				    boot_time_ms() - s->standby.view.heard_at >
					    3 * RESTART_BEAT_MS / 2;

	if (s->phase != WAITING && s->status < 0)
		send_lease(s);
	if (s->phase == RUNNING && s->lease.is_paired &&
	    boot_time_ms() - s->lease.heard_at > 2 * RESTART_BEAT_MS)
		seek_takeover(s);
	if (s->phase == WAITING || misses_standby)
		cluster_link_refresh(&s->cluster);
	beat_standby(s);
	advance_soon(s);
}

static void signalled(void *ctx, int signo)
{
	struct supervisor *s = ctx;

	restart_note_signal(&s->policy, signo, boot_time_ms());
	advance_soon(s);
}

/* systemd signals all processes of a unit. If the deputy just died, the standby would take over. */
static void on_signal(uv_signal_t *handle, int signo)
{
	struct supervisor *s = handle->data;
	const struct msg_job_signal_req sig = { .signo = (uint32_t)signo,
						.whom = JOB_TO_GROUP,
						.by = s->d->user };

	deputy_signals_exit_at_shutdown(s->d, sig.signo);
	if (!s->d->root) /* otherwise the stub gets the signal too */
		follow_signal(s->d->follow, &sig);
}

/* ---- setting up ---- */

static const struct follow_supervision hooks = { keep_allowed, started, exited, signalled };

static void start_handles(struct supervisor *s)
{
	uv_timer_init(&s->d->loop, &s->beat);
	uv_timer_init(&s->d->loop, &s->soon);
	uv_signal_init(&s->d->loop, &s->term);
	uv_signal_init(&s->d->loop, &s->hangup);
	s->beat.data = s->soon.data = s->term.data = s->hangup.data = s;
	uv_timer_start(&s->beat, on_beat, RESTART_BEAT_MS, RESTART_BEAT_MS);
	uv_signal_start(&s->term, on_signal, SIGTERM);
	uv_signal_start(&s->hangup, on_signal, SIGHUP);
}

static int supervisor_new(struct deputy *d, const struct msg_job_standby_req *record,
			  bool has_standby, struct supervisor **ret_supervisor)
{
	struct wire_reader rd = wire_reader_of(&record->start);
	_cleanup_free_ struct supervisor *s = calloc(1, sizeof(*s));
	int r = s ? msg_info(MSG_job_start)->decode_req(&rd, &s->start) : -ENOMEM;

	if (!r)
		r = peers_new(&(struct peers_conf){ d->client.rpc, PORT_CLUSTER, TIMEOUT_MS },
			      &s->cluster.cfsds);
	if (!r)
		r = peers_new(&(struct peers_conf){ d->client.rpc, PORT_MIGRATE, TIMEOUT_MS },
			      &s->lease.peers);
	if (r)
		return r;
	s->d = d;
	s->status = -1;
	s->policy = (struct restart_policy){ .limit = record->limit, .count = record->count };
	snprintf(s->addresses, sizeof(s->addresses), "%s", record->addresses);
	s->request = (struct msg_job_start_supervised_req){ s->lease.job, record->limit,
							    has_standby, s->addresses,
							    record->start };
	s->cluster = (struct cluster_link){ s->cluster.cfsds, s->lease.peers, d->client.id.id,
					    had_quorum,	      placed,	      s };
	s->lease.answered = advance_soon;
	s->lease.ctx = s;
	s->lease.is_paired = s->start.epoch_ms != 0;
	s->standby = (struct standby_link){ s->lease.peers, advance_soon, s, *record };
	s->standby.record.addresses = s->addresses;
	s->standby.record.pid = (uint32_t)getpid();
	s->standby.record.term++;
	s->standby.record.stamp = 0;
	config_set(&s->cluster.config, d->client.config);
	d->has_standby = has_standby;
	follow_supervise(d->follow, &hooks, s, s->start.in.kind == STDFD_RELAY && !d->plain);
	if (s->lease.is_paired)
		follow_pair(d->follow);
	start_handles(s);
	*ret_supervisor = TAKE_PTR(s);
	return 0;
}

int supervisor_start(struct deputy *d, uint32_t node,
		     const struct msg_job_start_supervised_req *order,
		     const struct msg_job_start_req *start)
{
	struct msg_job_standby_req record = { .limit = order->limit,
					      .node = node,
					      .addresses = order->addresses };
	struct proc_status caller;
	struct supervisor *s;
	struct wire_writer w;
	int r = proc_status_read(d->root, &caller);

	if (start->epoch_ms && d->client.config->level < PAIR_START_LEVEL)
		d->started(d, 0, /* ends the program */
			   &(struct msg_job_start_rep){ wire_status_from_errno(-EOPNOTSUPP),
							"--pair with --restart needs cluster level "
							"9: root must run cfs upgrade" });
	wire_writer_init(&w);
	w.level = d->client.config->level;
	if (!r && getrandom(&record.key, sizeof(record.key), 0) != sizeof(record.key))
		r = -EIO;
	if (!r)
		r = msg_info(MSG_job_start)->encode_req(&w, start);
	record.start = (struct wire_blob){ w.buf, (uint32_t)w.len };
	if (!r)
		r = supervisor_new(d, &record, order->has_standby, &s);
	if (r) {
		wire_writer_release(&w);
		return r;
	}
	s->policy.ignored = caller.sig_ignored;
	start_run(s, node);
	return 0;
}

int supervisor_take_over(struct deputy *d, uint32_t from, const struct msg_job_standby_req *record)
{
	struct supervisor *s;
	int r = supervisor_new(d, record, true, &s);

	if (r)
		return r;
	s->phase = RUNNING;
	s->has_run = true;
	s->protected_at = boot_time_ms();
	lease_link_begin(&s->lease, record->key, record->count, record->node);
	tell(s, "%s has taken over the job %.*s, because its cfs run on %s does not answer",
	     d->client.id.name, (int)s->start.argv.len, (const char *)s->start.argv.p,
	     name_of(s, from));
	follow_adopt(d->follow, record->node, s->lease.job);
	on_beat(&s->beat);
	return 0;
}
