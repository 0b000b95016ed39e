/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What an administrator asks of snapshots: snapshot_control of wire/snapshot.h. */
#ifndef CFS_CFSD_SNAPSHOT_CONTROL_H
#define CFS_CFSD_SNAPSHOT_CONTROL_H

#include "cfsd/volume/request.h"

void snapshot_control(struct request *r);

#endif
