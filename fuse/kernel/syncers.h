/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who waits in syncfs(2) for a mount? The kernel does not say (syncdev.h), so this asks /proc. */
#ifndef CFS_FUSE_SYNCERS_H
#define CFS_FUSE_SYNCERS_H

#include <stdbool.h>
#include <sys/types.h>

struct syncers {
	bool has_root, has_user;
};

/* DEV is the mount's. This looks at every thread and can wait, so it is not for the loop. */
struct syncers syncers_find(dev_t dev);

#endif
