/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <string.h>

#include "cli/status/health_report.h"
#include "cli/lib/reach.h"
#include "cli/lib/serving.h"
#include "common/cleanup.h"

enum {
	ANSWER_MS = PORT_PROBE_MS + 700,
	DOWN_CONNECT_MS = 150, /* A node that is down is mostly dead: not worth waiting for. */
};

struct asking {
	const struct config *config;
	struct health_map *map;
	size_t own; /* this node's index in the map */
};

static void take_states(struct health_map *m, size_t source, struct wire_blob states,
			struct wire_blob failed_hosts)
{
	if (states.len != m->nr_targets * NODE_PORTS)
		return;
	memcpy(m->states[source], states.p, states.len);
	if (failed_hosts.len && failed_hosts.len == m->nr_targets)
		memcpy(m->failed_hosts[source], failed_hosts.p, failed_hosts.len);
	m->has_answered[source] = true;
	/* What a node finds of its own ports says nothing about the network. */
	if (source < m->nr_targets)
		memset(m->states[source][source], PORT_UNKNOWN, NODE_PORTS);
}

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;
	size_t source = health_index_of(a->map, a->config->nodes[node].id);

	if (source == a->map->nr_sources)
		return 0;
	return source < a->map->nr_targets ? PORT_PROBE_MS : DOWN_CONNECT_MS;
}

static void answered(void *ctx, size_t node, const void *reply)
{
	const struct msg_ports_probe_rep *rep = reply;
	const struct asking *a = ctx;

	take_states(a->map, health_index_of(a->map, a->config->nodes[node].id), rep->states,
		    rep->failed_hosts);
}

static void probed_here(void *ctx, struct wire_blob states, struct wire_blob failed_hosts)
{
	const struct asking *a = ctx;

	take_states(a->map, a->own, states, failed_hosts);
}

/* For a node that only mounts, or whose cfsd is of an older version. */
static void probe_here(struct asking *a)
{
	const struct config_node *nodes[HEALTH_TARGETS_MAX];
	struct port_prober *prober;
	uv_loop_t loop;

	for (size_t i = 0; i < a->map->nr_targets; i++)
		nodes[i] = config_node_by_id(a->config, a->map->ids[i]);
	if (uv_loop_init(&loop) < 0)
		return;
	if (port_prober_new(&loop, &prober) == 0) {
		int r = port_probe(prober, nodes, a->map->nr_targets, probed_here, a);

		while (!r && !a->map->has_answered[a->own])
			uv_run(&loop, UV_RUN_ONCE);
		port_prober_free(prober);
	}
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
}

static int fill_map(const struct cli_node *n, const struct config *c, struct health_map *m)
{
	struct msg_ports_probe_req req = { .nodes.n = (uint32_t)m->nr_targets };
	struct asking a = { c, m, health_index_of(m, n->id.id) };
	struct cli_round round = { .type = MSG_ports_probe,
				   .req = &req,
				   .timeout_ms = ANSWER_MS,
				   .connect_ms = connect_ms,
				   .answered = answered,
				   .ctx = &a };
	int r;

	memcpy(req.nodes.v, m->ids, m->nr_targets * sizeof(m->ids[0]));
	r = cli_ask_round(n, c, &round);
	if (!r && a.own < m->nr_sources && !m->has_answered[a.own])
		probe_here(&a);
	return r;
}

/* A filesystem that has stopped is reported as that, and no further death could stop it. */
static void drop_risks_of_unserved(struct health_report *h)
{
	const struct config *c = h->config;
	struct outage outage;
	size_t nr = 0;

	for (size_t i = 0; i < h->nr_risks; i++) {
		const struct config_fs *fs = config_fs_by_id(c, h->risks[i].fs);

		if (!fs || !outage_find(c, fs, h->serving[fs - c->fs], &outage))
			h->risks[nr++] = h->risks[i];
	}
	h->nr_risks = nr;
}

int health_ask(const struct cli_node *n, const struct config *c, const bool *answers,
	       struct health_report *ret_report)
{
	_cleanup_free_ bool *up = calloc(c->nr_nodes, sizeof(*up));
	_cleanup_config_ const struct config *known = NULL;
	struct health_report *h = ret_report;
	size_t nr_up = 0;
	int r;

	*h = (struct health_report){ .config = c };
	if (!up)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_nodes; i++) {
		up[i] = answers ? answers[i] : c->nodes[i].state == NODE_UP;
		nr_up += up[i];
	}
	health_choose(c, up, n->id.id, !answers, &h->map);
	h->nr_left_out = nr_up - h->map.nr_targets;
	/* First, while the configuration is fresh. */
	h->serving = answers ? NULL : serving_ask(n, c);
	if (!answers && !h->serving)
		return -ENOMEM;
	r = fill_map(n, c, &h->map);
	if (r < 0 || answers)
		return r;
	/* Read again: the command may have learned something since it started. */
	if (config_file_load(n->state_dir, &known) == 0)
		h->is_left_behind = health_is_left_behind(known, c, n->id.id);
	r = health_judge(c, &h->map, &h->risks, &h->nr_risks);
	drop_risks_of_unserved(h);
	return r;
}

void health_release(struct health_report *r)
{
	free(r->risks);
	free(r->serving);
	r->risks = NULL;
	r->serving = NULL;
}
