/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Closes a replica whose disk has failed, or whose move to another disk ends (cfsd/disks/). */
#ifndef CFS_CFSD_DISK_IO_H
#define CFS_CFSD_DISK_IO_H

#include "cfsd/volume/volume.h"

enum disk_verdict {
	DISK_IO_OPEN, /* the replica may be open */
	DISK_IO_WAIT, /* it must not be opened */
	DISK_IO_BUSY, /* the same, but only for a moment */
};

/* For a filesystem that this service takes, and of which this node is a member. */
enum disk_verdict disk_io_poll(struct file_service *svc, const struct config_fs *fs);
/* Closes a replica that another thread has taken over. True: it is closed. */
bool disk_io_close_fenced(struct file_service *svc, uint32_t fs);
/* Frees the closed volumes that no worker uses any more, or ALL. */
void disk_io_finish(struct file_service *svc, bool all);
bool disk_io_is_closing(const struct file_service *svc, uint32_t fs);
/* What the leader is told of a replica on a failed disk. */
struct lease_position disk_io_lost_position(struct disks *ds, const struct config_fs *fs);

#endif
