/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The check of cfs doctor for --quorum=corosync. Pure. */
#include "cli/monitor/doctor.h"

static void check_node(struct doctor *d, const struct config_node *n)
{
	if (!site_quorum_allows(n->site_quorum))
		doctor_report(d, DOCTOR_PROBLEM, n->name,
			      json_sprintf("%s may not serve: %s", n->name,
					   site_quorum_reason(n->site_quorum)),
			      site_quorum_remedy(n->site_quorum));
	else if (n->site_quorum == SITE_QUORUM_OFF && n->use == NODE_STORES)
		doctor_report(d, DOCTOR_WARNING, n->name,
			      json_sprintf("%s does not follow corosync, but other nodes do",
					   n->name),
			      "Restart its cfsd with --quorum=corosync, or it will serve when "
			      "corosync has no quorum.");
}

void doctor_check_corosync(struct doctor *d)
{
	const struct config *c = d->status->config;
	size_t before = json_array_size(d->findings);
	bool is_used = false;

	for (size_t i = 0; i < c->nr_nodes; i++)
		is_used |= c->nodes[i].site_quorum != SITE_QUORUM_OFF;
	if (!is_used)
		return;
	if (!d->status->quorum) {
		doctor_report(
			d, DOCTOR_UNCHECKED, NULL,
			json_string("the nodes cannot report on corosync while CFS has no quorum"),
			"Run corosync-quorumtool on each node.");
		return;
	}
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (status_node_is_up(d->status, i))
			check_node(d, &c->nodes[i]);
	if (json_array_size(d->findings) == before)
		doctor_report(
			d, DOCTOR_OK, NULL,
			json_string("corosync has a quorum on the nodes that are up and follow it"),
			NULL);
}
