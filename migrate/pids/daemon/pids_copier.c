/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_copier.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/process/rights.h"

enum { PATIENCE_MS = 3000 };

struct task {
	struct pids_copier *copier;
	struct pid_table *table;
	pids_copied done; /* NULL: it was overdue */
	void *ctx;
	uv_timer_t timer;
	/* The worker's. */
	int dir, error;
	struct rights user;
	struct wire_writer copies;
	size_t nr;
	uint32_t pids[PID_TABLE_MAX];
};

static void fail(struct pid_table *table, const struct task *t, int error, pids_copied done,
		 void *ctx)
{
	for (struct pid_entry *e = table->v; e < table->v + table->nr; e++) {
		bool is_missing = !t;

		for (size_t i = 0; t && i < t->nr; i++)
			is_missing |= t->pids[i] == e->pid;
		if (is_missing)
			e->looks = (struct pid_looks){ 0 };
	}
	done(ctx, error, &(struct wire_blob){ 0 });
}

static void task_free(struct task *t)
{
	cleanup_close_p(&t->dir);
	wire_writer_release(&t->copies);
	free(t);
}

static void timer_closed(uv_handle_t *timer)
{
	task_free(timer->data);
}

static void packed(void *arg)
{
	struct task *t = arg;
	const struct wire_blob copies = wire_blob_of(&t->copies);

	uv_close((uv_handle_t *)&t->timer, timer_closed);
	if (!t->done)
		t->copier->nr_overdue--;
	else if (t->error || t->copies.err)
		fail(t->table, t, t->error ?: t->copies.err, t->done, t->ctx);
	else
		t->done(t->ctx, 0, &copies);
}

static void on_overdue(uv_timer_t *timer)
{
	struct task *t = timer->data;
	const pids_copied done = t->done;

	t->done = NULL;
	t->copier->nr_overdue++;
	fail(t->table, t, -ETIMEDOUT, done, t->ctx);
}

/* [worker] */
static int pack_all(void *arg)
{
	struct task *t = arg;

	for (size_t i = 0; i < t->nr; i++)
		proc_copy_pack(t->dir, t->pids[i], &t->copies);
	return 0;
}

/* [worker] rights_use() leaves the capability that opens all of /proc. */
static int pack_all_as_user(void *arg)
{
	struct __user_cap_header_struct head = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct caps[_LINUX_CAPABILITY_U32S_3];
	uint32_t before;

	if (syscall(SYS_capget, &head, caps))
		return -errno;
	before = caps[0].effective;
	caps[0].effective &= ~(uint32_t)CAP_TO_MASK(CAP_SYS_PTRACE);
	if (syscall(SYS_capset, &head, caps))
		return -errno;
	pack_all(arg);
	caps[0].effective = before;
	return syscall(SYS_capset, &head, caps) ? -errno : 0;
}

/* [worker] The kernel hides what it would hide from the job at home. */
static void work(void *arg)
{
	struct task *t = arg;

	t->error = t->user.uid ? rights_use(&t->user, pack_all_as_user, t) : pack_all(t);
	worker_back_surely(t->copier->worker, packed, t);
}

static int start(struct pids_copier *c, struct task *t, int dir)
{
	int r = c->nr_overdue ? -ETIMEDOUT : 0;

	if (!r && !c->worker)
		r = worker_new(c->loop, &c->worker);
	if (r)
		return r;
	t->dir = dir < 0 ? open("/proc", O_PATH | O_CLOEXEC) : fcntl(dir, F_DUPFD_CLOEXEC, 0);
	if (dir < 0)
		t->user = (struct rights){ .uid = t->table->uid, .gid = t->table->gid };
	r = t->dir < 0 ? -errno : worker_do(c->worker, work, t);
	if (r)
		return r;
	uv_timer_init(c->loop, &t->timer);
	t->timer.data = t;
	uv_timer_start(&t->timer, on_overdue, PATIENCE_MS, 0);
	return 0;
}

void pids_copier_run(struct pids_copier *c, int dir, struct pid_table *table,
		     const struct pid_table *known, pids_copied done, void *ctx)
{
	struct task *t = malloc(sizeof(*t));
	int r;

	if (!t) {
		fail(table, NULL, -ENOMEM, done, ctx);
		return;
	}
	*t = (struct task){ .copier = c, .table = table, .done = done, .ctx = ctx, .dir = -1 };
	wire_writer_init(&t->copies);
	for (const struct pid_entry *e = table->v; e < table->v + table->nr; e++)
		if (pid_entry_is_news(e, known))
			t->pids[t->nr++] = e->pid;
	r = t->nr ? start(c, t, dir) : 0;
	if (r)
		fail(table, t, r, done, ctx);
	else if (!t->nr)
		done(ctx, 0, &(struct wire_blob){ 0 });
	else
		return;
	task_free(t);
}
