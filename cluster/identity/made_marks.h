/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Remembers which filesystems this node has made, outside their replicas. A filesystem with one
 * replica can stay at its first epoch for ever, so the configuration cannot tell a replica that has
 * vanished from one that is yet to be made. Blocking.
 */
#ifndef CFS_CLUSTER_IDENTITY_MADE_MARKS_H
#define CFS_CLUSTER_IDENTITY_MADE_MARKS_H

#include "cluster/config/config.h"

/* Without a STATE_DIR there are no marks. */
bool made_mark_exists(const char *state_dir, const struct config *c, uint32_t fs);
/* Only after the replica is durable. A mark that cannot be written is tried at the next start. */
void made_mark_set(const char *state_dir, const struct config *c, uint32_t fs);
/* For a recovery, which starts lost filesystems anew. 0 or -errno. */
int made_marks_remove(const char *state_dir, const struct config *c);

#endif
