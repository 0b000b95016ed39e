/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The side of a job's node: connects each cfs-pids with the job's home. A link lasts as long as its
 * cfs-pids, which may have signals left when the job is gone.
 */
#ifndef CFS_MIGRATE_PIDS_LINK_H
#define CFS_MIGRATE_PIDS_LINK_H

#include "migrate/guest/guest.h"
#include "migrate/pids/daemon/pids_searches.h"
#include "migrate/pids/table.h"

struct pids_link;

/* Starts zeroed. */
struct pids_links {
	struct service *svc;
	struct pids_link *list;
	struct pids_searches searches;
};

/* ERROR is 0 if the placeholders exist. */
typedef void (*pids_link_ready)(void *ctx, int error);

/* Connects to each cfs-pids that an earlier cfs-migrated has started. */
void pids_links_start(struct pids_links *links, struct service *svc);
/* NULL: G has no placeholders. */
struct pids_link *pids_link_of(const struct pids_links *links, const struct guest *g);
/*
 * Gives G a new table and the COPIES (proc_copy.h) that are news, and starts cfs-pids if there is
 * none. IS_RESTORED: G has its processes, so updates from home may begin. 0 or -errno.
 */
int pids_link_set(struct pids_links *links, const struct guest *g, const struct pid_table *table,
		  const struct wire_blob *copies, bool is_restored);
/* Ends all placeholders until the next pids_link_set(). */
void pids_link_vacate(struct pids_link *l);
/* Calls READY, perhaps at once, when the last of those two calls is in effect. */
void pids_link_await(struct pids_link *l, pids_link_ready ready, void *ctx);
/* NULL: not known yet. */
const struct pid_table *pids_link_table(const struct pids_link *l);
/* The tmpfs with the copies; borrowed. */
int pids_link_copies(const struct pids_link *l);

#endif
