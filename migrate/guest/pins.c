/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A record is an empty file named by the pid and the start time. */
#include "migrate/guest/pins.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/proc.h"

enum { NAME_SIZE = 32 };

static char dir[PATH_MAX - NAME_SIZE];

void pins_init(const char *run_dir)
{
	snprintf(dir, sizeof(dir), "%s/pins", run_dir);
}

static const char *path_of(const struct tree_proc *p, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s/%d-%" PRIu64, dir, p->pid, p->start);
	return ret_path;
}

bool pins_have(const struct tree_proc *p)
{
	char path[PATH_MAX];

	return *dir && !access(path_of(p, path), F_OK);
}

int pins_set(const struct tree_proc *p, bool is_pinned)
{
	char path[PATH_MAX];

	if (!is_pinned)
		return unlink(path_of(p, path)) && errno != ENOENT ? -errno : 0;
	mkdir(dir, 0700);
	return mknod(path_of(p, path), S_IFREG | 0600, 0) && errno != EEXIST ? -errno : 0;
}

void pins_sweep(void)
{
	_cleanup_dir_ DIR *d = opendir(dir);
	const struct dirent *e;

	while (d && file_next_entry(d, &e) > 0) {
		struct proc_stat st;
		uint64_t start;
		pid_t pid;

		if (sscanf(e->d_name, "%d-%" SCNu64, &pid, &start) != 2 ||
		    proc_stat_read(pid, &st) || st.start_ticks != start)
			unlinkat(dirfd(d), e->d_name, 0);
	}
}
