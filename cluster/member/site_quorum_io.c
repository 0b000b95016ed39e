/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Stops this node from serving while its corosync is not quorate, and records that in the
 * configuration. The node does not depend on the record to stop; the leader needs it for the
 * failover. Cluster thread only.
 */
#include "cluster/member/internal.h"
#include "common/log.h"

enum { RETRY_MS = 200 };

static void enter(struct cluster *cl, enum site_quorum state)
{
	cl->site.state = state;
	if (site_quorum_allows(state)) {
		log_info("quorum", "node %s may serve: its corosync has a quorum", cl->id.name);
		return;
	}
	lease_node_drop(&cl->lease_node);
	heartbeat_publish(cl);
	log_warn("quorum", "node %s may not serve: %s. %s", cl->id.name, site_quorum_reason(state),
		 site_quorum_remedy(state));
}

static void proposed(void *ctx, int status, uint32_t result)
{
	struct cluster *cl = ctx;

	(void)status, (void)result;
	cl->site.propose_ms = cluster_now_ms() + RETRY_MS;
}

void site_quorum_tick(struct cluster *cl, uint64_t now)
{
	const struct config_node *self = config_node_by_id(cl->config, cl->id.id);
	enum site_quorum state = site_quorum_get(&cl->site.source);
	struct cmd_node_set_site_quorum cmd = { cl->id.id, (uint8_t)state };

	if (state != cl->site.state)
		enter(cl, state);
	if (!self || self->site_quorum == state || now < cl->site.propose_ms ||
	    cl->config->level < SITE_QUORUM_LEVEL)
		return;
	cl->site.propose_ms = UINT64_MAX;
	propose_cmd(cl, CMD_node_set_site_quorum, &cmd, proposed, cl);
}
