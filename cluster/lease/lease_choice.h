/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which copy of a filesystem may serve, by the rules of lease.h. Pure; for lease_leader.c. */
#ifndef CFS_CLUSTER_LEASE_CHOICE_H
#define CFS_CLUSTER_LEASE_CHOICE_H

#include "cluster/lease/lease.h"

/* One filesystem as the leader sees it at one moment. */
struct lease_view {
	const struct lease_leader *l;
	const struct config *c;
	const struct config_fs *fs;
	uint64_t now;
};

/* Every lease that we or a predecessor answered NODE with has ended. */
bool lease_over(const struct lease_leader *l, uint32_t node, uint64_t now);
/* What NODE said of its copy; NULL: nothing, its file service has not begun yet. */
const struct lease_position *lease_said(const struct lease_leader *l, uint32_t node, uint32_t fs);

/* How far the copy of NODE must have come if it is whole and in sync. */
struct wire_logpos lease_floor_of(const struct lease_view *v, uint32_t node);
/* By its last report, which may be out of date, it is whole and in sync but not that far. */
bool lease_is_below_floor(const struct lease_view *v, uint32_t node);

/* May the recorded server be granted a lease? */
bool lease_may_serve(const struct lease_view *v);
/* True: another server or in-sync set is to be proposed. */
bool lease_choose(const struct lease_view *v, struct cmd_fs_change *ret_cmd);
/* Has every in-sync replica synced since the last one left? */
bool lease_have_all_synced(const struct lease_view *v);

#endif
