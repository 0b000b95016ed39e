/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/rlimits.h"

#include <inttypes.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/text_file.h"

#define NAME_WIDTH 26 /* in /proc/PID/limits */

/* As prlimit(1) calls them. nproc and sigpending belong to the node, and are lowered to its own. */
static const char *const names[RLIM_NLIMITS] = {
	[RLIMIT_CPU] = "cpu",	    [RLIMIT_FSIZE] = "fsize",	    [RLIMIT_DATA] = "data",
	[RLIMIT_STACK] = "stack",   [RLIMIT_CORE] = "core",	    [RLIMIT_RSS] = "rss",
	[RLIMIT_NOFILE] = "nofile", [RLIMIT_MEMLOCK] = "memlock",   [RLIMIT_AS] = "as",
	[RLIMIT_LOCKS] = "locks",   [RLIMIT_MSGQUEUE] = "msgqueue", [RLIMIT_NICE] = "nice",
	[RLIMIT_RTPRIO] = "rtprio", [RLIMIT_RTTIME] = "rttime",
};

static rlim_t parse_limit(const char *word)
{
	return strcmp(word, "unlimited") ? strtoull(word, NULL, 10) : RLIM_INFINITY;
}

/*
 * prlimit(2) would need the capability even to read the limits of another user. Below its title the
 * file has a line for each limit, by number.
 */
bool rlimits_read(pid_t pid, struct rlimit ret_limits[RLIM_NLIMITS])
{
	char soft[32], hard[32];
	unsigned i = 0;

	TEXT_FILE_FOREACH(PROC_PATH("%d/limits", pid), '\n', f) {
		if (!strncmp(f.line, "Limit ", 6))
			continue;
		if (i == RLIM_NLIMITS || strlen(f.line) <= NAME_WIDTH ||
		    sscanf(f.line + NAME_WIDTH, "%31s %31s", soft, hard) != 2)
			break;
		ret_limits[i++] = (struct rlimit){ parse_limit(soft), parse_limit(hard) };
	}
	return i == RLIM_NLIMITS;
}

void rlimits_include(pid_t pid, struct rlimits *most)
{
	struct rlimit its[RLIM_NLIMITS];

	if (!rlimits_read(pid, its))
		return;
	for (int i = 0; i < RLIM_NLIMITS; i++)
		if (its[i].rlim_max > most->hard[i])
			most->hard[i] = its[i].rlim_max;
}

static uint64_t most_open_files(void)
{
	return text_file_number("/proc/sys/fs/nr_open", "", 10) ?: RLIM_INFINITY;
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
