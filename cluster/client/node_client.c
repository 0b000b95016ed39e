/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/node_client.h"

#include <limits.h>
#include <stdio.h>

#include "cluster/client/doors.h"
#include "wire/rpc/once.h"
#include "wire/tls/tls.h"

int node_client_load(struct node_client *c)
{
	char dir[PATH_MAX];
	int r = node_identity_load(c->state_dir, &c->id);

	if (r)
		return r;
	c->self = (struct rpc_self){ c->id.cluster_id, c->id.id, RPC_ROLE_CLIENT,
				     c->id.name,       0,	 c->id.host,
				     c->id.other_hosts };
	snprintf(dir, sizeof(dir), "%s/tls", c->state_dir);
	return c->tls ? 0 : tls_identity_load(dir, &c->tls);
}

int node_client_recall(struct node_client *c)
{
	return config_recall(c->state_dir, &c->id, &c->config);
}

int node_client_open(struct node_client *c, uv_loop_t *loop)
{
	int r = rpc_new(loop, &c->self, c->tls, &c->rpc);

	if (!r)
		doors_guard(c->rpc, &c->config);
	return r;
}

int node_client_call_migrated(const struct node_client *c, const struct config_node *node,
			      enum msg_type type, const void *req, uint32_t timeout_ms,
			      void **ret_rep)
{
	const struct once_peer peer = { node->host, (uint16_t)(node->port + PORT_MIGRATE),
					config_key_is_known(node) ? node->key : NULL,
					node->other_hosts };
	struct rpc_self self = c->self;

	/* Otherwise the request would lose the fields of newer levels. */
	self.level = c->config ? c->config->level : 0;
	return once_call(&peer, 1, &self, c->tls, type, req, timeout_ms, ret_rep);
}
