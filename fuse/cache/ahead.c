/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/cache/ahead.h"

#include <sys/param.h>

/* MISSES also allows for the look-ups that were on their way with a stretch. */
enum { MISSES = 4, PAUSE = 128, ENTRIES_FIRST = 32, ENTRIES_MAX = 512, USED_ONE_IN = 8, TURN_MS = 100 };
enum { LISTING_TURNS = 4, LISTING_PAUSE = 256, LONG_LISTING_PAUSE = 16384 };

static void ahead_pause(struct ahead *a)
{
	*a = (struct ahead){ .misses = -PAUSE, .under_way = a->under_way, .overtaken = a->overtaken, .turn = a->turn };
}

void ahead_hit(struct ahead *a)
{
	if (a->hits < ENTRIES_MAX)
		a->hits++;
}

unsigned ahead_miss(struct ahead *a)
{
	if (a->under_way || ++a->misses < MISSES)
		return 0;
	if (a->hits < a->entries / USED_ONE_IN) {
		ahead_pause(a);
		return 0;
	}
	*a = (struct ahead){ .entries = (uint16_t)MIN(MAX(4 * a->entries, ENTRIES_FIRST), ENTRIES_MAX), .under_way = true, .turn = a->turn };
	return a->entries;
}

void ahead_changed(struct ahead *a)
{
	a->overtaken = a->turn.has_changed = true;
}

bool ahead_done(struct ahead *a, bool granted)
{
	bool kept = granted && a->under_way && !a->overtaken;

	a->under_way = false;
	if (!kept)
		ahead_pause(a);
	return kept;
}

void ahead_revoked(struct ahead *a)
{
	if (a->entries)
		ahead_pause(a);
}

bool ahead_takes_turns(struct ahead *a, uint64_t now_ms)
{
	struct ahead_turn *turn = &a->turn;
	bool takes_turns = turn->has_changed && (uint32_t)now_ms - turn->since_ms < TURN_MS;

	turn->has_changed = false;
	turn->since_ms = (uint32_t)now_ms;
	if (takes_turns && turn->nr_turns < LISTING_TURNS)
		turn->nr_turns++;
	return takes_turns;
}

bool ahead_wants_listing(struct ahead *a)
{
	if (a->turn.nr_turns < LISTING_TURNS)
		return false;
	a->turn.nr_turns = -LISTING_PAUSE;
	return true;
}

void ahead_listing_failed(struct ahead *a)
{
	a->turn.nr_turns = -LONG_LISTING_PAUSE;
}
