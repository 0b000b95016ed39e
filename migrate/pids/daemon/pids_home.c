/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_home.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/unix.h"
#include "migrate/move/source_state.h"
#include "wire/errors.h"

enum {
	SCAN_MS = 100,
	RECHECK_ROUNDS = 5, /* tables are checked this often while no process here changes */
	SKIP_MS = 500, /* times PID_TABLE_AHEAD_MAX: less than the minute that cfs-move(7) states */
	WATCH_MS = 5000,
	PROBE_MS = 400,
	PROBES_PER_S = 50, /* of all processes that have moved */
	FORGET_MS = 60000,
	CALL_TIMEOUT_MS = 5000,
	HOPS_MAX = 8,
};

struct pids_watcher {
	struct rpc_req *rq;
	uint64_t until_ms;
	bool is_checked;
	struct pids_watcher *prev, *next;
	struct pid_table table, known; /* known: as the request has it */
};

/* A process that has moved, and has no stub here, as after a reboot. */
struct pids_absent {
	uint32_t pid;
	unsigned misses; /* answers in a row that it does not exist */
	bool is_asking;
	uint64_t asked_ms;
};

struct question {
	struct pids_home *home;
	uint32_t pid;
};

/* ---- processes that have moved ---- */

static uint32_t cpid_of(const struct service *svc, uint32_t pid)
{
	return cpid_make(svc->conf.pid_bits, svc->conf.node_id, pid);
}

/* The guest that has brought process CPID here, or is about to. */
static const struct guest *guest_with(const struct service *svc, uint32_t cpid)
{
	const struct guest *g;

	LL_FOREACH(svc->guests, g)
		for (size_t i = 0; i < g->job.nr_pids && !g->went_to; i++)
			if (g->job.pids[i].cpid == cpid)
				return g;
	return NULL;
}

/* Such a pid is given to no other process (holds.h). */
static bool is_reserved(const struct service *svc, uint32_t cpid)
{
	return guest_with(svc, cpid) || jobs_away_node(svc->registry, cpid);
}

static void probe_answered(void *ctx, int status, const void *msg)
{
	_cleanup_free_ struct question *q = ctx;
	struct pids_absent *a = BY_ID_FIND(q->home->absent, q->home->nr_absent, q->pid);
	const struct msg_pids_signal_rep *rep = msg;

	if (!a)
		return;
	if (!status)
		status = wire_status_to_errno((uint16_t)rep->error);
	a->misses = status == -ESRCH ? a->misses + 1 : 0;
	a->is_asking = false;
}

static bool is_probe_due(const struct pids_home *home, const struct pids_absent *a)
{
	const uint64_t round_ms = a->misses ? 0 : home->nr_absent * 1000 / PROBES_PER_S;

	return !a->is_asking &&
	       uv_now(home->svc->loop) >= a->asked_ms + MIN(MAX(round_ms, PROBE_MS), FORGET_MS / 2);
}

/* Probes with signal 0. One miss may come from a move that the probe has crossed. */
static bool has_moved(void *ctx, uint32_t pid)
{
	struct pids_home *home = ctx;
	struct service *svc = home->svc;
	const struct msg_pids_signal_req req = { .cpid = cpid_of(svc, pid) };
	struct pids_absent *a;
	struct question *q;

	if (!is_reserved(svc, req.cpid))
		return false;
	a = BY_ID_ADD(home->absent, home->nr_absent, pid);
	if (!a)
		return true;
	if (a->misses > 1)
		return false;
	q = is_probe_due(home, a) ? malloc(sizeof(*q)) : NULL;
	if (q) {
		*q = (struct question){ home, pid };
		a->is_asking = true;
		a->asked_ms = uv_now(svc->loop);
		service_call(svc, svc->conf.node_id, MSG_pids_signal, &req, CALL_TIMEOUT_MS,
			     probe_answered, q);
	}
	return true;
}

static void forget_absent(struct pids_home *home)
{
	for (size_t i = home->nr_absent; i-- > 0;)
		if (uv_now(home->svc->loop) > home->absent[i].asked_ms + FORGET_MS)
			BY_ID_REMOVE(home->absent, home->nr_absent, home->absent[i].pid);
}

/* ---- tables ---- */

static void copied(void *ctx, int error, const struct wire_blob *copies)
{
	_cleanup_free_ struct pids_watcher *w = ctx;
	uint8_t bytes[PID_TABLE_PACKED_MAX];
	const struct msg_pids_watch_rep rep = {
		{ bytes, (uint32_t)pid_table_pack(&w->table, bytes) }, *copies
	};

	(void)error;
	rpc_reply(w->rq, 0, &rep);
}

static void check(struct pids_home *home, struct pids_watcher *w)
{
	w->is_checked = true;
	if (!pid_table_update(&w->table, &home->scan.view) && uv_now(home->svc->loop) < w->until_ms)
		return;
	DL_DELETE(home->watchers, w);
	pids_copier_run(&home->copier, -1, &w->table, &w->known, copied, w);
}

/* As pids_home_refresh() and check(), without a scan. */
static void check_one(struct pids_home *home, struct pids_watcher *w, uint32_t pid)
{
	struct home_process p;
	const int r = home_process_read(pid, &p);

	if ((!r || r == -ESRCH) && !home_scan_read_boot(&home->scan) &&
	    jobs_refresh(home->svc->registry) >= 0 && !home->svc->adopting)
		pid_table_update_one(&w->table,
				     &(struct home_view){ .boot = home->scan.view.boot,
							  .v = &p,
							  .nr = !r,
							  .has_moved = has_moved,
							  .ctx = home },
				     pid);
	pids_copier_run(&home->copier, -1, &w->table, &w->known, copied, w);
}

/* A process is in the registry before it ends here, so the registry is read second. */
int pids_home_refresh(struct pids_home *home)
{
	const int changed = home_scan_refresh(&home->scan);
	const int r = changed < 0 ? changed : jobs_refresh(home->svc->registry);
	struct pids_watcher *w, *tmp;

	if (r < 0 || home->svc->adopting)
		return r < 0 ? r : 0;
	forget_absent(home);
	DL_FOREACH_SAFE(home->watchers, w, tmp)
		if (changed || !w->is_checked || home->scan.round % RECHECK_ROUNDS == 0)
			check(home, w);
	return 0;
}

static void *do_nothing(void *arg)
{
	return arg;
}

/*
 * A job takes an expected pid for a process, and may wait for its end. So an idle node passes its
 * next pids, each with a thread: a write to ns_last_pid could undo a fork's.
 */
static void skip_expected_pid(struct pids_home *home)
{
	const struct home_view *view = &home->scan.view;
	const struct pids_watcher *w = home->watchers;
	pthread_t thread;

	while (w && !w->table.ahead_max)
		w = w->next;
	if (!w || view->last_pid != view->settled_pid || uv_now(home->svc->loop) < home->skip_at_ms)
		return;
	home->skip_at_ms = uv_now(home->svc->loop) + SKIP_MS;
	if (!pthread_create(&thread, NULL, do_nothing, NULL))
		pthread_join(thread, NULL);
}

static void on_timer(uv_timer_t *timer)
{
	struct pids_home *home = timer->data;

	skip_expected_pid(home);
	if (home->watchers)
		pids_home_refresh(home);
	else
		uv_timer_stop(timer);
}

/* The view may be older than the asker's table, so the answer waits for the next scan. */
static void on_watch(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pids_watch_req *req = msg;
	struct pids_home *home = ctx;
	struct pids_watcher *w = calloc(1, sizeof(*w));
	const int r = w ? pid_table_unpack(req->table.p, req->table.len, &w->table) : -ENOMEM;

	(void)conn;
	if (r) {
		free(w);
		rpc_reply(rq, r, NULL);
		return;
	}
	w->rq = rq;
	w->known = w->table;
	if (req->only) {
		check_one(home, w, req->only);
		return;
	}
	w->until_ms = uv_now(home->svc->loop) + WATCH_MS;
	DL_APPEND(home->watchers, w);
	if (!uv_is_active((uv_handle_t *)&home->timer))
		uv_timer_start(&home->timer, on_timer, 0, SCAN_MS);
}

/* ---- signals ---- */

/* START_TICKS may be NULL. Only the kernel may say that kill(2) was called. */
static int deliver(uint32_t pid, const uint64_t *start_ticks, const struct msg_pids_signal_req *req)
{
	_cleanup_close_ int pidfd = unix_pidfd_open((pid_t)pid);
	siginfo_t info = { .si_signo = (int)req->signo, .si_code = SI_QUEUE };
	struct home_process p;

	if (pidfd < 0 || home_process_read(pid, &p) ||
	    (start_ticks && (req->is_ahead ? p.start_ticks < *start_ticks || p.is_minor :
					     p.start_ticks != *start_ticks)))
		return -ESRCH;
	if (req->by && req->by != p.uid && req->by != p.saved_uid)
		return -EPERM;
	if (req->signo == SIGKILL)
		log_info("pids", "process %u gets SIGKILL from %s", pid,
			 start_ticks ? "a job that has moved" : "a stand-in on another node");
	info.si_pid = (pid_t)req->sender;
	info.si_uid = req->by;
	info.si_value.sival_ptr = (void *)(uintptr_t)req->value;
	return unix_pidfd_send_signal(pidfd, info.si_signo, &info) ? -errno : 0;
}

static void forwarded(void *ctx, int status, const void *rep)
{
	rpc_reply(ctx, status, rep);
}

static void answer(struct rpc_req *rq, int error)
{
	rpc_reply(rq, 0, &(struct msg_pids_signal_rep){ wire_status_from_errno(error) });
}

static bool is_leaving(const struct guest *g)
{
	const struct source *s;

	LL_FOREACH(g->svc->sources, s)
		if (s->p.guest == g && s->p.kind == SOURCE_MOVE && s->state != SOURCE_DONE &&
		    s->state != SOURCE_FAILED && s->state != SOURCE_REPLACED)
			return true;
	return false;
}

/* In the middle of a move a signal would be lost with the original, so the asker must try again. */
static void signal_moved(struct service *svc, struct rpc_req *rq, struct msg_pids_signal_req req)
{
	const struct guest *host = guest_with(svc, req.cpid);
	struct guest *g;
	const pid_t pid = guest_find_cpid(svc, req.cpid, &g);
	const uint32_t node = jobs_away_node(svc->registry, req.cpid);

	if ((host && (!host->running || is_leaving(host))) || req.hops++ == HOPS_MAX)
		rpc_reply(rq, -EAGAIN, NULL);
	else if (pid)
		answer(rq, deliver((uint32_t)pid, NULL, &req));
	else if (!node || config_node_was_removed(svc->config, node))
		answer(rq, -ESRCH);
	else
		service_call(svc, node, MSG_pids_signal, &req, CALL_TIMEOUT_MS, forwarded, rq);
}

static void on_signal(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct msg_pids_signal_req req = *(const struct msg_pids_signal_req *)msg;
	struct pids_home *home = ctx;
	struct service *svc = home->svc;
	int r = svc->adopting ? -EAGAIN : jobs_refresh(svc->registry);

	(void)conn;
	if (!r)
		r = home_scan_read_boot(&home->scan);
	if (r) {
		rpc_reply(rq, r, NULL);
		return;
	}
	if (!req.cpid) {
		r = req.boot == home->scan.view.boot ? deliver(req.pid, &req.start_ticks, &req) :
						       -ESRCH;
		req.cpid = cpid_of(svc, req.pid);
		if (r != -ESRCH || req.is_ahead || !is_reserved(svc, req.cpid)) {
			answer(rq, r);
			return;
		}
	}
	signal_moved(svc, rq, req);
}

_Static_assert(sizeof(struct msg_stub_signal_rep) == sizeof(struct msg_pids_signal_rep),
	       "one serves as the other");

static void on_stub_signal(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_stub_signal_req *req = msg;

	on_signal(ctx, conn, rq,
		  &(struct msg_pids_signal_req){ .cpid = req->cpid,
						 .signo = req->signo,
						 .value = req->value,
						 .sender = req->sender,
						 .by = req->by });
}

void pids_home_start(struct pids_home *home, struct service *svc)
{
	home->svc = svc;
	home->copier.loop = svc->loop;
	home->scan.view.has_moved = has_moved;
	home->scan.view.ctx = home;
	uv_timer_init(svc->loop, &home->timer);
	home->timer.data = home;
	rpc_handle(svc->rpc, MSG_pids_watch, on_watch, home);
	rpc_handle(svc->rpc, MSG_pids_signal, on_signal, home);
	rpc_handle(svc->rpc, MSG_stub_signal, on_stub_signal, home);
}
