/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Configurations with services, for tests. */
#ifndef CFS_TESTS_SERVICE_CONFIG_H
#define CFS_TESTS_SERVICE_CONFIG_H

#include <assert.h>
#include <stdio.h>

#include "cluster/config/config_service.h"

/* A cluster of nodes that are up: node N is called nodeN and has the address 10.0.0.N. */
static inline struct config *cluster_of(uint32_t nr_nodes)
{
	struct config *c = config_new();

	assert(c);
	c->level = CONFIG_SERVICE_LEVEL;
	c->next_node_id = nr_nodes + 1;
	for (uint32_t id = 1; id <= nr_nodes; id++) {
		struct config_node *n = config_add_node(c, id);

		assert(n);
		n->state = NODE_UP;
		snprintf(n->name, sizeof(n->name), "node%u", id);
		snprintf(n->host, sizeof(n->host), "10.0.0.%u", id);
	}
	return c;
}

static inline struct service_spec spec_at(const char *name, const char *address, uint16_t port)
{
	struct service_spec spec = service_spec_default();

	snprintf(spec.service.name, sizeof(spec.service.name), "%s", name);
	ip_parse(address, &spec.vip.ip);
	spec.service.port = port;
	return spec;
}

static inline int apply_command(struct config *c, enum config_cmd type, const void *cmd)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = config_cmd_encode(&w, type, cmd) ?: config_apply(c, w.buf, w.len, c->version + 1);
	wire_writer_release(&w);
	return r;
}

static inline int apply_specs(struct config *c, const struct service_spec *specs, size_t nr)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	for (size_t i = 0; i < nr; i++)
		service_spec_put(&w, &specs[i]);
	r = apply_command(c, CMD_service_set,
			  &(struct cmd_service_set){ { w.buf, (uint32_t)w.len } });
	wire_writer_release(&w);
	return r;
}

static inline int apply_spec(struct config *c, struct service_spec spec)
{
	return apply_specs(c, &spec, 1);
}

#endif
