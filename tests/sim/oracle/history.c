/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/history.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct history *history_new(struct sim *s)
{
	struct history *h = calloc(1, sizeof(*h));

	assert(h);
	h->sim = s;
	history_add(h, NULL, (struct wire_logpos){ 0 });
	return h;
}

static void trace(struct history *h, const struct call *c, const char *what)
{
	if (h->sim->world.trace)
		world_log(&h->sim->world, c->machine, "%s %s", call_text(c), what);
}

struct call *history_call(struct history *h, const struct call *asked)
{
	struct call *c = malloc(sizeof(*c));

	assert(c && h->nr_calls < HISTORY_MAX);
	*c = *asked;
	h->calls[h->nr_calls++] = c;
	c->number = (uint16_t)h->nr_calls;
	c->answered = UINT64_MAX;
	if (!c->called) {
		c->called = ++h->ticks;
		c->called_us = h->sim->world.now;
		trace(h, c, "begins");
	}
	return c;
}

void history_answer(struct history *h, struct call *c, int status)
{
	c->status = status;
	c->answered = ++h->ticks;
	c->answered_us = h->sim->world.now;
	h->answers[h->nr_answers++] = c;
	trace(h, c, "is answered");
}

struct state *history_add(struct history *h, struct state *parent, struct wire_logpos pos)
{
	struct state *s = malloc(sizeof(*s));

	assert(s && h->nr_states < HISTORY_MAX);
	*s = (struct state){
		.parent = parent, .model = parent ? parent->model : model_new(), .pos = pos, .made = ++h->ticks, .index = h->nr_states
	};
	if (parent) {
		memcpy(s->tenures, parent->tenures, sizeof(s->tenures));
		s->snapshots = parent->snapshots;
	}
	return h->states[h->nr_states++] = s;
}

void history_execute(struct history *h, struct state *s, struct call *c, uint64_t made)
{
	const struct model *next = model_apply(s->model, c, made);

	trace(h, c, "is carried out");
	for (const struct state *done = c->done; done; done = done->before)
		if (state_follows(s, done))
			sim_fail(h->sim, "%s happened twice", call_text(c));
	if (!next) {
		sim_fail(h->sim, "%s happened, and had to be refused", call_text(c));
		return;
	}
	s->model = next;
	s->call = c;
	s->before = c->done;
	c->done = s;
	s->made_ino = made;
}

bool position_is_later(struct wire_logpos a, struct wire_logpos b)
{
	return a.epoch != b.epoch ? a.epoch > b.epoch : a.lsn > b.lsn;
}

struct state *history_find(const struct history *h, struct wire_logpos pos)
{
	for (size_t i = h->nr_states; i-- > 0;)
		if (h->states[i]->pos.lsn == pos.lsn && h->states[i]->pos.epoch == pos.epoch)
			return h->states[i];
	return NULL;
}

bool state_follows(const struct state *s, const struct state *older)
{
	while (s->index > older->index)
		s = s->parent;
	return s == older;
}

/* Adds the branch from FIRST to LAST. */
static void draw_stretch(struct history *h, struct state *first, struct state *last)
{
	size_t at;

	if (!state_follows(last, first)) {
		sim_fail(h->sim, "what a node recovered as %" PRIu64 ".%" PRIu64 " is lost", first->pos.epoch, first->pos.lsn);
		return;
	}
	/* A disk may have kept records that were never committed: they take effect with the recovery. */
	for (struct state *s = first->parent; s && s->parent && !s->place; s = s->parent)
		s->place = h->nr_line;
	for (struct state *s = last; s != first->parent; s = s->parent)
		h->nr_line++;
	at = h->nr_line;
	for (struct state *s = last; s != first->parent; s = s->parent) {
		s->place = --at;
		h->line[at] = s;
	}
}

/* Before a loss of power the latest record counts: its server had all that was committed. */
void history_draw_line(struct history *h, struct state *last)
{
	struct state *first = h->states[0], *latest = first;

	for (size_t i = 1; i < h->nr_states; i++) {
		struct state *s = h->states[i];

		/* A node may recover by a configuration that is out of date: then nothing comes of it. */
		if (s->recovered && !state_follows(last, s))
			continue;
		if (s->recovered) {
			draw_stretch(h, first, latest);
			first = latest = s;
		} else if (!position_is_later(latest->pos, s->pos)) {
			latest = s;
		}
	}
	draw_stretch(h, first, last);
}
