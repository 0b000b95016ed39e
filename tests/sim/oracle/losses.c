/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a loss of power may take (docs/design/server.md, "Power loss"):
 *
 * - The metadata is that of one moment at or after the last fsync of anything.
 * - Each cell of a file is as it was at the file's last fsync, or as it was written since.
 * - Nothing is lost that a machine had changed before a syncfs of its own that succeeded.
 * - A machine whose change is lost hears of it: its next fsync of the inode fails, and its next syncfs. Without a loss or a bad disk none does.
 *
 * And what the end of a tenure may take, of which moments.c has seen that it is the end of what its mount did, and repeats.c that the
 * mount could not put it into its place afterwards:
 *
 * - Nothing that the mount had changed before an fsync of anything, or a syncfs, that succeeded.
 * - The machine's next fsync of the inode fails, and its next syncfs; so does its next write, unless a read has.
 * - Else only those of its changes fail that were waiting behind what is lost.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "tests/sim/oracle/history.h"
#include "tests/sim/oracle/warnings.h"

/* In the line. It is what the servers had when the fsync C began, and all that its own mount had changed by then. */
static size_t covered_by(const struct history *h, const struct call *c)
{
	size_t place = h->moments[c->earliest].stored;

	for (const struct local_change *l = h->locals; l < h->locals + h->nr_locals && l->tick < c->called; l++)
		if (SIM_CLIENT(l->machine) == c->machine && l->stored && l->stored->made < c->answered)
			place = MAX(place, l->stored->place);
		else if (SIM_CLIENT(l->machine) == c->machine && l->repeated && h->moments[l->repeated].made < c->answered)
			place = MAX(place, h->moments[l->repeated].stored);
	return place;
}

/* The newest state in which INO (0: the metadata) was durable before the recovery R. An earlier recovery made all durable. */
static const struct state *last_synced(const struct history *h, const struct state *r, uint64_t ino)
{
	size_t place = r->place - 1;

	while (place && !h->line[place]->recovered)
		place--;
	for (size_t i = 0; i < h->nr_answers && h->answers[i]->answered < r->made; i++) {
		const struct call *c = h->answers[i];

		if (c->kind == CALL_FSYNC && !c->status && (!ino || c->ino == ino))
			place = MAX(place, covered_by(h, c));
	}
	return h->line[place];
}

/* Writes whose metadata is lost may have left their cells. A truncation that is lost has left nothing. */
static bool may_be_left(const struct history *h, const struct state *r, const struct model_inode *left, unsigned cell)
{
	for (size_t i = last_synced(h, r, left->ino)->index; i < r->index; i++) {
		const struct model_inode *in = model_find(h->states[i]->model, left->ino);

		if (in && in->cells[cell] == left->cells[cell] && (cell < in->size || state_follows(r, h->states[i])))
			return true;
	}
	return false;
}

/* Damage in a block that was being written can pass for that write, with a warning (docs/design/checksums.md). */
static bool may_be_uncertain(const struct history *h, const struct state *r, const struct model_inode *left, unsigned cell)
{
	const struct state *synced = last_synced(h, r, left->ino);
	const struct model_inode *before = model_find(synced->model, left->ino);
	const unsigned first = cell - cell % PAGE_CELLS;

	if (left->cells[cell] != CELL_GARBAGE || !warnings_name(left->ino) || !before)
		return false;
	for (size_t i = synced->index + 1; i < r->index; i++) {
		const struct model_inode *in = model_find(h->states[i]->model, left->ino);

		if (in && memcmp(in->cells + first, before->cells + first, PAGE_CELLS * sizeof(*in->cells)))
			return true;
	}
	return false;
}

static void check_contents(struct history *h, const struct state *r, const struct model_inode *left)
{
	const struct model_inode *kept = model_find(r->parent->model, left->ino);

	for (unsigned i = 0; i < left->size; i++)
		if (left->cells[i] && !(left->blocks & 1u << i / PAGE_CELLS))
			sim_fail(h->sim, "inode %" PRIu64 " was recovered with data in a hole", left->ino);
		else if (left->cells[i] != kept->cells[i] && !may_be_left(h, r, left, i) && !may_be_uncertain(h, r, left, i))
			sim_fail(h->sim, "cell %u of inode %" PRIu64 " was recovered as %u, which it has not been since it was synced", i,
				 left->ino, left->cells[i]);
}

/* Did R take something of the change that led to S? */
static bool has_taken(const struct state *r, const struct state *s)
{
	const struct model_inode *kept = model_find(r->parent->model, s->call->ino), *left = model_find(r->model, s->call->ino);

	if (!state_follows(r, s))
		return true;
	for (unsigned i = 0; i < kept->size; i++)
		if (kept->cells[i] == call_stamp(s->call) && left->cells[i] < kept->cells[i])
			return true;
	return false;
}

/* Is C a sync of this KIND that is about what CHANGE did? */
static bool syncs(const struct call *c, enum call_kind kind, const struct call *change)
{
	return c->kind == kind && c->machine == change->machine && (kind == CALL_SYNCFS || c->ino == change->ino);
}

static void check_told_by(struct history *h, enum call_kind kind, const struct call *lost)
{
	const struct call *deceived = NULL;

	for (size_t i = lost->number; i < h->nr_calls; i++) {
		const struct call *c = h->calls[i];

		if (!deceived && syncs(c, kind, lost) && !c->status && c->called > lost->answered && c->answered != UINT64_MAX)
			deceived = c;
	}
	for (size_t i = 0; deceived && i < h->nr_calls; i++) {
		const struct call *c = h->calls[i];

		if (syncs(c, kind, lost) && c->status == -EIO && c->answered > lost->called && c->called < deceived->answered)
			return;
	}
	if (deceived)
		sim_fail(h->sim, "%s is lost, and the next sync, call %u, succeeded", call_text(lost), deceived->number);
}

/* The change LOST went at the tick WHEN. */
static void check_told(struct history *h, const struct call *lost, uint64_t when)
{
	for (size_t i = lost->number; i < h->nr_calls; i++) {
		const struct call *c = h->calls[i];

		if (syncs(c, CALL_SYNCFS, lost) && !c->status && c->called > lost->answered && c->answered < when)
			sim_fail(h->sim, "%s is lost, though the syncfs after it, call %u, had succeeded", call_text(lost), c->number);
	}
	check_told_by(h, CALL_FSYNC, lost);
	check_told_by(h, CALL_SYNCFS, lost);
}

static void check_recovery(struct history *h, const struct state *r)
{
	const struct state *synced = last_synced(h, r, 0);

	if (!state_follows(r, synced))
		sim_fail(h->sim, "record %" PRIu64 ".%" PRIu64 " was synced and is lost", synced->pos.epoch, synced->pos.lsn);
	for (size_t i = 0; i < r->model->nr && !h->sim->failed; i++)
		check_contents(h, r, r->model->inodes[i]);
	for (size_t at = r->place - 1; at && !h->line[at]->recovered; at--) {
		const struct call *c = h->line[at]->call;

		if (c && !c->status && (c->local || c->place == h->line[at]->moment) && has_taken(r, h->line[at]))
			check_told(h, c, r->made);
		else if (c && c->repeats && c->is_in_place && !c->repeats->call->status && has_taken(r, h->line[at]))
			check_told(h, c->repeats->call, r->made);
	}
}

/* ---- what mounts had not shipped ---- */

/* When the machine heard of what happened at the tick SINCE. */
static uint64_t heard_at(const struct history *h, uint32_t machine, uint64_t since)
{
	for (const struct opening *o = h->openings; o < h->openings + h->nr_openings; o++)
		if (o->machine == machine && o->tick > since)
			return o->tick;
	return UINT64_MAX;
}

static bool has_touched(const struct local_change *l, uint64_t ino)
{
	for (size_t i = 0; i < l->nr_touched; i++)
		if (l->touched[i] == ino)
			return true;
	return false;
}

bool history_explains_eio(const struct history *h, const struct call *c)
{
	bool uses_inode = c->kind == CALL_SIZE || c->kind == CALL_FSYNC || c->kind == CALL_TRUNCATE || call_writes(c);

	for (const struct local_change *l = h->locals; l < h->locals + h->nr_locals; l++) {
		if (!l->lost || l->fate == FATE_PLACED || SIM_CLIENT(l->machine) != c->machine || l->lost->made > c->answered)
			continue;
		if (c->kind == CALL_SYNCFS || (uses_inode && has_touched(l, c->ino)) ||
		    (l->fate == FATE_LOST && c->kind >= CALL_CREATE && c->called < heard_at(h, c->machine, l->lost->made)))
			return true;
	}
	return false;
}

/* No fsync of the machine went through while L was only in its memory, and no write before somebody there was told. */
static void check_unshipped(struct history *h, const struct local_change *l)
{
	const struct call *lost = l->call;
	uint64_t told = UINT64_MAX;

	for (size_t i = 0; i < h->nr_calls; i++) {
		const struct call *c = h->calls[i];

		if (c->machine == lost->machine && c->ino == lost->ino && c->status == -EIO && c->answered > l->lost->made)
			told = MIN(told, c->called);
	}
	for (size_t i = lost->number; i < h->nr_calls; i++) {
		const struct call *c = h->calls[i];

		if (c->machine != lost->machine || c->status || c->called < lost->answered)
			continue;
		if (c->kind == CALL_FSYNC && c->answered < l->lost->made)
			sim_fail(h->sim, "%s is lost, and the fsync after it, call %u, succeeded", call_text(lost), c->number);
		if (call_writes(c) && c->ino == lost->ino && c->called > l->lost->made && c->answered < told)
			sim_fail(h->sim, "%s is lost, and the next write, call %u, succeeded", call_text(lost), c->number);
	}
	check_told(h, lost, l->lost->made);
}

void history_check_losses(struct history *h)
{
	uint64_t first_loss = UINT64_MAX;

	for (size_t at = 0; at < h->nr_line && !h->sim->failed; at++) {
		if (!h->line[at]->recovered)
			continue;
		check_recovery(h, h->line[at]);
		if (first_loss == UINT64_MAX)
			first_loss = h->line[at]->made;
	}
	for (const struct local_change *l = h->locals; l < h->locals + h->nr_locals; l++)
		if (l->lost && !l->stored && l->call && !l->call->status && (l->fate == FATE_LOST || l->fate == FATE_ELSEWHERE))
			check_unshipped(h, l);
	for (size_t i = 0; i < h->nr_answers && h->answers[i]->answered < first_loss && !h->disks_fail; i++)
		if (h->answers[i]->status == -EIO && !history_explains_eio(h, h->answers[i]))
			sim_fail(h->sim, "%s failed, and nothing was lost", call_text(h->answers[i]));
}
