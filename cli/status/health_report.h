/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of `cfs status` that the configuration does not show: gathered, judged and printed. */
#ifndef CFS_CLI_HEALTH_REPORT_H
#define CFS_CLI_HEALTH_REPORT_H

#include "cli/status/health.h"
#include "cli/lib/node.h"
#include "cli/lib/outage.h"
#include "common/encoding/json.h"

struct health_report {
	const struct config *config; /* borrowed */
	struct health_map map;
	size_t nr_left_out; /* nodes that are up and have no place in the map */
	struct health_risk *risks;
	size_t nr_risks;
	enum serving *serving; /* for each filesystem; NULL without a quorum */
	bool is_left_behind; /* this node */
};

static inline const struct config_node *health_node_at(const struct health_report *r, size_t index)
{
	return config_node_by_id(r->config, r->map.ids[index]);
}

/*
 * health_ask.c. Has the nodes of C try each other's ports. ANSWERS: NULL when there is a quorum,
 * else as from cli_reach(). Takes PORT_PROBE_MS when a port is silent. 0 or -errno.
 */
int health_ask(const struct cli_node *n, const struct config *c, const bool *answers,
	       struct health_report *ret_report);
void health_release(struct health_report *r);

/* health_networks.c. For each address that fails while its node has another that works, the object
 * has a text. */
json_t *health_failed_networks(const struct health_report *r);

/* health_show.c */
void health_print(const struct health_report *r);
json_t *health_risk_remedy(const struct config *c, const struct health_risk *risk);
/* Adds its fields to the object ALL. */
void health_add_json(const struct health_report *r, json_t *all);

#endif
