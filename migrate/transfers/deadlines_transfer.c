/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the deadline of each absolute timerfd on the wall clock. CRIU saves only the time that is
 * left, and restores that in whole seconds (timers_dump.c).
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "migrate/dump/timers.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"

#define FILE_NAME "deadlines.img"

enum { FILE_MAX = 64 << 20 };

struct entry {
	uint8_t nspid[4], fd[4], deadline_ns[8]; /* little-endian */
};

struct entries {
	struct entry *v;
	size_t nr;
	pid_t nspid; /* of the process at hand */
};

static int add_entry(void *ctx, int fd, uint64_t deadline_ns)
{
	struct entries *all = ctx;
	struct entry e;

	put_le32(e.nspid, (uint32_t)all->nspid);
	put_le32(e.fd, (uint32_t)fd);
	put_le64(e.deadline_ns, deadline_ns);
	return ARRAY_ADD(all->v, all->nr, e);
}

static int find_entries(const struct tree *tree, struct entries *all)
{
	int r = 0;

	for (size_t i = 0; i < tree->nr && !r; i++) {
		all->nspid = tree->procs[i].nspid;
		r = timers_each_deadline(tree->procs[i].pid, add_entry, all);
	}
	return r;
}

static void save(struct source *s)
{
	struct entries all = { 0 };
	int r = find_entries(&s->tree, &all);

	if (!r && all.nr)
		r = file_replace(s->images_path, FILE_NAME, all.v, all.nr * sizeof(*all.v), 0600);
	if (r)
		source_fail(s, r, "cannot save the deadlines of its timers: %s", strerror(-r));
	free(all.v);
}

static int restore_entry(const struct tree *job, const struct entry *e)
{
	for (size_t i = 1; i < job->nr; i++)
		if ((uint32_t)job->procs[i].nspid == get_le32(e->nspid))
			return timers_set_deadline(job->procs[i].pid, (int)get_le32(e->fd),
						   get_le64(e->deadline_ns));
	return -ESRCH;
}

static void restore(struct target *t)
{
	_cleanup_tree_ struct tree job = { 0 };
	_cleanup_free_ char *bytes = NULL;
	size_t len = 0;
	int r = file_load(t->images_path, FILE_NAME, FILE_MAX, &bytes, &len);

	if (r == -ENOENT || !t->guest)
		return;
	if (!r)
		r = len % sizeof(struct entry) ? -EBADMSG : tree_read(&job, t->guest->job.root);
	for (size_t at = 0; at < len && !r; at += sizeof(struct entry))
		r = restore_entry(&job, (const struct entry *)(bytes + at));
	if (r)
		target_fail(t, "cannot restore the deadlines of its timers: %s", strerror(-r));
}

const struct transfer deadlines_transfer = {
	.skips = SKIP_VMS | SKIP_EPOCHS,
	.source_stage[SOURCE_STAGE_DUMPED] = save,
	.target_stage[TARGET_STAGE_RESTORED] = restore,
};
