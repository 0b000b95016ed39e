/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes the kernel drop its outdated name of a removed file. It keeps such a name until somebody
 * looks it up, so this does. A notification could hit a newer file that has got the name meanwhile.
 */
#ifndef CFS_FUSE_KERNEL_PRUNE_H
#define CFS_FUSE_KERNEL_PRUNE_H

#include <stdbool.h>
#include <stdint.h>

/* The numbers are the kernel's. */
struct prune {
	uint64_t ino;
	uint64_t parents[2]; /* directories in which the name may be; 0: not known */
	bool anew; /* The kernel asks for the attributes first. */
};

/*
 * Drops one name in the mount at DIR. This is for a thread that may wait for the loop. Its number
 * is in *RET_THREAD before the first request.
 */
void prune_name(const char *dir, const struct prune *p, _Atomic uint32_t *ret_thread);

#endif
