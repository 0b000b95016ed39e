/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The primary of a shard volume computes the shards that it lacks, or that are damaged, from the
 * other slots of its stripe set. A *pass* lists the names of the set. One runs when the volume is
 * new, unchecked or has recorded a loss, at the end of a scrub, soon after a start, and once a day.
 */
#ifndef CFS_CFSD_OBJECTS_SHARD_FILL_H
#define CFS_CFSD_OBJECTS_SHARD_FILL_H

#include "cfsd/volume/request.h"

void shard_fill_step(struct volume *v);
/* For a volume that is not served: if its only replica is gone, the slot gets a new volume here. */
void shard_fill_replace_if_gone(struct volume *v);
bool shard_fill_is_busy(const struct volume *v);
/* Even if the configuration does not say so yet. An absent shard then proves no deletion. */
bool shard_fill_may_lack(struct volume *v);
/* The message shard_list. */
void shard_fill_serve_list(struct request *r);
void shard_fill_release(struct object_service *s);

#endif
