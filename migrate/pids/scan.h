/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps a list of this node's processes, cheaply enough to refresh it ten times a second. */
#ifndef CFS_MIGRATE_PIDS_SCAN_H
#define CFS_MIGRATE_PIDS_SCAN_H

#include "migrate/pids/table.h"

/* Starts zeroed. */
struct home_scan {
	struct home_view view;
	unsigned round;
	uint64_t scanned_ms;
};

/* 1 if something has changed, else 0; after -errno the view is as it was. */
int home_scan_refresh(struct home_scan *scan);
/* Only sets view.boot. 0 or -errno. */
int home_scan_read_boot(struct home_scan *scan);
/* Reads one process now; a thread is none. 0, -ESRCH or -errno. */
int home_process_read(uint32_t pid, struct home_process *ret_process);

#endif
