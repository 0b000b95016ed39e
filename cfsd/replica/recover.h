/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_RECOVER_H
#define CFS_CFSD_RECOVER_H

#include "cfsd/volume/volume.h"

/* Makes the store fit to be served from at EPOCH although writes were lost; RECOVERED tells the core. */
void recover_start(struct volume *v, uint64_t epoch);

/* The former position of a replica whose resync is unfinished (cfsd/repair/interrupted.h), or zeros. */
struct wire_logpos recover_former_position(struct volume *v);
/* Begins the recovery of such a replica once the leader has chosen it. */
void recover_tick(struct volume *v);

#endif
