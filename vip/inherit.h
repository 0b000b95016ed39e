/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A new director asks every server which connections it has, and pins them before it announces the
 * address. The servers know that exactly, so directors need not copy their tables to each other.
 */
#ifndef CFS_VIP_INHERIT_H
#define CFS_VIP_INHERIT_H

#include "vip/balancer.h"

struct inquiry;

struct inheritance {
	struct inquiry *inquiries;
	size_t nr_pinned;
};

/* Asks the targets of B. */
void inheritance_ask(struct inheritance *in, const struct balancing *how, const struct balancer *b);
/* Pins a part of what has come. BALANCERS is sorted by id. True: nothing is left to wait for. */
bool inheritance_step(struct inheritance *in, const struct balancing *how,
		      struct balancer *balancers, size_t nr_balancers);
void inheritance_release(struct inheritance *in);

#endif
