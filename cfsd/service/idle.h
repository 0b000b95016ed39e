/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides whether a volume can do with a slow tick (docs/design/server.md, "Idle filesystems"). */
#ifndef CFS_CFSD_SERVICE_IDLE_H
#define CFS_CFSD_SERVICE_IDLE_H

#include "cfsd/volume/volume.h"

/* True if no deadline is running and no background work is pending. */
bool idle_is_possible(const struct volume *v);

#endif
