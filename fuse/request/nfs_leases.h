/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel's NFS server gives its clients delegations, which are leases. The kernel grants those
 * without asking the mount, and another node's change does not break them, so the clients would
 * keep old data. The mount therefore opens no file for that server while leases are enabled.
 */
#ifndef CFS_FUSE_REQUEST_NFS_LEASES_H
#define CFS_FUSE_REQUEST_NFS_LEASES_H

#include "fuse/state/request.h"

/* RQ opens or creates a file. 0, or -EACCES: it is that server's, and is refused. */
int nfs_leases_check_open(const struct request *rq);

#endif
