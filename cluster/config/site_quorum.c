/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/site_quorum.h"

#include "cluster/config/config_apply.h"

static const struct {
	const char *name, *reason, *remedy;
} texts[NR_SITE_QUORUM] = {
	[SITE_QUORUM_OFF] = { "off" },
	[SITE_QUORUM_QUORATE] = { "quorate" },
	[SITE_QUORUM_INQUORATE] = { "inquorate", "its corosync has no quorum",
				    "Run corosync-quorumtool on the node, and bring back the "
				    "missing members or their network." },
	[SITE_QUORUM_ABSENT] = { "absent", "its corosync is not running or refuses connections",
				 "Start corosync on the node, or restart cfsd without "
				 "--quorum=corosync." },
	[SITE_QUORUM_SILENT] = { "silent", "its corosync does not answer",
				 "Read the log of corosync on the node, and restart it if it "
				 "hangs." },
	[SITE_QUORUM_NO_PROVIDER] = { "no-provider", "its corosync has no quorum provider",
				      "Set quorum.provider to corosync_votequorum in "
				      "corosync.conf, and restart corosync." },
};

const char *site_quorum_name(enum site_quorum q)
{
	return texts[q].name;
}

const char *site_quorum_reason(enum site_quorum q)
{
	return texts[q].reason;
}

const char *site_quorum_remedy(enum site_quorum q)
{
	return texts[q].remedy;
}

bool site_quorum_bars(const struct config *c, uint32_t node)
{
	const struct config_node *n = config_node_by_id(c, node);

	return n && !site_quorum_allows(n->site_quorum);
}

int apply_node_set_site_quorum(struct config *c, const struct cmd_node_set_site_quorum *cmd)
{
	struct config_node *n = (struct config_node *)config_node_by_id(c, cmd->node);

	if (c->level < SITE_QUORUM_LEVEL)
		return -EOPNOTSUPP;
	if (!n)
		return -ENOENT;
	if (cmd->state >= NR_SITE_QUORUM)
		return -EINVAL;
	n->site_quorum = cmd->state;
	return 0;
}
