/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/descendants.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <utlist.h>

#include "cluster/local/cpid.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/proc.h"
#include "migrate/deputy/deputy.h"
#include "wire/errors.h"

enum {
	ROUND_MS = 400, /* in which each process is probed, unless there are many */
	PROBE_MS = 20,
	RETRY_MS = 200,
	/* pkill -u and systemd signal a group's members one by one, and the watcher last. */
	GROUP_LAG_MS = 50,
	GROUP_MS = 1000, /* a report that has not come by then never will */
	CALL_MS = 10000,
};

/* Signal 0 is a probe. */
struct descendant_signal {
	struct descendant *to;
	struct msg_stub_signal_req req;
	uint64_t at_ms;
	bool has_missed; /* one miss may come from a move that the call has crossed */
	struct descendant_signal *prev, *next;
};

static void on_timer(uv_timer_t *timer);

static void proceed_in(struct descendants *all, uint64_t ms)
{
	uv_timer_start(&all->timer, on_timer, ms, 0);
}

/* ---- the stubs ---- */

static void forget(struct descendants *all, struct descendant *p)
{
	p->pid = 0;
	all->nr_stubs--;
}

static void end_stub(struct descendants *all, struct descendant *p)
{
	int status;

	if (!p->pid)
		return;
	kill(p->pid, SIGKILL);
	while (waitpid(p->pid, &status, __WALL) > 0 && WIFSTOPPED(status))
		;
	forget(all, p);
}

void descendants_end(struct deputy *d)
{
	for (size_t i = d->descendants.nr; i-- > 0;)
		end_stub(&d->descendants, &d->descendants.v[i]);
}

static void enqueue(struct descendants *all, struct descendant *p, struct msg_stub_signal_req req)
{
	struct descendant_signal *s = malloc(sizeof(*s));

	if (!s)
		return;
	req.cpid = p->cpid;
	*s = (struct descendant_signal){ p, req, monotonic_ms() };
	if (!all->signals)
		proceed_in(all, 0);
	DL_APPEND(all->signals, s);
}

/* The images have what the kernel or a process of the tree has sent to the original. */
static bool is_from_outside(const struct descendants *all, pid_t root, const siginfo_t *si)
{
	struct tree_proc first;

	if (si->si_code > 0 || si->si_code == SI_TIMER ||
	    (!tree_proc_read(root, &first) && si->si_pid == first.nspid))
		return false;
	for (size_t i = 0; i < all->nr; i++)
		if (all->v[i].pid && all->v[i].nspid == si->si_pid)
			return false;
	return true;
}

static void stub_got(struct deputy *d, struct descendant *p, const siginfo_t *si)
{
	const struct node_identity *node = &d->client.id;
	struct msg_stub_signal_req req = {
		.signo = (uint32_t)si->si_signo,
		.value = (uintptr_t)si->si_value.sival_ptr,
		.sender = si->si_pid ? cpid_make(node->pid_bits, node->id, (uint32_t)si->si_pid) :
				       0,
		.by = si->si_code == SI_USER && !si->si_uid ? 0 : p->user,
	};

	if (is_from_outside(&d->descendants, d->root, si))
		enqueue(&d->descendants, p, req);
}

static void stub_killed(struct deputy *d, struct descendant *p)
{
	forget(&d->descendants, p);
	enqueue(&d->descendants, p,
		(struct msg_stub_signal_req){ .signo = SIGKILL, .by = p->user });
}

bool descendants_changed(struct deputy *d, pid_t pid, int status)
{
	struct descendants *all = &d->descendants;
	struct descendant *p = NULL;
	siginfo_t si;

	for (size_t i = 0; i < all->nr && !p; i++)
		p = all->v[i].pid == pid ? &all->v[i] : NULL;
	if (!p)
		return false;
	if (WIFSTOPPED(status)) {
		if (status >> 16 == 0 && !ptrace(PTRACE_GETSIGINFO, pid, 0, &si))
			stub_got(d, p, &si);
		ptrace(PTRACE_CONT, pid, 0, 0); /* the stub neither stops nor ends */
	} else if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) {
		stub_killed(d, p);
	} else {
		forget(all, p);
	}
	return true;
}

/* ---- signals to the group ---- */

void descendants_note_group_signal(struct deputy *d, uint32_t signo)
{
	struct descendants *all = &d->descendants;
	const bool is_outdated = !all->signals && monotonic_ms() > all->group_ms + GROUP_MS;

	all->group_ms = monotonic_ms();
	for (size_t i = 0; i < all->nr && signo < NSIG; i++) {
		uint8_t *counts = all->v[i].by_group;

		if (is_outdated)
			memset(counts, 0, NSIG);
		if (all->v[i].is_in_group && counts[signo] < UINT8_MAX)
			counts[signo]++;
	}
}

static bool may_be_for_group(const struct deputy *d, const struct descendant_signal *s)
{
	const pid_t watcher = d->signals.watcher;
	const uint64_t age_ms = monotonic_ms() - s->at_ms;
	struct proc_status st;

	if (!s->req.signo || !s->to->is_in_group || !watcher || age_ms > GROUP_MS)
		return false;
	return age_ms < GROUP_LAG_MS ||
	       (!proc_status_read(watcher, &st) && (st.state != 'S' || st.sig_pending));
}

static bool goes_to_group(const struct descendants *all, const struct descendant_signal *s)
{
	uint8_t *count = &s->to->by_group[s->req.signo];

	if (!*count || s->req.signo == SIGKILL || s->at_ms > all->group_ms + GROUP_MS)
		return false;
	--*count;
	return true;
}

/* ---- calls ---- */

static void drop_first(struct descendants *all)
{
	struct descendant_signal *s = all->signals;

	DL_DELETE(all->signals, s);
	free(s);
	proceed_in(all, all->signals ? 0 : MAX(ROUND_MS / MAX(all->nr_stubs, 1), PROBE_MS));
}

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_stub_signal_rep *rep = msg;
	struct descendants *all = ctx;
	struct descendant_signal *s = TAKE_PTR(all->asking);
	const int error = status ? 0 : wire_status_to_errno((uint16_t)rep->error);

	if (status && s->req.signo) {
		proceed_in(all, RETRY_MS);
	} else if (error == -ESRCH && !s->has_missed) {
		s->has_missed = true;
		proceed_in(all, PROBE_MS);
	} else {
		if (error == -ESRCH)
			end_stub(all, s->to);
		drop_first(all);
	}
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct descendants *all = ctx;

	status = status ?:
			  rpc_call(conn, MSG_stub_signal, &all->asking->req, CALL_MS, answered, all);
	if (status)
		answered(all, status, NULL);
}

static void probe_next(struct descendants *all)
{
	do
		all->probed = (all->probed + 1) % all->nr;
	while (!all->v[all->probed].pid);
	enqueue(all, &all->v[all->probed], (struct msg_stub_signal_req){ 0 });
}

static void on_timer(uv_timer_t *timer)
{
	struct deputy *d = timer->data;
	struct descendants *all = &d->descendants;
	struct descendant_signal *s = all->signals;

	if (!s && all->nr_stubs)
		probe_next(all);
	if (!s || all->asking)
		return;
	if (may_be_for_group(d, s)) {
		proceed_in(all, PROBE_MS);
	} else if (goes_to_group(all, s)) {
		drop_first(all);
	} else {
		deputy_signals_exit_at_shutdown(d, s->req.signo);
		all->asking = s;
		peers_get(all->node, config_node_by_id(d->client.config, d->client.id.id),
			  connected, all);
	}
}

int descendants_start(struct deputy *d)
{
	struct descendants *all = &d->descendants;
	const int r = peers_new(&(struct peers_conf){ d->client.rpc, PORT_MIGRATE, CALL_MS },
				&all->node);

	if (r)
		return r;
	uv_timer_init(&d->loop, &all->timer);
	all->timer.data = d;
	all->nr_stubs = all->nr;
	proceed_in(all, PROBE_MS);
	for (size_t i = 0; i < all->nr; i++)
		if (ptrace(PTRACE_CONT, all->v[i].pid, 0, 0))
			stub_killed(d, &all->v[i]);
	return 0;
}
