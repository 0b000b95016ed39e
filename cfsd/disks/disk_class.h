/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a disk is an SSD or a hard disk. A file on the disk records that. Blocking. */
#ifndef CFS_CFSD_DISK_CLASS_H
#define CFS_CFSD_DISK_CLASS_H

#include "cluster/config/config_storage.h"

#define DISK_CLASS_FILE "cfs-class"

struct disk_kind {
	enum disk_class disk_class; /* CLASS_ANY: the disk has not been seen yet */
	bool is_guessed; /* The device is virtual or unknown, so its flag says little. */
};

/* What the file in DIR says, or else the kernel. */
struct disk_kind disk_class_find(const char *dir);
/* 0 or -errno. */
int disk_class_store(const char *dir, enum disk_class disk_class);

#endif
