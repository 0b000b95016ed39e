/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node that runs cfsd without a mount cannot take a process that uses the cluster's files. */
#ifndef CFS_MIGRATE_MOVE_MOUNT_CHECK_H
#define CFS_MIGRATE_MOVE_MOUNT_CHECK_H

#include <stdbool.h>

struct service;

/* Is PATH on a mount of the cluster's files on this node? NULL: is there any? Any thread. */
bool mount_check(const struct service *svc, const char *path);
/* Answers move_mounted. */
void mount_check_handlers(struct service *svc);

#endif
