/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-pages: the parts of a move of memory that must not end when cfs-migrated does. pages.h lists
 * its verbs, and docs/design/memory.md describes them.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "common/cleanup.h"
#include "common/process/daemon.h"
#include "common/unix.h"
#include "migrate/memory/fetch.h"
#include "migrate/memory/fill.h"
#include "migrate/memory/keep.h"
#include "migrate/memory/pages.h"
#include "migrate/memory/uffd_inject.h"
#include "migrate/process/cgroup.h"

#define RESTORE_FINISHED 0x52535446 /* CRIU sends it in place of a pid */
#define STATUS_MS 100

static pid_t pid_of(const char *text)
{
	return (pid_t)strtol(text, NULL, 10);
}

static int track(pid_t pid, pid_t spared)
{
	int uffd = uffd_inject(pid, spared);

	return uffd < 0 ? uffd : unix_send_fds(STDOUT_FILENO, "u", 1, &uffd, 1);
}

static int keep(const char *cgroup, char **pids)
{
	sigset_t all;
	int r = 0;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	for (; *pids && !r; pids++)
		r = keep_memory(pid_of(*pids));
	if (r || write(STDOUT_FILENO, "k", 1) != 1)
		return r ? r : -EPIPE;
	if (*cgroup)
		cgroup_make(cgroup, getpid());
	for (;;)
		pause();
}

/* ---- fill ---- */

struct filler {
	uv_loop_t loop;
	const char *images, *status_path;
	struct guard_queue guard;
	struct intake intake;
	struct fill *fill;
	struct fetch *fetch; /* NULL unless the move is lazy */
	uint32_t source;
	pid_t job;
	int criu;
	uv_poll_t stream_poll, listener_poll, criu_poll, job_poll;
	uv_timer_t status_timer;
	bool is_complete;
};

static _Noreturn void quit(const struct filler *f, int error)
{
	unlink(f->status_path);
	_exit(-error);
}

static _Noreturn void fail_with(struct filler *f, int error, const char *reason)
{
	guard_fail(&f->guard, reason);
	quit(f, error);
}

static void check(struct filler *f, int error, const char *what)
{
	char reason[GUARD_REASON_MAX];

	if (!error)
		return;
	snprintf(reason, sizeof(reason), "cfs-pages cannot %s: %s", what, strerror(-error));
	fail_with(f, error, reason);
}

static void write_status(uv_timer_t *timer)
{
	struct filler *f = timer->data;
	struct fill_status status = { f->intake.total, f->intake.absent, f->source };

	if (pwrite(FILL_FD_STATUS, &status, sizeof(status), 0) < 0)
		uv_timer_stop(timer); /* it serves only to show progress */
}

static void watch(struct filler *f, uv_poll_t *poll, int fd, uv_poll_cb readable)
{
	check(f, uv_poll_init(&f->loop, poll, fd), "watch a descriptor");
	poll->data = f;
	uv_poll_start(poll, UV_READABLE, readable);
}

/* libuv has made it non-blocking. */
static void make_blocking(int fd)
{
	fcntl(fd, F_SETFL, 0);
}

static void on_wanted(void *ctx, const struct page_list *list)
{
	fetch_now(((struct filler *)ctx)->fetch, list);
}

static void on_filled(void *ctx, int status)
{
	struct filler *f = ctx;

	if (status == -ENOTUNIQ)
		fail_with(f, status,
			  "it changed its mappings in several threads at once just after the move, "
			  "and the kernel does not tell in which order");
	check(f, status, "put a page in its place");
	f->is_complete = true;
}

static void on_arrived(void *ctx)
{
	fill_continue(((struct filler *)ctx)->fill);
}

static void on_connected(void *ctx)
{
	struct filler *f = ctx;

	if (f->fill)
		fill_ask_again(f->fill);
}

static void on_fetch_failed(void *ctx, const char *reason)
{
	fail_with(ctx, -EHOSTDOWN, reason);
}

/* CRIU sends a pid and then that process's userfaultfd, with nothing in between. */
static void on_criu(uv_poll_t *poll, int status, int events)
{
	struct filler *f = poll->data;
	uint32_t pid = 0;
	int uffd = -1;
	char byte;

	(void)status;
	(void)events;
	if (recv(f->criu, &pid, sizeof(pid), MSG_WAITALL) != sizeof(pid)) {
		uv_poll_stop(poll); /* the restore has failed, and the job is killed next */
	} else if (pid == RESTORE_FINISHED) {
		uv_poll_stop(poll);
		/* The rest of the move comes first, and the job has no higher priority either. */
		setpriority(PRIO_PROCESS, 0, 0);
		fill_start(f->fill);
		if (f->fetch)
			fetch_start(f->fetch);
	} else {
		unix_recv_fds(f->criu, &byte, 1, 0, &uffd, 1);
		check(f, uffd < 0 ? -EPROTO : fill_add_process(f->fill, pid, uffd),
		      "take over a restored process");
	}
}

static void on_listener(uv_poll_t *poll, int status, int events)
{
	struct filler *f = poll->data;

	(void)status;
	(void)events;
	uv_poll_stop(poll);
	f->criu = accept4(FILL_FD_LISTENER, NULL, NULL, SOCK_CLOEXEC);
	check(f, f->criu < 0 ? -errno : 0, "accept CRIU's connection");
	watch(f, &f->criu_poll, f->criu, on_criu);
	make_blocking(f->criu);
}

/* Until the images are complete there is nothing else to do, so this blocks. */
static void on_stream(uv_poll_t *poll, int status, int events)
{
	struct filler *f = poll->data;
	const struct fill_conf conf = { .loop = &f->loop,
					.intake = &f->intake,
					.guard = &f->guard,
					.job = f->job,
					.wanted = on_wanted,
					.done = on_filled,
					.ctx = f };
	int r;

	(void)status;
	(void)events;
	uv_poll_stop(poll);
	make_blocking(FILL_FD_STREAM);
	r = intake_receive(&f->intake, FILL_FD_STREAM);
	if (r == -ECONNRESET) {
		/* The move was given up, or does without us. */
		guard_finish(&f->guard);
		quit(f, r);
	}
	check(f, r, "store the pages");
	check(f, intake_seal(&f->intake, f->images), "read the list of pages");
	check(f, f->intake.absent && !f->fetch ? -ENODATA : 0, "find all pages");
	f->fill = fill_new(&conf);
	check(f, f->fill ? 0 : -ENOMEM, "start");
	watch(f, &f->listener_poll, FILL_FD_LISTENER, on_listener);
	uv_timer_start(&f->status_timer, write_status, 0, STATUS_MS);
}

static void on_job_ended(uv_poll_t *poll, int status, int events)
{
	(void)status;
	(void)events;
	uv_poll_stop(poll);
	((struct filler *)poll->data)->is_complete = true;
}

static void start_fetch(struct filler *f, char **args)
{
	struct fetch_conf conf = { .loop = &f->loop,
				   .intake = &f->intake,
				   .state_dir = args[0],
				   .source = (uint32_t)strtoul(args[1], NULL, 10),
				   .move = strtoull(args[2], NULL, 16),
				   .arrived = on_arrived,
				   .connected = on_connected,
				   .failed = on_fetch_failed,
				   .ctx = f };

	f->source = conf.source;
	check(f, fetch_new(&conf, &f->fetch), "read this node's identity");
}

/* LAZY: the three arguments of a lazy move, or NULL. */
static _Noreturn void fill(const char *images, const char *status_path, pid_t job, char **lazy)
{
	struct filler f = { .guard = { FILL_FD_GUARD_SENDER, FILL_FD_GUARD_RECEIVER } };

	f.images = images;
	f.job = job;
	f.status_path = status_path;
	/* The job ends first, and then we do. */
	signal(SIGTERM, SIG_IGN);
	/* Each child that the job forks takes a descriptor. */
	daemon_raise_file_limit();
	check(&f, uv_loop_init(&f.loop), "start");
	uv_timer_init(&f.loop, &f.status_timer);
	f.status_timer.data = &f;
	if (lazy)
		start_fetch(&f, lazy);
	watch(&f, &f.stream_poll, FILL_FD_STREAM, on_stream);
	watch(&f, &f.job_poll, FILL_FD_JOB, on_job_ended);
	while (!f.is_complete)
		uv_run(&f.loop, UV_RUN_ONCE);
	guard_finish(&f.guard);
	if (f.fill)
		fill_free(TAKE_PTR(f.fill));
	unlink(f.status_path);
	if (f.fetch)
		fetch_finish(f.fetch);
	_exit(0);
}

int main(int argc, char **argv)
{
	const char *verb = argc > 1 ? argv[1] : "";

	signal(SIGPIPE, SIG_IGN);
	if (!strcmp(verb, "track") && argc == 4)
		return -track(pid_of(argv[2]), pid_of(argv[3]));
	if (!strcmp(verb, "keep") && argc > 3)
		return -keep(argv[2], argv + 3);
	if (!strcmp(verb, "fill") && (argc == 5 || argc == 8))
		fill(argv[2], argv[3], pid_of(argv[4]), argc == 8 ? argv + 5 : NULL);
	fprintf(stderr, "cfs-pages: only cfs-migrated starts this program; see cfs-migrated(8)\n");
	return 2;
}
