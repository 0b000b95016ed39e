/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The last phase of a scrub checks that each object of the filesystem exists at its place, and
 * finds the files that lack a part. Its state is only in memory, so a new primary repeats it.
 */
#ifndef CFS_CFSD_SCRUB_OBJECTS_H
#define CFS_CFSD_SCRUB_OBJECTS_H

#include "cfsd/replica/scrub_state.h"
#include "cfsd/volume/volume.h"

struct scrub_objects;

/* NULL: there is no memory. */
struct scrub_objects *scrub_objects_new(struct volume *v);
/* NULL is fine. */
void scrub_objects_free(struct scrub_objects *so);
/*
 * Does a bounded piece of work. The last step returns true, and stores what is missing. Unless
 * REPORT is NULL, it also adds its findings there, and records new ones as a loss.
 */
bool scrub_objects_step(struct scrub_objects *so, struct scrub_report *report);

#endif
