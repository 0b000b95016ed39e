/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-vipd --try: could this node direct an address with other settings? It sets nothing up. */
#ifndef CFS_VIP_TRIAL_H
#define CFS_VIP_TRIAL_H

#include "vip/node.h"

/* The exit status. 1 is an error, as always. */
enum trial_result { TRIAL_ABLE, TRIAL_FAILED, TRIAL_UNABLE, TRIAL_TAKEN };

/*
 * Reads the request of the message service_try from standard input, and prints what is in the way.
 * NODE needs its loop, id, configuration and kernel.
 */
enum trial_result trial_run(struct vip_node *node);

#endif
