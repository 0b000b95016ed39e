/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The configuration with which one survivor continues a cluster that has lost its quorum. Pure. */
#ifndef CFS_CLUSTER_CONFIG_RECOVER_H
#define CFS_CLUSTER_CONFIG_RECOVER_H

#include "cluster/config/config.h"

/*
 * The old nodes may have gone on without the survivor, and its mounts may have heard of that.
 * Versions and epochs skip this far, so that the recovered ones count as newer.
 */
#define CONFIG_RECOVER_VERSIONS (UINT64_C(1) << 32)
#define CONFIG_RECOVER_EPOCHS (UINT64_C(1) << 20)
/* The stale_epoch of a filesystem that has started empty while its objects may still exist. */
#define CONFIG_RECOVER_EMPTIED 1

/*
 * Makes a configuration from OLD in which SURVIVOR is the only node, and all others count as
 * removed. HELD are the ids of the filesystems of which its disk has a usable replica; what OLD
 * says about its replicas does not matter.
 *
 * SURVIVOR serves those filesystems as after a loss of writes. The others start empty, and those
 * inside them lose their parent. External filesystems stay. So does everything that does not depend
 * on the nodes.
 *
 * 0, -ENOMEM, -ENOENT: OLD lacks SURVIVOR, -ENODATA: HELD names no filesystem of OLD.
 */
int config_recover(const struct config *old, uint32_t survivor, const uint32_t *held,
		   size_t nr_held, struct config **ret_config);

/* May filesystems of C have objects? */
bool config_recover_has_objects(const struct config *c);
/* Of a result of config_recover(): the filesystem is to be made anew, without files. */
bool config_recover_starts_empty(const struct config_fs *fs);

#endif
