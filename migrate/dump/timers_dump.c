/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * CRIU saves the pending signals of a process, then its memory, and then its timers. A timer that
 * expires in between is in neither part of the image. Its signal is still pending in the original,
 * so each timer with such a signal is set to expire at once in the copy.
 */
#include "migrate/dump/timers_dump.h"

#include <errno.h>
#include <stdio.h>
#include <sys/timerfd.h>

#include "common/proc.h"
#include "migrate/dump/image_edit.h"
#include "migrate/dump/saved_signals.h"
#include "migrate/images.pb-c.h"
#include "migrate/dump/signal_peek.h"

struct process {
	const struct tree_proc *proc;
	const char *images;
	pid_t criu;
	pid_t nstid; /* the thread at hand */
	TaskTimersEntry *timers;
	bool changed;
};

/* ---- timers that send signals ---- */

/* Of several standard signals with the same number, a restore keeps only the first. */
static bool will_be_restored(const SignalQueueEntry *saved, const siginfo_t *pending)
{
	for (size_t i = 0; saved && i < saved->n_signals; i++) {
		const siginfo_t si = saved_signals_get(saved, i);

		if (si.si_signo != pending->si_signo)
			continue;
		if (pending->si_code != SI_TIMER ||
		    (si.si_code == SI_TIMER && si.si_timerid == pending->si_timerid))
			return true;
		if (si.si_signo < FIRST_REALTIME_SIGNAL)
			return false;
	}
	return false;
}

static ItimerEntry *itimer_of(const TaskTimersEntry *timers, int signo)
{
	switch (signo) {
	case SIGALRM:
		return timers->real;
	case SIGVTALRM:
		return timers->virt;
	case SIGPROF:
		return timers->prof;
	default:
		return NULL;
	}
}

/* Makes the timer that sent SI, if a timer did, expire at once. */
static void expire_sender(struct process *p, const siginfo_t *si)
{
	ItimerEntry *itimer = si->si_code == SI_KERNEL ? itimer_of(p->timers, si->si_signo) : NULL;

	if (itimer) {
		itimer->vsec = 0;
		itimer->vusec = 1;
		p->changed = true;
	}
	for (size_t i = 0; si->si_code == SI_TIMER && i < p->timers->n_posix; i++) {
		PosixTimerEntry *timer = p->timers->posix[i];

		if (timer->it_id != (uint32_t)si->si_timerid)
			continue;
		timer->vsec = 0;
		timer->vnsec = 1;
		p->changed = true;
	}
}

static int compare_queue(struct process *p, bool shared, const SignalQueueEntry *saved)
{
	siginfo_t pending[SIGNAL_PEEK_MAX];
	int nr = SIGNAL_PEEK_MAX;

	for (unsigned from = 0; nr == SIGNAL_PEEK_MAX; from += SIGNAL_PEEK_MAX) {
		nr = signal_peek(p->criu, p->nstid, shared, from, pending);
		for (int i = 0; i < nr; i++)
			if ((pending[i].si_code == SI_TIMER || pending[i].si_code == SI_KERNEL) &&
			    !will_be_restored(saved, &pending[i]))
				expire_sender(p, &pending[i]);
	}
	return nr < 0 ? nr : 0;
}

static int edit_core(struct process *p, image_editor edit)
{
	char name[32];

	snprintf(name, sizeof(name), "core-%d.img", p->nstid);
	return image_edit(p->images, name, &core_entry__descriptor, edit, p);
}

static int compare_thread(void *ctx, ProtobufCMessage *msg)
{
	const CoreEntry *core = (CoreEntry *)msg;

	return core->thread_core ? compare_queue(ctx, false, core->thread_core->signals_p) : 0;
}

static int compare_threads(struct process *p)
{
	_cleanup_dir_ DIR *threads = tree_threads(p->proc->pid);

	if (!threads)
		return -errno;
	DIR_FOREACH_NUMBER(threads, tid) {
		struct proc_status st;
		int r = proc_status_read_thread(p->proc->pid, tid, &st);

		if (!r && st.sig_pending) {
			p->nstid = st.nspid;
			r = edit_core(p, compare_thread);
		}
		if (r)
			return r;
	}
	return 0;
}

static int correct_process(void *ctx, ProtobufCMessage *msg)
{
	const CoreEntry *core = (CoreEntry *)msg;
	struct process *p = ctx;
	struct proc_status st;
	int r;

	if (!core->tc || !core->tc->timers)
		return 0;
	p->timers = core->tc->timers;
	r = proc_status_read(p->proc->pid, &st);
	if (!r && st.sig_pending)
		r = compare_queue(p, true, core->tc->signals_s);
	/* Only a POSIX timer can signal a single thread. */
	if (!r && p->timers->n_posix)
		r = compare_threads(p);
	return r ? r : p->changed;
}

/* ---- timerfd ---- */

/*
 * CRIU restores an absolute timer by adding the whole seconds of the clock to the time that was
 * left. So it would expire up to a second early, and one that is disarmed would expire, too.
 * deadlines_transfer.c then sets one on the wall clock exactly.
 */
static int correct_timerfd(void *ctx, ProtobufCMessage *msg)
{
	TimerfdEntry *timer = ((FileEntry *)msg)->tfd;
	bool is_wall_clock;

	(void)ctx;
	if (!timer || !(timer->settime_flags & TFD_TIMER_ABSTIME))
		return 0;
	/* Only on a clock that can be set does an absolute timer differ from a relative one. */
	is_wall_clock = timer->clockid == CLOCK_REALTIME || timer->clockid == CLOCK_REALTIME_ALARM;
	if (is_wall_clock && (timer->vsec || timer->vnsec))
		timer->vsec++;
	else
		timer->settime_flags = 0;
	return 1;
}

int timers_dump_correct(const struct tree *tree, const char *images)
{
	pid_t criu = tree_tracer(tree->procs[0].pid);
	int r = image_edit(images, "files.img", &file_entry__descriptor, correct_timerfd, NULL);

	for (size_t i = 0; i < tree->nr && !r; i++) {
		const struct tree_proc *proc = &tree->procs[i];
		struct process p = {
			.proc = proc, .images = images, .criu = criu, .nstid = proc->nspid
		};

		if (proc->state != 'Z')
			r = edit_core(&p, correct_process);
	}
	return r;
}
