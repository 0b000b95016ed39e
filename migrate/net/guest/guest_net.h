/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A job's own network namespace. Its cfs-job is in it, so CRIU sees no namespace to dump, and a
 * restarted cfs-migrated finds the namespace again.
 */
#ifndef CFS_MIGRATE_GUEST_NET_H
#define CFS_MIGRATE_GUEST_NET_H

#include "migrate/guest/guest.h"
#include "migrate/net/job_net.h"

/* A namespace for a job: netns_new(), with its loopback link up. A descriptor, or -errno. */
int guest_net_new(void);
/* A descriptor of G's namespace, -ENOENT if G is in the node's, or -errno. */
int guest_net_open(const struct guest *g);

#endif
