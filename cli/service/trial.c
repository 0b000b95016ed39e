/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/trial.h"

#include <errno.h>
#include <string.h>

#include "cli/lib/ask.h"
#include "cluster/config/config_address.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "wire/errors.h"

enum { TRY_MS = 15000 };

/* One address with all its services, as they would be after the change. */
struct trial {
	const struct cli_node *n;
	const struct change_request *requests, *end;
	const struct change_request *last; /* of this address: its settings will count */
	const struct config_vip *old; /* NULL: the address is new */
	struct wire_writer specs;
	const struct config_service *services[CONFIG_SERVICES_MAX];
	size_t nr_services;
	char reason[CONFIG_NAME_MAX + 2 * SERVICE_PROBLEM_MAX];
};

static bool have_one_address(const struct change_request *a, const struct change_request *b)
{
	return !ip_compare(&a->spec.vip.ip, &b->spec.vip.ip);
}

static void add_service(struct trial *t, const struct config_service *s)
{
	/* The cluster refuses more. */
	if (t->nr_services == CONFIG_SERVICES_MAX)
		return;
	t->services[t->nr_services++] = s;
	service_spec_put(&t->specs, &(struct service_spec){ *s, t->last->spec.vip });
}

static bool is_replaced(const struct trial *t, const struct config_service *s)
{
	for (const struct change_request *r = t->requests; r < t->end; r++)
		if (r->spec.service.id == s->id)
			return true;
	return false;
}

static void gather_services(struct trial *t)
{
	const struct config *c = t->n->config;

	for (const struct change_request *r = t->requests; r < t->end; r++)
		if (have_one_address(r, t->last))
			add_service(t, &r->spec.service);
	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++)
		if (t->old && s->vip == t->old->id && !is_replaced(t, s))
			add_service(t, s);
}

static bool is_candidate(const struct trial *t, const struct config_node *node)
{
	const struct wire_u32s *directors = &t->last->spec.vip.directors;

	if (node->state != NODE_UP && node->state != NODE_COMINGUP)
		return false;
	for (size_t i = 0; !directors->n && i < t->nr_services; i++)
		if (config_service_has_node(t->services[i], node->id))
			return true;
	return config_ids_have(directors, node->id);
}

/* 1: the change may be made; 0: not for this node's sake; -EADDRINUSE: not at all. */
static int ask(struct trial *t, const struct config_node *node)
{
	const struct msg_service_try_req req = { !t->old,
						 { t->specs.buf, (uint32_t)t->specs.len } };
	_cleanup_free_ struct msg_service_try_rep *rep = NULL;
	int r = t->specs.err ?:
			cli_ask_node(t->n, node, PORT_FILES, MSG_service_try, &req, TRY_MS, &rep);

	/* A node of version 0.2.0 tells only afterwards. */
	if (r == -ENOSYS || (!r && !rep->problem[0]))
		return 1;
	if (!r)
		format_line(t->reason, sizeof(t->reason), "%s cannot direct it: %s", node->name,
			    rep->problem);
	else if (!t->reason[0])
		format_line(t->reason, sizeof(t->reason),
			    "%s cannot tell whether it can direct it: %s: see cfs status",
			    node->name, wire_error_text(r));
	return !r && rep->is_taken ? -EADDRINUSE : 0;
}

static bool try_address(struct trial *t)
{
	const struct config *c = t->n->config;
	const struct ip *ip = &t->last->spec.vip.ip;
	int r = 0;

	t->old = config_vip_between(c, ip, ip);
	wire_writer_init(&t->specs);
	gather_services(t);
	for (size_t i = 0; !r && i < c->nr_nodes; i++)
		r = is_candidate(t, &c->nodes[i]) ? ask(t, &c->nodes[i]) : 0;
	wire_writer_release(&t->specs);
	if (r <= 0)
		print_error("cfs service: %s: %s\n", t->last->origin,
			    t->reason[0] ? t->reason :
					   "no node that may direct it is up: see cfs status");
	return r > 0;
}

bool services_try(const struct cli_node *n, const struct change_request *requests, size_t nr)
{
	const struct change_request *end = requests + nr;

	for (const struct change_request *r = requests; r < end; r++) {
		const struct change_request *later = r + 1;

		while (later < end && !have_one_address(r, later))
			later++;
		if (later == end && !try_address(&(struct trial){ n, requests, end, r }))
			return false;
	}
	return true;
}
