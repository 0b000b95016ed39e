/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/disk_guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/unix.h"
#include "migrate/job/job_vm.h"

enum { CHECK_INTERVAL_MS = 2000, STDERR_TIMEOUT_MS = 1000 };

#define FULL "the virtual machine is paused, because the filesystem or a quota is full: free space"
#define UNCHECKED "cannot check the lock on the virtual machine's disk: try again"

/* Runs in a worker, because QEMU's files block while the node is cut off. */
struct task {
	uv_work_t work;
	struct service *svc;
	pid_t job; /* its cfs-job; the guest may be freed meanwhile */
	int qemu; /* a pidfd */
	int error;
	bool kills;
	char message[REASON_MAX];
	monitor_done done;
	void *ctx;
};

static struct task *task_new(const struct guest *g)
{
	_cleanup_close_ int qemu = unix_pidfd_open(guest_first_process(g));
	struct task *t = qemu < 0 ? NULL : calloc(1, sizeof(*t));

	if (!t)
		return NULL;
	t->work.data = t;
	t->svc = g->svc;
	t->job = g->job.root;
	t->qemu = TAKE_FD(qemu);
	return t;
}

static void task_free(uv_work_t *work, int status)
{
	struct task *t = work->data;

	(void)status;
	close(t->qemu);
	free(t);
}

/* ---- the message ---- */

/* The user controls FD, and root must not write to a device or a file of /proc for them. */
static bool is_plain_output(int fd)
{
	struct statfs fs;
	struct stat st;

	if (fstat(fd, &st))
		return false;
	if (S_ISREG(st.st_mode))
		return !fstatfs(fd, &fs) && fs.f_blocks;
	return S_ISFIFO(st.st_mode) || isatty(fd);
}

static void deliver(uv_work_t *work)
{
	const struct task *t = work->data;
	_cleanup_close_ int fd = unix_pidfd_getfd(t->qemu, STDERR_FILENO);

	if (is_plain_output(fd) && !fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK) &&
	    poll(&(struct pollfd){ fd, POLLOUT, 0 }, 1, STDERR_TIMEOUT_MS) > 0)
		dprintf(fd, "cfs-vm: %s\n", t->message);
	/* After SIGTERM, QEMU would write its caches to the disk, and exit with 0. */
	if (t->kills)
		syscall(SYS_pidfd_send_signal, t->qemu, SIGKILL, NULL, 0);
}

void disk_guard_take_error(void *guest, bool is_full)
{
	struct guest *g = guest;
	struct task *t = task_new(g);

	if (!t) {
		if (!is_full && guest_first_process(g))
			guest_kill(g);
		return;
	}
	t->kills = !is_full;
	format_line(t->message, sizeof(t->message), "%.600s: %s", g->vm->start.spec.disk,
		    is_full ? FULL : VM_DISK_LOST);
	log_warn("migrate", "pid %u: %s", g->cpid, t->message);
	uv_queue_work(g->svc->loop, &t->work, deliver, task_free);
}

/* ---- the lock ---- */

/* A mount that has lost a lock answers EIO until the file is closed. */
static void test_lock(uv_work_t *work)
{
	struct task *t = work->data;
	_cleanup_close_ int disk = unix_pidfd_getfd(t->qemu, VM_FD_DISK);

	if (disk < 0 || fcntl(disk, F_OFD_GETLK, &(struct flock){ .l_type = F_RDLCK, .l_len = 1 }))
		t->error = -errno;
}

static void lock_tested(uv_work_t *work, int status)
{
	const struct task *t = work->data;
	const bool is_lost = t->error == -EIO;
	struct guest *g;

	LL_SEARCH_SCALAR(t->svc->guests, g, job.root, t->job);
	if (g && g->vm) {
		g->vm->is_being_checked = false;
		if (is_lost && !g->went_to)
			monitor_lose_disk(g->vm->monitor);
	}
	if (t->done)
		t->done(t->ctx, is_lost ? VM_DISK_LOST : t->error ? UNCHECKED : NULL);
	task_free(work, status);
}

void disk_guard_check(struct guest *g, monitor_done done, void *ctx)
{
	struct task *t = task_new(g);

	g->vm->checked_ms = uv_now(g->svc->loop);
	if (!t) {
		if (done)
			done(ctx, UNCHECKED);
		return;
	}
	t->done = done;
	t->ctx = ctx;
	g->vm->is_being_checked = true;
	uv_queue_work(g->svc->loop, &t->work, test_lock, lock_tested);
}

void disk_guard_tick(struct service *svc)
{
	struct guest *g, *next = NULL;

	LL_FOREACH(svc->guests, g) {
		if (!g->vm || !g->running || g->went_to)
			continue;
		if (g->vm->is_being_checked)
			return; /* a cut must not block all workers */
		if (!next || g->vm->checked_ms < next->vm->checked_ms)
			next = g;
	}
	if (next && uv_now(svc->loop) - next->vm->checked_ms >= CHECK_INTERVAL_MS)
		disk_guard_check(next, NULL, NULL);
}
