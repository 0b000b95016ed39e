/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The side of a job's node: connects each cfs-pids with the job's home. A link lasts as long as its
 * cfs-pids, which may have signals left when the job is gone.
 */
#ifndef CFS_MIGRATE_PIDS_LINK_H
#define CFS_MIGRATE_PIDS_LINK_H

#include "migrate/guest/guest.h"
#include "migrate/pids/table.h"

struct pids_link;

/* Starts zeroed. */
struct pids_links {
	struct service *svc;
	struct pids_link *list;
};

/* ERROR is 0 if the placeholders exist. */
typedef void (*pids_link_ready)(void *ctx, int error);

/* Connects to each cfs-pids that an earlier cfs-migrated has started. */
void pids_links_start(struct pids_links *links, struct service *svc);
/* Starts cfs-pids for G. READY follows unless -errno is returned. */
int pids_link_new(struct pids_links *links, const struct guest *g, const struct pid_table *table,
		  pids_link_ready ready, void *ctx);
/* NULL: G has no placeholders. */
const struct pid_table *pids_link_table(const struct pids_links *links, const struct guest *g);

#endif
