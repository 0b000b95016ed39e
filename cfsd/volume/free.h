/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_FREE_H
#define CFS_CFSD_FREE_H

#include "cfsd/volume/volume.h"

/* Now and then: data of what was removed, truncated or punched away goes, when that can be made durable. */
void free_removed(struct volume *v);
/* The next step of it, whenever, in a worker; then DONE. 1; 0: there is none, or -errno: DONE is not called. */
int free_step(struct volume *v, void (*done)(void *ctx, int status), void *ctx);
/* May a worker begin background work on the store? */
bool free_may_work(const struct volume *v);
/* Has the store data to free, or has it just freed some? */
bool free_is_under_way(const struct volume *v);
/* Was something removed lately, so that there may be more room in a moment? */
bool free_is_coming(const struct volume *v);

#endif
