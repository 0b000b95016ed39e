/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_LOSS_H
#define CFS_CFSD_LOSS_H

#include "cfsd/volume/volume.h"

/* What a worker had to say about the disk: a copy that lost writes is given up. */
void loss_check(struct volume *v, int status);
/* A copy that cannot be made durable, or not be read everywhere, is given up as soon as another one can serve. */
void loss_hand_over(struct volume *v);
/* Notes the lengths of backing files that an older version wrote, so that their loss is noticed. */
void loss_adopt_lengths(struct volume *v);
/* One that nobody counts on any more takes no room. */
void loss_free_copy(struct volume *v);

/* The last replica has failed to sync and is served all the same, so nothing may wait for a sync. */
static inline bool loss_is_accepted(const struct volume *v)
{
	return v->sync_failed && v->loss_noted;
}

#endif
