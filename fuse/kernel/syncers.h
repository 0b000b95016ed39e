/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who waits in sync(2) or syncfs(2)? The kernel does not say (syncdev.h), so this asks /proc. Both
 * functions look at every thread and can wait, so they are not for the loop.
 */
#ifndef CFS_FUSE_SYNCERS_H
#define CFS_FUSE_SYNCERS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <sys/types.h>

/* Does /proc show all threads of the machine? It does not in a container. */
bool syncers_are_visible(void);
/* False only if no thread is in either call. It gives up, with true, when *STOP becomes true. */
bool syncers_may_exist(const atomic_bool *stop);

struct syncers {
	bool has_root, has_user;
};

/* The callers of syncfs(2) for the mount with the number DEV, as far as they can be seen. */
struct syncers syncers_find(dev_t dev);

#endif
