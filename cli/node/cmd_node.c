/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs node list and show. They print parts of the status's JSON, which every user can get. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/published.h"
#include "cli/node/show_args.h"
#include "cli/status/status.h"
#include "cluster/config/node_name.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { ADDRESS_TEXT_MAX = CONFIG_ADDRESS_MAX + 16 };

/* NULL after a message. */
static json_t *fetch_own(void)
{
	_cleanup_node_ struct cli_node n = { 0 };
	_cleanup_status_ struct status *s = NULL;

	if (cli_node_load("node", &n) < 0)
		return NULL;
	s = status_ask("node", &n, STATUS_SUMMARY);
	return s ? status_json(s) : NULL;
}

static json_t *fetch_published(void)
{
	json_auto_t *report = published_fetch("node");

	return report ? json_loads(field_text(report, PUBLISHED_JSON), 0, NULL) : NULL;
}

/* Adds the filesystems that each node serves, and those that it has a replica of. */
static void add_filesystems(const json_t *status)
{
	json_auto_t *by_name = json_object();
	json_t *node, *fs, *member;
	size_t i, k;

	json_array_foreach(json_object_get(status, "nodes"), i, node) {
		json_object_set_new(node, "serves", json_array());
		json_object_set_new(node, "replicas", json_array());
		json_object_set_new(node, "data_volumes", json_array());
		json_object_set(by_name, field_text(node, "name"), node);
	}
	json_array_foreach(json_object_get(status, "filesystems"), i, fs) {
		json_t *name = json_object_get(fs, "name");

		node = json_object_get(by_name, field_text(fs, "server"));
		json_array_append(json_object_get(node, "serves"), name);
		json_array_foreach(json_object_get(fs, "members"), k, member) {
			node = json_object_get(by_name, json_string_value(member) ?: "");
			json_array_append(json_object_get(node, "replicas"), name);
		}
	}
	json_array_foreach(json_object_get(status, "data_volumes"), i, fs) {
		json_array_foreach(json_object_get(fs, "members"), k, member) {
			node = json_object_get(by_name, json_string_value(member) ?: "");
			json_array_append(json_object_get(node, "data_volumes"),
					  json_object_get(fs, "name"));
		}
	}
}

/* By the rules for names that all commands have. NULL after a message. */
static json_t *find(const json_t *nodes, const char *name)
{
	_cleanup_free_ struct config_node *rows = calloc(json_array_size(nodes) + 1, sizeof(*rows));
	const struct config c = { .nodes = rows, .nr_nodes = json_array_size(nodes) };
	const struct config_node *found;
	char why[NODE_NAME_WHY_MAX];
	const json_t *node;
	size_t i;

	if (!rows)
		abort();
	json_array_foreach(nodes, i, node) {
		rows[i].id = (uint32_t)field_integer(node, "id");
		snprintf(rows[i].name, sizeof(rows[i].name), "%s", field_text(node, "name"));
	}
	found = config_node_called(&c, name);
	if (found)
		return json_array_get(nodes, (size_t)(found - rows));
	print_error("cfs node: %s\n", node_name_explain(&c, input_of(name), why));
	return NULL;
}

static const char *address_of(const json_t *node, char ret_text[ADDRESS_TEXT_MAX])
{
	const char *host = field_text(node, "host");

	snprintf(ret_text, ADDRESS_TEXT_MAX, strchr(host, ':') ? "[%s]:%lld" : "%s:%lld", host,
		 field_integer(node, "port"));
	return ret_text;
}

static const char *yes_or_no(const json_t *node, const char *field)
{
	return json_is_true(json_object_get(node, field)) ? "yes" : "no";
}

static void print_list(const json_t *nodes)
{
	char address[ADDRESS_TEXT_MAX];
	const json_t *node;
	size_t i;

	printf("%-16s %4s %-8s %-21s %-5s %-8s %6s %8s\n", "NODE", "ID", "STATE", "ADDRESS",
	       "VOTES", "USE", "SERVES", "REPLICAS");
	json_array_foreach(nodes, i, node)
		printf("%-16s %4lld %-8s %-21s %-5s %-8s %6zu %8zu\n", field_text(node, "name"),
		       field_integer(node, "id"), field_text(node, "state"),
		       address_of(node, address), yes_or_no(node, "voter"), field_text(node, "use"),
		       json_array_size(json_object_get(node, "serves")),
		       json_array_size(json_object_get(node, "replicas")) +
			       json_array_size(json_object_get(node, "data_volumes")));
}

static void print_names(const char *label, const json_t *names)
{
	const json_t *name;
	size_t i;

	printf("%-10s", label);
	json_array_foreach(names, i, name)
		printf(" %s", json_string_value(name));
	puts(json_array_size(names) ? "" : " -");
}

static void print_node(const json_t *node)
{
	char address[ADDRESS_TEXT_MAX];

	printf("name:      %s\n", field_text(node, "name"));
	printf("id:        %lld\n", field_integer(node, "id"));
	printf("state:     %s\n", field_text(node, "state"));
	printf("address:   %s\n", address_of(node, address));
	if (json_array_size(json_object_get(node, "hosts")) > 1)
		print_names("networks:", json_object_get(node, "hosts"));
	printf("votes:     %s\n", yes_or_no(node, "voter"));
	printf("use:       %s\n", field_text(node, "use"));
	if (*field_text(node, "rack"))
		printf("rack:      %s\n", field_text(node, "rack"));
	printf("balance:   %s\n", field_text(node, "balance"));
	printf("disk full: %s\n", yes_or_no(node, "disk_full"));
	print_names("serves:", json_object_get(node, "serves"));
	print_names("replicas:", json_object_get(node, "replicas"));
	if (json_array_size(json_object_get(node, "data_volumes")))
		printf("volumes:   %zu\n", json_array_size(json_object_get(node, "data_volumes")));
}

int cmd_node(int argc, char **argv)
{
	struct show_args a = { 0 };
	const struct cli_option options[] = {
		{ "json", 'j', NULL, 0, "list, show: as JSON", .flag = &a.json },
		{ 0 },
	};
	json_auto_t *status = NULL;
	json_t *shown;

	cli_parse(argc, argv, options, show_args_parse,
		  "Lists, drains, changes and removes the nodes of the cluster.\v"
		  "To add a node, run cfs up on it. To take out this machine, use cfs leave.",
		  &a);
	status = published_is_needed() ? fetch_published() : fetch_own();
	if (!status)
		return 1;
	add_filesystems(status);
	shown = json_object_get(status, "nodes");
	if (a.node)
		shown = find(shown, a.node);
	if (!shown)
		return 1;
	if (!json_is_true(json_object_get(status, "quorum")))
		print_error("cfs node: warning: the cluster has no quorum, so this may be out of "
			    "date: see cfs status\n");
	if (a.json)
		cli_print_json(json_incref(shown));
	else
		(a.node ? print_node : print_list)(shown);
	return 0;
}
