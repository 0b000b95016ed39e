/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides how much of a replica a resync can build on, and gets the store ready for it. */
#ifndef CFS_CFSD_RESYNC_PREPARE_H
#define CFS_CFSD_RESYNC_PREPARE_H

#include "cfsd/repair/salvage.h"
#include "cfsd/volume/volume.h"

/* Marks the store as being copied. It may be opened again, or replaced by an empty one. */
int resync_prepare_store(struct volume *v);
/*
 * Then workers salvage it if writes were lost (salvage.h), and free its removed data. They stop
 * when *IS_OVER is set. DONE is called exactly once, perhaps at once. ONLY is as in struct salvage.
 */
void resync_prepare_data(struct volume *v, struct doubted_files *only, const bool *is_over,
			 void (*done)(void *ctx, int status), void *ctx);

#endif
