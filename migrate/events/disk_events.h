/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The events about the disk of this node's state directory. */
#ifndef CFS_MIGRATE_DISK_EVENTS_H
#define CFS_MIGRATE_DISK_EVENTS_H

#include "migrate/guest/context.h"

/* After events_start(). */
void disk_events_start(struct service *svc);

#endif
