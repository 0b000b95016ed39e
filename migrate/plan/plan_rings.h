/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which rings of io_uring can move. Linux shows neither a ring's flags nor all that is registered
 * with it or under way, and CRIU makes a plain ring. That is the same only for a ring that has done
 * nothing but epoll_ctl(2), as the rings of libuv's event loops. Its queue shows that.
 */
#ifndef CFS_MIGRATE_PLAN_RINGS_H
#define CFS_MIGRATE_PLAN_RINGS_H

#include "migrate/plan/plan.h"

bool plan_is_ring(const struct held *h);
/* Adds a reason unless the ring of this descriptor or mapping can move. */
void plan_ring_check(const struct held *ring, struct reasons *reasons);

#endif
