/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the node's corosync whether it has a quorum, on a thread that lasts as long as the process.
 */
#ifndef CFS_CFSD_COROSYNC_H
#define CFS_CFSD_COROSYNC_H

#include "cluster/config/site_quorum.h"

/* Waits briefly for the first answer. 0; -ENOSYS: CFS was built without libquorum; other -errno. */
int corosync_watch(struct site_quorum_source *ret_source);

#endif
