/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The list of the stays that a gateway forwards for. */
#include <stdlib.h>
#include <utlist.h>

#include "migrate/net/forward/gateway.h"

/* A target that gives up says so before the source has unlocked the original. */
enum { ABORT_DELAY_MS = 3000 };

struct stay *gateway_stay(const struct gateway *g, uint64_t id)
{
	struct stay *stay;

	LL_SEARCH_SCALAR(g->stays, stay, id, id);
	return stay;
}

bool gateway_is_current(const struct gateway *g, uint64_t id)
{
	for (const struct stay *stay = g->stays; stay; stay = stay->next)
		if (stay->is_live && !stay->has_left && (id == stay->id || id == STAY_HERE))
			return id != STAY_HERE;
	return id == STAY_HERE;
}

struct stay *gateway_add_stay(struct gateway *g, uint64_t id, uint32_t node, uint32_t moves)
{
	struct stay *stay = calloc(1, sizeof(*stay));

	if (!stay)
		return NULL;
	stay->id = id;
	stay->node = node;
	stay->moves = moves;
	LL_PREPEND(g->stays, stay);
	return stay;
}

void gateway_end_stay(struct gateway *g, struct stay *stay)
{
	struct claim *c, *next;

	if (stay->id == g->move.to) {
		if (!g->move.abort_at_ms)
			g->move.abort_at_ms = uv_now(&g->f->loop) + ABORT_DELAY_MS;
		return;
	}
	HASH_ITER(hh, g->claims.by_key, c, next)
		if (c->stay == stay->id && !c->is_moving)
			ports_release(g, c);
	LL_DELETE(g->stays, stay);
	wire_writer_release(&stay->link.batch);
	free(stay);
}
