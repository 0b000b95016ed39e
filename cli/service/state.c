/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/state.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>

#include "cli/lib/ask.h"
#include "cluster/client/service_text.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"

enum {
	ASK_MS = 5000,
	LOOK_MS = 250,
	COUNT_MS = 1500, /* a node counts its connections once a second */
	TELL_MS = 10000,
	UNHEARD_MS = 10000,
};

int services_ask(struct cli_node *n, struct service_reports *reports)
{
	_cleanup_free_ struct msg_service_list_rep *rep = NULL;
	int r = cli_ask_as(n, true, MSG_service_list, &(struct msg_service_list_req){}, ASK_MS,
			   (void **)&rep);

	/* A cluster with an older node has no services. */
	r = r == -ENOSYS ? 0 : r ?: service_reports_unpack(&rep->reports, reports);
	return r ?: cli_refresh(n, ASK_MS);
}

size_t service_nr_ready(const struct config *c, const struct service_reports *reports,
			const struct config_service *s)
{
	size_t nr = 0;

	for (size_t i = 0; i < reports->nr; i++)
		nr += reports->v[i].service == s->id && service_report_weight(c, &reports->v[i]);
	return nr;
}

const char *service_place(const struct config *c, const struct config_service *s,
			  char ret_text[IP_TEXT_MAX + 16])
{
	const struct ip *ip = &config_vip_by_id(c, s->vip)->ip;

	if (!s->port)
		return ip_format(ip, ret_text);
	snprintf(ret_text, IP_TEXT_MAX + 16, ip->family == AF_INET ? "%s:%u/%s" : "[%s]:%u/%s",
		 IP_TEXT(ip), s->port, service_protocol_name(s));
	return ret_text;
}

/* ---- draining ---- */

static bool has_successor(const struct config *c, const struct service_reports *reports,
			  const struct config_service *s)
{
	for (const struct service_report *r = reports->v; r < reports->v + reports->nr; r++) {
		const struct config_node *n = config_node_by_id(c, r->node);

		if (r->service == s->id && r->flags & REPORT_CAN_DIRECT && n &&
		    n->use != NODE_DRAINED &&
		    config_vip_may_direct(c, config_vip_by_id(c, s->vip), n->id))
			return true;
	}
	return false;
}

struct remainder {
	bool serves, directs;
	uint64_t connections;
};

static struct remainder remainder_of(const struct config *c, const struct service_reports *reports,
				     uint32_t node)
{
	struct remainder left = { 0 };

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++) {
		const struct service_report *report = service_report_find(reports, s->id, node);

		if (!report)
			continue;
		left.serves |= report->state == SERVER_READY;
		left.directs |= config_vip_by_id(c, s->vip)->director == node &&
				has_successor(c, reports, s);
		left.connections += report->connections;
	}
	return left;
}

static void warn_of_last_node(const struct config *c, const struct service_reports *reports,
			      const struct config_node *node)
{
	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++) {
		const struct service_report *report = service_report_find(reports, s->id, node->id);

		if (report && report->state == SERVER_READY && !service_nr_ready(c, reports, s))
			printf("%s: no other node serves %s, so it REFUSES NEW CONNECTIONS\n",
			       node->name, s->name);
		if (config_vip_by_id(c, s->vip)->director == node->id &&
		    !has_successor(c, reports, s))
			printf("%s: it stays the director of %s, because no other node can be\n",
			       node->name, s->name);
	}
}

int services_wait_drained(struct cli_node *n, uint32_t node, uint64_t deadline_ms)
{
	__attribute__((cleanup(service_reports_release))) struct service_reports reports = { 0 };
	uint64_t began_ms = monotonic_ms(), heard_ms = began_ms, tell_ms = 0;

	for (bool is_first = true; n->config->nr_services; usleep(LOOK_MS * 1000)) {
		int r = services_ask(n, &reports);
		uint64_t now_ms = monotonic_ms();
		struct remainder left = remainder_of(n->config, &reports, node);
		const struct config_node *self = config_node_by_id(n->config, node);

		if (r && now_ms < heard_ms + UNHEARD_MS)
			continue;
		if (r)
			cli_explain("node drain", n, r);
		if (r || !self || self->use != NODE_DRAINED)
			return r;
		heard_ms = now_ms;
		if (is_first)
			warn_of_last_node(n->config, &reports, self);
		is_first = false;
		if (!left.connections && !left.directs &&
		    (!left.serves || now_ms >= began_ms + COUNT_MS))
			break;
		if (deadline_ms && now_ms >= deadline_ms && (left.connections || left.directs)) {
			print_error(
				"cfs node drain: the deadline has passed, and %s still has %llu "
				"connections "
				"of services. It gets no new ones: see cfs service show\n",
				self->name, (unsigned long long)left.connections);
			return -ETIMEDOUT;
		}
		if (left.connections && now_ms >= tell_ms) {
			printf("%s: waiting until its connections of services have ended (%llu)\n",
			       self->name, (unsigned long long)left.connections);
			fflush(stdout);
			tell_ms = now_ms + TELL_MS;
		}
	}
	return 0;
}
