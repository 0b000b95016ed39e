/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"

struct process_place process_find(const struct jobs *jobs, unsigned pid_bits, uint32_t self, uint32_t cpid, uint32_t guest_pid)
{
	uint32_t birth = cpid_node(pid_bits, cpid), went_to;

	/* All whose pids do not fit have the cluster pid 0, so that names none of them. */
	if (guest_pid && cpid)
		return (struct process_place){ self, guest_pid };
	/* What has the pid of one that left is its stub or a later process, so the pid is looked at last. */
	went_to = jobs_away_node(jobs, cpid);
	if (went_to)
		return (struct process_place){ went_to, 0 };
	return (struct process_place){ birth, birth == self ? cpid_pid(pid_bits, cpid) : 0 };
}

int process_may_signal(const char *proc_dir, pid_t pid, uint32_t uid)
{
	char path[PATH_MAX], status[1024]; /* the line is among the first ten */
	_cleanup_close_ int fd = -1;
	uint32_t real, saved;
	const char *line;
	ssize_t n;

	if (!uid)
		return 0;
	snprintf(path, sizeof(path), "%s/%d/status", proc_dir, pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? -1 : read(fd, status, sizeof(status) - 1);
	if (n <= 0)
		return !n || errno == ENOENT ? -ESRCH : -errno;
	status[n] = '\0';
	/* The kernel escapes a newline in the name of a process, so that cannot forge the line. */
	line = strstr(status, "\nUid:");
	if (!line || sscanf(line, " Uid: %u %*u %u", &real, &saved) != 2)
		return -EBADMSG;
	return uid == real || uid == saved ? 0 : -EPERM;
}
