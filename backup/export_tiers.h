/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads objects for an export from the tiers, through cfs-tier-read. It changes nothing there. */
#ifndef CFS_BACKUP_EXPORT_TIERS_H
#define CFS_BACKUP_EXPORT_TIERS_H

#include <sys/types.h>

#include "cluster/config/config_tier.h"

/* Starts zeroed. */
struct export_tiers {
	pid_t reader; /* 0: not started; negative: it has failed */
	int sock;
	size_t fs; /* the index of the filesystem that the last object was of */
	unsigned nr_failures[CONFIG_TIERS_MAX]; /* in a row */
};

/* BUF has OBJECT_SIZE_MAX bytes. C may be NULL. A tier's failure is reported on stderr. */
bool export_tiers_read(struct export_tiers *x, const struct config *c, const struct wire_object *o,
		       void *buf);
/* Says on stderr that objects of the tier ID were not read. */
void export_tiers_report(const struct config *c, uint32_t id);
void export_tiers_release(struct export_tiers *x);

#endif
