/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Adds and removes a node's disks. Blocking; one call at a time. */
#ifndef CFS_CFSD_DISK_ADMIN_H
#define CFS_CFSD_DISK_ADMIN_H

#include "cfsd/disks/disks.h"

/* Starts the threads, if the node has ever had a second disk. 0 or -errno. */
int disk_admin_start(struct disks *ds);

/* These return NULL, or the cause and remedy of a refusal, as a constant. */
const char *disk_admin_add(struct disks *ds, const char *dir);
const char *disk_admin_find(struct disks *ds, char dir[PATH_MAX]);
const char *disk_admin_set_class(struct disks *ds, enum disk_class disk_class, char dir[PATH_MAX]);
/* The mover then empties the disk. DIR becomes the name that the disk has in the table. */
const char *disk_admin_remove(struct disks *ds, bool gives_up, char dir[PATH_MAX]);

#endif
