/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/undo_tag.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "common/proc.h"
#include "fuse/coherence/pages.h"
#include "fuse/delegation/tenure.h"
#include "fuse/ops/fstree.h"
#include "fuse/ops/undo_job.h"
#include "fuse/request/request.h"

/* ---- refusals ---- */

/* Keeps the reason for `cfs errors`, and returns the error for the program. */
static int explain(const struct request *rq, int status)
{
	static const struct refusal {
		int status, error;
		const char *text;
	} refusals[] = {
		{ UNDO_FENCED, -EIO, "another node has taken the job over" },
		{ UNDO_FULL, -ENOSPC,
		  "it may overwrite or truncate about 256 MiB between two epochs; remove a large "
		  "file instead of truncating it" },
		{ UNDO_TOO_LARGE, -EOPNOTSUPP,
		  "it changes too much to be undone; punch at most 4 MiB of data in one call" },
		{ -EOPNOTSUPP, -EOPNOTSUPP, "it cannot be undone; do it outside the job" },
		{ -E2BIG, -ENOSPC, "it may change at most 64 filesystems" },
		{ 0, -EIO, "its undo log cannot be used: " },
	};
	const struct refusal *why = refusals;
	struct proc_status caller = { 0 };
	struct mount *m = rq->t->m;
	char text[256];

	while (why->status && why->status != status)
		why++;
	snprintf(text, sizeof(text), "%s refused to a paired job: %s%s",
		 msg_info((uint16_t)rq->op.type)->name, why->text,
		 why->status ? "" : strerror(-status));
	if (request_thread(rq) && !proc_status_read((pid_t)request_thread(rq), &caller))
		m->conf.refused(m, request_cred(rq).uid, (uint32_t)caller.tgid, text);
	/* The kernel would go on showing pages that the file does not have. */
	if (op_needs(rq->op.type, &rq->msg).pages)
		pages_drop(rq->t, vnode_find(rq->t->vnodes, rq->ino));
	return why->error;
}

static void refuse(struct request *rq, int status)
{
	rq->op.done(&rq->op, status == -EINTR ? status : explain(rq, status), NULL);
}

/* ---- the first change in a filesystem ---- */

static bool change_waits(struct request *rq);

/* STEP is the mount's own request, and its `handle` the change that waits for it. */
static void on_registered(struct request *step, int status, const void *rep)
{
	struct request *rq = step->handle;
	struct undo_job *job = undo_job_find(rq->t->m, rq->undo_log);

	(void)rep;
	request_free(step);
	rq->undo_log = 0;
	rq->interrupted = NULL;
	if (job && !status)
		status = undo_job_add_part(job, rq->t);
	if (rq->op.core.given_up)
		refuse(rq, -EINTR);
	else if (job && status < 0)
		refuse(rq, status);
	else if (!change_waits(rq))
		tenure_submit(rq);
}

static void on_opened(struct request *step, int status, const void *rep)
{
	struct request *rq = step->handle;
	struct fstree *root = NULL;

	if (!status && !rq->op.core.given_up)
		status = fstree_get(rq->t->m, JUNCTION_ROOT_FS, &root);
	if (!root) {
		on_registered(step, status ? status : -EINTR, rep);
		return;
	}
	request_move(step, root);
	step->msg.undo_control.verb = UNDO_REGISTER;
	request_call(step, MSG_undo_control, on_registered);
}

static void on_interrupt(struct request *rq)
{
	struct request *step;

	if (!caller_is_killed(request_thread(rq)))
		return;
	rq->op.core.given_up = true;
	LL_SEARCH_SCALAR2(rq->t->m->requests, step, handle, rq, newer);
	if (step)
		client_interrupt(step->t->client, &step->op);
}

/* The root filesystem lists the others, so a rollback waits only for those that the job has used.
 */
static int register_filesystem(struct request *rq, const struct undo_job *job)
{
	struct request *step = request_own(rq->t, FUSE_ROOT_ID);

	if (!step)
		return -ENOMEM;
	rq->undo_log = job->log;
	rq->interrupted = on_interrupt;
	step->handle = rq;
	step->msg.undo_control = (struct msg_undo_control_req){ .log = job->log,
								.verb = UNDO_OPEN,
								.number = rq->t->fs };
	if (rq->t->fs == JUNCTION_ROOT_FS)
		on_opened(step, 0, NULL);
	else
		request_call(step, MSG_undo_control, on_opened);
	return 0;
}

/* ---- changes ---- */

/* 0: RQ can be sent; 1: it waits; or -errno. */
static int tag_change(struct request *rq)
{
	const struct op_needs needs = op_needs(rq->op.type, &rq->msg);
	bool is_uncertain = false;
	struct undo_job *job = needs.pages ? undo_job_of_pages(rq, &is_uncertain) : NULL;
	struct undo_part *part;
	int r = needs.pages ? 0 : undo_job_of_thread(rq->t->m, request_thread(rq), &job);

	if (!job || !job->mark)
		return r;
	if (job->has_lost)
		return UNDO_FENCED;
	if (!needs.undo)
		return -EOPNOTSUPP;
	part = undo_job_find_part(job, rq->t->fs);
	if (!part) {
		r = register_filesystem(rq, job);
		return r < 0 ? r : 1;
	}
	part->used = job->mark;
	rq->undo_log = job->log;
	*(struct wire_undo_tag *)needs.undo = (struct wire_undo_tag){ job->log, job->mark,
								      is_uncertain };
	return 0;
}

static bool change_waits(struct request *rq)
{
	int r;

	if (!rq->freq)
		return false;
	undo_job_sweep(rq->t->m);
	r = tag_change(rq);
	if (r < 0)
		refuse(rq, r);
	return r != 0;
}

static bool change_repeats(struct request *rq, int *status, const void *rep)
{
	const struct op_needs needs = op_needs(rq->op.type, &rq->msg);
	struct undo_job *job = undo_job_find(rq->t->m, rq->undo_log);

	rq->undo_log = 0;
	*(struct wire_undo_tag *)needs.undo = (struct wire_undo_tag){ 0 };
	if (job && *status == UNDO_FENCED)
		job->has_lost = true;
	if (*status == UNDO_FENCED || *status == UNDO_FULL || *status == UNDO_TOO_LARGE)
		*status = explain(rq, *status);
	if (*status || !needs.cuts ||
	    op_outcome(rq->op.type, &rq->msg, rep).file->size <= needs.bytes.off)
		return false;
	/* A long truncation takes several steps. The next daemon must not replay one as the whole.
	 */
	rq->unique = 0;
	cache_drop_attr(rq->t->cache, rq->ino);
	request_call(rq, rq->op.type, rq->done);
	return true;
}

int undo_tag_start(struct mount *m)
{
	m->undo_waits = change_waits;
	m->undo_repeats = change_repeats;
	return undo_job_load_all(m);
}
