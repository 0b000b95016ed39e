/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/placeholders.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/log.h"
#include "migrate/job/job_parent.h"
#include "migrate/pids/proc_copy.h"
#include "migrate/process/tree.h"

enum {
	TEND_MS = 50,
	RETRY_MS = 250, /* while a process of the job has the pid */
	SWEEP_MS = 500, /* a command that kills many processes has reached the canary by then */
	ABSENCE_MS = 2000, /* after a kill or an eviction */
};

#define NEVER UINT64_MAX

#define FOR_EACH(all, p) \
	for (typeof(&(all)->v[0]) p = (all)->v; (p) < (all)->v + PID_TABLE_MAX; (p)++)

int placeholders_init(struct placeholders *all)
{
	all->users = mmap(NULL, (PID_TABLE_MAX + 1) * sizeof(*all->users), PROT_READ | PROT_WRITE,
			  MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (all->users == MAP_FAILED)
		return -errno;
	return proc_mounts_init(&all->mounts, KEEPER_FD_MOUNT_NAMESPACE, KEEPER_FD_COPIES);
}

static struct placeholder_user *user_of(const struct placeholders *all, const struct placeholder *p)
{
	return &all->users[p - all->v];
}

static uint32_t uid_of(const struct placeholders *all, const struct placeholder *p)
{
	return p->entry.flags & PID_OWN ? all->table.uid : 0;
}

static struct placeholder *find(struct placeholders *all, uint32_t pid)
{
	FOR_EACH(all, p)
	if (p->entry.pid == pid)
		return p;
	return NULL;
}

static void end(struct placeholder *p)
{
	if (p->process)
		placeholder_end(p->process);
	p->process = 0;
}

/* ---- process groups: a signal to one reaches each member, and goes home from there ---- */

static void join(struct placeholder *p, pid_t leader)
{
	if (p->process && p->leader != leader && !setpgid(p->process, leader ?: getpgrp()))
		p->leader = leader;
}

static void set_group(struct placeholder *p, uint32_t group)
{
	if (group != p->group)
		join(p, 0);
	p->group = group;
}

/* Members keep a group's number in use, so its leader could not start again. */
static void dissolve_group(struct placeholders *all, uint32_t group)
{
	FOR_EACH(all, p)
	if (p->group == group)
		join(p, 0);
}

/* As at home, the members stay when their leader ends. The parent is not our child. */
static void form_groups(struct placeholders *all)
{
	FOR_EACH(all, p)
	if (p->group && p->group == p->entry.pid && !p->is_parent)
		join(p, p->process);
	FOR_EACH(all, p)
	{
		const struct placeholder *leader = p->group && !p->is_parent ? find(all, p->group) :
									       NULL;

		if (leader && leader->process && leader->leader == leader->process)
			join(p, leader->process);
	}
}

/* ---- signals ---- */

static void queue(struct placeholders *all, const struct placeholder *p, struct keeper_signal s)
{
	const struct keeper_signal *last = all->nr_signals > 1 ?
						   &all->signals[all->nr_signals - 1] :
						   NULL;

	s.boot = p->boot;
	s.pid = p->entry.pid;
	s.start_ticks = p->entry.start_ticks;
	s.is_ahead = p->entry.flags & PID_AHEAD;
	/* The kernel merges these too. The first in the queue may have been delivered. */
	if (last && last->pid == s.pid && last->signo == s.signo && last->by == s.by &&
	    s.signo < (uint32_t)SIGRTMIN)
		return;
	if (all->nr_signals < PLACEHOLDERS_SIGNALS_MAX)
		all->signals[all->nr_signals++] = s;
}

void placeholders_drop_first_signal(struct placeholders *all)
{
	if (all->nr_signals == PLACEHOLDERS_SIGNALS_MAX)
		log_warn("pids", "a job has sent signals faster than its home node took them, and "
				 "some are lost");
	if (all->nr_signals)
		memmove(all->signals, all->signals + 1, --all->nr_signals * sizeof(*all->signals));
}

/*
 * A sender outside the job has the pid 0 here, and cfs-job has 1. A sender can state any user in
 * sigqueue(3), but not in kill(2).
 */
static void take_signal(struct placeholders *all, struct placeholder *p, const siginfo_t *info)
{
	const bool is_kill = info->si_code == SI_USER || info->si_code == SI_TKILL;

	if (placeholder_is_eviction(info) && !p->is_parent) {
		dissolve_group(all, p->entry.pid);
		end(p);
		p->start_ms = monotonic_ms() + ABSENCE_MS;
	} else if ((is_kill || info->si_code == SI_QUEUE) && info->si_pid > 1) {
		queue(all, p,
		      (struct keeper_signal){
			      .signo = (uint32_t)info->si_signo,
			      .sender = (uint32_t)info->si_pid,
			      .by = is_kill && !info->si_uid ? 0 : all->table.uid,
			      .value = is_kill ? 0 : (uintptr_t)info->si_value.sival_ptr,
		      });
	}
}

/* The kernel does not say who has sent SIGKILL. If the canary lives, it was meant for this one. */
static void judge_kill(struct placeholders *all, struct placeholder *p, uint64_t now_ms)
{
	const bool by_root = all->table.has_root && !p->was_own;

	if (now_ms < p->killed_ms + SWEEP_MS || (all->canary && !placeholder_is_quiet(all->canary)))
		return;
	if (all->canary && (p->was_own || by_root) && !(p->is_parent && all->parent_is_dismissed)) {
		queue(all, p,
		      (struct keeper_signal){ .signo = SIGKILL,
					      .by = by_root ? 0 : all->table.uid });
		p->start_ms = now_ms + ABSENCE_MS;
	}
	p->killed_ms = 0;
}

static void take_status(struct placeholders *all, pid_t process, int status)
{
	struct placeholder *p = NULL;
	siginfo_t info;

	FOR_EACH(all, each)
	if (each->process == process)
		p = each;
	if (WIFSTOPPED(status)) {
		const bool is_signal = p && !(status >> 16) &&
				       !ptrace(PTRACE_GETSIGINFO, process, 0, &info);

		ptrace(PTRACE_CONT, process, 0, 0);
		if (is_signal)
			take_signal(all, p, &info);
	} else if (process == all->canary) {
		all->canary = 0;
		all->canary_ms = monotonic_ms() + ABSENCE_MS;
		FOR_EACH(all, each)
		each->killed_ms = 0;
	} else if (p) {
		p->process = 0;
		p->killed_ms = WIFSIGNALED(status) && all->canary ? monotonic_ms() : 0;
		if (!all->canary)
			all->canary_ms = monotonic_ms() + ABSENCE_MS;
	}
}

void placeholders_reap(struct placeholders *all)
{
	pid_t process;
	int status;

	while ((process = waitpid(-1, &status, WNOHANG | __WALL)) > 0)
		take_status(all, process, status);
}

/* ---- the table ---- */

static void adopt_parent(struct placeholders *all, pid_t process)
{
	struct tree_proc parent;
	struct placeholder *p = tree_proc_read(process, &parent) ?
					NULL :
					find(all, (uint32_t)parent.nspid);

	if (p && !p->process && !placeholder_adopt(process, uid_of(all, p))) {
		p->process = process;
		p->is_parent = true;
	}
}

/* A pid that was only expected must not vanish for a moment when its process appears. */
static bool continues(const struct placeholder *p, const struct pid_entry *e)
{
	return e && !(e->flags & PID_HELD_BACK) &&
	       (e->start_ticks == p->entry.start_ticks || p->entry.flags & PID_AHEAD);
}

static void end_canary(struct placeholders *all)
{
	if (all->canary)
		placeholder_end(all->canary);
	all->canary = 0;
}

void placeholders_set_table(struct placeholders *all, const struct pid_table *table, pid_t parent)
{
	all->table = *table;
	FOR_EACH(all, p)
	{
		if (!p->entry.pid || continues(p, pid_table_find(table, p->entry.pid)))
			continue;
		/* cfs-job ends a parent that has to stay for now. */
		if (!p->is_parent || job_parent_may_end(p->process))
			end(p);
		*p = (struct placeholder){ 0 };
	}
	for (const struct pid_entry *e = table->v; e < table->v + table->nr; e++) {
		struct placeholder *p = find(all, e->pid) ?: find(all, 0);

		if (e->flags & (PID_RETIRED | PID_HELD_BACK))
			continue;
		if (e->looks.identity != p->entry.looks.identity)
			set_group(p, proc_copy_group(all->mounts.copies, e->pid));
		if (p->start_ms == NEVER && !(e->flags & PID_AHEAD))
			p->start_ms = 0;
		p->entry = *e;
		p->boot = table->boot;
		p->was_own |= e->flags & PID_OWN;
		if (p->process && !p->is_parent)
			placeholder_set_user(user_of(all, p), uid_of(all, p));
	}
	if (!table->spare)
		end_canary(all);
	if (parent)
		adopt_parent(all, parent);
}

static void start(struct placeholders *all, struct placeholder *p, struct node_pids *node,
		  uint64_t now_ms)
{
	const pid_t r = placeholder_start((pid_t)p->entry.pid,
					  p->entry.flags & PID_AHEAD ? node : NULL, user_of(all, p),
					  uid_of(all, p));

	if (r == -EEXIST)
		dissolve_group(all, p->entry.pid);
	p->is_parent = p->is_covered = false;
	p->leader = 0;
	p->process = r > 0 ? r : 0;
	p->start_ms = r > 0 ? 0 : now_ms + RETRY_MS;
	/* Else a child of the job would seem to live on after its end. */
	if (r == -EEXIST && p->entry.flags & PID_AHEAD)
		p->start_ms = NEVER;
	if (r < 0 && r != -EEXIST && p->entry.flags == PID_OWN)
		all->error = r;
}

/*
 * It starts first, since pkill goes by pid. After a sweep it stays away until the dying has ended.
 * Returns true if it exists.
 */
static bool start_canary(struct placeholders *all, uint64_t now_ms)
{
	struct placeholder_user *user = &all->users[PID_TABLE_MAX];

	if (!all->canary && now_ms >= all->canary_ms &&
	    (!all->canary_ms || placeholders_are_quiet(all))) {
		pid_t r = placeholder_start((pid_t)all->table.spare, NULL, user, all->table.uid);

		if (r < 0)
			r = placeholder_start(0, NULL, user, all->table.uid);
		all->canary = r > 0 ? r : 0;
	}
	return all->canary;
}

/* A placeholder without a copy shows as it is. Its entry changes when the copy comes. */
static void cover_all(struct placeholders *all)
{
	if (all->table.spare)
		all->error = proc_mounts_attach(&all->mounts) ?: all->error;
	FOR_EACH(all, p)
	{
		int r;

		if (!p->process || p->is_covered || !p->entry.looks.identity)
			continue;
		r = proc_mounts_cover(&all->mounts, p->entry.pid);
		p->is_covered = r != -ENOENT;
		if (r && r != -ENOENT)
			all->error = r;
	}
	proc_mounts_leave(&all->mounts);
}

int placeholders_tend(struct placeholders *all)
{
	const uint64_t now_ms = monotonic_ms();
	bool is_judging = false, is_missing = all->table.spare && !start_canary(all, now_ms);
	struct node_pids node = { 0 };

	FOR_EACH(all, p)
	{
		if (p->killed_ms)
			judge_kill(all, p, now_ms);
		if (p->entry.pid && !p->process && !p->killed_ms && now_ms >= p->start_ms)
			start(all, p, &node, now_ms);
		is_judging |= p->killed_ms != 0;
		is_missing |= p->entry.pid && !p->process && p->start_ms != NEVER;
	}
	cover_all(all);
	form_groups(all);
	if (is_judging)
		return TEND_MS;
	return is_missing ? RETRY_MS : -1;
}

bool placeholders_are_ready(const struct placeholders *all)
{
	FOR_EACH(all, p)
	{
		const struct placeholder_user *user = user_of(all, p);

		if (p->process && (p->is_parent ? !placeholder_is_quiet(p->process) :
						  user->applied != user->wanted))
			return false;
	}
	return !all->canary || all->users[PID_TABLE_MAX].applied == all->table.uid;
}

bool placeholders_are_quiet(const struct placeholders *all)
{
	FOR_EACH(all, p)
	if (p->killed_ms || (p->process && !placeholder_is_quiet(p->process)))
		return false;
	return true;
}

void placeholders_end(struct placeholders *all)
{
	FOR_EACH(all, p)
	{
		end(p);
		*p = (struct placeholder){ 0 };
	}
	end_canary(all);
	proc_mounts_release(&all->mounts);
	all->table.nr = all->table.spare = 0;
}
