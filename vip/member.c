/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/member.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/by_id.h"
#include "common/clock.h"
#include "vip/caller.h"
#include "vip/director.h"
#include "vip/ipvs_sync.h"

enum { THOROUGH_MS = 1000, MODPROBE_MS = 30000 };

/* This node's part in one address. */
struct role {
	struct address address;
	struct director director;
	struct caller caller;
};

void member_init(struct member *m, struct vip_node *node)
{
	*m = (struct member){ .node = node };
	census_init(&m->census, node->loop);
}

static bool is_member(const struct vip_node *node, const struct config_vip *vip)
{
	return vip && config_vip_has_member(node->config, vip, node->id);
}

/* ---- kernel modules ---- */

static void on_modules_loaded(void *ctx, const char *failure)
{
	struct member *m = ctx;
	struct vip_node *node = m->node;

	(void)failure; /* the kernel may have them built in, or lack them */
	m->modprobe = NULL;
	node->is_loading = false;
	if (!node->kernel.ipvs && !ipvs_new(&node->kernel.ipvs))
		ipvs_sync_clean(node->kernel.ipvs, node->kernel.diag);
	for (const char *const *name = service_schedulers; node->kernel.ipvs && *name; name++)
		if (!ipvs_has_scheduler(node->kernel.ipvs, *name))
			node->missing_schedulers |= service_scheduler_bit(*name);
	node->wake(node);
}

static bool may_use_ipvs(const struct vip_node *node)
{
	const struct config *c = node->config;

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++) {
		const struct config_vip *vip = config_vip_by_id(c, s->vip);

		if (s->port && vip->engine != ENGINE_NFTABLES &&
		    config_vip_may_direct(c, vip, node->id))
			return true;
	}
	return false;
}

/*
 * The kernel never loads IPVS by itself. All schedulers are loaded with it, so that cfs service can
 * refuse a missing one before it changes a service that is in use.
 */
void member_load_modules(struct member *m)
{
	struct vip_node *node = m->node;
	char command[256] = "modprobe -qa ip_vs";
	size_t len = strlen(command);

	for (const char *const *name = service_schedulers; *name; name++)
		len += (size_t)snprintf(command + len, sizeof(command) - len, " ip_vs_%s", *name);
	m->has_run_modprobe = true;
	if (!command_start(node->loop, command, (char *[]){ NULL }, MODPROBE_MS, on_modules_loaded,
			   m, &m->modprobe))
		node->is_loading = !member_directs(m);
}

/* ---- following the configuration ---- */

static void drop_what_is_gone(struct member *m)
{
	const struct config *c = m->node->config;
	struct census *census = &m->census;

	for (size_t i = census->nr_servers; i--;) {
		const struct census_server gone = census->servers[i];
		const struct config_service *s = config_service_by_id(c, gone.service);

		if (s && is_member(m->node, config_vip_by_id(c, s->vip)))
			continue;
		server_release(gone.server);
		free(gone.server);
		BY_ID_REMOVE(census->servers, census->nr_servers, gone.service);
	}
	for (size_t i = m->nr_addresses; i--;) {
		const struct member_address gone = m->addresses[i];
		const struct config_vip *vip = config_vip_by_id(c, gone.vip);

		/* A director that is no member any more still hands its address over. */
		if (is_member(m->node, vip) || (vip && vip->director == m->node->id))
			continue;
		director_release(&gone.role->director);
		address_release(&gone.role->address);
		free(gone.role);
		BY_ID_REMOVE(m->addresses, m->nr_addresses, gone.vip);
	}
}

static struct role *role_of(const struct member *m, uint32_t vip)
{
	const struct member_address *a = BY_ID_FIND(m->addresses, m->nr_addresses, vip);

	return a ? a->role : NULL;
}

/* Without memory these two do nothing, and the next pass tries again. */
static void add_role(struct member *m, const struct config_vip *vip)
{
	struct role *role = malloc(sizeof(*role));
	struct member_address *a = role ? BY_ID_ADD(m->addresses, m->nr_addresses, vip->id) : NULL;

	if (!a) {
		free(role);
		return;
	}
	a->role = role;
	role->caller = (struct caller){ 0 };
	address_init(&role->address);
	director_init(&role->director, m->node, vip);
}

static void add_server(struct member *m, uint32_t service)
{
	struct server *server = malloc(sizeof(*server));
	struct census_server *s =
		server ? BY_ID_ADD(m->census.servers, m->census.nr_servers, service) : NULL;

	if (!s) {
		free(server);
		return;
	}
	s->server = server;
	server_init(server, m->node);
}

static void add_what_is_new(struct member *m)
{
	const struct config *c = m->node->config;

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++) {
		const struct config_vip *vip = config_vip_by_id(c, s->vip);

		if (!is_member(m->node, vip))
			continue;
		if (!role_of(m, vip->id))
			add_role(m, vip);
		if (role_of(m, vip->id) &&
		    !BY_ID_FIND(m->census.servers, m->census.nr_servers, s->id))
			add_server(m, s->id);
	}
}

void member_step(struct member *m)
{
	struct vip_node *node = m->node;
	const struct config *c = node->config;

	node->now_ms = monotonic_ms();
	node->is_thorough = node->now_ms >= m->thorough_ms;
	if (node->is_thorough)
		m->thorough_ms = node->now_ms + THOROUGH_MS;
	drop_what_is_gone(m);
	add_what_is_new(m);
	if (!m->has_run_modprobe && may_use_ipvs(node))
		member_load_modules(m);
	census_step(&m->census, node->kernel.diag, node->now_ms);
	for (size_t i = 0; i < m->nr_addresses; i++) {
		const struct config_vip *vip = config_vip_by_id(c, m->addresses[i].vip);
		struct role *role = m->addresses[i].role;

		address_step(&role->address, node, vip);
		director_step(&role->director, vip, &role->address);
	}
	for (size_t i = 0; i < m->census.nr_servers; i++) {
		const struct config_service *s = config_service_by_id(c,
								      m->census.servers[i].service);

		server_step(m->census.servers[i].server, s, &role_of(m, s->vip)->address);
	}
	for (size_t i = 0; i < m->nr_addresses; i++) {
		struct role *role = m->addresses[i].role;

		caller_step(&role->caller, node, config_vip_by_id(c, m->addresses[i].vip),
			    &role->address, &m->census, role->director.phase >= DIRECTOR_PREPARING);
	}
	changes_sweep(node->changes);
}

/* ---- reports ---- */

static struct service_report report_of(const struct member *m, const struct config_service *s,
				       const struct server *server)
{
	const struct role *role = role_of(m, s->vip);
	struct service_report report = { .node = m->node->id,
					 .service = s->id,
					 .revision = s->revision,
					 .state = (uint8_t)server->state,
					 .idle_tenths = m->census.idle_tenths,
					 .missing_schedulers = m->node->missing_schedulers,
					 .connections = server->connections,
					 .ip = role->address.own };

	memcpy(report.mac, role->address.link.mac, sizeof(report.mac));
	memcpy(report.problem, server->problem, sizeof(report.problem));
	report.flags |= role->address.state == ADDRESS_TAKEN ? REPORT_CONFLICT : 0;
	director_report(&role->director, config_vip_by_id(m->node->config, s->vip), &role->address,
			&report);
	return report;
}

static bool needs_reports(const struct member *m, const struct member_address *a)
{
	const struct config *c = m->node->config;

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++)
		if (s->vip == a->vip && s->forwarding == FORWARD_NAT)
			return true;
	return a->role->director.phase != DIRECTOR_IDLE ||
	       config_vip_by_id(c, a->vip)->director == m->node->id;
}

void member_report(const struct member *m, struct wire_writer *reports,
		   struct wire_u32s *ret_watches)
{
	for (size_t i = 0; i < m->census.nr_servers; i++) {
		const struct census_server *s = &m->census.servers[i];
		const struct service_report report =
			report_of(m, config_service_by_id(m->node->config, s->service), s->server);

		service_report_put(reports, &report);
	}
	ret_watches->n = 0;
	for (size_t i = 0; i < m->nr_addresses; i++)
		if (needs_reports(m, &m->addresses[i]))
			ret_watches->v[ret_watches->n++] = m->addresses[i].vip;
}

bool member_directs(const struct member *m)
{
	const struct config *c = m->node->config;

	for (size_t i = 0; i < c->nr_vips; i++)
		if (c->vips[i].director == m->node->id)
			return true;
	return false;
}

static bool awaits_successor(const struct vip_node *node, uint32_t vip)
{
	unsigned flags = 0;

	for (size_t i = 0; i < node->reports.nr; i++) {
		const struct service_report *report = &node->reports.v[i];
		const struct config_service *s = config_service_by_id(node->config,
								      report->service);

		if (s && s->vip == vip && report->node != node->id)
			flags |= report->flags;
	}
	return flags & REPORT_CAN_DIRECT && !(flags & REPORT_DIRECTS);
}

bool member_awaits_successor(const struct member *m)
{
	for (size_t i = 0; i < m->nr_addresses; i++)
		if (m->addresses[i].role->director.phase != DIRECTOR_IDLE &&
		    awaits_successor(m->node, m->addresses[i].vip))
			return true;
	return false;
}

void member_end_commands(struct member *m)
{
	for (size_t i = 0; i < m->census.nr_servers; i++)
		server_release(m->census.servers[i].server);
	command_cancel(m->modprobe);
	m->modprobe = NULL;
}
