/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A user's globalview has a user namespace, as a sandbox has. So a process outside it, the voucher,
 * stands for it: it keeps the namespace open, and has its number in its name. No other process can
 * set that name. The namespace's map of project ids, which has no other use, maps 0 to the
 * voucher's pid. Each new daemon of the mount can read all this, and none of those files makes it
 * wait for the process.
 */
#ifndef CFS_PROCFS_VOUCHER_H
#define CFS_PROCFS_VOUCHER_H

#include <stdint.h>
#include <stdio.h>

enum { VOUCHER_NAME_SIZE = 16 };

static inline void voucher_name(uint64_t user_ns, char ret_name[VOUCHER_NAME_SIZE])
{
	snprintf(ret_name, VOUCHER_NAME_SIZE, "view-%08x", (unsigned)user_ns);
}

#endif
