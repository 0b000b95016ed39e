/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/service_text.h"

#include <netinet/in.h>

#define OPTION "%-16s"

const char *const service_forwarding_names[] = { "dr", "nat", "tunnel", NULL };
const char *const vip_engine_names[] = { "auto", "ipvs", "nftables", NULL };
const char *const sched_flag_names[] = { "fallback", "port", "flag-3", NULL };

const char *service_protocol_name(const struct config_service *s)
{
	return s->protocol == IPPROTO_TCP ? "tcp" : "udp";
}

/* WEIGHTS may be NULL. Nodes that were removed from the cluster are left out. */
static void print_nodes(FILE *out, const char *option, const struct config *c,
			const struct wire_u32s *nodes, const struct wire_u32s *weights)
{
	size_t printed = 0;

	fprintf(out, OPTION, option);
	for (uint32_t i = 0; i < nodes->n; i++) {
		const struct config_node *n = config_node_by_id(c, nodes->v[i]);

		if (n)
			fprintf(out, "%s%s", printed++ ? "," : "", n->name);
		if (n && weights)
			fprintf(out, "=%u", weights->v[i]);
	}
	fprintf(out, "%s\n", printed ? "" : nodes->n || weights ? "none" : "all");
}

static void print_flags(FILE *out, unsigned flags)
{
	size_t printed = 0;

	fprintf(out, OPTION, "sched-flags");
	for (unsigned bit = 0; sched_flag_names[bit]; bit++)
		if (flags & 1u << bit)
			fprintf(out, "%s%s", printed++ ? "," : "", sched_flag_names[bit]);
	fprintf(out, "%s\n", printed ? "" : "none");
}

static void print_balancing(FILE *out, const struct config *c, const struct config_service *s,
			    const struct config_vip *vip)
{
	fprintf(out, OPTION "%s\n", "forwarding", service_forwarding_names[s->forwarding]);
	fprintf(out, OPTION "%u\n", "server-port", config_service_server_port(s));
	fprintf(out, OPTION "%s\n", "scheduler", s->scheduler);
	print_flags(out, s->sched_flags);
	fprintf(out, OPTION "%s\n", "one-packet", s->one_packet ? "yes" : "no");
	fprintf(out, OPTION "%u\n", "persistent", s->persistence_s);
	fprintf(out, OPTION "%u\n", "netmask", s->persistence_prefix ?: vip->ip.prefix);
	print_nodes(out, "weight", c, &s->weighted, &s->weights);
	fprintf(out, OPTION "%s\n", "follow-load", s->by_load ? "yes" : "no");
	fprintf(out, OPTION "%u\n", "upper-threshold", s->upper_threshold);
	fprintf(out, OPTION "%u\n", "lower-threshold", s->lower_threshold);
	fprintf(out, OPTION "%u\n", "check-interval", s->check_interval_s);
	fprintf(out, OPTION "%u\n", "check-timeout", s->check_timeout_s);
}

const char *service_user_text(const struct config_service *s, char buf[SERVICE_USER_TEXT_MAX])
{
	if (s->user.kind != SERVICE_USER_ONE)
		return s->user.kind == SERVICE_USER_ALL ? "all" : "first";
	snprintf(buf, SERVICE_USER_TEXT_MAX, "%u", s->user.uid);
	return buf;
}

void service_print_settings(FILE *out, const struct config *c, const struct config_service *s)
{
	const struct config_vip *vip = config_vip_by_id(c, s->vip);

	fprintf(out, OPTION "%s\n", "address", IP_TEXT(&vip->ip));
	fprintf(out, OPTION "%u\n", "port", s->port);
	fprintf(out, OPTION "%s\n", "protocol", service_protocol_name(s));
	print_nodes(out, "nodes", c, &s->nodes, NULL);
	fprintf(out, OPTION "%s\n", "user",
		service_user_text(s, (char[SERVICE_USER_TEXT_MAX]){ 0 }));
	print_nodes(out, "directors", c, &vip->directors, NULL);
	fprintf(out, OPTION "%s\n", "interface", vip->interface[0] ? vip->interface : "auto");
	fprintf(out, OPTION "%s\n", "engine", vip_engine_names[vip->engine]);
	if (s->port)
		print_balancing(out, c, s, vip);
}
