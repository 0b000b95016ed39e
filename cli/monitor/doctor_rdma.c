/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The check "rdma" of cfs doctor. TCP is no fault where a node has no device, or RDMA is off. */

#include "cli/lib/json.h"
#include "cli/status/transports.h"
#include "cli/lib/units.h"
#include "cli/monitor/doctor.h"
#include "wire/rdma_mode.h"

static bool has_obstacle(const json_t *row, enum rdma_obstacle obstacle)
{
	return field_is(row, "obstacle", rdma_obstacle_name(obstacle));
}

static enum doctor_result judge(const json_t *row, bool is_required)
{
	if (!*field_text(row, "obstacle"))
		return DOCTOR_OK;
	/* This may be a command or a relayed connection, which never use RDMA. */
	if (has_obstacle(row, RDMA_NOT_OFFERED))
		return is_required ? DOCTOR_WARNING : DOCTOR_OK;
	if (is_required)
		return DOCTOR_PROBLEM;
	if (has_obstacle(row, RDMA_NO_DEVICE) || has_obstacle(row, RDMA_SWITCHED_OFF) ||
	    has_obstacle(row, RDMA_NOT_BUILT))
		return DOCTOR_OK;
	return DOCTOR_WARNING;
}

static void report(struct doctor *d, const json_t *row, bool is_required, const char *node,
		   json_t *text)
{
	enum doctor_result result = judge(row, is_required);

	doctor_report(d, result, node, text,
		      result == DOCTOR_OK ? NULL : field_text(row, "remedy"));
}

static void check_node(struct doctor *d, const json_t *node)
{
	const char *name = field_text(node, "name"), *cause = field_text(node, "cause");
	bool is_required = field_is(node, "mode", rdma_mode_name(RDMA_REQUIRE));

	report(d, node, is_required, name,
	       *cause ? json_sprintf("%s uses TCP%s: %s", name,
				     is_required ? ", although it requires RDMA" : "", cause) :
			json_sprintf("%s has the device %s", name, field_text(node, "device")));
}

static void check_link(struct doctor *d, const json_t *link)
{
	const char *cause = field_text(link, "cause"), *node = field_text(link, "obstacle_node");
	bool is_required = json_is_true(json_object_get(link, "required"));
	char rdma[UNITS_LEN], tcp[UNITS_LEN];

	report(d, link, is_required, *node ? node : field_text(link, "to"),
	       json_sprintf("%s to %s, %s: %s (%s by RDMA, %s by TCP)%s%s%s%s%s",
			    field_text(link, "from"), field_text(link, "to"),
			    field_text(link, "kind"), field_text(link, "transport"),
			    units_size(field_count(link, "rdma_bytes"), rdma),
			    units_size(field_count(link, "tcp_bytes"), tcp),
			    *cause && is_required ? ", although RDMA is required" : "",
			    *cause ? ": " : "", cause, *node ? " on " : "", node));
}

static bool all_lack_a_device(const json_t *nodes)
{
	json_t *node;
	size_t i;

	json_array_foreach(nodes, i, node)
		if (!has_obstacle(node, RDMA_NO_DEVICE))
			return false;
	return true;
}

void doctor_check_rdma(struct doctor *d)
{
	const json_t *transports = d->status->transports;
	const json_t *nodes = json_object_get(transports, "nodes");
	bool has_rdma = json_is_true(json_object_get(transports, "has_rdma"));
	json_t *row;
	size_t i;

	if (!has_rdma && all_lack_a_device(nodes))
		return;
	json_array_foreach(nodes, i, row)
		check_node(d, row);
	if (!has_rdma)
		return;
	json_array_foreach(json_object_get(transports, "links"), i, row)
		check_link(d, row);
}
