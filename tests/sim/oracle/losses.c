/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a loss of power may take (DESIGN.md, "Loss of power, and of writes"):
 *
 * - The metadata is that of one moment at or after the last fsync of anything.
 * - Each cell of a file is as it was at the file's last fsync, or as it was written since.
 * - A machine whose change is lost hears of it: its next fsync of the inode fails. Without a loss or a bad disk none does.
 */
#include <errno.h>
#include <inttypes.h>

#include "tests/sim/oracle/history.h"

/* The newest state in which INO (0: the metadata) was durable before the recovery R. An earlier recovery made all durable. */
static const struct state *last_synced(const struct history *h, const struct state *r, uint64_t ino)
{
	size_t place = r->place - 1;

	while (place && !h->line[place]->recovered)
		place--;
	for (size_t i = 0; i < h->nr_answers && h->answers[i]->answered < r->made; i++) {
		const struct call *c = h->answers[i];

		if (c->kind == CALL_FSYNC && !c->status && (!ino || c->ino == ino) && c->earliest > place)
			place = c->earliest;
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

static void check_contents(struct history *h, const struct state *r, const struct model_inode *left)
{
	const struct model_inode *kept = model_find(r->parent->model, left->ino);

	for (unsigned i = 0; i < left->size; i++)
		if (left->cells[i] && !(left->blocks & 1u << i / PAGE_CELLS))
			sim_fail(h->sim, "inode %" PRIu64 " was recovered with data in a hole", left->ino);
		else if (left->cells[i] != kept->cells[i] && !may_be_left(h, r, left, i))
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
		if (kept->cells[i] == s->call->number && left->cells[i] < kept->cells[i])
			return true;
	return false;
}

static void check_told(struct history *h, const struct call *lost)
{
	const struct call *deceived = NULL;

	for (size_t i = lost->number; i < h->nr_calls; i++) {
		const struct call *c = h->calls[i];

		if (c->kind != CALL_FSYNC || c->machine != lost->machine || c->ino != lost->ino)
			continue;
		if (!deceived && !c->status && c->called > lost->answered && c->answered != UINT64_MAX)
			deceived = c;
	}
	for (size_t i = 0; deceived && i < h->nr_calls; i++) {
		const struct call *c = h->calls[i];

		if (c->kind == CALL_FSYNC && c->machine == lost->machine && c->ino == lost->ino && c->status == -EIO &&
		    c->answered > lost->called && c->called < deceived->answered)
			return;
	}
	if (deceived)
		sim_fail(h->sim, "%s is lost, and the next fsync, call %u, succeeded", call_text(lost), deceived->number);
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

		if (c && !c->status && c->place == at && has_taken(r, h->line[at]))
			check_told(h, c);
	}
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
	for (size_t i = 0; i < h->nr_answers && h->answers[i]->answered < first_loss && !h->disks_fail; i++)
		if (h->answers[i]->status == -EIO)
			sim_fail(h->sim, "%s failed, and nothing was lost", call_text(h->answers[i]));
}
