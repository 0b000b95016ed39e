/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the errors of libcfs-shm mean. */
#include <errno.h>
#include <string.h>

#include "shm/lib/cfs-shm.h"

const char *cfs_shm_strerror(int err)
{
	switch (err) {
	case -EXDEV:
		return "not in a filesystem of the cluster; use a path below /cluster";
	case -EMEDIUMTYPE:
		return "not a shared memory segment";
	case -EUCLEAN:
		return "the segment's file is damaged; remove it and create it again";
	case -EPROTONOSUPPORT:
		return "the segment needs a newer CFS; upgrade this node and its mount";
	case -ERANGE:
		return "the size of a segment must be from 1 byte to 4 GiB";
	case -ECONNREFUSED:
		return "this node's cfsd is stopped or has no shared memory; start or upgrade it";
	case -EOPNOTSUPP:
		return "userfaultfd is missing or forbidden; use Linux 5.19 or later with 4 KiB "
		       "pages";
	case -EUSERS:
		return "too many nodes, processes or segments; see the limits in libcfs-shm(3)";
	case -EOWNERDEAD:
		return "a process that used the segment has died";
	case -ECONNRESET:
		return "this node has lost the segment, and cfsd's log says why; open it again";
	case -EBADF:
		return "the handle is read-only or belongs to the parent process; open another";
	default:
		return strerror(-err);
	}
}
