/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A member answers the reads of its own node's mounts (fuse/ops/local_read.h). It keeps no state
 * for them. */
#ifndef CFS_CFSD_REPLICA_READ_H
#define CFS_CFSD_REPLICA_READ_H

#include "cfsd/volume/request.h"

void replica_read_serve(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			const void *msg);
/* The same for a part of an object, on any replica of a data volume. */
void replica_read_object(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			 const void *msg);

#endif
