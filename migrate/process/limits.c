/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/limits.h"

#include <errno.h>
#include <inttypes.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/file.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/limits_v1.h"
#include "migrate/process/own_programs.h"
#include "migrate/process/rlimits.h"

#define PATH_LEN 1152
#define DEPTH_MAX 16

enum kind {
	MOST,	/* "max" or a number */
	QUOTA,	/* "max PERIOD" or "TIME PERIOD" */
	WEIGHT, /* of 100; more is no limit, and idle (0) is said by its flag */
	FLAG,	/* 1: holds */
};

/* Not here: what is promised to a group (memory.min), for a move takes along limits and no rights; the processors,
   which move as an affinity; devices that no process which moves can have open (rdma, misc). */
static const struct limit {
	const char *name;
	enum kind kind;
} limits[] = {
	{ "pids.max", MOST },
	{ "memory.max", MOST },
	{ "memory.high", MOST },
	{ "memory.swap.max", MOST },
	{ "memory.swap.high", MOST },
	{ "memory.zswap.max", MOST },
#define HUGETLB(size) { "hugetlb." size ".max", MOST }, { "hugetlb." size ".rsvd.max", MOST }
	HUGE_PAGE_SIZES(HUGETLB),
	{ "cpu.max", QUOTA },
	{ "cpu.weight", WEIGHT },
	{ "cpu.idle", FLAG },
	{ "io.weight", WEIGHT },
};
#define NR_LIMITS (sizeof(limits) / sizeof(limits[0]))

struct value {
	bool holds;
	uint64_t amount, period;
};

static struct value parse(enum kind kind, const char *line)
{
	struct value v = { .period = 1 };
	int n;

	if (kind == WEIGHT && !strncmp(line, "default ", 8))
		line += 8;
	n = sscanf(line, "%" SCNu64 "%*[ ]%" SCNu64, &v.amount, &v.period);
	switch (kind) {
	case MOST: v.holds = n >= 1 && v.amount < LIMIT_NONE; break;
	case QUOTA: v.holds = n == 2 && v.period; break;
	case WEIGHT: v.holds = n >= 1 && v.amount > 0 && v.amount < 100; break;
	case FLAG: v.holds = n >= 1 && v.amount; break;
	}
	return v;
}

static bool is_less(const struct value *a, const struct value *b)
{
	return (double)a->amount / (double)a->period < (double)b->amount / (double)b->period;
}

/* From DIR to the one above it; false: that was TOP. */
static bool go_up(const char *top, char *dir)
{
	char *end = strrchr(dir, '/');

	if (strlen(dir) <= strlen(top) || !end)
		return false;
	*end = 0;
	return true;
}

static struct value least(const char *top, const char *dir, const struct limit *l)
{
	struct value min = { 0 };
	char at[PATH_LEN], line[64];

	snprintf(at, sizeof(at), "%s", dir);
	do {
		struct value v = { 0 };

		if (text_file_read(PATH_JOIN(at, l->name), line, sizeof(line)))
			v = parse(l->kind, line);
		if (v.holds && (!min.holds || is_less(&v, &min)))
			min = v;
	} while (go_up(top, at));
	return min;
}

void limits_read(const char *top, const char *dir, pid_t pid, char ret_text[LIMITS_LEN])
{
	size_t len = 0;

	ret_text[0] = 0;
	for (size_t i = 0; i < NR_LIMITS; i++) {
		struct value v = least(top, dir, &limits[i]);

		if (!v.holds && pid)
			v.holds = limits_v1_read(pid, limits[i].name, &v.amount, &v.period);
		if (v.holds)
			len += (size_t)snprintf(ret_text + len, LIMITS_LEN - len, "%s %" PRIu64, limits[i].name, v.amount);
		if (v.holds && limits[i].kind == QUOTA)
			len += (size_t)snprintf(ret_text + len, LIMITS_LEN - len, " %" PRIu64, v.period);
		if (v.holds)
			len += (size_t)snprintf(ret_text + len, LIMITS_LEN - len, "\n");
	}
}

int cgroup_limits(pid_t pid, char ret_text[LIMITS_LEN])
{
	char top[CGROUP_PATH_MAX], dir[CGROUP_PATH_MAX];
	int r;

	ret_text[0] = 0;
	if (cgroup_top(top))
		return 0;
	r = cgroup_of(pid, dir);
	if (!r)
		limits_read(top, dir, pid, ret_text);
	return r;
}

/* The way up also finds a child that was born just now. */
static bool is_outsider(pid_t pid, pid_t root)
{
	char exe[PATH_MAX];

	if (proc_exe(pid, exe, sizeof(exe)) || own_programs_have(basename(exe)))
		return false;
	while (pid > 1 && pid != root)
		pid = tree_parent(pid);
	return pid != root;
}

static pid_t find_outsider(const char *dir, pid_t root, int depth)
{
	_cleanup_dir_ DIR *d = depth < DEPTH_MAX ? file_open_dir(dir) : NULL;
	pid_t pid;

	TEXT_FILE_FOREACH(PATH_JOIN(dir, "cgroup.procs"), '\n', f)
		if (is_outsider(pid = atoi(f.line), root))
			return pid;
	DIR_FOREACH(d, e)
		if (e->d_type == DT_DIR && (pid = find_outsider(PATH_JOIN(dir, e->d_name), root, depth + 1)))
			return pid;
	return 0;
}

/* systemd gives every unit and user a pids.max of 15% or more of the node's tasks, against fork bombs. */
static bool is_budget(const struct limit *l, uint64_t amount)
{
	if (!strcmp(l->name, "pids.max"))
		return amount < MIN(text_file_number("/proc/sys/kernel/pid_max", "", 10), text_file_number("/proc/sys/kernel/threads-max", "", 10)) / 10;
	return (l->kind == MOST || l->kind == QUOTA) && amount;
}

/* The outermost group of v2 that has the limit L for ROOT, and not for the caller. */
static bool find_limiting_group(pid_t root, const struct limit *l, char ret_dir[PATH_MAX])
{
	char top[CGROUP_PATH_MAX], at[CGROUP_PATH_MAX], own[CGROUP_PATH_MAX], line[64];
	bool is_found = false;

	if (cgroup_top(top) || cgroup_of(root, at) || cgroup_of(getpid(), own))
		return false;
	do {
		const struct value v = parse(l->kind, text_file_read(PATH_JOIN(at, l->name), line, sizeof(line)) ? line : "");

		if (v.holds && is_budget(l, v.amount) && !path_is_within(own, at))
			is_found = strcpy(ret_dir, at);
	} while (go_up(top, at));
	return is_found;
}

pid_t limits_find_sharer(pid_t root, char ret_name[LIMIT_NAME_LEN])
{
	for (const struct limit *l = limits; l < limits + NR_LIMITS; l++) {
		char dir[PATH_MAX];
		uint64_t amount;
		pid_t pid;

		if (!find_limiting_group(root, l, dir) && !(limits_v1_find(root, l->name, dir, &amount) && is_budget(l, amount)))
			continue;
		pid = find_outsider(dir, root, 0);
		if (pid) {
			snprintf(ret_name, LIMIT_NAME_LEN, "%s", l->name);
			return pid;
		}
	}
	return 0;
}

static bool user_has_tasks(uint32_t uid, uint64_t wanted)
{
	_cleanup_dir_ DIR *proc = opendir("/proc");
	struct proc_status status;
	struct proc_stat stat;
	uint64_t nr = 0;

	DIR_FOREACH_NUMBER(proc, pid)
		if (!proc_status_read(pid, &status) && status.uid[0] == uid && !proc_stat_read(pid, &stat))
			nr += stat.nr_threads;
	return nr >= wanted;
}

const char *limits_forbid_fork(pid_t pid)
{
	struct rlimit rlimits[RLIM_NLIMITS];
	struct proc_status status;
	char dir[PATH_MAX];
	uint64_t amount;

	if ((find_limiting_group(pid, &(struct limit){ "pids.max", MOST }, dir) || limits_v1_find(pid, "pids.max", dir, &amount)) &&
	    text_file_number(PATH_JOIN(dir, "pids.current"), "", 10) >= text_file_number(PATH_JOIN(dir, "pids.max"), "", 10))
		return "pids.max";
	/* The number of all tasks, in loadavg, usually spares the count. */
	if (rlimits_read(pid, rlimits) && rlimits[RLIMIT_NPROC].rlim_cur <= text_file_number("/proc/loadavg", "/", 10) &&
	    !proc_status_read(pid, &status) && status.uid[0] && user_has_tasks(status.uid[0], rlimits[RLIMIT_NPROC].rlim_cur))
		return "ulimit -u";
	return NULL;
}

bool limits_have_disk(const char *top, const char *dir)
{
	char at[PATH_LEN], line[64];
	bool found;

	snprintf(at, sizeof(at), "%s", dir);
	do
		found = text_file_read(PATH_JOIN(at, "io.max"), line, sizeof(line));
	while (!found && go_up(top, at));
	return found;
}

/* The next line of *TEXT: its limit, which must be one that we know, for it names a file. */
static int next_limit(const char **text, char ret_name[LIMIT_NAME_LEN], char ret_value[64])
{
	int len = 0;

	if (sscanf(*text, "%31s%*[ ]%63[0-9 ]%*[\n]%n", ret_name, ret_value, &len) != 2 || !len)
		return -EBADMSG;
	*text += len;
	for (size_t i = 0; i < NR_LIMITS; i++)
		if (!strcmp(ret_name, limits[i].name))
			return 0;
	return -EBADMSG;
}

void limits_tighten(char text[LIMITS_LEN], const char *name, uint64_t amount, uint64_t period)
{
	const struct value wanted = { true, amount, period };
	char other[LIMIT_NAME_LEN], value[64];
	const char *next = text;
	size_t len;

	for (char *line = text; *next && !next_limit(&next, other, value); line = text + (next - text)) {
		const struct value old = parse(period == 1 ? MOST : QUOTA, value);

		if (strcmp(other, name))
			continue;
		if (!is_less(&wanted, &old))
			return;
		memmove(line, next, strlen(next) + 1);
		break;
	}
	len = strlen(text);
	snprintf(text + len, LIMITS_LEN - len, period == 1 ? "%s %" PRIu64 "\n" : "%s %" PRIu64 " %" PRIu64 "\n", name, amount, period);
}

int limits_prepare(const char *dir, pid_t pid, const char *text, char ret_name[LIMIT_NAME_LEN])
{
	char value[64];
	int r = 0;

	while (!r && *text) {
		r = next_limit(&text, ret_name, value);
		if (!r && access(PATH_JOIN(dir, ret_name), W_OK))
			r = errno == ENOENT && pid ? limits_v1_join(dir, ret_name, pid) : -errno;
	}
	return r;
}

int limits_write(const char *dir, const char *text, char ret_name[LIMIT_NAME_LEN])
{
	char value[64];
	int r = 0;

	while (!r && *text) {
		r = next_limit(&text, ret_name, value);
		if (!r)
			r = text_file_write(PATH_JOIN(dir, ret_name), value);
		if (r == -ENOENT) {
			struct value v = parse(MOST, value);

			r = limits_v1_write(dir, ret_name, v.amount, v.period);
		}
	}
	return r;
}

bool limits_memory_was_exceeded(const char *dir)
{
	const char *events = PATH_JOIN(dir, "memory.events");

	return (text_file_number(events, "\noom ", 10) && text_file_number(events, "\noom_kill ", 10)) ||
	       limits_v1_memory_was_exceeded(dir);
}
