/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/ask.h"
#include "cli/lib/reach.h"
#include "cli/status/disks.h"
#include "common/cleanup.h"
#include "wire/disks.h"

enum { ANSWER_MS = 2000 };

struct asking {
	const struct config *config;
	const int *node_errs;
	json_t *by_node;
};

json_t *disks_of_reply(const struct msg_disk_control_rep *rep, const char *node)
{
	json_t *disks = json_loadb(rep->disks.p, rep->disks.len, 0, NULL), *disk;
	size_t i;

	json_array_foreach(disks, i, disk)
		json_object_set_new(disk, "node", json_string(node));
	return disks;
}

bool disks_ask_has_failed(const struct cli_node *n, uint32_t node, const char *fs)
{
	const struct config_node *target = config_node_by_id(n->config, node);
	const struct msg_disk_control_req req = { DISK_LIST, "" };
	_cleanup_free_ struct msg_disk_control_rep *rep = NULL;
	json_auto_t *disks = NULL;

	if (!target || cli_ask_node(n, target, PORT_FILES, MSG_disk_control, &req, ANSWER_MS,
				    (void *)&rep) < 0)
		return false;
	disks = disks_of_reply(rep, target->name);
	return disks_find_failed(disks, target->name, fs);
}

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;

	if (a->node_errs && a->node_errs[node])
		return 0;
	return a->config->nodes[node].state == NODE_UP ? ANSWER_MS : 0;
}

static void answered(void *ctx, size_t node, const void *rep)
{
	const struct asking *a = ctx;
	const char *name = a->config->nodes[node].name;

	json_object_set_new(a->by_node, name, disks_of_reply(rep, name));
}

json_t *disks_ask(const struct cli_node *n, const struct config *c, const int *node_errs)
{
	json_auto_t *by_node = json_object();
	const struct cli_round round = { .port_offset = PORT_FILES,
					 .type = MSG_disk_control,
					 .req = &(struct msg_disk_control_req){ DISK_LIST, "" },
					 .timeout_ms = ANSWER_MS,
					 .connect_ms = connect_ms,
					 .answered = answered,
					 .ctx = &(struct asking){ c, node_errs, by_node } };
	json_t *all = json_array();

	cli_ask_round(n, c, &round);
	for (size_t i = 0; i < c->nr_nodes; i++)
		json_array_extend(all, json_object_get(by_node, c->nodes[i].name));
	return all;
}
