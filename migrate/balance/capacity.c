/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/balance/capacity.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <time.h>
#include <uv.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/input.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "migrate/process/cgroup.h"

#define CPU_V1_TOP "/sys/fs/cgroup/cpu"

enum { FILE_MAX = 64 << 10, SPEED_ROUNDS = 100000, SPEED_TRIES = 8 };

/* Word number INDEX of a file, or of its line KEY. 0 if that is no number, as "max" or "-1". */
static uint64_t number_in(const char *dir, const char *name, const char *key, unsigned index)
{
	_cleanup_free_ char *content = NULL;
	struct text rest, word = { 0 };
	uint64_t value;
	size_t len;

	if (file_load(dir, name, FILE_MAX, &content, &len))
		return 0;
	rest = input_trim(text_of(content, len));
	if (key && !text_find(rest, key, &rest))
		return 0;
	for (unsigned i = 0; i <= index; i++)
		if (!text_word(&rest, &word))
			return 0;
	return text_u64(word, &value) ? value : 0;
}

static void apply_quota(struct node_load *n, uint64_t quota, uint64_t period)
{
	if (quota && period)
		n->millicpus = (uint32_t)MIN(n->millicpus, MAX(quota * 1000 / period, 1));
}

static void apply_memory_limit(struct node_load *n, const char *dir)
{
	uint64_t limit = number_in(dir, "memory.max", NULL, 0), used;

	if (!limit)
		return;
	used = number_in(dir, "memory.stat", "anon", 0) + number_in(dir, "memory.stat", "shmem", 0);
	n->total_bytes = MIN(n->total_bytes, limit);
	n->free_bytes = MIN(n->free_bytes, limit - MIN(used, limit));
}

void capacity_apply_cgroup(struct node_load *n, const char *top, const char *dir)
{
	char path[CGROUP_PATH_MAX], *slash;

	snprintf(path, sizeof(path), "%s", dir);
	while (strlen(path) >= strlen(top) && (slash = strrchr(path, '/'))) {
		apply_quota(n, number_in(path, "cpu.max", NULL, 0),
			    number_in(path, "cpu.max", NULL, 1));
		apply_quota(n, number_in(path, "cpu.cfs_quota_us", NULL, 0),
			    number_in(path, "cpu.cfs_period_us", NULL, 0));
		apply_memory_limit(n, path);
		*slash = 0;
	}
}

/* Where the cpu controller belongs to cgroup v1, jobs share this daemon's group. */
static void apply_own_cgroup_v1(struct node_load *n)
{
	_cleanup_free_ char *groups = NULL;
	char dir[CGROUP_PATH_MAX];
	const char *at;

	if (proc_load(AT_FDCWD, "/proc/self/cgroup", &groups))
		return;
	at = strstr(groups, ":cpu:/") ?: strstr(groups, ":cpu,cpuacct:/");
	if (!at)
		return;
	at += strcspn(at, "/");
	snprintf(dir, sizeof(dir), CPU_V1_TOP "%.*s", (int)strcspn(at, "\n"), at);
	capacity_apply_cgroup(n, CPU_V1_TOP, dir);
}

void capacity_read(struct node_load *n)
{
	char top[CGROUP_PATH_MAX], jobs[CGROUP_PATH_MAX];

	n->millicpus = 1000 * uv_available_parallelism();
	n->total_bytes = number_in("/proc", "meminfo", "MemTotal:", 0) << 10;
	n->free_bytes = number_in("/proc", "meminfo", "MemAvailable:", 0) << 10;
	if (!cgroup_top(top) && (!cgroup_jobs(jobs) || !cgroup_of(getpid(), jobs)))
		capacity_apply_cgroup(n, top, jobs);
	apply_own_cgroup_v1(n);
}

/* Each step needs the one before, so the compiler and a busy sibling thread hardly matter. */
static uint32_t measure_once(void)
{
	const uint64_t start_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
	uint64_t x = start_ns;

	for (int i = 0; i < SPEED_ROUNDS; i++) {
		x = (x ^ x >> 29) * UINT64_C(6364136223846793005);
		__asm__ volatile("" : "+r"(x));
	}
	return (uint32_t)(UINT64_C(1000000) * SPEED_ROUNDS /
			  (clock_ns(CLOCK_THREAD_CPUTIME_ID) - start_ns + 1000)) +
	       1;
}

/* The median, because the clock of a virtual machine errs in both directions. */
uint32_t capacity_measure_speed(void)
{
	uint32_t sorted[SPEED_TRIES];

	for (int i = 0; i < SPEED_TRIES; i++) {
		uint32_t speed = measure_once();
		int at = i;

		for (; at && sorted[at - 1] > speed; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = speed;
	}
	return sorted[SPEED_TRIES / 2];
}
