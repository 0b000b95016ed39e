/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/text_file.h"

#define ENTER_TRIES 50

int cgroup_top(char ret_dir[CGROUP_PATH_MAX])
{
	char dir[CGROUP_PATH_MAX], type[64];

	TEXT_FILE_FOREACH("/proc/self/mounts", '\n', f)
		if (sscanf(f.line, "%*s %1023s %63s", dir, type) == 2 && !strcmp(type, "cgroup2")) {
			strcpy(ret_dir, dir);
			return 0;
		}
	return -ENOENT;
}

int cgroup_of(pid_t pid, char ret_dir[CGROUP_PATH_MAX])
{
	_cleanup_text_file_ struct text_file f = text_file_open(PROC_PATH("%d/cgroup", pid), '\n');
	char mount[CGROUP_PATH_MAX];
	int r = cgroup_top(mount), n = -1;

	if (r || f.err)
		return r ? r : -ESRCH;
	/* The root cgroup is "/": its children's names have one slash, too, or they are not recognised. */
	while (n < 0 && text_file_next(&f))
		if (!strncmp(f.line, "0::/", 4))
			n = snprintf(ret_dir, CGROUP_PATH_MAX, "%s%s", mount, f.line[4] ? f.line + 3 : "");
	if (n < 0)
		return -ENOENT;
	/* A record that cannot be read again (record.c) would be no decision. */
	if (strpbrk(ret_dir, " \t\n"))
		return -EINVAL;
	return n < CGROUP_PATH_MAX - 64 ? 0 : -ENAMETOOLONG;
}

int cgroup_join(const char *dir, pid_t pid)
{
	char num[16];
	int r;

	snprintf(num, sizeof(num), "%d", pid);
	r = text_file_write(PATH_JOIN(dir, "cgroup.procs"), num);
	return r == -ESRCH ? 0 : r;
}

static bool is_inside(const char *dir, pid_t pid)
{
	char where[CGROUP_PATH_MAX];

	return cgroup_of(pid, where) || !strcmp(where, dir);
}

/*
 * A child forked while we look inherits its parent's cgroup: once a whole pass finds all inside, all are. One on its
 * way out cannot be moved any more; it gets the time to go.
 */
int cgroup_enter(const char *dir, struct tree *t)
{
	pid_t root = t->procs[0].pid;
	bool all = false;
	int r = 0;

	if (mkdir(dir, 0755) && errno != EEXIST)
		return -errno;
	for (int i = 0; i < ENTER_TRIES && !all && !r; i++) {
		if (i > 2)
			usleep(1000);
		r = tree_read(t, root);
		all = true;
		for (size_t k = 0; k < t->nr && !r; k++) {
			if (t->procs[k].state == 'Z' || is_inside(dir, t->procs[k].pid))
				continue;
			all = false;
			r = cgroup_join(dir, t->procs[k].pid);
		}
	}
	if (!r && !all)
		r = -EAGAIN;
	if (r)
		cgroup_leave(dir);
	return r;
}

static int move_all(const char *dir, const char *to)
{
	_cleanup_text_file_ struct text_file f = text_file_open(PATH_JOIN(dir, "cgroup.procs"), '\n');
	int r = f.err;

	while (!r && text_file_next(&f))
		r = cgroup_join(to, atoi(f.line));
	return r;
}

int cgroup_leave(const char *dir)
{
	_cleanup_free_ char *parent = strdup(dir);
	int r = 0;

	if (!parent)
		return -ENOMEM;
	if (access(dir, F_OK))
		return 0;
	*strrchr(parent, '/') = 0;
	for (int i = 0; i < ENTER_TRIES; i++) {
		r = move_all(dir, parent);
		if (!r && rmdir(dir) && errno != ENOENT)
			r = -errno;
		if (r != -EBUSY)
			break;
	}
	return r;
}

void cgroup_await_empty(const char *dir)
{
	for (int i = 0; i < 500 && text_file_number(PATH_JOIN(dir, "cgroup.events"), "populated ", 10); i++)
		usleep(10000);
}

int cgroup_freeze(const char *dir, bool frozen)
{
	return text_file_write(PATH_JOIN(dir, "cgroup.freeze"), frozen ? "1" : "0");
}

/* Where systemd runs only it makes cgroups that are not below a unit's; elsewhere nobody but us does. */
static int find_jobs(const char *dir)
{
	if (access(dir, F_OK) == 0)
		return 0;
	return access("/run/systemd/system", F_OK) && mkdir(dir, 0755) == 0 ? 0 : -ENOENT;
}

int cgroup_jobs(char ret_dir[CGROUP_PATH_MAX])
{
	char top[CGROUP_PATH_MAX];
	int r = cgroup_top(top);

	if (!r)
		r = cgroup_of(getpid(), ret_dir);
	if (r)
		return r;
	if (strcmp(ret_dir, top))
		*strrchr(ret_dir, '/') = 0;
	strcat(ret_dir, "/cfs-jobs.service"); /* cgroup_of() leaves room */
	if (find_jobs(ret_dir) == 0)
		return 0;
	/* cfsd was started by hand, from somebody's session. */
	snprintf(ret_dir, CGROUP_PATH_MAX, "%.900s/system.slice/cfs-jobs.service", top);
	return access(ret_dir, F_OK) ? -ENOENT : 0;
}

/* Each by itself: one that others use otherwise does not keep the rest back. */
static void share_controllers(const char *dir)
{
	char word[40];

	TEXT_FILE_FOREACH(PATH_JOIN(dir, "cgroup.controllers"), ' ', f) {
		snprintf(word, sizeof(word), "+%.*s", (int)strcspn(f.line, "\n"), f.line);
		text_file_write(PATH_JOIN(dir, "cgroup.subtree_control"), word);
	}
}

int cgroup_make(const char *dir, pid_t pid)
{
	_cleanup_free_ char *parent = strdup(dir);

	if (!parent)
		return -ENOMEM;
	*strrchr(parent, '/') = 0;
	share_controllers(parent);
	if (mkdir(dir, 0755) && errno != EEXIST)
		return -errno;
	return cgroup_join(dir, pid);
}

int cgroup_join_daemons(const char *job, pid_t pid)
{
	char daemons[CGROUP_PATH_MAX + 16];

	snprintf(daemons, sizeof(daemons), "%.*s/daemons", (int)(strrchr(job, '/') - job), job);
	return is_inside(daemons, pid) ? 0 : cgroup_make(daemons, pid);
}

void cgroup_sweep(const char *jobs)
{
	_cleanup_dir_ DIR *d = file_open_dir(jobs);

	DIR_FOREACH(d, e)
		if (e->d_type == DT_DIR && e->d_name[0] != '.')
			unlinkat(dirfd(d), e->d_name, AT_REMOVEDIR);
}
