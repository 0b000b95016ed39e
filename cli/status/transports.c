/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/status/transports.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cli/lib/reach.h"
#include "cli/lib/units.h"
#include "common/escape.h"
#include "wire/rdma_mode.h"

enum { ANSWER_MS = 1000, LINKS_SHOWN = 40 };

struct asking {
	const struct config *config;
	const struct health_map *map;
	uint32_t self;
	unsigned port_offset;
	json_t *nodes, *links;
	bool only_map, is_relevant;
};

/* ---- asking ---- */

/* A node or a port that has just been silent is not worth another wait. */
static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;
	const struct health_map *m = a->map;
	size_t from = health_index_of(m, a->self),
	       to = health_index_of(m, a->config->nodes[node].id);

	if (a->config->nodes[node].state != NODE_UP)
		return 0;
	if (to >= m->nr_targets)
		return a->only_map ? 0 : ANSWER_MS;
	if (from < m->nr_sources && port_state_is_closed(m->states[from][to][a->port_offset]))
		return 0;
	return m->has_answered[to] ? ANSWER_MS : 0;
}

static void add_obstacle(json_t *object, unsigned obstacle)
{
	json_object_update_new(object,
			       json_pack("{s:s?, s:s?, s:s?}", "obstacle",
					 obstacle ? rdma_obstacle_name(obstacle) : NULL, "cause",
					 obstacle ? rdma_obstacle_text(obstacle) : NULL, "remedy",
					 obstacle ? rdma_obstacle_remedy(obstacle) : NULL));
}

static void add_node(struct asking *a, const char *name, const struct msg_links_get_rep *rep)
{
	json_t *node = json_pack("{s:s, s:s, s:s?}", "name", name, "mode",
				 rdma_mode_name(rep->mode), "device",
				 *rep->device ? ESCAPED_PATH(rep->device) : NULL);

	add_obstacle(node, rep->obstacle);
	json_array_append_new(a->nodes, node);
	a->is_relevant |= *rep->device || rep->mode == RDMA_REQUIRE;
}

static const char *kind_of(const struct asking *a, const struct wire_link_traffic *t)
{
	if (a->port_offset == PORT_MIGRATE)
		return t->role == RPC_ROLE_NODE ? "migration" : "jobs";
	return t->role == RPC_ROLE_NODE ? "replication" : "mounts";
}

static const char *transport_of(const struct wire_link_traffic *t)
{
	if (!t->connections)
		return "closed";
	if (!t->on_rdma)
		return "tcp";
	return t->on_rdma == t->connections ? "rdma" : "mixed";
}

static void add_link(struct asking *a, const char *to, const struct wire_link_traffic *t)
{
	json_t *link = json_pack("{s:s, s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:b, s:s?}", "from",
				 node_name_or(a->config, t->node, NULL), "to", to, "kind",
				 kind_of(a, t), "transport", transport_of(t), "connections",
				 (json_int_t)t->connections, "rdma_connections",
				 (json_int_t)t->on_rdma, "rdma_bytes", (json_int_t)t->rdma_bytes,
				 "tcp_bytes", (json_int_t)t->tcp_bytes, "fallbacks",
				 (json_int_t)t->fallbacks, "required", (int)t->required,
				 "obstacle_node", node_name_or(a->config, t->obstacle_node, NULL));

	add_obstacle(link, t->obstacle);
	json_array_append_new(a->links, link);
	a->is_relevant |= t->required || t->rdma_bytes;
}

static void answered(void *ctx, size_t node, const void *reply)
{
	const struct msg_links_get_rep *rep = reply;
	struct wire_reader rows = { rep->links.p, (const uint8_t *)rep->links.p + rep->links.len };
	struct asking *a = ctx;
	const char *name = a->config->nodes[node].name;
	struct wire_link_traffic t;

	if (a->port_offset == PORT_FILES)
		add_node(a, name, rep);
	while (rows.p < rows.end && wire_get_link_traffic(&rows, &t) == 0)
		if (config_node_by_id(a->config, t.node))
			add_link(a, name, &t);
}

static int compare_rows(const void *left, const void *right)
{
	static const char *const keys[] = { "name", "from", "to", "kind", NULL };
	int order = 0;

	for (const char *const *key = keys; *key && !order; key++)
		order = strverscmp(field_text(*(json_t *const *)left, *key),
				   field_text(*(json_t *const *)right, *key));
	return order;
}

/* The nodes answer in any order. */
static void sort_rows(json_t *array)
{
	size_t nr = json_array_size(array);
	json_t **rows = (json_t **)calloc(nr + 1, sizeof(*rows));

	if (!rows)
		return;
	for (size_t i = 0; i < nr; i++)
		rows[i] = json_incref(json_array_get(array, i));
	qsort((void *)rows, nr, sizeof(*rows), compare_rows);
	for (size_t i = 0; i < nr; i++)
		json_array_set_new(array, i, rows[i]);
	free((void *)rows);
}

json_t *transports_ask(const struct cli_node *n, const struct config *c,
		       const struct health_map *map, bool only_map)
{
	struct asking a = { c, map, n->id.id, PORT_FILES, json_array(), json_array(), only_map };
	int nr_not_asked = 0;
	struct cli_round round = { .port_offset = PORT_FILES,
				   .type = MSG_links_get,
				   .req = &(struct msg_links_get_req){},
				   .timeout_ms = ANSWER_MS,
				   .connect_ms = connect_ms,
				   .answered = answered,
				   .ctx = &a };

	cli_ask_round(n, c, &round);
	round.port_offset = a.port_offset = PORT_MIGRATE;
	cli_ask_round(n, c, &round);
	sort_rows(a.nodes);
	sort_rows(a.links);
	for (size_t i = 0; only_map && i < c->nr_nodes; i++)
		nr_not_asked += c->nodes[i].state == NODE_UP &&
				health_index_of(map, c->nodes[i].id) >= map->nr_targets;
	return json_pack("{s:b, s:o, s:o, s:i}", "has_rdma", (int)a.is_relevant, "nodes", a.nodes,
			 "links", a.links, "not_asked", nr_not_asked);
}

/* ---- printing ---- */

static void print_link(const json_t *link)
{
	const char *cause = field_text(link, "cause"), *node = field_text(link, "obstacle_node");
	char rdma[UNITS_LEN], tcp[UNITS_LEN];

	printf("%-16s %-16s %-12s %10s %10s %s", field_text(link, "from"), field_text(link, "to"),
	       field_text(link, "kind"), units_size(field_count(link, "rdma_bytes"), rdma),
	       units_size(field_count(link, "tcp_bytes"), tcp), field_text(link, "transport"));
	if (*cause)
		printf(" (%s%s%s)", node, *node ? ": " : "", cause);
	putchar('\n');
}

void transports_print(const json_t *transports)
{
	const json_t *links = json_object_get(transports, "links");
	size_t i, nr_unmet = 0;
	json_t *link;

	if (!json_is_true(json_object_get(transports, "has_rdma")) || !json_array_size(links))
		return;
	printf("\n%-16s %-16s %-12s %10s %10s %s\n", "LINK FROM", "TO", "KIND", "BY RDMA", "BY TCP",
	       "TRANSPORT");
	json_array_foreach(links, i, link) {
		if (i < LINKS_SHOWN)
			print_link(link);
		nr_unmet += json_is_true(json_object_get(link, "required")) &&
			    *field_text(link, "cause");
	}
	if (json_array_size(links) > LINKS_SHOWN)
		printf("and %zu more links: see cfs status --json\n",
		       json_array_size(links) - LINKS_SHOWN);
	if (field_count(transports, "not_asked"))
		printf("links to %" PRIu64
		       " more nodes are not shown: run cfs status --all as root\n",
		       field_count(transports, "not_asked"));
	if (nr_unmet)
		printf("\nWARNING: RDMA is required, but %zu %s TCP. cfs doctor gives the "
		       "remedy.\n",
		       nr_unmet, nr_unmet == 1 ? "link uses" : "links use");
}
