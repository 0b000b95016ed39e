/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a node tells the administrator and the cluster about its disks. For the main loop. */
#ifndef CFS_CFSD_DISK_REPORT_H
#define CFS_CFSD_DISK_REPORT_H

#include "cfsd/disks/disks.h"
#include "cluster/config/config.h"
#include "cluster/events/event.h"
#include "common/encoding/json.h"

/* The sets of disks of which an event has told. */
struct disks_told {
	uint64_t failed, filling;
};

/* Whether the cluster cannot do without this node's replica, even if its disk has failed. */
bool disk_report_is_last(const struct config *c, const struct config_fs *fs, uint32_t self);
/* The array of wire/disks.h. */
json_t *disk_report_json(struct disks *ds, const struct config *c, uint32_t self);
/* False: nothing has changed since TOLD. It also logs, and notices a disk that hangs. */
bool disk_report_event(struct disks *ds, struct disks_told *told, const char *node,
		       struct event_draft *ret_draft);
/* The command that gives another node a replica for which this one has no space, if one is due. */
bool disk_report_eviction(struct disks *ds, const struct config *c, uint32_t self,
			  struct cmd_fs_place *ret_cmd);

#endif
