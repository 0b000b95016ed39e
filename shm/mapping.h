/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A shared mapping of a memfd whose missing and write-protected pages fault to a userfaultfd. */
#ifndef CFS_SHM_MAPPING_H
#define CFS_SHM_MAPPING_H

#include <stddef.h>

/* Returns the userfaultfd, or -errno. -EOPNOTSUPP: the kernel or a sandbox does not allow it. */
int shm_mapping_create(int memfd, size_t len, int prot, void **ret_address);

#endif
