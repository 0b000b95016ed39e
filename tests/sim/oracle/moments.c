/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The moments: what a program could have seen, one after the other. They are the line, but what a mount changed of its own stands
 * where it happened, and its ship changes nothing. That order is as good as the servers' only if an owner is alone with its inodes,
 * which is checked here.
 *
 * When a tenure is voided or power is lost, what is not shipped is taken back. Until then it was as true as anything else, so no
 * look needs an excuse for having seen it, and none has one for seeing it later.
 */
#include <assert.h>
#include <inttypes.h>

#include "tests/sim/oracle/history.h"

struct drawing {
	struct history *h;
	const struct model *model;
	size_t stored; /* the place in the line */
	size_t recovered; /* the moment of the last recovery, which voids all tenures */
	size_t next;   /* all local changes before this one have their moment */
	size_t open;   /* and all before this one are stored or lost */
};

static size_t add_moment(struct drawing *d, struct moment m)
{
	struct history *h = d->h;

	assert(h->nr_moments < HISTORY_MAX);
	m.model = d->model;
	m.stored = d->stored;
	h->moments[h->nr_moments] = m;
	return h->nr_moments++;
}

/* Not even after a loss: programs may have the first one open still. */
static void check_number(struct history *h, const struct call *c, uint64_t made)
{
	for (const struct moment *m = h->moments; made && m < h->moments + h->nr_moments; m++)
		if (m->made_ino == made && (m->call->local || c->local) && !(c->repeats && c->repeats->call == m->call))
			sim_fail(h->sim, "%s made inode %" PRIu64 ", and so did call %u", call_text(c), made, m->call->number);
}

static const struct model *carried_out(struct drawing *d, const struct call *c, uint64_t made)
{
	const struct model *next = model_apply(d->model, c, made);

	if (!next)
		sim_fail(d->h->sim, "%s happened, and had to be refused after what owners had done", call_text(c));
	check_number(d->h, c, made);
	return next ? next : d->model;
}

/* ---- mounts ---- */

static bool is_unshipped(const struct local_change *l)
{
	return l->moment && !l->stored && !l->lost;
}

static void add_local(struct drawing *d, struct local_change *l, uint64_t made)
{
	const struct model *before = d->model;

	if (l->call)
		d->model = carried_out(d, l->call, l->made);
	d->model = model_without_charge(d->model, l->freed);
	l->nr_touched = model_touched(before, d->model, l->touched, MODEL_TOUCHED_MAX);
	l->moment = add_moment(d, (struct moment){ .call = l->call, .made_ino = l->call ? l->made : 0, .made = made });
}

static void add_locals_before(struct drawing *d, uint64_t tick)
{
	struct history *h = d->h;

	for (; d->next < h->nr_locals && h->locals[d->next].tick < tick; d->next++) {
		struct local_change *l = &h->locals[d->next];

		if (l->moment)
			continue;
		if (h->line[d->stored]->tenures[l->machine].id != l->tenure)
			sim_fail(h->sim, "mount%u has changed something under a tenure that the servers do not have", l->machine + 1);
		add_local(d, l, l->tick);
	}
}

/* A mount that is slow may answer a call when its tenure has ended, if the call began before (fuse/delegation/tenure.c, O1). */
static void add_latecomers(struct drawing *d, const struct state *s, unsigned machine)
{
	struct history *h = d->h;

	for (struct local_change *l = h->locals + d->next; l < h->locals + h->nr_locals; l++) {
		if (l->moment || l->tenure != h->line[d->stored]->tenures[machine].id)
			continue;
		if (l->call && l->call->called > s->made)
			sim_fail(h->sim, "%s was carried out by a mount whose tenure had ended before it began", call_text(l->call));
		add_local(d, l, s->made);
	}
}

static void lose(struct drawing *d, struct local_change *l, const struct state *s)
{
	l->lost = s;
	d->h->sim->changes.lost += !!l->call;
}

/* ---- servers ---- */

static void end_tenure(struct drawing *d, const struct state *s, unsigned machine)
{
	struct history *h = d->h;

	add_latecomers(d, s, machine);
	for (struct local_change *l = h->locals; l < h->locals + h->nr_locals; l++) {
		if (l->tenure != s->parent->tenures[machine].id)
			continue;
		if (s->voids && !h->mounts_stray && l->moment > d->recovered)
			sim_fail(h->sim, "the tenure of mount%u was voided, and nothing had kept that mount away", machine + 1);
		if (!is_unshipped(l))
			continue;
		if (!s->voids)
			sim_fail(h->sim, "the tenure of mount%u ended without its ship %" PRIu64, machine + 1, l->ship);
		lose(d, l, s);
		for (size_t i = 0; i < l->nr_touched; i++)
			d->model = model_with(d->model, l->touched[i], model_find(s->model, l->touched[i]));
	}
}

static void add_recovery(struct drawing *d, struct state *s)
{
	struct history *h = d->h;

	for (unsigned machine = 0; machine < SIM_MACHINES_MAX; machine++)
		add_latecomers(d, s, machine);
	for (struct local_change *l = h->locals; l < h->locals + h->nr_locals; l++) {
		if (!l->moment || l->lost)
			continue;
		if (l->ship > s->tenures[l->machine].shipped && !(l->stored && state_follows(s, l->stored)))
			lose(d, l, s);
		else if (!l->stored)
			l->stored = s;
	}
	d->model = s->model;
	d->recovered = h->nr_moments;
}

static void check_unowned(struct drawing *d, const struct state *s, uint64_t ino)
{
	for (const struct local_change *l = d->h->locals + d->open; l < d->h->locals + d->next; l++)
		for (size_t i = 0; is_unshipped(l) && i < l->nr_touched; i++)
			if (l->touched[i] == ino)
				sim_fail(d->h->sim, "record %" PRIu64 ".%" PRIu64 " changes inode %" PRIu64 ", of which mount%u has changes",
					 s->pos.epoch, s->pos.lsn, ino, l->machine + 1);
}

static void add_record(struct drawing *d, const struct state *s)
{
	uint64_t touched[MODEL_RECORD_MAX];

	if (s->call)
		carried_out(d, s->call, s->made_ino);
	for (size_t i = model_touched(s->parent->model, s->model, touched, MODEL_RECORD_MAX); i-- > 0;) {
		check_unowned(d, s, touched[i]);
		d->model = model_with(d->model, touched[i], model_find(s->model, touched[i]));
	}
}

static void note_stored(struct drawing *d, const struct state *s)
{
	struct local_change *locals = d->h->locals;

	for (struct local_change *l = locals + d->open; l < locals + d->next; l++)
		if (is_unshipped(l) && s->tenures[l->machine].id == l->tenure && s->tenures[l->machine].shipped == l->ship)
			l->stored = s;
	while (d->open < d->next && !is_unshipped(&locals[d->open]))
		d->open++;
}

static void add_state(struct drawing *d, struct state *s)
{
	struct moment m = { .made = s->made, .takes_back = s->recovered || s->voids };

	add_locals_before(d, s->made);
	if (s->recovered)
		add_recovery(d, s);
	else if (!s->is_shipped)
		add_record(d, s);
	if (s->notes_loss && d->h->disks_fail)
		d->recovered = d->h->nr_moments;
	for (unsigned machine = 0; !s->recovered && machine < SIM_MACHINES_MAX; machine++)
		if (s->parent->tenures[machine].id && !s->tenures[machine].id)
			end_tenure(d, s, machine);
	note_stored(d, s);
	d->stored = s->place;
	if (!s->is_shipped) {
		m.call = s->call;
		m.made_ino = s->made_ino;
	}
	s->moment = add_moment(d, m);
}

void history_draw_moments(struct history *h)
{
	struct drawing d = { .h = h, .model = h->line[0]->model };

	add_moment(&d, (struct moment){ .made = h->line[0]->made });
	for (size_t at = 1; at < h->nr_line && !h->sim->failed; at++)
		add_state(&d, h->line[at]);
	add_locals_before(&d, UINT64_MAX);
	for (size_t i = 0; i < h->nr_calls; i++) {
		h->sim->changes.all += h->calls[i]->done || h->calls[i]->local;
		h->sim->changes.local += !!h->calls[i]->local;
	}
}
