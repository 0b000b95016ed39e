/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/criu_version.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/nsec.h"
#include "common/process/spawn.h"

#define VERSION_MIN 40200u
#define PATCHES_MIN 9 /* PATCH_LEVEL of install-deps */
#define ANSWER_MS 30000 /* the caller's loop waits meanwhile; a busy node can take seconds */

bool criu_has_patches(const char *text)
{
	const char *p = strstr(text, "\nGitID: cfs-");

	return p && atoi(p + strlen("\nGitID: cfs-")) >= PATCHES_MIN;
}

unsigned criu_version_number(const char *text)
{
	unsigned major, minor, sub = 0;
	const char *p = strstr(text, "Version: ");

	if (!p || sscanf(p, "Version: %u.%u.%u", &major, &minor, &sub) < 2)
		return 0;
	return minor > 99 || sub > 99 || major > 999 ? 0 : major * 10000 + minor * 100 + sub;
}

static int read_version(const char *program, char *ret_text, size_t size)
{
	struct pollfd p = { .events = POLLIN };
	size_t len = 0;
	int ends[2], ready;
	ssize_t n;
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC))
		return -errno;
	pid = spawn_without_loop(program, (const char *[]){ "criu", "--version", NULL }, ends[1],
				 true);
	close(ends[1]);
	p.fd = ends[0];
	while (pid > 0 && len < size - 1) {
		ready = poll(&p, 1, ANSWER_MS);
		if (ready < 0 && errno == EINTR)
			continue;
		n = ready > 0 ? read(p.fd, ret_text + len, size - 1 - len) : 0;
		if (n <= 0)
			break;
		len += (size_t)n;
	}
	close(ends[0]);
	if (pid < 0)
		return pid;
	ret_text[len] = 0;
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	return 0;
}

/* False: PROGRAM is usable. */
static bool find_cause(const char *program, char *ret_cause, size_t size)
{
	char text[256] = "";
	int r = read_version(program, text, sizeof(text));
	unsigned version = criu_version_number(text);

	if (r == -ENOENT)
		snprintf(ret_cause, size, "is not installed");
	else if (r)
		snprintf(ret_cause, size, "cannot be run (%s)", strerror(-r));
	else if (!version)
		snprintf(ret_cause, size, "does not report a version");
	else if (version < VERSION_MIN)
		snprintf(ret_cause, size, "is version %u.%u, but %u.%u or later is needed",
			 version / 10000, version / 100 % 100, VERSION_MIN / 10000,
			 VERSION_MIN / 100 % 100);
	else if (!criu_has_patches(text))
		snprintf(ret_cause, size, "lacks the current patches of CFS");
	else
		return false;
	return true;
}

static bool is_unchanged(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino &&
	       nsec_of(a->st_ctim) == nsec_of(b->st_ctim);
}

/* A failure is not remembered: its cause may be outside the file, such as a missing library. */
const char *criu_problem(struct criu_probe *probe, const char *program)
{
	struct stat st = { 0 };
	char cause[128];

	if (stat(program, &st) == 0 && is_unchanged(&st, &probe->good))
		return NULL;
	if (!find_cause(program, cause, sizeof(cause))) {
		probe->good = st;
		return NULL;
	}
	snprintf(probe->problem, sizeof(probe->problem),
		 "criu %.300s %s: run install-deps on this node", program, cause);
	return probe->problem;
}
