/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs key list and show. */
#include <stdio.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/node/show_args.h"
#include "cluster/config/config_keys.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file_tree.h"

enum { ASK_MS = 5000, HEX_LEN = 64 };

static json_t *describe(const uint8_t sha256[32], enum key_state state)
{
	char hex[HEX_LEN + 1];

	for (size_t i = 0; i < HEX_LEN / 2; i++)
		snprintf(hex + 2 * i, 3, "%02x", sha256[i]);
	return json_pack("{s:s, s:s}", "sha256", hex, "state", key_state_name(state));
}

static json_t *describe_all(const struct config *c, const struct tls_summary *own)
{
	json_t *all = json_pack("{s:o}", "ca", describe(config_ca(c, own), c->ca_state));

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		json_t *row = describe(n->key, n->key_state);

		json_object_set_new(row, "name", json_string(n->name));
		json_object_set_new(row, "id", json_integer(n->id));
		if (!config_key_is_known(n))
			json_object_set_new(row, "sha256", json_null());
		field_append(all, "nodes", row);
	}
	return all;
}

static void print_row(const char *name, const json_t *row)
{
	const char *sha256 = field_text(row, "sha256");

	printf("%-16s %-8s %.32s\n", name, field_text(row, "state"), *sha256 ? sha256 : "-");
}

static void print_table(const json_t *all)
{
	const json_t *row;
	size_t i;

	printf("%-16s %-8s %s\n", "KEY OF", "STATE", "SHA-256");
	print_row("(CA)", json_object_get(all, "ca"));
	json_array_foreach(json_object_get(all, "nodes"), i, row)
		print_row(field_text(row, "name"), row);
}

int cmd_key(int argc, char **argv)
{
	struct show_args a = { 0 };
	const struct cli_option options[] = {
		{ "json", 'j', NULL, 0, "list, show: as JSON", .flag = &a.json },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };
	_cleanup_free_ char *dir = NULL;
	json_auto_t *all = NULL;
	const struct config_node *node;
	struct tls_summary own;
	json_t *shown;
	int r;

	cli_parse(argc, argv, options, show_args_parse,
		  "Lists and replaces the keys of the nodes and of the cluster's CA.\v"
		  "A key that is due or leaked is still accepted: its node has yet to replace it.",
		  &a);
	if (cli_connect("key", &n, ASK_MS) < 0)
		return 1;
	node = a.node ? cli_node_find("key", &n, a.node) : NULL;
	if (a.node && !node)
		return 1;
	dir = file_join(n.state_dir, "tls");
	r = dir ? tls_summary_load(dir, &own) : -ENOMEM;
	if (r < 0) {
		print_error("cfs key: %s/tls: %s\n", n.state_dir, strerror(-r));
		return 1;
	}
	all = describe_all(n.config, &own);
	shown = node ? json_array_get(json_object_get(all, "nodes"),
				      (size_t)(node - n.config->nodes)) :
		       all;
	if (a.json)
		cli_print_json(json_incref(shown));
	else if (node)
		printf("name:    %s\nstate:   %s\nSHA-256: %s\n", node->name,
		       field_text(shown, "state"), field_text(shown, "sha256"));
	else
		print_table(all);
	return 0;
}
