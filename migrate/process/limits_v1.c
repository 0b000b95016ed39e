/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/limits_v1.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/mounts.h"
#include "common/text_file.h"
#include "migrate/process/cgroup.h"

#define PREFIX "cfs-job-"
#define JOIN_TRIES 3
#define HUGETLB(size) \
	{ "hugetlb." size ".max", "hugetlb", "hugetlb." size ".limit_in_bytes", NULL, 0, 0 }
#define HUGETLB_RESERVED(size) HUGETLB(size ".rsvd")

static const struct limit {
	const char *name, *controller, *file;
	const char *period_file; /* NULL: none */
	uint64_t normal_v1, normal_v2; /* of a weight, which limits only below these; else 0 */
} limits[] = {
	{ "pids.max", "pids", "pids.max", NULL, 0, 0 },
	{ "memory.max", "memory", "memory.limit_in_bytes", NULL, 0, 0 },
	HUGE_PAGE_SIZES(HUGETLB),
	HUGE_PAGE_SIZES(HUGETLB_RESERVED),
	{ "cpu.max", "cpu", "cpu.cfs_quota_us", "cpu.cfs_period_us", 0, 0 },
	{ "cpu.weight", "cpu", "cpu.shares", NULL, 1024, 100 },
};

#define NR_LIMITS (sizeof(limits) / sizeof(limits[0]))

static const struct limit *find_limit(const char *name)
{
	for (size_t i = 0; i < NR_LIMITS; i++)
		if (!strcmp(limits[i].name, name))
			return &limits[i];
	return NULL;
}

/* A line of /proc/PID/cgroup is "ID:CONTROLLER,...:PATH". */
static bool read_path(pid_t pid, const char *controller, char ret_path[PATH_MAX])
{
	TEXT_FILE_FOREACH(PROC_PATH("%d/cgroup", pid), '\n', f) {
		char *path = f.line;
		const char *controllers = strsep(&path, ":") ? strsep(&path, ":") : NULL;

		if (path && mounts_has_option(controllers, controller))
			return snprintf(ret_path, PATH_MAX, "%s", path[1] ? path : "") < PATH_MAX;
	}
	return false;
}

/* The directory of PID's group, without a slash at the end. */
static bool find_group(pid_t pid, const struct limit *l, char ret_dir[PATH_MAX])
{
	_cleanup_mounts_ struct mounts m = { 0 };
	char path[PATH_MAX];

	if (!l || !read_path(pid, l->controller, path) || mounts_read(&m, 0))
		return false;
	for (const struct mounts_entry *e = m.v; e < m.v + m.nr; e++) {
		const size_t skip = e->root[1] ? strlen(e->root) : 0;

		if (!strcmp(e->type, "cgroup") && mounts_has_option(e->options, l->controller) &&
		    !strncmp(path, e->root, skip))
			return snprintf(ret_dir, PATH_MAX, "%s%s", e->dir, path + skip) < PATH_MAX;
	}
	return false;
}

static bool find_job_group(const char *job, const struct limit *l, char ret_dir[PATH_MAX])
{
	char own[PATH_MAX];

	return find_group(getpid(), l, own) && snprintf(ret_dir, PATH_MAX, "%s/" PREFIX "%s", own,
							strrchr(job, '/') + 1) < PATH_MAX;
}

/* "max" and -1 are no numbers. */
static bool read_number(const char *dir, const char *file, uint64_t *ret_number)
{
	char line[64];
	size_t len = text_file_read(PATH_JOIN(dir, file), line, sizeof(line));

	return len && text_u64(text_of(line, strcspn(line, "\n")), ret_number);
}

static bool read_limit(const char *dir, const struct limit *l, uint64_t *amount, uint64_t *period)
{
	*period = 1;
	if (!read_number(dir, l->file, amount) || *amount >= (l->normal_v1 ?: LIMIT_NONE))
		return false;
	if (l->normal_v1)
		*amount = (*amount * l->normal_v2 + l->normal_v1 / 2) / l->normal_v1 ?: 1;
	return !l->period_file || (read_number(dir, l->period_file, period) && *period);
}

/* The directories of PID's group and of our own. False if the first contains the second. */
static bool find_groups(pid_t pid, const struct limit *l, char dir[PATH_MAX], char own[PATH_MAX])
{
	if (!l || !read_path(pid, l->controller, dir) || !read_path(getpid(), l->controller, own) ||
	    path_is_within(own, dir))
		return false; /* the usual case, without reading the mounts */
	return find_group(pid, l, dir) && find_group(getpid(), l, own);
}

bool limits_v1_has_others(pid_t pid)
{
	static const struct limit others[] = {
		{ .controller = "memory", .file = "memory.memsw.limit_in_bytes" },
		{ .controller = "blkio", .file = "blkio.throttle.read_bps_device" },
		{ .controller = "blkio", .file = "blkio.throttle.write_bps_device" },
		{ .controller = "blkio", .file = "blkio.throttle.read_iops_device" },
		{ .controller = "blkio", .file = "blkio.throttle.write_iops_device" },
	};
	char dir[PATH_MAX], own[PATH_MAX], line[64];
	uint64_t amount;

	for (const struct limit *l = others; l < others + sizeof(others) / sizeof(*l); l++) {
		if (!find_groups(pid, l, dir, own))
			continue;
		/* The file of a disk's limit is empty, or has lines such as "8:0 1000". */
		for (; !path_is_within(own, dir); *strrchr(dir, '/') = 0)
			if (read_number(dir, l->file, &amount) ?
				    amount < LIMIT_NONE :
				    text_file_read(PATH_JOIN(dir, l->file), line, sizeof(line)) > 0)
				return true;
	}
	return false;
}

static bool find_strictest(pid_t pid, const char *name, char ret_dir[PATH_MAX],
			   uint64_t *ret_amount, uint64_t *ret_period)
{
	const struct limit *l = find_limit(name);
	char dir[PATH_MAX], own[PATH_MAX];
	uint64_t amount, period;
	bool is_found = false;

	if (!find_groups(pid, l, dir, own))
		return false;
	for (; !path_is_within(own, dir); *strrchr(dir, '/') = 0) {
		if (!read_limit(dir, l, &amount, &period) ||
		    (is_found &&
		     (double)amount / (double)period >= (double)*ret_amount / (double)*ret_period))
			continue;
		*ret_amount = amount;
		*ret_period = period;
		memcpy(ret_dir, dir, strlen(dir) + 1);
		is_found = true;
	}
	return is_found;
}

bool limits_v1_read(pid_t pid, const char *name, uint64_t *ret_amount, uint64_t *ret_period)
{
	return find_strictest(pid, name, (char[PATH_MAX]){ 0 }, ret_amount, ret_period);
}

bool limits_v1_find(pid_t pid, const char *name, char ret_dir[PATH_MAX], uint64_t *ret_amount)
{
	return find_strictest(pid, name, ret_dir, ret_amount, &(uint64_t){ 0 });
}

int limits_v1_join(const char *job, const char *name, pid_t pid)
{
	char dir[PATH_MAX];
	int r = -ENOENT;

	if (!find_job_group(job, find_limit(name), dir))
		return -ENOENT;
	/* Another node on this kernel may sweep the group away while it is empty. */
	for (int i = 0; i < JOIN_TRIES && (r == -ENOENT || r == -ENODEV); i++)
		r = mkdir(dir, 0755) && errno != EEXIST ? -errno : cgroup_join(dir, pid);
	return r;
}

static int write_number(const char *dir, const char *file, uint64_t number)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, number);
	return text_file_write(PATH_JOIN(dir, file), text);
}

int limits_v1_write(const char *job, const char *name, uint64_t amount, uint64_t period)
{
	const struct limit *l = find_limit(name);
	char dir[PATH_MAX];
	int r;

	if (!find_job_group(job, l, dir))
		return -ENOENT;
	if (l->normal_v1)
		amount = amount * l->normal_v1 / l->normal_v2;
	r = l->period_file ? write_number(dir, l->period_file, period) : 0;
	return r ? r : write_number(dir, l->file, amount);
}

bool limits_v1_memory_was_exceeded(const char *job)
{
	char dir[PATH_MAX];

	return find_job_group(job, find_limit("memory.max"), dir) &&
	       text_file_number(PATH_JOIN(dir, "memory.failcnt"), "", 10) &&
	       text_file_number(PATH_JOIN(dir, "memory.oom_control"), "\noom_kill ", 10);
}

void limits_v1_leave(const char *job, pid_t pid)
{
	char path[PATH_MAX], own[PATH_MAX];

	for (const struct limit *l = limits; l < limits + NR_LIMITS; l++)
		if (read_path(pid, l->controller, path) && strstr(path, "/" PREFIX) &&
		    strstr(path, strrchr(job, '/') + 1) && find_group(getpid(), l, own))
			cgroup_join(own, pid);
}

void limits_v1_sweep(void)
{
	char own[PATH_MAX];

	for (const struct limit *l = limits; l < limits + NR_LIMITS; l++) {
		const bool is_new = l == limits || strcmp(l->controller, l[-1].controller) != 0;
		_cleanup_dir_ DIR *d = is_new && find_group(getpid(), l, own) ? file_open_dir(own) :
										NULL;

		DIR_FOREACH(d, e)
			if (!strncmp(e->d_name, PREFIX, strlen(PREFIX)))
				unlinkat(dirfd(d), e->d_name, AT_REMOVEDIR);
	}
}
