/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Packs the copies of proc_copy.h on a thread of its own, since any process can make that wait. */
#ifndef CFS_MIGRATE_PIDS_COPIER_H
#define CFS_MIGRATE_PIDS_COPIER_H

#include "common/worker.h"
#include "migrate/pids/proc_copy.h"

/* Starts zeroed but for `loop`. */
struct pids_copier {
	uv_loop_t *loop;
	struct worker *worker;
	unsigned nr_overdue;
};

/* After an ERROR there are no COPIES, and the table says so. */
typedef void (*pids_copied)(void *ctx, int error, const struct wire_blob *copies);

/*
 * Copies those processes of TABLE that are news to KNOWN: from the tmpfs DIR, or with -1 from /proc
 * as the table's user sees it. DONE follows, perhaps at once. TABLE must live until then.
 */
void pids_copier_run(struct pids_copier *c, int dir, struct pid_table *table,
		     const struct pid_table *known, pids_copied done, void *ctx);

#endif
