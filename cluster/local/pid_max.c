/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/pid_max.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

#include "cluster/local/cpid.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"

/* A number of more than BITS among the names of PATH or, with THREADS, of the task/ below each; 0: there is none. */
static unsigned long find_misfit(const char *path, unsigned bits, bool threads)
{
	_cleanup_dir_ DIR *d = file_open_dir(path); /* NULL: the process has ended */
	unsigned long found = 0;
	char below[PATH_MAX];

	for (const struct dirent *e; !found && (e = dir_next(d));) {
		unsigned long pid = strtoul(e->d_name, NULL, 10);

		if (pid >> bits)
			found = pid;
		else if (pid && threads && snprintf(below, sizeof(below), "%s/%lu/task", path, pid) < PATH_MAX)
			found = find_misfit(below, bits, false);
	}
	return found;
}

bool pid_max_all_fit(const char *proc_dir, unsigned bits, char ret_why[PID_MAX_WHY_LEN])
{
	unsigned long pid = bits < CPID_BITS_ALL ? find_misfit(proc_dir, bits, true) : 0;

	if (pid)
		snprintf(ret_why, PID_MAX_WHY_LEN,
			 "a cluster of up to %d nodes needs pids below %u, but pid %lu runs on this machine: "
			 "put \"kernel.pid_max = %u\" into /etc/sysctl.d/90-cfs.conf and reboot, "
			 "or set it now and end all such processes",
			 INT32_MAX >> bits, 1u << bits, pid, 1u << bits);
	return !pid;
}

int pid_max_lower(const char *proc_dir, unsigned bits)
{
	_cleanup_close_ int in = -1, out = -1;
	char path[PATH_MAX], text[16] = "";
	int len;

	if (bits >= CPID_BITS_ALL)
		return 0;
	snprintf(path, sizeof(path), "%s/sys/kernel/pid_max", proc_dir);
	/* It is opened for writing only if need be: a container may have it read-only, and low enough. */
	in = open(path, O_RDONLY | O_CLOEXEC);
	if (in < 0 || read(in, text, sizeof(text) - 1) < 0)
		return -errno;
	if (strtoul(text, NULL, 10) <= 1u << bits)
		return 0;
	len = snprintf(text, sizeof(text), "%u\n", 1u << bits);
	out = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
	return out < 0 || write(out, text, (size_t)len) < 0 ? -errno : 1;
}
