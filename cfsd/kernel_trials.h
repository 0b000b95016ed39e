/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tries out what the kernel can do, for cfs doctor. Each trial blocks, and cleans up. */
#ifndef CFS_CFSD_KERNEL_TRIALS_H
#define CFS_CFSD_KERNEL_TRIALS_H

#include <stdbool.h>

bool kernel_opens_device(const char *path);
bool kernel_has_userfaultfd(void);
/* Can a FUSE file of direct I/O be mapped shared? 1 or 0; -errno if nothing can be mounted. */
int kernel_maps_direct_files(void);

#endif
