/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/background.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/member/cluster.h"
#include "common/cleanup.h"
#include "common/process/daemon.h"
#include "common/log.h"

enum {
	START_MS = 1500, /* without a quorum the start-up would never be over */
	SETTLE_MS = 250, /* from the last lease to the line that says "serving" */
	LOOK_MS = 20,
};

/* A closed standard stream would be the next file that is opened, and be replaced on detaching. */
static void keep_standard_streams_only(void)
{
	int fd;

	do
		fd = open("/dev/null", O_RDWR);
	while (fd >= 0 && fd <= STDERR_FILENO);
	close_range(STDERR_FILENO + 1, ~0u, 0);
}

void background_fork(struct background *b)
{
	int fds[2], status = 1;
	pid_t child;
	char byte;

	keep_standard_streams_only();
	if (pipe2(fds, O_CLOEXEC) < 0 || (child = fork()) < 0) {
		log_error("cfsd", "cannot go to the background: %s", strerror(errno));
		exit(1);
	}
	if (child) {
		close(fds[1]);
		if (read(fds[0], &byte, 1) == 1)
			_exit(0);
		waitpid(child, &status, 0);
		_exit(WIFEXITED(status) ? WEXITSTATUS(status) : 1);
	}
	close(fds[0]);
	*b = (struct background){ .ready_fd = fds[1], .caller_fd = -1 };
}

static mode_t stderr_type(void)
{
	struct stat st;

	return fstat(STDERR_FILENO, &st) == 0 ? st.st_mode & S_IFMT : 0;
}

void background_detach(struct background *b, struct cfsd *cfsd)
{
	b->cfsd = cfsd;
	if (isatty(STDERR_FILENO) || stderr_type() == S_IFIFO || stderr_type() == S_IFSOCK)
		b->caller_fd = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	daemon_detach("cfsd", NULL, cfsd->state_dir);
	log_copy_to(b->caller_fd);
	if (stderr_type() == S_IFSOCK)
		log_info("cfsd", "the log goes to the journal: journalctl -t cfsd");
}

void background_release_caller(struct background *b)
{
	_cleanup_close_ int null = open("/dev/null", O_WRONLY | O_CLOEXEC);

	log_copy_to(-1);
	/* Another thread may be about to write to this number, so it must stay taken. */
	if (b->caller_fd >= 0 && dup3(null, b->caller_fd, O_CLOEXEC) < 0)
		close(b->caller_fd);
	if (write(b->ready_fd, "", 1) < 0)
		log_warn("cfsd", "cannot report the finished start: the command that started cfsd "
				 "has exited");
	close(TAKE_FD(b->ready_fd));
}

static bool holds_its_leases(const struct cfsd *d)
{
	const struct config *c = d->config;

	for (size_t i = 0; c && i < c->nr_fs; i++)
		if (c->fs[i].server == d->id.id &&
		    !cluster_lease_valid(d->cluster, c->fs[i].id, c->fs[i].epoch))
			return false;
	return c != NULL;
}

static void on_look(uv_timer_t *t)
{
	struct background *b = t->data;
	uint64_t now = uv_now(t->loop);
	bool has_stopped = !b->cfsd->files;

	if (!has_stopped && now + SETTLE_MS < b->until_ms && holds_its_leases(b->cfsd))
		b->until_ms = now + SETTLE_MS;
	if (!has_stopped && now < b->until_ms)
		return;
	uv_close((uv_handle_t *)t, NULL);
	background_release_caller(b);
}

void background_report_ready(struct background *b)
{
	if (b->ready_fd < 0)
		return;
	if (b->caller_fd < 0) {
		background_release_caller(b);
		return;
	}
	uv_update_time(&b->cfsd->loop);
	b->until_ms = uv_now(&b->cfsd->loop) + START_MS;
	uv_timer_init(&b->cfsd->loop, &b->timer);
	b->timer.data = b;
	uv_timer_start(&b->timer, on_look, LOOK_MS, LOOK_MS);
}
