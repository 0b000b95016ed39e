/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Measures the grace time of a tier. From GRACE_SERVED_LEVEL on that goes by the filesystem's time
 * of service (fs/quota/quota.h), which no wall clock moves. A stamp says when a grace time began.
 */
#ifndef CFS_CFSD_OBJECTS_GRACE_H
#define CFS_CFSD_OBJECTS_GRACE_H

#include "cfsd/volume/volume.h"

enum { GRACE_SERVED_LEVEL = 11 };

/* A stamp for the present moment. It is never 0. */
uint64_t grace_stamp(const struct volume *v);
/* False: there is none (0), or it is of a wall clock that is no longer trusted. */
bool grace_has_begun(const struct volume *v, uint64_t stamp);
uint64_t grace_elapsed_s(const struct volume *v, uint64_t stamp);
/* For as long as a grace time runs: stores the clock now and then, for the next primary. */
void grace_keep_clock(struct volume *v);

#endif
