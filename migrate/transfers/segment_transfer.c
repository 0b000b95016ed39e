/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries the System V segments that a tree has attached (segment.h). The source adds a list and
 * the contents to the images. The target creates each segment with its old id and key, and CRIU
 * attaches it. The original is removed when the move is committed.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "migrate/dump/saved.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/process/ipc.h"
#include "migrate/process/segment.h"

#define LIST_NAME "segments.img" /* encoded move_segment requests */
#define LIST_MAX (64u << 10)
#define TIMEOUT_MS 10000

struct state {
	struct segments all;
	uv_work_t work;
	int error;
	size_t nr_done; /* that the target has created */
	pid_t job; /* the target's cfs-job */
	bool is_in_node; /* the job uses the IPC namespace of the node */
};

static struct msg_move_segment_req describe(const struct segment *seg)
{
	const struct ipc_perm *perm = &seg->ds.shm_perm;

	return (struct msg_move_segment_req){
		.id = (uint32_t)seg->id,
		.key = (uint32_t)perm->__key,
		.size = seg->ds.shm_segsz,
		.mode = perm->mode,
		.owner = { perm->uid, perm->gid },
		.creator = { perm->cuid, perm->cgid },
	};
}

static struct segment described(const struct msg_move_segment_req *req)
{
	return (struct segment){
		.id = (int)req->id,
		.ds.shm_segsz = req->size,
		.ds.shm_perm = { .__key = (key_t)req->key,
				 .mode = req->mode,
				 .uid = req->owner.uid,
				 .gid = req->owner.gid,
				 .cuid = req->creator.uid,
				 .cgid = req->creator.gid },
	};
}

static int open_contents(const char *images, const struct segment *seg, int flags)
{
	char path[320];
	int fd;

	snprintf(path, sizeof(path), "%s/segment-%d.img", images, seg->id);
	fd = open(path, flags | O_CLOEXEC, 0600);
	return fd < 0 ? -errno : fd;
}

static void explain(const struct segment *seg, int error, char ret_reason[REASON_MAX])
{
	if (error == -EEXIST || error == -EADDRINUSE)
		snprintf(ret_reason, REASON_MAX,
			 "sysv-shm id %d: another segment there has its %s: wait until that is "
			 "removed (see ipcs -m), or choose another node",
			 seg->id, error == -EEXIST ? "key" : "id or its slot");
	else
		snprintf(ret_reason, REASON_MAX, "sysv-shm id %d cannot be created there: %s",
			 seg->id, strerror(-error));
}

static void on_segment(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct segment seg = described(msg);
	char reason[REASON_MAX] = "";
	int r = segment_check_free(&seg);

	(void)ctx;
	(void)conn;
	if (r)
		explain(&seg, r, reason);
	rpc_reply(rq, 0, &(struct msg_move_segment_rep){ .reason = reason });
}

static void handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_move_segment, on_segment, svc);
}

/* ---- the source ---- */

static struct state *of_source(const struct source *s)
{
	return s->transfers.state[TRANSFER_segment];
}

static void source_work(struct source *s, uv_work_cb fn, uv_after_work_cb done)
{
	struct state *st = of_source(s);

	source_stage_hold(s);
	st->work.data = s;
	st->error = 0;
	if (uv_queue_work(s->svc->loop, &st->work, fn, done)) {
		st->error = -ENOMEM;
		done(&st->work, 0);
	}
}

static void source_worked(uv_work_t *work, int status)
{
	struct source *s = work->data;
	int r = of_source(s)->error;

	(void)status;
	if (r)
		source_fail(s, r, "sysv-shm: cannot read the segments of the process: %s",
			    strerror(-r));
	source_stage_release(s);
}

/* [worker] */
static void find(uv_work_t *work)
{
	struct source *s = work->data;

	of_source(s)->error = segments_of(&s->tree, &of_source(s)->all);
}

/* Only at home can a segment be in the way: elsewhere the job gets an empty namespace. */
static void found(uv_work_t *work, int status)
{
	struct source *s = work->data;
	const struct state *st = of_source(s);
	bool has_any = !st->error && st->all.nr;

	for (size_t i = 0; has_any && i < st->all.nr; i++) {
		const struct msg_move_segment_req req = describe(&st->all.v[i]);

		if (!s->error && s->p.kind == SOURCE_MOVE && s->p.target == s->home)
			source_stage_ask(s, MSG_move_segment, &req, TIMEOUT_MS);
	}
	source_worked(work, status);
}

static void check(struct source *s)
{
	if (source_state_new(s, TRANSFER_segment, sizeof(struct state)))
		source_work(s, find, found);
}

/* Without this option, CRIU refuses a segment that the tree has attached since the check. */
static int dump_options(struct source *s, struct criu_options *o)
{
	if (of_source(s)->all.nr)
		criu_options_external(o, "sysv-shm");
	return 0;
}

static int save_contents(const char *images, const struct segment *seg)
{
	_cleanup_close_ int from = segment_open(seg);
	_cleanup_close_ int to = from < 0 ? from : open_contents(images, seg, O_WRONLY | O_CREAT);

	return to < 0 ? to : saved_copy(from, to);
}

/* [worker] */
static void write_images(uv_work_t *work)
{
	struct source *s = work->data;
	struct state *st = of_source(s);
	struct wire_writer list;
	int r = segments_of(&s->tree, &st->all);

	wire_writer_init(&list);
	for (size_t i = 0; i < st->all.nr && !r; i++) {
		struct msg_move_segment_req req = describe(&st->all.v[i]);

		r = save_contents(s->images_path, &st->all.v[i]);
		if (!r)
			r = saved_put_message(&list, MSG_move_segment, &req);
	}
	if (!r && list.len)
		r = file_replace(s->images_path, LIST_NAME, list.buf, list.len, 0600);
	st->error = r;
	wire_writer_release(&list);
}

static void save(struct source *s)
{
	if (of_source(s)->all.nr)
		source_work(s, write_images, source_worked);
}

/* For a move that a restarted cfs-migrated has found: the tree is frozen or suspended. */
static void remove_attached(pid_t root)
{
	_cleanup_free_ struct segments *all = malloc(sizeof(*all));
	_cleanup_tree_ struct tree tree = { 0 };

	if (all && !tree_read(&tree, root) && !segments_of(&tree, all))
		for (size_t i = 0; i < all->nr; i++)
			segment_remove(root, &all->v[i]);
}

static void committed(struct source *s)
{
	const struct state *st = of_source(s);
	struct tree_proc now;
	uint64_t start;
	pid_t root;

	if (record_root(&s->rec, &root, &start) || tree_proc_read(root, &now) || now.start != start)
		return;
	if (!st)
		remove_attached(root);
	for (size_t i = 0; st && i < st->all.nr; i++)
		segment_remove(root, &st->all.v[i]);
}

static void source_release(struct source *s)
{
	free(of_source(s));
}

/* ---- the target ---- */

static struct state *of_target(const struct target *t)
{
	return t->transfers.state[TRANSFER_segment];
}

static int parse_list(const char *list, size_t len, struct segments *all)
{
	struct wire_reader rd = { (const uint8_t *)list, (const uint8_t *)list + len };
	struct msg_move_segment_req req;
	int r;

	while ((r = saved_next_message(&rd, MSG_move_segment, &req)) > 0) {
		if (all->nr == SEGMENTS_MAX)
			return -E2BIG;
		all->v[all->nr++] = described(&req);
	}
	return r;
}

/* [worker] On failure, the segment at nr_done is the one that does not exist. */
static void create_all(uv_work_t *work)
{
	struct target *t = work->data;
	struct state *st = of_target(t);

	for (; st->nr_done < st->all.nr; st->nr_done++) {
		const struct segment *seg = &st->all.v[st->nr_done];
		_cleanup_close_ int from = open_contents(t->images_path, seg, O_RDONLY);
		_cleanup_close_ int to = from < 0 ? from : segment_create(st->job, seg);

		st->error = to < 0 ? to : saved_copy(from, to);
		if (st->error && to >= 0)
			segment_remove(st->job, seg);
		if (st->error)
			return;
	}
}

static void created(uv_work_t *work, int status)
{
	struct target *t = work->data;
	const struct state *st = of_target(t);

	if ((status || st->error) && !t->reason[0])
		explain(&st->all.v[st->nr_done], status ? status : st->error, t->reason);
	target_stage_release(t);
}

static void create(struct target *t)
{
	_cleanup_free_ char *list = NULL;
	struct state *st = NULL;
	size_t len;
	int r = file_load(t->images_path, LIST_NAME, LIST_MAX, &list, &len);

	if (r == -ENOENT)
		return;
	if (!r)
		st = t->transfers.state[TRANSFER_segment] = calloc(1, sizeof(*st));
	if (!r)
		r = st ? parse_list(list, len, &st->all) : -ENOMEM;
	if (r) {
		target_fail(t, "sysv-shm: cannot read the list of segments: %s", strerror(-r));
		return;
	}
	st->is_in_node = tree_namespace(t->guest->job.root, "ipc") ==
			 tree_namespace(getpid(), "ipc");
	st->job = st->is_in_node ? getpid() : t->guest->job.root;
	st->work.data = t;
	target_stage_hold(t);
	if (uv_queue_work(t->svc->loop, &st->work, create_all, created))
		created(&st->work, -ENOMEM);
}

static int restore_options(struct target *t, struct criu_options *o)
{
	const struct state *st = of_target(t);
	char key[32];

	for (size_t i = 0; st && i < st->all.nr; i++) {
		snprintf(key, sizeof(key), "sysv-shm[%d]", st->all.v[i].id);
		criu_options_external(o, key);
	}
	return 0;
}

static void restored(struct target *t)
{
	const struct state *st = of_target(t);

	for (size_t i = 0; st && i < st->all.nr && !t->reason[0]; i++) {
		int r = segment_finish(st->job, &st->all.v[i]);

		if (r)
			explain(&st->all.v[i], r, t->reason);
	}
}

static void resume(struct target *t)
{
	if (of_target(t))
		of_target(t)->nr_done = 0; /* they are the job's own from here on */
}

static void discarded(struct target *t)
{
	if (!of_target(t) && t->guest)
		remove_attached(t->guest->job.root);
}

/* Only now has the worker certainly ended. A job's own namespace ends with the job. */
static void target_release(struct target *t)
{
	struct state *st = of_target(t);

	for (size_t i = 0; st && st->is_in_node && i < st->nr_done; i++)
		segment_remove(st->job, &st->all.v[i]);
	free(st);
}

const struct transfer segment_transfer = {
	.skips = SKIP_VMS,
	.handlers = handlers,
	.source_stage[SOURCE_STAGE_CHECK] = check,
	.source_stage[SOURCE_STAGE_DUMPED] = save,
	.dump_options = dump_options,
	.committed = committed,
	.source_release = source_release,
	.target_stage[TARGET_STAGE_RESTORE] = create,
	.target_stage[TARGET_STAGE_RESTORED] = restored,
	.target_stage[TARGET_STAGE_RESUME] = resume,
	.restore_options = restore_options,
	.discarded = discarded,
	.target_release = target_release,
};
