/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A cfs-deputy without a stub: it supervises a job whose cfs run is gone. */
#ifndef CFS_MIGRATE_TAKEOVER_H
#define CFS_MIGRATE_TAKEOVER_H

#include "migrate/deputy/deputy.h"

/* FILE holds the last job_standby from the node FROM. Returns the program's exit status. */
int takeover_run(struct deputy *d, uint32_t from, int file);

#endif
