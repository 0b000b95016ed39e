/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/handover.h"

#include <errno.h>

#include "common/log.h"

bool handover_is_under_way(const struct volume *v)
{
	return move_state(v->move.core) != MOVE_NONE;
}

void handover_tell(struct volume *v, struct move_event ev)
{
	ev.now_ms = volume_now_ms(v);
	move_step(v->move.core, &ev, NULL);
	volume_wake(v);
}

static uint32_t choose_successor(const struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);
	uint32_t node = repl_best_member(v->repl);

	for (size_t i = 0; node && site_quorum_bars(v->svc->config, node) && i < fs->nr_in_sync; i++)
		if (repl_can_hand_over(v->repl, fs->in_sync[i]))
			node = fs->in_sync[i];
	return node;
}

int handover_begin(struct volume *v, uint32_t node, bool leaves)
{
	if (handover_is_under_way(v)) {
		bool news = leaves && !v->move.leaves;

		v->move.leaves |= leaves;
		return news;
	}
	if (!node)
		node = choose_successor(v);
	if (!v->serves || !node || site_quorum_bars(v->svc->config, node) || !repl_can_hand_over(v->repl, node))
		return -EHOSTDOWN;
	v->move.leaves = leaves;
	v->move.times[MOVE_PREPARE] = uv_hrtime();
	handover_tell(v, (struct move_event){ .type = MOVE_EV_BEGIN, .node = node });
	return 1;
}

void handover_followed(struct volume *v)
{
	if (!v->move.pausing)
		return;
	v->move.pausing = false;
	v->move.pause_ms = (uint32_t)((uv_hrtime() - v->move.times[MOVE_DRAIN]) / 1000000);
	log_info("fs", "%s: moving the server paused requests for %u ms", v->name, v->move.pause_ms);
}
