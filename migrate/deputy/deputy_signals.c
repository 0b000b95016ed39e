/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/deputy_signals.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/local/cpid.h"
#include "common/clock.h"
#include "common/proc.h"
#include "migrate/job/chan.h"
#include "migrate/deputy/deputy.h"

/* Only a signal that was sent to the watcher alone normally waits this long. */
#define SECOND_REPORT_MS 500

static uint64_t bit_of(uint32_t signo)
{
	return signo >= 1 && signo <= 64 ? 1ull << (signo - 1) : 0;
}

/* ---- passing on ---- */

static void on_timeout(uv_timer_t *t);

static void pass_ready(struct deputy *d)
{
	struct deputy_signals *s = &d->signals;
	struct msg_job_signal_req req;

	if (!s->watcher)
		signal_merge_settle(&s->merge, FROM_WATCHER);
	if (d->gone)
		signal_merge_settle(&s->merge, FROM_STUB);
	while (signal_merge_take(&s->merge, &req)) {
		deputy_signals_exit_at_shutdown(d, req.signo);
		if (!s->is_bound ||
		    !(bit_of(req.signo) & (bit_of(SIGHUP) | bit_of(SIGINT) | bit_of(SIGTERM))))
			follow_signal(d->follow, &req);
		uv_timer_stop(&s->timeout);
	}
	if (s->merge.nr && !uv_is_active((uv_handle_t *)&s->timeout))
		uv_timer_start(&s->timeout, on_timeout, SECOND_REPORT_MS, 0);
}

static void on_timeout(uv_timer_t *t)
{
	struct deputy *d = t->data;

	signal_merge_settle(&d->signals.merge, FROM_BOTH);
	pass_ready(d);
}

/* ---- the stub ---- */

static bool is_key(uint32_t signo, int code)
{
	return code == SI_KERNEL && (signo == SIGINT || signo == SIGQUIT || signo == SIGTSTP);
}

/* The job's own terminal sends this signal when it gets the new size. */
static bool is_resize(const struct deputy *d, uint32_t signo, int code)
{
	return d->terminal && signo == SIGWINCH && code == SI_KERNEL;
}

/* A timer of the original has expired during the move. The copy has that timer, or its signal. */
static bool is_old_itimer(const struct deputy *d, uint32_t signo, int code)
{
	return !d->started && code == SI_KERNEL &&
	       (signo == SIGALRM || signo == SIGVTALRM || signo == SIGPROF);
}

/* cfs(1) promises that these end the whole job of cfs run, also when only its pid gets them. */
static bool ends_run(const struct deputy *d, uint32_t signo)
{
	return d->started &&
	       (signo == SIGHUP || signo == SIGINT || signo == SIGQUIT || signo == SIGTERM);
}

/* The guess where nothing better is known: a terminal signals a group, and so does fg. */
static bool is_likely_for_group(const struct signalfd_siginfo *si)
{
	return si->ssi_code == SI_KERNEL || si->ssi_signo == SIGCONT;
}

/* The receivers, unless the watcher reports the same signal. */
static enum job_whom receivers(struct deputy *d, const struct signalfd_siginfo *si)
{
	struct deputy_signals *s = &d->signals;

	if (is_key(si->ssi_signo, si->ssi_code) || ends_run(d, si->ssi_signo))
		return JOB_TO_GROUP;
	if (s->during_move & bit_of(si->ssi_signo)) {
		s->during_move &= ~bit_of(si->ssi_signo);
		return JOB_TO_MEMBERS;
	}
	if (!is_likely_for_group(si))
		return JOB_TO_ROOT;
	return s->watcher ? JOB_TO_ROOT_OR_GROUP : JOB_TO_GROUP;
}

void deputy_signals_from_stub(struct deputy *d, const struct signalfd_siginfo *si)
{
	struct deputy_signals *s = &d->signals;
	struct msg_job_signal_req req = {
		.signo = si->ssi_signo, .uid = si->ssi_uid, .value = si->ssi_ptr, .by = d->user
	};
	bool is_known;

	/* Of timers and children that have moved with the process, or of the watcher. */
	if (si->ssi_code == SI_TIMER || (si->ssi_signo == SIGCHLD && si->ssi_code > 0))
		return;
	if (is_old_itimer(d, si->ssi_signo, si->ssi_code))
		return;
	if (d->terminal && (si->ssi_signo == SIGWINCH || si->ssi_signo == SIGCONT))
		terminal_look(d->terminal);
	if (is_resize(d, si->ssi_signo, si->ssi_code))
		return;
	req.whom = (uint8_t)receivers(d, si);
	if (si->ssi_code != SI_KERNEL && si->ssi_pid)
		req.pid = cpid_make(d->client.id.pid_bits, d->client.id.id, si->ssi_pid);
	/* sigqueue(3) and its like, with their negative codes, cannot address a group. */
	is_known = si->ssi_code < 0 || is_key(req.signo, si->ssi_code);
	signal_merge_add(&s->merge, is_known ? FROM_BOTH : FROM_STUB, &req);
	/*
	 * The kernel signals the youngest member of a group first, so the watcher has this signal
	 * already if it gets it at all. Its next stop tells.
	 */
	if (s->watcher && signal_merge_awaits(&s->merge, FROM_WATCHER))
		ptrace(PTRACE_INTERRUPT, s->watcher, 0, 0);
	pass_ready(d);
}

void deputy_signals_note_pending(struct deputy *d, const struct tree *tree,
				 const unsigned saved[NSIG])
{
	/* CRIU leaves a SIGSTOP for each process. */
	uint64_t common = ~(bit_of(SIGSTOP) | bit_of(SIGCHLD));
	pid_t group = getpgid(d->root);
	unsigned nr_members = 0;

	for (uint32_t signo = 1; signo < NSIG; signo++)
		if (saved[signo])
			common &= ~bit_of(signo);
	for (size_t i = 0; i < tree->nr; i++) {
		pid_t pid = tree->procs[i].pid;
		struct proc_status st;

		if (getpgid(pid) != group || proc_status_read(pid, &st) || st.state == 'Z')
			continue;
		common &= st.sig_pending;
		nr_members++;
	}
	d->signals.during_move = nr_members > 1 ? common : 0;
}

/* ---- the watcher ---- */

static void watcher_got(struct deputy *d, uint32_t signo, int code)
{
	struct msg_job_signal_req req = { .signo = signo, .whom = JOB_TO_OTHERS, .by = d->user };

	/* The stub's report of a key is for the whole group. */
	if ((is_key(signo, code) && !d->gone) || is_resize(d, signo, code))
		return;
	if (code <= 0)
		descendants_note_group_signal(d, signo);
	signal_merge_add(&d->signals.merge, FROM_WATCHER, &req);
	/* A stopped stub reports nothing until it is continued or killed. */
	if (d->stopped && signo != SIGCONT && signo != SIGKILL)
		signal_merge_settle(&d->signals.merge, FROM_STUB);
}

static bool has_nothing_pending(pid_t pid)
{
	struct __ptrace_peeksiginfo_args first = { .flags = PTRACE_PEEKSIGINFO_SHARED, .nr = 1 };
	siginfo_t si;

	return ptrace(PTRACE_PEEKSIGINFO, pid, &first, &si) == 0;
}

static void watcher_stopped(struct deputy *d, int status)
{
	struct deputy_signals *s = &d->signals;
	siginfo_t si;

	if (status >> 16 == 0 && ptrace(PTRACE_GETSIGINFO, s->watcher, 0, &si) == 0) {
		if (si.si_code != SI_TKILL) {
			watcher_got(d, (uint32_t)si.si_signo, si.si_code);
		} else if (s->watching) {
			s->during_move = 0;
			s->watching(d);
		}
	}
	if (has_nothing_pending(s->watcher))
		signal_merge_settle(&s->merge, FROM_WATCHER);
	/* The signal is discarded: the watcher neither stops nor ends. */
	ptrace(PTRACE_CONT, s->watcher, 0, 0);
}

static void watcher_ended(struct deputy *d, int status)
{
	d->signals.watcher = 0;
	if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGKILL)
		return;
	watcher_got(d, SIGKILL, SI_USER);
	deputy_signals_watch_group(d);
}

void deputy_signals_tracee_changed(struct deputy *d, pid_t pid, int status)
{
	struct deputy_signals *s = &d->signals;

	if (!s->watcher && WIFSTOPPED(status))
		s->watcher = pid;
	if (pid == s->watcher && !WIFSTOPPED(status)) {
		watcher_ended(d, status);
	} else if (pid != s->watcher || status >> 16 == PTRACE_EVENT_EXEC) {
		/* The stub of cfs run is the user's process, and may be any program. */
		ptrace(PTRACE_DETACH, pid, 0, 0);
		if (pid == s->watcher)
			s->watcher = 0;
	} else if (s->group_ended) {
		deputy_signals_end_group(d);
	} else {
		watcher_stopped(d, status);
	}
	pass_ready(d);
}

void deputy_signals_watch_group(struct deputy *d)
{
	if (d->traces && !d->gone && !d->signals.group_ended)
		deputy_tell(d, STUB_WATCH_GROUP, 0);
}

/* Waits, so that the group is empty when the stub's parent hears of the stub's end. */
void deputy_signals_end_group(struct deputy *d)
{
	struct deputy_signals *s = &d->signals;
	int status;

	s->group_ended = true;
	if (!s->watcher || kill(s->watcher, SIGKILL))
		return;
	while (waitpid(s->watcher, &status, __WALL) > 0 && WIFSTOPPED(status))
		;
	s->watcher = 0;
}

void deputy_signals_init(struct deputy *d)
{
	uv_timer_init(&d->loop, &d->signals.timeout);
	d->signals.timeout.data = d;
}
