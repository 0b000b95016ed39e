/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Only a mount tells the quotas, and it waits for a server that has just died. So a child reads. */
#include "cli/monitor/quota_metrics.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/monitor/metrics.h"
#include "common/cleanup.h"
#include "common/clock.h"

enum { READ_MS = 3000 };

/* A child that was killed and has not ended. No other is started, or each scrape would add one. */
static pid_t stuck_reader;

static void add_limited(struct quota_lines *all, const char *fs)
{
	struct quota_lines lines;

	if (quota_read(fs, &lines) < 0) {
		all->is_partial = true;
		return;
	}
	for (struct quota_line *l = lines.of; l < lines.of + lines.nr; l++) {
		struct quota_line copy = *l;

		copy.path = NULL;
		/* Several filesystems may report a limit for the whole cluster. */
		if (quota_has_limits(l) && strcmp(l->id, "default") != 0 &&
		    strcmp(l->id, "-") != 0 &&
		    !(quota_is_of_cluster(l) && quota_find(all, l->fs, l->type, l->id)))
			all->is_partial |= quota_add(all, &copy) < 0;
	}
	quota_lines_release(&lines);
}

static _Noreturn void run_reader(int fd, const struct status *s)
{
	const int null = open("/dev/null", O_RDWR);
	/* The mount shows other users only their own quotas. */
	struct quota_lines all = { .is_partial = geteuid() != 0 };
	FILE *out;

	/* It must hold neither the caller's output nor the sockets of the exporter. */
	if (null < 0 || dup2(fd, STDIN_FILENO) < 0 || dup2(null, STDOUT_FILENO) < 0 ||
	    dup2(null, STDERR_FILENO) < 0)
		_exit(1);
	close_range(STDERR_FILENO + 1, ~0u, 0);
	for (size_t i = 0; i < s->config->nr_fs; i++) {
		if (!s->config->fs[i].copies || s->config->fs[i].is_data)
			continue;
		if (status_fs_is_served(s, i))
			add_limited(&all, s->config->fs[i].name);
		else
			all.is_partial = true;
	}
	out = fdopen(STDIN_FILENO, "w");
	if (out)
		metrics_write_quotas(out, s, &all);
	_exit(!out || fflush(out));
}

/* False: the time ran out. */
static bool copy_output(int fd, FILE *to)
{
	const uint64_t deadline = monotonic_ms() + READ_MS;
	char buf[4096];

	for (uint64_t now; (now = monotonic_ms()) < deadline;) {
		ssize_t n;

		if (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1,
			 (int)(deadline - now)) <= 0)
			continue;
		n = read(fd, buf, sizeof(buf));
		if (n <= 0)
			return n == 0;
		fwrite(buf, 1, (size_t)n, to);
	}
	return false;
}

static bool ask_reader(FILE *to, const struct status *s)
{
	int ends[2], status = 1;
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return false;
	pid = fork();
	if (pid == 0)
		run_reader(ends[1], s);
	close(ends[1]);
	if (pid > 0 && copy_output(ends[0], to)) {
		waitpid(pid, &status, 0);
	} else if (pid > 0) {
		kill(pid, SIGKILL);
		stuck_reader = pid;
	}
	close(ends[0]);
	return status == 0;
}

void quota_metrics_write(FILE *out, const struct status *s)
{
	_cleanup_free_ char *text = NULL;
	size_t len;
	FILE *buffer = open_memstream(&text, &len);
	bool is_read;

	if (stuck_reader && waitpid(stuck_reader, NULL, WNOHANG) != 0)
		stuck_reader = 0;
	is_read = buffer && s->quorum && !stuck_reader && ask_reader(buffer, s);
	if (buffer && fclose(buffer) == 0 && is_read)
		fputs(text, out);
	else
		metrics_write_quotas(out, s, NULL);
}
