/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/open_files.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "cluster/local/pidns.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/proc.h"
#include "migrate/pair/undo_mounts.h"

/* The mode of a link in /proc/PID/fd tells how the file is open. No filesystem is asked. */
static bool is_mappable(const char *link, uint64_t dev)
{
	struct statx file;
	struct stat st;

	return lstat(link, &st) == 0 && (st.st_mode & 0600) == 0600 &&
	       statx(AT_FDCWD, link, AT_STATX_DONT_SYNC, STATX_TYPE, &file) == 0 &&
	       makedev(file.stx_dev_major, file.stx_dev_minor) == dev;
}

static int adopt_process(uint64_t log, uint32_t pid, uint64_t dev)
{
	_cleanup_dir_ DIR *dir = file_open_dir(PROC_PATH("%u/fd", pid));
	const struct dirent *e;
	int r = 0;

	if (!dir)
		return errno == ENOENT ? 0 : -errno;
	while (r >= 0 && (r = file_next_entry(dir, &e)) > 0) {
		const char *path = PROC_PATH("%u/fd/%s", pid, e->d_name);

		if (is_mappable(path, dev))
			r = undo_mounts_ask(path, (struct undo_command){ UNDO_ADOPT, log }, NULL);
	}
	return r;
}

static int adopt_namespace(uint64_t log, const struct pidns *ns, uint64_t dev)
{
	_cleanup_dir_ DIR *dir = file_open_dir("/proc");
	const struct dirent *e;
	int r = 0;

	if (!dir)
		return -errno;
	while (r >= 0 && (r = file_next_entry(dir, &e)) > 0) {
		uint32_t pid = (uint32_t)strtoul(e->d_name, NULL, 10);

		r = pid ? pidns_contains(ns, pid) : 0;
		if (r > 0)
			r = adopt_process(log, pid, dev);
	}
	return r;
}

int open_files_adopt(uint64_t log, uint32_t job, uint64_t dev)
{
	struct pidns ns;
	int r = pidns_open(job, &ns);

	if (r < 0)
		return r;
	r = adopt_namespace(log, &ns, dev);
	close(ns.fd);
	return r;
}
