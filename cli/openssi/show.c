/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The commands that print what /cluster/proc says. As in OpenSSI, they show nodes by number. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/cluster_proc.h"
#include "cli/openssi/need.h"
#include "cluster/config/config.h"
#include "common/cleanup.h"
#include "common/escape.h"

static void print_node(const struct request *rq, const json_t *node, const char *end)
{
	if (rq->names)
		printf("%s%s", field_text(node, "name"), end);
	else
		printf("%.0f%s", field_number(node, "id"), end);
}

static int print_node_called(const struct request *rq, const char *word)
{
	json_auto_t *one = need_members(rq, word);

	print_node(rq, json_object_iter_value(json_object_iter(one)), "\n");
	return 0;
}

static int print_node_in(const struct request *rq, const char *path)
{
	_cleanup_close_ int proc = need_proc(rq);
	char word[CONFIG_NAME_MAX + 1];

	need_success(rq, cluster_proc_read(proc, word, sizeof(word), "%s", path), path);
	return print_node_called(rq, word);
}

static int print_json(json_t *nodes)
{
	json_auto_t *array = json_array();
	const char *name;
	json_t *node;

	json_object_foreach(nodes, name, node)
		json_array_append(array, node);
	return !cli_print_json_as(array, JSON_INDENT(2) | JSON_REAL_PRECISION(12));
}

int openssi_fastnode(const struct request *rq)
{
	return print_node_in(rq, "cluster/fastnode");
}

int openssi_clusternode_num(const struct request *rq)
{
	return print_node_in(rq, "cluster/nodenum");
}

int openssi_where_pid(const struct request *rq)
{
	const uint32_t pid = need_pid(rq, rq->operands[0]);
	_cleanup_close_ int proc = need_proc(rq);
	char name[CONFIG_NAME_MAX + 1];
	int r = cluster_proc_read(proc, name, sizeof(name), "%u/where", pid);

	if (r >= 0)
		return print_node_called(rq, name);
	print_error("%s: pid %u: %s\n", rq->name, pid,
		    cluster_proc_strerror(r == -ENOENT ? -ESRCH : r));
	return 1;
}

int openssi_loads(const struct request *rq)
{
	_cleanup_close_ int proc = need_proc(rq);
	json_auto_t *nodes = need_members(rq, rq->node), *loads = NULL;
	bool are_known = true;
	const char *name;
	json_t *node;

	need_success(rq, cluster_proc_loads(proc, &loads), "cluster/loads");
	json_object_foreach(nodes, name, node) {
		json_t *row = json_object_get(loads, name);
		const bool is_known = json_is_number(json_object_get(row, "load"));

		json_object_update(node, row);
		are_known &= is_known;
		if (rq->json)
			continue;
		print_node(rq, node, ": ");
		if (is_known)
			printf("%.2f\n", field_number(node, "load"));
		else
			puts(field_text(node, "state"));
	}
	return (rq->json && print_json(nodes)) || (rq->node && !are_known);
}

int openssi_cluster(const struct request *rq)
{
	json_auto_t *nodes = need_members(rq, rq->operands[0]);
	const char *name, *gap = "";
	json_t *node;

	if (rq->json)
		return print_json(nodes);
	json_object_foreach(nodes, name, node) {
		const char *state = field_text(node, "state");

		if (rq->details) {
			printf("%sNode %.0f:\n  Name: %s\n  State: %s\n  Address: %s\n  Port: "
			       "%.0f\n",
			       gap, field_number(node, "id"), name, state, field_text(node, "host"),
			       field_number(node, "port"));
			gap = "\n";
		} else if (rq->verbose) {
			print_node(rq, node, ": ");
			puts(state);
		} else if (!strcmp(state, "UP")) {
			print_node(rq, node, "\n");
		}
	}
	return 0;
}
