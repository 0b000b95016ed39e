/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Drives affinity_core.c: reads in /proc where threads run and how long they wait, and sets the affinity of the loop's thread.
 * The loop never leaves the processors that it was given, at its start or later by taskset(1).
 */
#include "fuse/kernel/affinity.h"

#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/log.h"
#include "common/proc.h"
#include "common/process/handle.h"
#include "fuse/kernel/affinity_core.h"
#include "fuse/kernel/caller.h"
#include "fuse/kernel/giveway.h"

/* This is the number of a field in proc_pid_stat(5). The real-time priority is the next. */

struct affinity {
	struct affinity_core core;
	uv_timer_t timer;
	struct giveway *giveway; /* It may be NULL. */
	uint32_t self;	/* The loop's thread; 0 if /proc has other numbers for threads than requests have. */
	int cpu;	/* The thread is bound to it, or is AFFINITY_FREE. */
	cpu_set_t home; /* While it is bound: where it may run otherwise. */
};

static struct affinity_times times_of(uint32_t thread)
{
	struct affinity_times t;
	char text[96];

	if (caller_read(thread, "schedstat", text, sizeof(text)) < 0 || sscanf(text, "%" SCNu64 " %" SCNu64, &t.ran_ns, &t.waited_ns) != 2)
		return (struct affinity_times){ 0 };
	return t;
}

/* A caller with a real-time priority is not followed: whenever it computed, the mount would stand still. */
static int cpu_of(uint32_t thread)
{
	struct proc_stat st;

	if (proc_stat_read_thread((pid_t)thread, (pid_t)thread, &st) || st.rt_priority || st.processor < 0 || st.processor >= CPU_SETSIZE)
		return AFFINITY_FREE;
	return st.processor;
}

/* A new thread would inherit the one processor, and the policy of giving way. From now on it gets SET; with NULL it inherits again. */
static void set_for_new_threads(const cpu_set_t *set)
{
	pthread_attr_t attr;

	if (pthread_getattr_default_np(&attr))
		return;
	pthread_attr_setinheritsched(&attr, set && sched_getscheduler(0) == SCHED_OTHER ? PTHREAD_EXPLICIT_SCHED : PTHREAD_INHERIT_SCHED);
	if (!pthread_attr_setaffinity_np(&attr, set ? sizeof(*set) : 0, set ? set : &(cpu_set_t){ 0 }))
		pthread_setattr_default_np(&attr);
	pthread_attr_destroy(&attr);
}

/* An affinity that is not the one set here is somebody's wish. */
static void learn_home(struct affinity *f)
{
	cpu_set_t now;

	if (sched_getaffinity(0, sizeof(now), &now) < 0)
		return;
	if (f->cpu == AFFINITY_FREE || CPU_COUNT(&now) != 1 || !CPU_ISSET((size_t)f->cpu, &now))
		f->home = now;
}

static void on_tick(uv_timer_t *timer);

static void obey(struct affinity *f)
{
	int cpu = f->core.cpu;
	cpu_set_t set;

	if (cpu == f->cpu)
		return;
	giveway_end(f->giveway);
	learn_home(f);
	set = f->home;
	if (cpu == AFFINITY_FREE) {
		uv_timer_stop(&f->timer);
	} else {
		CPU_ZERO(&set);
		CPU_SET((size_t)cpu, &set);
		if (f->cpu == AFFINITY_FREE)
			uv_timer_start(&f->timer, on_tick, AFFINITY_TICK_MS, AFFINITY_TICK_MS);
	}
	set_for_new_threads(cpu == AFFINITY_FREE ? NULL : &f->home);
	/* This fails only when a cpuset has just changed, and then the kernel has chosen. */
	sched_setaffinity(0, sizeof(set), &set);
	log_debug("affinity", "the event loop moves from processor %d to %d", f->cpu, cpu);
	f->cpu = cpu;
}

static void on_tick(uv_timer_t *timer)
{
	struct affinity *f = timer->data;
	struct affinity_sample s = { .now_ms = uv_now(timer->loop), .loop = times_of(f->self), .caller = times_of(f->core.thread) };

	affinity_core_tick(&f->core, &s);
	obey(f);
}

void affinity_request(void *ctx, const struct channel_request *rq)
{
	struct affinity *f = ctx;
	uint64_t now_ms = uv_now(f->timer.loop);
	int cpu;

	if (rq->follows_wait)
		affinity_core_waited(&f->core);
	/* Reading `stat` waits for a process in execve(2), which may wait for us. */
	if (!f->self || !affinity_core_request(&f->core, rq->thread, rq->bytes, now_ms) || !rq->outside_exec)
		return;
	cpu = cpu_of(rq->thread);
	if (cpu != f->cpu)
		learn_home(f);
	if (cpu != AFFINITY_FREE && !CPU_ISSET((size_t)cpu, &f->home))
		cpu = AFFINITY_FREE;
	affinity_core_found(&f->core, cpu, now_ms);
	obey(f);
	if (affinity_core_gives_way(&f->core))
		giveway_for(f->giveway, AFFINITY_WAY_MS);
}

int affinity_new(uv_loop_t *loop, struct affinity **ret_f)
{
	struct affinity *f = calloc(1, sizeof(*f));
	char self[16] = "";

	if (!f)
		return -ENOMEM;
	affinity_core_init(&f->core);
	f->cpu = AFFINITY_FREE;
	if (readlink("/proc/self", self, sizeof(self) - 1) > 0 && atoi(self) == getpid())
		f->self = (uint32_t)gettid();
	f->giveway = giveway_new();
	uv_timer_init(loop, &f->timer);
	uv_unref((uv_handle_t *)&f->timer);
	f->timer.data = f;
	*ret_f = f;
	return 0;
}

void affinity_free(struct affinity *f)
{
	if (!f)
		return;
	affinity_core_init(&f->core);
	obey(f);
	giveway_free(f->giveway);
	uv_close((uv_handle_t *)&f->timer, handle_free_owner);
}
