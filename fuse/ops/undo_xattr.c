/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/undo_xattr.h"

#include <string.h>

#include "cluster/client/confwatch.h"
#include "common/escape.h"
#include "fuse/ops/fstree.h"
#include "fuse/ops/undo_job.h"
#include "fuse/request/reply.h"

static void answer(struct request *rq, const struct undo_answer *a)
{
	reply_xattr(rq, a, sizeof(*a), rq->size);
}

static void answer_status(struct request *rq, int status)
{
	answer(rq, &(struct undo_answer){ .status = status });
}

/* ---- commands for a primary ---- */

static void on_control(struct request *rq, const void *rep_)
{
	const struct msg_undo_control_req *req = &rq->msg.undo_control;
	const struct msg_undo_control_rep *rep = rep_;
	struct undo_job *job = undo_job_find(rq->t->m, req->log);
	struct undo_part *part = job ? undo_job_find_part(job, rq->t->fs) : NULL;

	if (part && req->verb == UNDO_FORGET && !rep->more)
		part->forgotten = req->number;
	answer(rq, &(struct undo_answer){ .more = rep->more, .filesystems = rep->filesystems });
}

static void on_check(struct request *rq, const void *rep_)
{
	const struct msg_undo_check_rep *rep = rep_;

	answer(rq, &(struct undo_answer){
			   .more = rep->more, .cursor = rep->cursor, .conflict = rep->conflict });
}

static void on_revert(struct request *rq, const void *rep_)
{
	const struct msg_undo_revert_rep *rep = rep_;

	answer(rq, &(struct undo_answer){
			   .more = rep->more, .cursor = rep->cursor, .conflict = rep->conflict });
}

static void on_path(struct request *rq, const void *rep)
{
	const struct mount *m = rq->t->m;
	const struct config_fs *fs = config_fs_by_id(confwatch_config(m->watch), rq->t->fs);
	const char *path = ((const struct msg_undo_path_rep *)rep)->path;
	struct undo_answer a = { 0 };

	if (rq->t == m->top)
		format_line(a.path, sizeof(a.path), "%s/%s", m->conf.dir, path);
	else
		format_line(a.path, sizeof(a.path), "/%s in filesystem %s", path,
			    fs ? fs->name : "?");
	answer(rq, &a);
}

/* An error goes into the value, because the kernel acts on some, such as ESTALE and ENOSYS. */
static void on_reply(struct request *rq, int status, const void *rep)
{
	if (status < 0)
		answer_status(rq, status);
	else
		rq->succeeded(rq, rep);
}

static void pass_on(struct request *rq, const struct undo_command *c)
{
	struct fstree *t;
	int r = fstree_get(rq->t->m, (uint32_t)c->fs, &t);

	if (r < 0) {
		answer_status(rq, r);
		return;
	}
	request_move(rq, t);
	switch (c->verb) {
	case UNDO_CHECK:
		rq->msg.undo_check = (struct msg_undo_check_req){ .log = c->log,
								  .mark = c->number,
								  .cursor = c->cursor };
		rq->succeeded = on_check;
		request_call(rq, MSG_undo_check, on_reply);
		break;
	case UNDO_REVERT:
		rq->msg.undo_revert = (struct msg_undo_revert_req){ .log = c->log,
								    .mark = c->number,
								    .cursor = c->cursor };
		rq->succeeded = on_revert;
		request_call(rq, MSG_undo_revert, on_reply);
		break;
	case UNDO_PATH:
		rq->msg.undo_path = (struct msg_undo_path_req){ .log = c->log, .ino = c->number };
		rq->succeeded = on_path;
		request_call(rq, MSG_undo_path, on_reply);
		break;
	default:
		rq->msg.undo_control = (struct msg_undo_control_req){ .log = c->log,
								      .verb = (uint8_t)c->verb,
								      .number = c->number };
		rq->succeeded = on_control;
		request_call(rq, MSG_undo_control, on_reply);
	}
}

/* ---- commands for the mount ---- */

static int set_mark(const struct mount *m, struct undo_job *job, uint64_t mark)
{
	if (job->has_lost)
		return UNDO_FENCED;
	/* Below that level the tags would not be sent. This mount may be the last to hear of it. */
	if (confwatch_config(m->watch)->level < UNDO_LEVEL)
		return -EAGAIN;
	for (const struct request *rq = m->requests; rq; rq = rq->newer)
		if (rq->undo_log == job->log)
			return -EAGAIN;
	job->mark = mark;
	return 0;
}

static int run_here(struct request *rq, const struct undo_command *c, struct wire_u32s *list)
{
	struct mount *m = rq->t->m;
	struct undo_job *job = undo_job_find(m, c->log);

	if (!job)
		return c->verb == UNDO_ATTACH ? undo_job_load(m, c->log) : -ENOENT;
	switch (c->verb) {
	case UNDO_ATTACH:
		return 0;
	case UNDO_ADOPT:
		undo_job_adopt(job, vnode_find(rq->t->vnodes, rq->ino));
		return 0;
	case UNDO_MARK:
		return set_mark(m, job, c->number);
	case UNDO_LIST:
		for (const struct undo_part *p = job->parts; p < job->parts + job->nr_parts; p++)
			if (p->forgotten <= p->used && p->forgotten < c->number)
				list->v[list->n++] = p->fs;
		return 0;
	case UNDO_DETACH:
		if (!job->has_lost)
			undo_job_free(m, job);
		return 0;
	default:
		return -EINVAL;
	}
}

bool undo_xattr_get(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	struct undo_command c;
	struct request *rq;

	if (!undo_command_parse(name, &c))
		return false;
	rq = request_new(req, ino);
	if (!rq)
		return true;
	rq->size = size;
	if (request_cred(rq).uid) {
		reply_err(rq, -EPERM);
	} else if (c.verb < UNDO_ATTACH) {
		pass_on(rq, &c);
	} else {
		struct undo_answer a = { 0 };

		a.status = run_here(rq, &c, &a.filesystems);
		undo_job_sweep(rq->t->m);
		answer(rq, &a);
	}
	return true;
}
