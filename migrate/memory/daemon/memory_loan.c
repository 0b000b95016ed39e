/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A loan is the memory of a tree that has left in a lazy move. `cfs-pages keep` keeps it alive and
 * holds a /proc/PID/mem of each process, and cfs-migrated reads it for the target. A file in the
 * run directory lets the next cfs-migrated find the keeper again.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/log.h"
#include "common/proc.h"
#include "common/process/handle.h"
#include "common/unix.h"
#include "migrate/memory/batch.h"
#include "migrate/memory/daemon/memory.h"
#include "migrate/move/source_state.h"

#define ASK_EVERY_MS 2000
#define ASK_TIMEOUT_MS 10000
#define SILENCE_MAX_MS 120000 /* a target that cannot reach us has killed the job long before */
#define FIRST_MEM_FD 3 /* of the keeper */
#define RECORD_MAX (1u << 20)

/* The file. It is followed by the pids, as the target knows them, in the order of the descriptors.
 */
struct loan_record {
	uint64_t move, bytes, keeper_start;
	uint32_t target;
	int32_t keeper;
};

struct loan {
	struct service *svc;
	struct loan_record rec;
	uint32_t *pids;
	size_t nr;
	int pidfd; /* of the keeper */
	uint64_t fetched;
	uint64_t silent_since; /* uv_now(); 0: the target answers */
	bool is_recorded, is_asking;
	struct loan *next;
};

/* There is one service in a process. */
static struct loan *loans;
static uv_timer_t ask_timer;

static struct loan *find_loan(uint64_t move)
{
	struct loan *l;

	LL_SEARCH_SCALAR(loans, l, rec.move, move);
	return l;
}

static void record_path(const struct service *svc, uint64_t move, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s/%016" PRIx64 LOAN_SUFFIX, svc->jobs_dir, move);
}

static struct loan *new_loan(struct service *svc, const struct loan_record *rec, size_t nr)
{
	struct loan *l = calloc(1, sizeof(*l));
	uint32_t *pids = l ? calloc(nr + 1, sizeof(*pids)) : NULL;

	if (!pids) {
		free(l);
		return NULL;
	}
	*l = (struct loan){ .svc = svc, .rec = *rec, .pids = pids, .pidfd = -1 };
	LL_PREPEND(loans, l);
	return l;
}

void memory_loan_close(struct service *svc, uint64_t move)
{
	struct loan *l = find_loan(move);
	char path[PATH_MAX];

	if (!l)
		return;
	if (l->pidfd >= 0)
		unix_pidfd_send_signal(l->pidfd, SIGKILL, NULL);
	record_path(svc, move, path);
	unlink(path);
	LL_DELETE(loans, l);
	cleanup_close_p(&l->pidfd);
	free(l->pids);
	free(l);
}

uint64_t memory_loan_unfetched(struct service *svc)
{
	const struct loan *l;
	uint64_t sum = 0;

	(void)svc;
	/* A page can be fetched twice, so a loan counts until it is closed. */
	LL_FOREACH(loans, l)
		sum += l->rec.bytes > l->fetched ? l->rec.bytes - l->fetched : PAGE_BYTES;
	return sum;
}

/* ---- the keeper ---- */

struct keeper {
	uv_pipe_t ready;
	char byte;
	struct source *s;
	void (*done)(struct source *s, int status);
};

static void give_buffer(uv_handle_t *handle, size_t size, uv_buf_t *buf)
{
	(void)size;
	*buf = uv_buf_init(&((struct keeper *)handle->data)->byte, 1);
}

static void keeper_answered(uv_stream_t *stream, ssize_t len, const uv_buf_t *buf)
{
	struct keeper *k = stream->data;

	(void)buf;
	if (!len)
		return;
	uv_close((uv_handle_t *)stream, handle_free_owner);
	k->done(k->s, len > 0 ? 0 : -EIO);
}

static int write_record(const struct loan *l)
{
	_cleanup_close_ int fd = -1;
	char path[PATH_MAX];
	int r;

	record_path(l->svc, l->rec.move, path);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	r = fd < 0 ? -errno : file_write_all(fd, &l->rec, sizeof(l->rec), 0);
	return r ? r : file_write_all(fd, l->pids, l->nr * sizeof(*l->pids), sizeof(l->rec));
}

/* ARGS and FDS lack their first three elements. */
static int spawn_keeper(struct loan *l, struct keeper *k, const char **args, int *fds)
{
	char jobs[CGROUP_PATH_MAX], daemons[CGROUP_PATH_MAX + 16] = "";
	const struct spawn_options o = {
		.args = args, fds, FIRST_MEM_FD + l->nr, &k->ready, .is_detached = true
	};
	struct tree_proc proc = { 0 };
	pid_t pid;

	/* A restart of cfsd's unit must not end it. */
	if (!cgroup_jobs(jobs))
		snprintf(daemons, sizeof(daemons), "%s/daemons", jobs);
	args[0] = "cfs-pages";
	args[1] = "keep";
	args[2] = daemons;
	fds[0] = fds[1] = fds[2] = -1;
	uv_pipe_init(l->svc->loop, &k->ready, 0);
	k->ready.data = k;
	pid = service_spawn(l->svc, o);
	args[2] = NULL;
	if (pid < 0) {
		uv_close((uv_handle_t *)&k->ready, handle_free_owner);
		return pid;
	}
	tree_proc_read(pid, &proc);
	l->rec.keeper = proc.pid;
	l->rec.keeper_start = proc.start;
	l->pidfd = unix_pidfd_open(pid);
	if (l->pidfd < 0 || write_record(l))
		kill(pid, SIGKILL);
	return uv_read_start((uv_stream_t *)&k->ready, give_buffer, keeper_answered);
}

/* The descriptor of ID's memory; -1 if it has ended since the offer. */
static int open_memory(const struct tree_proc *id)
{
	struct tree_proc now;

	if (tree_proc_read(id->pid, &now) || now.start != id->start || now.state == 'Z')
		return -1;
	return open(PROC_PATH("%d/mem", id->pid), O_RDONLY | O_CLOEXEC);
}

int memory_loan_open(struct source *s, const struct precopy *p,
		     void (*done)(struct source *s, int status))
{
	_cleanup_free_ int *fds = calloc(FIRST_MEM_FD + p->nr, sizeof(*fds));
	_cleanup_free_ const char **args = calloc(FIRST_MEM_FD + p->nr + 1, sizeof(*args));
	_cleanup_free_ char(*numbers)[16] = calloc(p->nr + 1, sizeof(*numbers));
	_cleanup_free_ struct keeper *k = calloc(1, sizeof(*k));
	struct loan_record rec = { .move = s->rec.move, .target = s->p.target };
	struct loan *l = fds && args && numbers && k ? new_loan(s->svc, &rec, p->nr) : NULL;
	int r;

	if (!l)
		return -ENOMEM;
	for (size_t i = 0; i < p->nr; i++) {
		int mem = p->procs[i].offered.nr ? open_memory(&p->procs[i].id) : -1;

		if (mem < 0)
			continue;
		snprintf(numbers[i], sizeof(numbers[i]), "%d", p->procs[i].id.pid);
		args[FIRST_MEM_FD + l->nr] = numbers[i];
		fds[FIRST_MEM_FD + l->nr] = mem;
		l->pids[l->nr++] = (uint32_t)p->procs[i].id.nspid;
	}
	k->s = s;
	k->done = done;
	r = spawn_keeper(l, TAKE_PTR(k), args, fds);
	for (size_t i = 0; i < l->nr; i++)
		close(fds[FIRST_MEM_FD + i]);
	return r;
}

static int index_of(const struct loan *l, uint32_t pid)
{
	for (size_t i = 0; i < l->nr; i++)
		if (l->pids[i] == pid)
			return (int)i;
	return -1;
}

int memory_loan_record(struct source *s, const struct precopy *p)
{
	struct loan *l = find_loan(s->rec.move);

	for (size_t i = 0; l && i < p->nr; i++)
		if (p->procs[i].offered.nr && index_of(l, (uint32_t)p->procs[i].id.nspid) < 0)
			return -ESRCH;
	if (!l)
		return -ESRCH;
	l->rec.bytes = p->lent;
	l->is_recorded = true;
	return write_record(l);
}

/* ---- serving the target ---- */

struct reading {
	uv_work_t work;
	struct rpc_req *rq;
	int mem;
	struct page_list list;
	struct ranges unread;
	size_t len;
	uint8_t batch[]; /* BATCH_MAX bytes */
};

static void read_pages(uv_work_t *work)
{
	struct reading *r = work->data;

	r->len = batch_read(r->mem, &r->list, r->batch, &r->unread);
}

static void pages_read(uv_work_t *work, int status)
{
	struct reading *r = work->data;
	struct msg_pages_fetch_rep rep = { { r->batch, (uint32_t)r->len } };

	rpc_reply(r->rq, status || r->unread.nr || r->unread.err ? -ESTALE : 0, &rep);
	ranges_release(&r->unread);
	close(r->mem);
	free(r);
}

/* NULL unless CONN comes from the target of MOVE. */
static struct loan *loan_for(const struct rpc_conn *conn, uint64_t move)
{
	struct loan *l = find_loan(move);

	return l && l->rec.target == rpc_conn_peer(conn)->node_id ? l : NULL;
}

static int start_reading(struct loan *l, struct rpc_req *rq, const struct wire_blob *list)
{
	_cleanup_free_ struct reading *r = malloc(sizeof(*r) + BATCH_MAX);
	int index;

	if (!r)
		return -ENOMEM;
	index = page_list_decode(list->p, list->len, &r->list) < 0 ? -1 : index_of(l, r->list.pid);
	if (index < 0 || page_list_contents(&r->list) != r->list.nr * PAGE_BYTES)
		return -EBADMSG;
	r->mem = unix_pidfd_getfd(l->pidfd, FIRST_MEM_FD + index);
	if (r->mem < 0)
		return errno == ESRCH || errno == EBADF ? -ESTALE : -errno;
	r->rq = rq;
	r->unread = (struct ranges){ 0 };
	r->work.data = r;
	l->silent_since = 0;
	l->fetched += r->list.nr * PAGE_BYTES;
	return uv_queue_work(l->svc->loop, &TAKE_PTR(r)->work, read_pages, pages_read);
}

static void on_fetch(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pages_fetch_req *req = msg;
	struct loan *l = loan_for(conn, req->move);
	int r = l ? start_reading(l, rq, &req->list) : -ESTALE;

	(void)ctx;
	if (r)
		rpc_reply(rq, r, NULL);
}

static void on_release(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pages_release_req *req = msg;

	if (loan_for(conn, req->move))
		memory_loan_close(ctx, req->move);
	rpc_reply(rq, 0, NULL);
}

/* ---- loans that the target has forgotten ---- */

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_pages_wanted_rep *rep = msg;
	struct loan *l = find_loan(*(uint64_t *)ctx);

	free(ctx);
	if (!l)
		return;
	l->is_asking = false;
	if (!status || !l->silent_since)
		l->silent_since = status ? uv_now(l->svc->loop) : 0;
	if (status ? uv_now(l->svc->loop) - l->silent_since > SILENCE_MAX_MS : !rep->wanted)
		memory_loan_close(l->svc, l->rec.move);
}

static void ask_all(uv_timer_t *timer)
{
	struct loan *l, *next;

	(void)timer;
	LL_FOREACH_SAFE(loans, l, next) {
		uint64_t *move = l->is_recorded && !l->is_asking ? malloc(sizeof(*move)) : NULL;

		if (!move)
			continue;
		*move = l->rec.move;
		l->is_asking = true;
		service_call(l->svc, l->rec.target, MSG_pages_wanted,
			     &(struct msg_pages_wanted_req){ *move }, ASK_TIMEOUT_MS, answered,
			     move);
	}
}

static void adopt(struct service *svc, const char *name)
{
	_cleanup_free_ char *text = NULL;
	struct loan_record rec;
	struct tree_proc keeper;
	struct loan *l;
	size_t len, nr;

	if (file_load(svc->jobs_dir, name, RECORD_MAX, &text, &len) || len < sizeof(rec))
		return;
	memcpy(&rec, text, sizeof(rec));
	nr = (len - sizeof(rec)) / sizeof(*l->pids);
	l = new_loan(svc, &rec, nr);
	if (!l)
		return;
	memcpy(l->pids, text + sizeof(rec), nr * sizeof(*l->pids));
	l->nr = nr;
	l->is_recorded = true;
	if (!tree_proc_read(rec.keeper, &keeper) && keeper.start == rec.keeper_start)
		l->pidfd = unix_pidfd_open(rec.keeper);
	if (l->pidfd < 0)
		memory_loan_close(svc, rec.move);
}

void memory_loan_handlers(struct service *svc)
{
	_cleanup_dir_ DIR *d = file_open_dir(svc->jobs_dir);

	DIR_FOREACH(d, e) {
		const char *suffix = strrchr(e->d_name, '.');

		if (suffix && !strcmp(suffix, LOAN_SUFFIX))
			adopt(svc, e->d_name);
	}
	rpc_handle(svc->rpc, MSG_pages_fetch, on_fetch, svc);
	rpc_handle(svc->rpc, MSG_pages_release, on_release, svc);
	uv_timer_init(svc->loop, &ask_timer);
	uv_timer_start(&ask_timer, ask_all, ASK_EVERY_MS, ASK_EVERY_MS);
	uv_unref((uv_handle_t *)&ask_timer);
}
