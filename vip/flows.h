/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tells a new director which TCP connections this node has. */
#ifndef CFS_VIP_FLOWS_H
#define CFS_VIP_FLOWS_H

#include "wire/rpc/rpc.h"

/* The handler of the message service_flows. LOOP is the uv_loop_t of its rpc. */
void flows_serve(void *loop, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

#endif
