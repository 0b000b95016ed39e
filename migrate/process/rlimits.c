/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/rlimits.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/proc.h"

#define HARD_COLUMN 47 /* in /proc/PID/limits */

/* As prlimit(1) calls them. nproc and sigpending belong to the node, and are lowered to its own. */
static const char *const names[RLIM_NLIMITS] = {
	[RLIMIT_CPU] = "cpu",	    [RLIMIT_FSIZE] = "fsize",	    [RLIMIT_DATA] = "data",
	[RLIMIT_STACK] = "stack",   [RLIMIT_CORE] = "core",	    [RLIMIT_RSS] = "rss",
	[RLIMIT_NOFILE] = "nofile", [RLIMIT_MEMLOCK] = "memlock",   [RLIMIT_AS] = "as",
	[RLIMIT_LOCKS] = "locks",   [RLIMIT_MSGQUEUE] = "msgqueue", [RLIMIT_NICE] = "nice",
	[RLIMIT_RTPRIO] = "rtprio", [RLIMIT_RTTIME] = "rttime",
};

/* prlimit(2) would need the capability even to read the limits of another user. */
void rlimits_include(pid_t pid, struct rlimits *most)
{
	_cleanup_free_ char *text = NULL;
	char path[64], *rest, *line;

	snprintf(path, sizeof(path), "/proc/%d/limits", pid);
	if (proc_load(AT_FDCWD, path, &text))
		return;
	rest = text;
	strsep(&rest, "\n");
	for (int i = 0; i < RLIM_NLIMITS && (line = strsep(&rest, "\n")); i++) {
		uint64_t hard;

		if (strlen(line) <= HARD_COLUMN)
			return;
		line += HARD_COLUMN;
		hard = *line == 'u' ? RLIM_INFINITY : strtoull(line, NULL, 10);
		if (hard > most->hard[i])
			most->hard[i] = hard;
	}
}

static uint64_t most_open_files(void)
{
	_cleanup_free_ char *text = NULL;

	return proc_load(AT_FDCWD, "/proc/sys/fs/nr_open", &text) ? RLIM_INFINITY :
								    strtoull(text, NULL, 10);
}

bool rlimits_can_grant(const struct rlimits *wanted, char *ret_reason, size_t size)
{
	struct proc_status own;

	if (!proc_status_read(getpid(), &own) && own.cap_effective & 1ull << CAP_SYS_RESOURCE)
		return true;
	for (unsigned i = 0; i < RLIM_NLIMITS; i++) {
		struct rlimit here;

		if (!names[i] || getrlimit(i, &here) || wanted->hard[i] <= here.rlim_max ||
		    (i == RLIMIT_NOFILE && here.rlim_max >= most_open_files()))
			continue;
		snprintf(ret_reason, size,
			 "rlimit %s of the process is above the node's hard limit of %" PRIu64
			 ": lower it with prlimit, or start cfsd there with a higher limit or with "
			 "CAP_SYS_RESOURCE",
			 names[i], (uint64_t)here.rlim_max);
		return false;
	}
	return true;
}
