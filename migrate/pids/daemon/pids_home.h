/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Home's side: tells jobs which of its processes exist, and delivers their signals. */
#ifndef CFS_MIGRATE_PIDS_HOME_H
#define CFS_MIGRATE_PIDS_HOME_H

#include "migrate/guest/context.h"
#include "migrate/pids/daemon/pids_copier.h"
#include "migrate/pids/scan.h"

struct pids_watcher;
struct pids_absent;

/* Starts zeroed. */
struct pids_home {
	struct service *svc;
	struct home_scan scan;
	struct pids_copier copier;
	uv_timer_t timer; /* runs while there are watchers */
	uint64_t skip_at_ms; /* no unused pid is skipped before */
	struct pids_watcher *watchers;
	struct pids_absent *absent; /* by pid */
	size_t nr_absent;
};

/* Registers pids_watch and pids_signal. */
void pids_home_start(struct pids_home *home, struct service *svc);
/* Brings home->scan.view up to date, and tells the watchers. 0 or -errno. */
int pids_home_refresh(struct pids_home *home);

#endif
