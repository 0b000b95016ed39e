/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/job_list.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/process/spawn.h"

struct source {
	int fd;
	uint64_t deadline_ms;
};

/* For jansson, which takes (size_t)-1 for an error. */
static size_t read_in_time(void *buf, size_t size, void *ctx)
{
	const struct source *s = ctx;

	for (uint64_t now_ms; (now_ms = monotonic_ms()) < s->deadline_ms;)
		if (poll(&(struct pollfd){ s->fd, POLLIN }, 1, (int)(s->deadline_ms - now_ms)) > 0)
			return (size_t)read(s->fd, buf, size);
	return (size_t)-1;
}

json_t *job_list_ask(const char *cfs, unsigned timeout_ms, bool is_quiet)
{
	const char *const args[] = { "env", "cfs", "job", "list", "--json", NULL };
	json_auto_t *list = NULL;
	int ends[2];
	pid_t child;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return NULL;
	child = spawn_without_loop(cfs ?: "/usr/bin/env", cfs ? args + 1 : args, ends[1], is_quiet);
	close(ends[1]);
	if (child > 0) {
		list = json_load_callback(read_in_time,
					  &(struct source){ ends[0], monotonic_ms() + timeout_ms },
					  0, NULL);
		if (!list)
			kill(child, SIGKILL);
		while (waitpid(child, NULL, 0) < 0 && errno == EINTR)
			continue;
	}
	close(ends[0]);
	if (!json_is_true(json_object_get(list, "quorum")))
		return NULL;
	return json_incref(json_object_get(list, "jobs"));
}
