/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Linearizability (Herlihy & Wing 1990): every call has a place among the moments at which the model gives its answer, and a call
 * that began after another was answered has no earlier place than that one.
 *
 * The order of changes is known, so nothing is searched. A change is where it was carried out. Any other call gets the
 * earliest place that fits, which leaves the most room to those after it.
 *
 * One exception is the kernel's: to programs of the same machine a change shows at some moment of its system call, which need not
 * be the moment at which other machines see it. Pages have new data before the daemon, attributes after the server.
 * And while it changes a file, a kernel takes no news of that file's size and pages: its readers may find an old end, and pages as
 * they were when the change began (docs/design/coherence.md).
 */
#include <errno.h>
#include <sys/param.h>

#include "cluster/config/times.h"
#include "tests/sim/oracle/history.h"
#include "tests/sim/oracle/repeats.h"

static bool is_neighbour(const struct call *c, const struct call *change)
{
	return change && change->machine == c->machine && change->called < c->answered && change->answered > c->called;
}

static bool changes_inode(const struct history *h, size_t place, uint64_t ino)
{
	return model_find(h->moments[place].model, ino) != model_find(h->moments[place - 1].model, ino);
}

/* Does a read fit but for cells that a neighbour is just writing? */
static bool fits_early_pages(const struct history *h, const struct model *m, const struct call *c)
{
	const struct model_inode *in = model_find(m, c->ino);

	if (c->kind != CALL_READ || c->status || !in)
		return false;
	for (unsigned i = 0, at = c->first; i < c->count; i++, at++) {
		uint16_t cell = c->ret_cells[i];
		const struct call *w = cell && cell <= h->nr_calls ? h->calls[cell - 1] : NULL;

		if (cell != in->cells[at] && !(is_neighbour(c, w) && w->ino == c->ino && at >= w->first && at < w->first + w->count))
			return false;
	}
	return true;
}

/* The call had found an inode under its name, and a loss took that before it was through. */
static bool fits_lost_inode(const struct history *h, size_t place, const struct call *c)
{
	const struct model_inode *dir;

	if (c->status != -ESTALE || (c->kind != CALL_LOOKUP && c->kind != CALL_OPEN) || !h->moments[place].takes_back)
		return false;
	dir = model_find(h->moments[place - 1].model, c->ino);
	return place > c->earliest && dir && dir->entries[c->name] && !model_find(h->moments[place].model, dir->entries[c->name]);
}

/*
 * Another machine's create has cost the open its only retry. That machine removed the file too, and the open was held up for longer than
 * a removed inode stays below level 11 (docs/design/coherence.md).
 */
static bool fits_overtaken_open(const struct history *h, size_t place, const struct call *c)
{
	const struct model_inode *dir = model_find(h->moments[c->earliest].model, c->ino);

	if (!h->is_old || c->status != -ESTALE || c->kind != CALL_OPEN || c->answered_us - c->called_us <= TIME_WALK_MS * MS || !dir || dir->entries[c->name])
		return false;
	for (size_t at = c->earliest + 1; at < place; at++) {
		const struct model_inode *then = model_find(h->moments[at].model, c->ino);
		const struct model_inode *file = then && then->entries[c->name] ? model_find(h->moments[place].model, then->entries[c->name]) : NULL;

		if (file && file->freed)
			return true;
	}
	return false;
}

/* Errors that have their reason outside of the model. */
static bool is_excused(const struct history *h, const struct call *c)
{
	if (c->status == -ENOSPC)
		return h->disks_fill && c->kind >= CALL_FSYNC;
	/* What the last copy cannot read is an error of the program. losses.c judges a sync that fails. */
	return c->status == -EIO && (h->disks_fail || call_syncs(c) || history_explains_eio(h, c));
}

static bool fits(const struct history *h, size_t place, const struct call *c)
{
	const struct model *m = h->moments[place].model;

	return model_fits(m, c) || fits_early_pages(h, m, c) || fits_lost_inode(h, place, c) || fits_overtaken_open(h, place, c);
}

/* Does it fit when the changes that its neighbours have under way are left out? */
static bool fits_before_neighbours(const struct history *h, const struct call *c)
{
	/* The mount makes a look-up wait for the change of its name (fuse/coherence/loans.h, L5). */
	if (c->kind == CALL_LOOKUP)
		return false;
	for (size_t at = c->earliest; at && (!changes_inode(h, at, c->ino) || is_neighbour(c, h->moments[at].call)); at--)
		if (changes_inode(h, at, c->ino) && fits(h, at - 1, c))
			return true;
	return false;
}

static bool fits_unheeded(const struct history *h, const struct call *c)
{
	size_t at = c->earliest;

	for (size_t i = 0; i < h->nr_calls && (c->kind == CALL_READ || c->kind == CALL_SIZE); i++) {
		const struct call *w = h->calls[i];

		if ((call_writes(w) || w->kind == CALL_TRUNCATE) && w->ino == c->ino && is_neighbour(c, w)) {
			if (c->kind == CALL_SIZE && !c->status)
				return true;
			if (w->called < c->called)
				at = MIN(at, w->earliest);
		}
	}
	while (at < c->earliest && !fits(h, at, c))
		at++;
	return at < c->earliest;
}

/* A listing of several parts is of no single moment, as POSIX allows: each name has to be as it was at some moment of it. */
static bool fits_name_by_name(const struct history *h, const struct call *c)
{
	unsigned fitted = 0;

	for (size_t at = c->earliest; at < h->nr_moments && h->moments[at].made < c->answered; at++) {
		const struct model_inode *dir = model_find(h->moments[at].model, c->ino);

		for (unsigned name = 0; dir && name < NAMES; name++)
			if (dir->entries[name] == c->ret_entries[name])
				fitted |= 1u << name;
	}
	return fitted == (1u << NAMES) - 1;
}

static bool place_look(const struct history *h, struct call *c)
{
	c->place = c->earliest = repeats_skip(h, c, c->earliest);
	if (h->moments[c->place].made > c->answered)
		return false;
	if (is_excused(h, c) || fits(h, c->place, c) || fits_before_neighbours(h, c) || fits_unheeded(h, c))
		return true;
	if (c->is_resumed && !c->status && fits_name_by_name(h, c))
		return true;
	while ((c->place = repeats_skip(h, c, c->place + 1)) < h->nr_moments && h->moments[c->place].made < c->answered)
		if (fits(h, c->place, c))
			return true;
	return false;
}

/* The execution that a successful change was told of, if that is in the line. */
static const struct state *execution_of(const struct call *c)
{
	for (const struct state *s = c->done; s && !c->status; s = s->before)
		if (s->place && s->made < c->answered && (!c->ret_ino || model_find(s->model, c->ino)->entries[c->name] == c->ret_ino))
			return s;
	return NULL;
}

static void place(struct history *h, struct call *c)
{
	const struct state *done = execution_of(c);

	if (c->local && !c->status) {
		c->place = c->local->moment;
		if (c->ret_ino && c->ret_ino != c->local->made)
			sim_fail(h->sim, "%s has made another inode", call_text(c));
		return;
	}
	if (done) {
		c->place = h->line[done->place]->moment;
		return;
	}
	if (!place_look(h, c))
		sim_fail(h->sim, "%s %s", call_text(c),
			 c->kind >= CALL_CREATE && !c->status ? "was acknowledged and is lost" : "was told what was not true at any moment of it");
	for (done = c->done; done; done = done->before)
		if (state_follows(h->line[h->nr_line - 1], done))
			sim_fail(h->sim, "%s happened, and was told otherwise", call_text(c));
}

void history_check_answers(struct history *h)
{
	size_t reached = 0, next = 0; /* the latest place of the answers so far; the first call that had not begun by then */

	for (size_t i = 0; i < h->nr_answers && !h->sim->failed; i++) {
		struct call *c = h->answers[i];

		for (; next < h->nr_calls && h->calls[next]->called < c->answered; next++)
			h->calls[next]->earliest = h->calls[next]->part_of ? h->calls[next]->part_of->earliest : reached;
		place(h, c);
		reached = MAX(reached, c->place);
	}
}
