/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where a director sends the packets of one service, by the members' reports. Pure. */
#ifndef CFS_VIP_TARGETS_H
#define CFS_VIP_TARGETS_H

#include "cluster/lease/service_report.h"

enum {
	TARGET_SILENT_MS = 3000, /* a report stays valid this long while its node is up */
	TARGET_DOWN_MS =
		30000, /* connections stay with a node this long, for its cfsd to restart */
	TARGET_SLOTS_MAX = 1024,
};

struct target {
	uint32_t node;
	uint32_t weight; /* 0: it gets no new connections */
	bool keeps_flows; /* packets of its connections still go to it */
	bool is_down;
	struct service_report report; /* the last one that it made itself */
	uint64_t reported_ms, alive_ms;
};

struct targets {
	struct target *v; /* common/by_id.h */
	size_t nr;
};

/* REPORTS are the leader's at NOW_MS. Keeps the members whose hardware address is known. */
void targets_update(struct targets *t, const struct config *c, const struct config_service *s,
		    const struct service_reports *reports, uint64_t now_ms);
void targets_release(struct targets *t);

/*
 * These fill RET_SLOTS with indexes of targets, in proportion to their weights, and return how many
 * slots there are; 0: no target takes connections.
 *
 * By rendezvous hashing: every director computes the same slots, and a change of one target moves
 * no slot between two others.
 */
size_t targets_hash_slots(const struct targets *t, uint32_t ret_slots[TARGET_SLOTS_MAX]);
/* One round of round robin, with the turns of each target spread over it. */
size_t targets_turn_slots(const struct targets *t, bool is_weighted,
			  uint32_t ret_slots[TARGET_SLOTS_MAX]);

#endif
