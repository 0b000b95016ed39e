/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which threads belong to a pid namespace. */
#ifndef CFS_CLUSTER_PIDNS_H
#define CFS_CLUSTER_PIDNS_H

#include <stdbool.h>
#include <stdint.h>

/* The descriptor keeps the inode number from being reused. The caller closes it. */
struct pidns {
	int fd;
	uint64_t ino;
};

/* Is the caller's namespace the machine's first, and not that of a container? */
bool pidns_is_initial(void);
/* The namespace of THREAD. 0 or -errno. */
int pidns_open(uint32_t thread, struct pidns *ret_ns);
/* The inode number of the outermost namespace below ours that has THREAD; 0: there is none. */
uint64_t pidns_outermost(uint32_t thread);
/* 1 if THREAD is in NS or in a namespace below it; 0 if it is not, or is gone; or -errno. */
int pidns_contains(const struct pidns *ns, uint32_t thread);
/* The same through /proc, which kernels before Linux 6.11 need. */
int pidns_contains_by_proc(const struct pidns *ns, uint32_t thread);

#endif
