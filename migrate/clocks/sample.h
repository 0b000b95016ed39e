/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The start times and CPU times of a stopped tree, and the image that carries them. */
#ifndef CFS_MIGRATE_CLOCKS_SAMPLE_H
#define CFS_MIGRATE_CLOCKS_SAMPLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/proc.h"

/* These are stored in checkpoints. */
enum sample_flag {
	SAMPLE_THREAD = 1, /* else the whole process */
	SAMPLE_HAS_REAPED = 2, /* it has waited for a child on this node */
	SAMPLE_SECCOMP = 4,
	SAMPLE_HOOK = 8, /* the process gets the clock hook */
	SAMPLE_CPU_TIMER = 16, /* the process has a POSIX timer on a CPU clock */
};

struct sample {
	pid_t id; /* in its own pid namespace */
	unsigned flags;
	/* The kernel's figures, which cover the stay on one node. */
	uint64_t run_ns; /* 0: unknown */
	uint64_t ticks[PROC_TIMES];
	/* The figures for its whole life. */
	uint64_t total_ticks[PROC_TIMES];
	uint64_t birth_ticks; /* since 1970 */
	/* In a second image, which older versions lack. 0: not known, or the default. */
	uint64_t seen_start_ticks; /* as the process reads it in its own /proc */
	int io_priority;
	/* Not in the images. */
	pid_t local_id;
	uint64_t start_ticks;
};

/* Init to zero, release with free(v). */
struct samples {
	struct sample *v;
	size_t nr;
};

/* Appends the kernel's figures for PID, and then for each of its threads. 0 or -errno. */
int samples_add_process(struct samples *all, pid_t pid);
/* Takes seen_start_ticks from the /proc of the cfs-job JOB, as PID would read it. 0 or -errno. */
int samples_look_from_job(struct samples *all, pid_t job, pid_t pid);
/* The I/O priority of thread TID; 0: the default. */
int sample_io_priority(pid_t tid);
/* The number of threads that follow PROCESS in such a list. */
size_t samples_count_threads(const struct samples *all, const struct sample *process);

/* DIR is the directory of the images. 0 or -errno. */
int samples_store(const struct samples *all, const char *dir);
/* Sorts them for samples_find(). A missing image is an empty list. 0, -EBADMSG or -errno. */
int samples_load(struct samples *all, const char *dir);
/* The sample of the same process or thread as LIKE, or NULL. */
const struct sample *samples_find(const struct samples *sorted, const struct sample *like);

/* This node's boot time as ps(1) uses it, in ticks since 1970. */
uint64_t sample_boot_ticks(void);

#endif
