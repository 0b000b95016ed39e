/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Connections between the programs of one node, over a Unix socket. Loop thread only. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "wire/rpc/rpc_internal.h"

/* Nodes of several clusters can share one DIR. */
static int socket_path(const struct rpc *rpc, const char *dir, char ret_path[PATH_MAX])
{
	int n = snprintf(ret_path, PATH_MAX, "%s/files-%016" PRIx64 "-%u.sock", dir,
			 rpc->self.cluster_id, rpc->self.node_id);

	return n < 0 || n >= PATH_MAX ? -ENAMETOOLONG : 0;
}

int rpc_listen_local(struct rpc *rpc, const char *dir)
{
	const struct transport_ops *ops = rpc->transport->ops;
	char path[PATH_MAX];
	int r = ops->listen_local ? socket_path(rpc, dir, path) : -EOPNOTSUPP;

	return r < 0 ? r : ops->listen_local(rpc->transport, path, rpc_accepted, rpc);
}

int rpc_connect_local(struct rpc *rpc, const char *dir, const char *host, uint16_t port,
		      uint32_t timeout_ms, const struct rpc_conn_events *events, void *ctx,
		      struct rpc_conn **ret_conn)
{
	char path[PATH_MAX];
	int r = rpc->transport->ops->connect_local ? socket_path(rpc, dir, path) : -EOPNOTSUPP;

	if (!r)
		r = rpc_dial_path(rpc, path, timeout_ms, events, ctx, ret_conn);
	if (r < 0)
		r = rpc_connect(rpc, host, port, timeout_ms, events, ctx, ret_conn);
	if (!r)
		rpc_conn_expect(*ret_conn, rpc->self.node_id);
	return r;
}
