/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A tree gets its author at its first checkpoint, and keeps that in moves and restarts. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "common/file.h"
#include "common/nsec.h"
#include "migrate/dump/reset.h"
#include "migrate/files/author.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"

/* What the workers need of the loop's data. */
struct state {
	pid_t top; /* The orphans of a job belong to it too, so its cfs-job has the author. */
	uint32_t fresh; /* AUTHOR_NONE: the tree gets none now */
	uv_work_t work;
	int error;
};

/* ---- the source ---- */

static void check(struct source *s)
{
	struct state *st = source_state_new(s, TRANSFER_author, sizeof(*st));

	if (!st)
		return;
	st->top = s->whole ? s->p.guest->job.root : s->p.root;
	if (s->p.kind == SOURCE_CHECKPOINT && s->svc->config->level >= AUTHORS_LEVEL)
		st->fresh = (uint32_t)service_random() | AUTHOR_FIRST;
}

/* A tree that is saved without its saved parent must not answer for that one's changes. */
static void pack(struct source *s, struct reasons *reasons)
{
	const struct state *st = s->transfers.state[TRANSFER_author];
	uint32_t author = authors_find(st->top);
	struct proc_stat top;
	uint8_t bytes[RESET_AUTHOR_LEN];
	int r = 0;

	if (st->fresh && (author < AUTHOR_FIRST || proc_stat_read(st->top, &top) < 0 ||
			  authors_find(top.ppid) == author))
		author = st->fresh;
	if (author < AUTHOR_FIRST)
		return;
	if (st->fresh)
		r = author_give(s->svc->conf.cfs_type, st->top, author);
	put_le32(bytes, author);
	put_le64(bytes + sizeof(author), nsec_now());
	r = r ?: file_replace(s->images_path, RESET_AUTHOR_IMAGE, bytes, sizeof(bytes), 0600);
	if (r && r != -EOPNOTSUPP)
		reasons_add(reasons, "unknown: cannot follow the process's changes of files: %s",
			    strerror(-r));
}

static void release_source(struct source *s)
{
	free(s->transfers.state[TRANSFER_author]);
}

/* ---- the target ---- */

/* [worker] */
static void give(uv_work_t *work)
{
	const struct target *t = work->data;
	struct state *st = t->transfers.state[TRANSFER_author];

	st->error = author_give(t->svc->conf.cfs_type, st->top, st->fresh);
}

static void given(uv_work_t *work, int status)
{
	struct target *t = work->data;
	const struct state *st = t->transfers.state[TRANSFER_author];

	(void)status;
	if (st->error == -EOPNOTSUPP)
		target_fail(t, "a mount of this node is of an earlier release: unmount it, and "
			       "mount it again");
	else if (st->error)
		target_fail(t, "cannot follow the process's changes of files: %s",
			    strerror(-st->error));
	target_stage_release(t);
}

/* Before CRIU opens the files. */
static void arrive(struct target *t)
{
	const uint32_t author = reset_load_author(t->images_path);
	struct state *st = author && t->guest ? malloc(sizeof(*st)) : NULL;

	if (!st) {
		if (author)
			target_fail(t, "cannot follow the process's changes of files");
		return;
	}
	*st = (struct state){ t->guest->job.root, author, .work.data = t };
	t->transfers.state[TRANSFER_author] = st;
	target_stage_hold(t);
	uv_queue_work(t->svc->loop, &st->work, give, given);
}

static void release_target(struct target *t)
{
	free(t->transfers.state[TRANSFER_author]);
}

const struct transfer author_transfer = {
	.skips = SKIP_EPOCHS | SKIP_VMS,
	.source_stage = { [SOURCE_STAGE_CHECK] = check },
	.pack_files = pack,
	.source_release = release_source,
	.target_stage = { [TARGET_STAGE_MOUNT] = arrive },
	.target_release = release_target,
};
