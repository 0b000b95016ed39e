/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Numbers of processes that were born here and are elsewhere, or are here again under another number. A cluster pid is node
 * and pid at birth, for life: were the pid given to somebody else meanwhile, two processes would have one name. So the
 * node keeps it: an entry in its process table without a process, a child of ours that ended at once and is not waited
 * for until the job ends. They go with us; who comes after us takes them again.
 */
#include <errno.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uthash.h>
#include <utlist.h>

#include "common/array.h"
#include "common/log.h"
#include "common/text_file.h"
#include "migrate/guest/context.h"
#include "migrate/guest/guest.h"
#include "migrate/holds.h"
#include "migrate/process/own_programs.h"
#include "migrate/process/tree.h"

#define STRANGER_TICKS 6 /* by then an original has ended or become a stub */

struct hold {
	uint32_t pid;
	bool held, wanted;
	unsigned stranger_ticks;
	UT_hash_handle hh;
};

static void want(void *ctx, uint32_t cpid)
{
	struct service *svc = ctx;
	uint32_t pid = cpid_pid(svc->conf.pid_bits, cpid);
	struct hold *h;

	if (cpid_node(svc->conf.pid_bits, cpid) != svc->conf.node_id)
		return;
	HASH_FIND(hh, svc->holds, &pid, sizeof(pid), h);
	if (!h) {
		h = calloc(1, sizeof(*h));
		if (!h)
			return;
		h->pid = pid;
		HASH_ADD(hh, svc->holds, pid, sizeof(h->pid), h);
	}
	h->wanted = true;
}

/* Fails as long as the number is in use: by the original until its parent has waited for it, by the process itself. */
static bool take(uint32_t pid)
{
	pid_t tid = (pid_t)pid;
	struct clone_args args = { .set_tid = (uint64_t)(uintptr_t)&tid, .set_tid_size = 1 };
	pid_t got = kill(tid, 0) < 0 && errno == ESRCH ? (pid_t)syscall(SYS_clone3, &args, sizeof(args)) : -1;

	if (got == 0) {
		prctl(PR_SET_NAME, "cfs-moved");
		_exit(0);
	}
	return got > 0;
}

/* Does a process of the node have PID, although the one that was born with it is away? */
static bool has_stranger(const struct service *svc, uint32_t pid)
{
	struct proc_status status;
	struct proc_stat stat;

	return jobs_away_node(svc->registry, cpid_make(svc->conf.pid_bits, svc->conf.node_id, pid)) && !proc_status_read((pid_t)pid, &status) &&
	       status.tgid == (pid_t)pid && status.state != 'Z' && !proc_stat_read((pid_t)pid, &stat) && !own_programs_have(stat.name) &&
	       !tree_is_stub((pid_t)pid);
}

static void warn_of_stranger(const struct service *svc, struct hold *h)
{
	if (svc->sources || h->stranger_ticks == STRANGER_TICKS)
		return;
	h->stranger_ticks = has_stranger(svc, h->pid) ? h->stranger_ticks + 1 : 0;
	if (h->stranger_ticks == STRANGER_TICKS)
		log_warn("migrate", "process %u has the pid of a job that is away, so cluster pid %u means the job and not this process: restart the process",
			 h->pid, cpid_make(svc->conf.pid_bits, svc->conf.node_id, h->pid));
}

void holds_update(struct service *svc)
{
	struct hold *h, *tmp;
	struct guest *g;

	HASH_ITER(hh, svc->holds, h, tmp)
		h->wanted = false;
	if (jobs_refresh(svc->registry) == 0)
		jobs_each_away(svc->registry, want, svc);
	LL_FOREACH(svc->guests, g)
	{
		for (size_t i = 0; i < g->job.nr_pids; i++)
			want(svc, g->job.pids[i].cpid);
	}
	HASH_ITER(hh, svc->holds, h, tmp)
	{
		if (h->wanted && !h->held) {
			h->held = take(h->pid);
			if (!h->held)
				warn_of_stranger(svc, h);
		} else if (!h->wanted) {
			if (h->held)
				waitpid((pid_t)h->pid, NULL, __WALL);
			HASH_DEL(svc->holds, h);
			free(h);
		}
	}
}

struct absent {
	const struct service_conf *conf;
	struct pids pids;
	int error;
};

static void add_absent(void *ctx, uint32_t cpid)
{
	struct absent *a = ctx;

	if (!a->error && cpid_node(a->conf->pid_bits, cpid) == a->conf->node_id)
		a->error = ARRAY_ADD(a->pids.pids, a->pids.nr, (pid_t)cpid_pid(a->conf->pid_bits, cpid));
}

int holds_avoid(const struct service_conf *conf)
{
	struct absent a = { .conf = conf };
	struct jobs *registry;
	char last[16];
	int r = jobs_new(conf->state_dir, &registry);

	if (r)
		return r;
	r = jobs_refresh(registry);
	if (r >= 0)
		jobs_each_away(registry, add_absent, &a);
	jobs_free(registry);
	r = r < 0 ? r : a.error;
	snprintf(last, sizeof(last), "%d", pids_widest_gap(&a.pids));
	if (!r && a.pids.nr)
		r = text_file_write("/proc/sys/kernel/ns_last_pid", last);
	pids_release(&a.pids);
	return r;
}
