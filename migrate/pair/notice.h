/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells the birth nodes of a job's processes that this node has taken the job over. They then keep
 * the pids reserved, and know where to send requests. One of them is usually down, and is told
 * later.
 */
#ifndef CFS_MIGRATE_PAIR_NOTICE_H
#define CFS_MIGRATE_PAIR_NOTICE_H

#include "migrate/guest/guest.h"

void pair_notices_add(const struct guest *g, uint32_t former_primary);
void pair_notices_tick(struct service *svc);

#endif
