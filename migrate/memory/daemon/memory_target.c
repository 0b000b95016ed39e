/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The target's part in the transfer of memory: starts cfs-pages in the job's cgroup, and passes the
 * batches on to it. A batch is answered once it is written to the stream, which slows the source
 * down to the speed of cfs-pages.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/fault.h"
#include "common/proc.h"
#include "common/unix.h"
#include "migrate/memory/batch.h"
#include "migrate/memory/guard.h"
#include "migrate/memory/job_threads.h"
#include "migrate/memory/daemon/memory.h"
#include "migrate/move/target_state.h"

#define STREAM_BUFFER (1 << 20)

/* It lives until cfs-pages has ended and the target has let go of it. */
struct receiver {
	struct target *t; /* NULL: the move is over */
	struct target *held; /* until cfs-pages ends; NULL: none */
	bool is_lazy;
	pid_t pid; /* of cfs-pages; 0: it does not run */
	uv_pipe_t stream;
	bool is_closed; /* the stream */
	int error; /* why cfs-pages has ended early */
	char status_path[PATH_MAX];
};

static struct receiver *receiver_of(const struct target *t)
{
	return t->transfers.state[TRANSFER_memory];
}

static void status_path(const struct guest *g, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s/%s@%u.fill", g->svc->jobs_dir, g->job.id, g->job.moves);
}

bool memory_is_filling(const struct guest *g, struct fill_status *ret_status)
{
	_cleanup_close_ int fd = -1;
	char path[PATH_MAX];

	status_path(g, path);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd >= 0 && !flock(fd, LOCK_SH | LOCK_NB))
		return false;
	if (fd < 0 && errno == ENOENT)
		return false;
	if (fd < 0 || read(fd, ret_status, sizeof(*ret_status)) != sizeof(*ret_status))
		*ret_status = (struct fill_status){ 0 };
	return true;
}

/* ---- cfs-pages ---- */

static void handle_closed(uv_handle_t *handle)
{
	struct receiver *r = handle->data;

	r->is_closed = true;
	if (!r->pid)
		free(r);
}

static void fail_on(struct target *t, int error)
{
	if (error)
		target_fail(t, "cfs-pages has lost the memory: %s", strerror(-error));
}

static void exited(void *ctx, int status, int signo)
{
	struct receiver *r = ctx;
	struct target *held = r->held;

	r->pid = 0;
	r->error = signo ? -ECONNRESET : -status;
	if (signo)
		unlink(r->status_path);
	if (held)
		fail_on(held, r->error);
	if (r->is_closed)
		free(r);
	if (held)
		target_stage_release(held);
}

static int listen_for_criu(const char *images)
{
	_cleanup_close_ int dir = open(images, O_PATH | O_DIRECTORY | O_CLOEXEC);

	/* The path of the images may be too long for a socket. */
	return dir < 0 ? -errno : unix_listen(SOCK_STREAM, 0, 1, "%s/" PAGES_SOCKET, FD_PATH(dir));
}

/* Fills FDS, which the caller closes in any case. */
static int open_descriptors(struct receiver *r, int fds[FILL_FDS])
{
	int pair[2], size = STREAM_BUFFER, error;
	struct guard_queue guard;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return -errno;
	setsockopt(pair[0], SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size));
	uv_pipe_open(&r->stream, pair[0]);
	fds[FILL_FD_STREAM] = pair[1];
	error = guard_pair(&guard);
	if (error)
		return error;
	fds[FILL_FD_GUARD_SENDER] = guard.sender;
	fds[FILL_FD_GUARD_RECEIVER] = guard.receiver;
	fds[FILL_FD_LISTENER] = listen_for_criu(r->t->images_path);
	if (fds[FILL_FD_LISTENER] < 0)
		return fds[FILL_FD_LISTENER];
	fds[FILL_FD_JOB] = unix_pidfd_open(r->t->guest->job.root);
	if (fds[FILL_FD_JOB] < 0)
		return -errno;
	unlink(r->status_path);
	fds[FILL_FD_STATUS] = open(r->status_path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return fds[FILL_FD_STATUS] < 0 || flock(fds[FILL_FD_STATUS], LOCK_EX) ? -errno : 0;
}

static int spawn(struct receiver *r, const int fds[FILL_FDS], bool lazy)
{
	const struct target *t = r->t;
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-pages", "fill", t->images_path, r->status_path,
			   SPAWN_NUMBER("%d", t->guest->job.root),
			   lazy ? t->svc->conf.state_dir : NULL, SPAWN_NUMBER("%u", t->source),
			   SPAWN_NUMBER("%" PRIx64, t->move)),
		fds,
		FILL_FDS,
		.is_detached = true,
		.exited = exited,
		.ctx = r
	};
	pid_t pid = service_spawn(t->svc, o);

	if (pid < 0)
		return pid;
	r->pid = pid;
	return t->guest->cgroup[0] ? cgroup_join(t->guest->cgroup, pid) : 0;
}

static void guarded(void *rq, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	(void)fd;
	rpc_reply(rq, status, &(struct msg_pages_open_rep){ "" });
}

/* RQ is answered when cfs-job holds the guard, unless -errno is returned. */
static int start_receiver(struct target *t, struct rpc_req *rq, bool lazy)
{
	struct receiver *r = calloc(1, sizeof(*r));
	int fds[FILL_FDS], error;

	if (!r)
		return -ENOMEM;
	r->t = t;
	r->is_lazy = lazy;
	t->transfers.state[TRANSFER_memory] = r;
	status_path(t->guest, r->status_path);
	uv_pipe_init(t->svc->loop, &r->stream, 0);
	r->stream.data = r;
	memset(fds, -1, sizeof(fds));
	error = open_descriptors(r, fds);
	if (!error)
		error = spawn(r, fds, lazy);
	if (!error)
		error = jobctl_ask(t->guest->jc, JOB_GUARD_PAGES, NULL, fds[FILL_FD_GUARD_RECEIVER],
				   guarded, rq);
	if (error)
		unlink(r->status_path);
	for (int i = 0; i < FILL_FDS; i++)
		cleanup_close_p(&fds[i]);
	return error;
}

/* ---- messages ---- */

static void on_open(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pages_open_req *req = msg;
	struct target *t = target_receiving(ctx, req->move);
	_cleanup_close_ int uffd = (int)syscall(SYS_userfaultfd, O_CLOEXEC);
	int r = -ESTALE;

	(void)conn;
	if (uffd < 0) {
		rpc_reply(rq, 0,
			  &(struct msg_pages_open_rep){ "the kernel offers no userfaultfd" });
		return;
	}
	if (t && !receiver_of(t))
		r = start_receiver(t, rq, req->lazy);
	if (r)
		rpc_reply(rq, r, NULL);
}

static void written(uv_write_t *write, int status)
{
	if (write->data)
		rpc_reply(write->data, status ? -EIO : 0, NULL);
	free(write);
}

/* BUF lives until RQ is answered. RQ may be NULL. */
static int write_stream(struct receiver *r, const void *buf, size_t len, struct rpc_req *rq)
{
	uv_buf_t part = { (char *)(uintptr_t)buf, len };
	uv_write_t *write = malloc(sizeof(*write));
	int error;

	if (!write)
		return -ENOMEM;
	write->data = rq;
	error = uv_write(write, (uv_stream_t *)&r->stream, &part, 1, written);
	if (error)
		free(write);
	return error;
}

static bool is_batch(const struct wire_blob *batch)
{
	struct page_list list;
	int head = page_list_decode(batch->p, batch->len, &list);

	return head >= 0 && list.pid && batch->len == (size_t)head + page_list_contents(&list);
}

static void on_put(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pages_put_req *req = msg;
	const struct target *t = target_receiving(ctx, req->move);
	struct receiver *receiver = t ? receiver_of(t) : NULL;
	int r = receiver ? receiver->error : -ESTALE;

	(void)conn;
	if (!r)
		r = is_batch(&req->batch) ? fault_hit(FAULT_move_target_pages) : -EBADMSG;
	if (!r)
		r = write_stream(receiver, req->batch.p, req->batch.len, rq);
	if (r)
		rpc_reply(rq, r, NULL);
}

static void on_wanted(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pages_wanted_req *req = msg;
	struct service *svc = ctx;
	struct msg_pages_wanted_rep rep = { svc->adopting || target_by_move(svc, req->move) };
	struct fill_status status;
	const struct guest *g;

	(void)conn;
	LL_FOREACH(svc->guests, g)
		rep.wanted |= g->last_move == req->move && memory_is_filling(g, &status);
	rpc_reply(rq, 0, &rep);
}

void memory_target_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_pages_open, on_open, svc);
	rpc_handle(svc->rpc, MSG_pages_put, on_put, svc);
	rpc_handle(svc->rpc, MSG_pages_wanted, on_wanted, svc);
}

/* ---- the stages ---- */

void memory_target_restore(struct target *t)
{
	static const uint8_t end[BATCH_HEAD];
	struct receiver *r = receiver_of(t);
	char path[PATH_MAX];

	if (!r)
		return;
	snprintf(path, sizeof(path), "%s/" PAGES_FILE, t->images_path);
	if (access(path, F_OK))
		memory_target_release(t); /* CRIU's images have all pages */
	else
		fail_on(t, r->error ? r->error : write_stream(r, end, sizeof(end), NULL));
}

struct departure {
	uv_work_t work;
	char cgroup[CGROUP_PATH_MAX];
	pid_t job, pages; /* 0: no cfs-pages */
};

static void leave_cgroup(uv_work_t *work)
{
	const struct departure *d = work->data;

	cgroup_join_daemons(d->cgroup, d->job);
	if (d->pages)
		cgroup_join_daemons(d->cgroup, d->pages);
}

static void left_cgroup(uv_work_t *work, int status)
{
	(void)status;
	free(work->data);
}

/*
 * CRIU has been started in the job's cgroup. cfs-job and cfs-pages must not count against the job's
 * limits, though the pages that cfs-pages holds still do. The kernel makes each change of cgroup
 * wait for all processors, so that happens beside the restore.
 */
int memory_target_criu_started(struct target *t, struct criu_options *o)
{
	const struct receiver *r = receiver_of(t);
	struct departure *d;

	(void)o;
	if (!t->guest || !t->guest->cgroup[0])
		return 0;
	d = malloc(sizeof(*d));
	if (!d)
		return -ENOMEM;
	*d = (struct departure){ .work.data = d,
				 .job = t->guest->job.root,
				 .pages = r ? r->pid : 0 };
	memcpy(d->cgroup, t->guest->cgroup, sizeof(d->cgroup));
	return uv_queue_work(t->svc->loop, &d->work, leave_cgroup, left_cgroup);
}

/* Threads can change their mappings in ways that cfs-pages cannot follow (layout.h). */
void memory_target_restored(struct target *t)
{
	struct receiver *r = receiver_of(t);

	if (!r)
		return;
	fail_on(t, r->error);
	if (r->pid && !r->is_lazy && job_threads_exist(t->guest->job.root)) {
		r->held = t;
		target_stage_hold(t);
	}
}

void memory_target_release(struct target *t)
{
	struct receiver *r = receiver_of(t);

	if (!r)
		return;
	t->transfers.state[TRANSFER_memory] = NULL;
	r->t = NULL;
	uv_close((uv_handle_t *)&r->stream, handle_closed);
}
