/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/snapshots.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "fs/snapshot/snapshot_view.h"
#include "fs/stream/delta.h"
#include "tests/sim/oracle/objects.h"
#include "tests/sim/oracle/receiver.h"
#include "tests/sim/oracle/survey.h"

/* The snapshots of one state. States share it until the table changes. */
struct state_snapshots {
	size_t nr;
	struct taken {
		uint32_t id;
		uint64_t guid;
		bool is_ready;
		const struct state *origin;
	} all[];
};

static struct history *history;
static uint64_t ticks[SNAPSHOT_GUIDS][NR_SNAPSHOT_NEWS]; /* 0: not yet */

void snapshots_start(struct history *h)
{
	history = h;
}

void snapshots_note(uint64_t guid, enum snapshot_news news)
{
	assert(guid < SNAPSHOT_GUIDS);
	if (!ticks[guid][news])
		ticks[guid][news] = ++history->ticks;
}

/* ---- records ---- */

static const struct taken *find_id(const struct state *s, uint32_t id)
{
	for (size_t i = 0; s->snapshots && i < s->snapshots->nr; i++)
		if (s->snapshots->all[i].id == id)
			return &s->snapshots->all[i];
	return NULL;
}

static const struct taken *find_ready(const struct state *s, uint64_t guid)
{
	for (size_t i = 0; s->snapshots && i < s->snapshots->nr; i++)
		if (s->snapshots->all[i].guid == guid && s->snapshots->all[i].is_ready)
			return &s->snapshots->all[i];
	return NULL;
}

void snapshots_note_table(struct state *s, const struct batch_item *it)
{
	struct state_snapshots *now;
	struct snapshot_table t;
	int r = snapshot_table_decode((struct wire_blob){ it->val, (uint32_t)it->vlen }, &t);

	assert(!r);
	now = malloc(sizeof(*now) + t.nr * sizeof(now->all[0]));
	assert(now);
	now->nr = t.nr;
	for (size_t i = 0; i < t.nr; i++) {
		const struct snapshot *snap = &t.all[i];
		const struct taken *known = find_id(s, snap->id);

		now->all[i] = (struct taken){ snap->id, snap->guid, snap->state == SNAPSHOT_READY,
					      known ? known->origin : s };
		world_log(&history->sim->world, 0, "snapshot %s has id %u and state %u", snap->name,
			  snap->id, snap->state);
	}
	s->snapshots = now;
}

/* ---- stores ---- */

static void load_table(struct store *s, struct snapshot_table *ret_table)
{
	int r = snapshot_table_load(store_view(s), ret_table);

	if (r < 0)
		*ret_table = (struct snapshot_table){ 0 };
	if (r < 0 && r != -ENOENT)
		sim_fail(history->sim, "the table of snapshots cannot be read: %s", strerror(-r));
}

/* The last replica has failed to sync since then. It goes on, and overwrites without a durable
 * copy. */
static bool was_at_risk(const struct taken *taken, const struct state *at)
{
	for (; at != taken->origin; at = at->parent)
		if (at->notes_loss && history->disks_fail)
			return true;
	return false;
}

static ssize_t read_unchecked(void *store, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	return store_read(store, ino, buf, len, off);
}

void snapshots_survey(uint32_t node, struct store *s, const struct state *at,
		      enum snapshot_survey how)
{
	struct fs_view live = objects_view(s);
	struct snapshot_table t;

	if (!at->snapshots)
		return;
	load_table(s, &t);
	live.admit = NULL;
	if (how != SURVEY_CHECKSUMS)
		live.read = read_unchecked;
	for (size_t i = 0; i < at->snapshots->nr; i++) {
		const struct taken *taken = &at->snapshots->all[i];
		const struct snapshot *snap = snapshot_by_id(&t, taken->id);
		struct snapshot_view sv;
		const char *wrong;
		uint64_t ino;

		if (!taken->is_ready)
			continue;
		if (!snap || snap->state != SNAPSHOT_READY) {
			sim_fail(history->sim, "node%u lacks snapshot %" PRIu64, node, taken->guid);
			return;
		}
		snapshot_view_init(&sv, (struct snapshots){ &live, &t }, snap);
		wrong = survey_snapshot(&sv.view, taken->origin->model, how != SURVEY_KEYS,
					how == SURVEY_KEYS || was_at_risk(taken, at), &ino);
		if (wrong)
			sim_fail(history->sim, "inode %" PRIu64 " %s in snapshot %s on node%u", ino,
				 wrong, snap->name, node);
	}
}

static void send_next(struct receiver *rc, const struct taken *target)
{
	const char *wrong = receiver_follow(rc, target->id, target->origin->model);

	if (wrong)
		sim_fail(history->sim, "after a stream to snapshot %" PRIu64 ", %s", target->guid,
			 wrong);
}

void snapshots_survey_streams(struct store *s, const struct state *at)
{
	const struct fs_view live = objects_view(s);
	const struct taken *first = NULL;
	struct snapshot_table t;
	struct receiver rc;

	if (!at->snapshots)
		return;
	load_table(s, &t);
	receiver_init(&rc, (struct snapshots){ &live, &t });
	for (size_t i = 0; i < at->snapshots->nr; i++) {
		const struct taken *taken = &at->snapshots->all[i];

		if (!taken->is_ready || was_at_risk(taken, at))
			continue;
		send_next(&rc, taken);
		first = first ? first : taken;
	}
	/* As a rollback does. */
	if (first && rc.base != first->id)
		send_next(&rc, first);
}

/* ---- the end ---- */

static bool is_same_inode(const struct model_inode *a, const struct model_inode *b)
{
	return a == b ||
	       (b && a->mode == b->mode && a->nlink == b->nlink && a->uid == b->uid &&
		a->size == b->size && !memcmp(a->entries, b->entries, sizeof(a->entries)) &&
		!memcmp(a->cells, b->cells, sizeof(a->cells)));
}

/* What has no name cannot be reached in a snapshot. */
static bool has_same_files(const struct model *a, const struct model *b)
{
	for (size_t i = 0; i < a->nr; i++)
		if (a->inodes[i]->nlink &&
		    !is_same_inode(a->inodes[i], model_find(b, a->inodes[i]->ino)))
			return false;
	return true;
}

/* The moment at the request has each call that had returned by then, unless a loss has taken it. */
static void check_moment(const struct taken *taken)
{
	const uint64_t asked = ticks[taken->guid][CREATION_ASKED],
		       done = ticks[taken->guid][CREATION_DONE] ?: UINT64_MAX;
	const struct moment *m = history->moments, *end = m + history->nr_moments;

	while (m + 1 < end && m[1].made < asked)
		m++;
	for (; m < end && m->made < done; m++)
		if (has_same_files(taken->origin->model, m->model))
			return;
	sim_fail(history->sim, "snapshot %" PRIu64 " is of no moment of its creation", taken->guid);
}

/* Replies promise durability, so no loss of power is an excuse. */
static void check_snapshot(uint64_t guid)
{
	const uint64_t *when = ticks[guid];
	const struct state *checked = NULL;

	for (size_t at = 0; at < history->nr_line; at++) {
		const struct state *s = history->line[at];
		const struct taken *taken = find_ready(s, guid);
		/* A state holds until the next one. */
		const uint64_t end = at + 1 < history->nr_line ? history->line[at + 1]->made :
								 UINT64_MAX;

		if (taken && taken->origin != checked) {
			check_moment(taken);
			checked = taken->origin;
		}
		if (!taken && when[CREATION_DONE] && end > when[CREATION_DONE] &&
		    (!when[REMOVAL_ASKED] || s->made < when[REMOVAL_ASKED]))
			sim_fail(history->sim, "snapshot %" PRIu64 " was acknowledged and is lost",
				 guid);
		if (taken && when[REMOVAL_DONE] && end > when[REMOVAL_DONE])
			sim_fail(history->sim, "snapshot %" PRIu64 " was removed and is back",
				 guid);
	}
}

void snapshots_check_history(void)
{
	for (uint64_t guid = 1; guid < SNAPSHOT_GUIDS && ticks[guid][CREATION_ASKED]; guid++)
		check_snapshot(guid);
}
