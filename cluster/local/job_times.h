/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the processes and threads of a job have brought along: start times and CPU times. */
#ifndef CFS_CLUSTER_JOB_TIMES_H
#define CFS_CLUSTER_JOB_TIMES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/proc.h"

struct json_t;

/* A process or thread, as this node's kernel knows it. */
struct job_task {
	uint64_t start_ticks; /* tells it from a later one with that id */
	pid_t id;
	bool is_thread;
};

struct job_time {
	struct job_task task;
	int64_t birth_ticks; /* its first start, since this node's boot; can be negative */
	int64_t offset_ticks[PROC_TIMES]; /* to add to the kernel's figures */
};

/* Init to zero, release with free(v). */
struct job_times {
	struct job_time *v;
	size_t nr;
};

/* The time WHICH (PROC_TIME_*) over the task's whole life, if the kernel shows TICKS. */
uint64_t job_time_total(const struct job_time *time, int which, uint64_t ticks);

/* 0 or -ENOMEM. */
int job_times_append(struct job_times *times, const struct job_times *more);
void job_times_sort(struct job_times *times);
/* NULL: the task was born on this node. */
const struct job_time *job_times_find(const struct job_times *sorted, struct job_task task);

/* NULL: out of memory. */
struct json_t *job_times_encode(const struct job_times *times);
/* ARRAY is NULL in a file of an older version. 0, -EBADMSG or -ENOMEM. */
int job_times_decode(const struct json_t *array, struct job_times *ret_times);

#endif
