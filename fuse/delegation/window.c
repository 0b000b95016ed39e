/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/delegation/window.h"

#include <sys/param.h>

#include "fs/ops/own.h"

enum {
	/* A small batch may end with a write of the largest size. */
	LARGE_UNITS = OWN_LARGE_SHIP_BYTES / (OWN_SHIP_BYTES + FILE_IO_MAX),
	UNITS_MIN = OWN_SHIPS_MAX,
	UNITS_MAX = 4 * OWN_SHIPS_MAX,
	SLOW_MS = 7000,
	IDLE_MS = 4000, /* The server counts a mount as storing objects for longer than this. */
};

static unsigned units_of(bool is_large)
{
	return is_large ? LARGE_UNITS : 1;
}

bool window_has_room(struct window *w, bool is_large, uint64_t now_ms)
{
	if (!w->nr_large && now_ms >= w->answered_ms + IDLE_MS)
		w->growth = 0;
	if (!is_large && w->used - w->nr_large * LARGE_UNITS >= OWN_SHIPS_MAX)
		return false;
	return w->used + units_of(is_large) <= UNITS_MIN + w->growth;
}

void window_add(struct window *w, bool is_large)
{
	w->used += units_of(is_large);
	w->nr_large += is_large;
}

void window_remove(struct window *w, bool is_large)
{
	w->used -= units_of(is_large);
	w->nr_large -= is_large;
}

void window_adapt(struct window *w, bool had_object, uint64_t sent_ms, uint64_t now_ms)
{
	if (had_object && now_ms < sent_ms + SLOW_MS)
		w->growth = MIN(w->growth + LARGE_UNITS, UNITS_MAX - UNITS_MIN);
	else
		w->growth -= MIN(w->growth, LARGE_UNITS);
	w->answered_ms = now_ms;
}
