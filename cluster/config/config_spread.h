/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Data volumes, the settings of spreading, and racks (docs/design/spreading.md).
 */
#ifndef CFS_CLUSTER_CONFIG_SPREAD_H
#define CFS_CLUSTER_CONFIG_SPREAD_H

#include "cluster/config/config_stripe.h"

/* Names all data volumes; "-NUMBER" behind it names one. No other name begins with a dot. */
#define CONFIG_ALL_VOLUMES ".data"

enum {
	CONFIG_VOLUMES_MAX = 2048,
	CONFIG_FS_RESERVED = 512, /* No data volume is made when only so many more would fit. */
};

/* As config_fs_by_name(), but NULL for a data volume. */
const struct config_fs *config_visible_fs(const struct config *c, const char *name);
/* The highest id that was given out, apart from those that follow CONFIG_VOLUME_BASE. */
uint32_t config_last_fs_id(const struct config *c);
/* The size of the POOL; with 0, the number of all data volumes. */
size_t config_nr_volumes(const struct config *c, unsigned pool);
size_t config_nr_volumes_left(const struct config *c);
/* Does FS put its new objects on VOLUME? */
bool config_fs_spreads_to(const struct config_fs *fs, const struct config_fs *volume);
bool config_pool_is_used(const struct config *c, unsigned pool);
/* Will FS begin to spread by itself, once there are more disks than replicas? */
static inline bool config_fs_awaits_spread(const struct config_fs *fs)
{
	/* With one copy, any dead node would take a part of every large file. */
	return fs->spread == SPREAD_AUTO && fs->copies > 1 && !fs->chosen;
}

/* FS->rate. A data volume has the lowest that is set for a filesystem that may use it. */
uint64_t config_fs_rate(const struct config *c, const struct config_fs *fs);
const char *spread_mode_name(enum spread_mode mode);

bool config_rack_name_is_good(const char *name);
/* How many members of FS, or of its stripe set, stay in the rack of NODE, apart from NODE and
 * EXCEPT. */
unsigned config_rack_mates(const struct config *c, const struct config_fs *fs, uint32_t node,
			   uint32_t except);
/* The most slots that lie in one rack. */
unsigned config_stripe_rack_share(const struct config *c, const struct stripe *s);

#endif
