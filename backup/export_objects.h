/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads objects for an export, from tiers and from the data volumes that this machine can open. */
#ifndef CFS_BACKUP_EXPORT_OBJECTS_H
#define CFS_BACKUP_EXPORT_OBJECTS_H

#include "cluster/config/config.h"
#include "fs/objects/object.h"

struct export_objects;

/*
 * DIRS are state directories or added disks, and end with NULL. C may be
 * NULL. Both are borrowed. NULL: there is no memory.
 */
struct export_objects *export_objects_new(const char *const *dirs, const struct config *c);
void export_objects_free(struct export_objects *all);
/* The `fetch` of struct fs_view. -EIO: no replica has bytes that match the object's hash. */
int export_objects_fetch(void *objects, const struct wire_object_part *part, void *buf);
/* Says on stderr which places have lacked objects. */
void export_objects_report(const struct export_objects *all);

#endif
