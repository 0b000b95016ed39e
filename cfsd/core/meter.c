/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/meter.h"

/* A steady rate leaves FADE less one times as much after each fading. */
enum { SECOND_MS = 1000, FADE = 8 };

void meter_count(struct meter *m, uint32_t node)
{
	struct meter_caller *place = NULL;

	m->all++;
	for (struct meter_caller *c = m->callers; c < m->callers + METER_CALLERS; c++)
		if (c->node == node || (!c->count && !place))
			place = c;
	if (place) {
		place->node = node;
		place->count++;
		return;
	}
	for (size_t i = 0; i < METER_CALLERS; i++)
		m->callers[i].count--;
}

bool meter_tick(struct meter *m, uint64_t now_ms)
{
	/* Whole seconds of the clock, because an idle volume ticks only once in each. */
	if (now_ms / SECOND_MS == m->faded_ms / SECOND_MS)
		return false;
	m->faded_ms = now_ms;
	m->all = m->all * (FADE - 1) / FADE;
	for (size_t i = 0; i < METER_CALLERS; i++)
		m->callers[i].count = m->callers[i].count * (FADE - 1) / FADE;
	return true;
}

void meter_read(const struct meter *m, struct wire_usage *u)
{
	const struct meter_caller *most = m->callers;

	for (size_t i = 1; i < METER_CALLERS; i++)
		if (m->callers[i].count > most->count)
			most = &m->callers[i];
	/* On average half a second's requests have come since the fading. */
	u->load = (uint32_t)(2 * m->all / (2 * FADE - 1));
	u->caller = u->load && most->count ? most->node : 0;
	u->caller_percent = u->caller ? (uint8_t)(100 * most->count / m->all) : 0;
}
