/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The answers to snapshot_query (wire/snapshot.h), from which a diff or a stream is made. */
#ifndef CFS_FS_SNAPSHOT_QUERY_H
#define CFS_FS_SNAPSHOT_QUERY_H

#include "fs/snapshot/versions.h"

/* The reply borrows from SCRATCH. -ESTALE: a snapshot is removed. */
int snapshot_query(const struct snapshots *all, const struct msg_snapshot_query_req *req,
		   struct msg_snapshot_query_rep *rep, struct wire_writer *scratch);

#endif
