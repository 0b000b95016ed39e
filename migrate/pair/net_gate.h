/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Holds back the frames of a job with an address until their epoch is on the standby. A rule
 * diverts them to a tap device. The rule outlives cfs-migrated and the device does not, so nothing
 * escapes.
 */
#ifndef CFS_MIGRATE_PAIR_NET_GATE_H
#define CFS_MIGRATE_PAIR_NET_GATE_H

#include <uv.h>

#include "migrate/net/job_link.h"
#include "migrate/pair/fencing.h"

struct net_gate;

/* Sends nothing unless FENCE, which must stay valid, lets the job run. 0 or -errno. */
int net_gate_new(uv_loop_t *loop, const struct job_link *link, const struct fence *fence,
		 struct net_gate **ret_gate);
/* Removes the rule, also that of an earlier cfs-migrated. 0 or -errno. */
int net_gate_bypass(const struct job_link *link);

/* These accept NULL. The job is stopped: the frames so far belong to this epoch. */
void net_gate_cut(struct net_gate *g);
/* Sends the frames up to the last cut. */
void net_gate_release(struct net_gate *g);
/* Sends all frames first. */
void net_gate_free(struct net_gate *g);

#endif
