/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/show.h"

#include <string.h>
#include <sys/param.h>

#include "cli/lib/changed.h"
#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cli/service/state.h"
#include "cluster/client/service_text.h"
#include "common/cleanup.h"
#include "common/escape.h"

static bool is_of(const struct config *c, const struct service_report *report,
		  const struct config_service *s)
{
	return report->service == s->id && config_node_by_id(c, report->node);
}

static const char *engine_of(const struct config_vip *vip, const struct service_report *director)
{
	return director->flags & REPORT_HAS_IPVS && vip->engine != ENGINE_NFTABLES ? "ipvs" :
										     "nftables";
}

static const char *state_of(const struct config *c, const struct service_reports *reports,
			    const struct config_service *s)
{
	const struct service_report *director = service_director(c, reports, s);

	if (!director)
		return "no-director";
	if (director->flags & REPORT_CONFLICT)
		return "conflict";
	return !s->port || service_nr_ready(c, reports, s) ? "up" : "no-server";
}

static uint64_t connections_of(const struct service_reports *reports,
			       const struct config_service *s)
{
	uint64_t nr = 0;

	for (size_t i = 0; i < reports->nr; i++)
		nr += reports->v[i].service == s->id ? reports->v[i].connections : 0;
	return nr;
}

/* ---- JSON ---- */

static json_t *nodes_json(const struct config *c, const struct wire_u32s *ids)
{
	return ids->n ? node_names_json(c, ids->v, ids->n, NULL) : json_null();
}

static json_t *servers_json(const struct config *c, const struct service_reports *reports,
			    const struct config_service *s)
{
	json_t *servers = json_array();

	for (const struct service_report *r = reports->v; r < reports->v + reports->nr; r++)
		if (is_of(c, r, s))
			json_array_append_new(servers,
					      json_pack("{s:s, s:s, s:I, s:I, s:I, s:s?}", "node",
							node_name_of(c, r->node), "state",
							service_report_state(c, r), "weight",
							(json_int_t)config_service_weight(s,
											  r->node),
							"effective_weight",
							(json_int_t)service_report_weight(c, r),
							"connections", (json_int_t)r->connections,
							"problem",
							r->problem[0] ? r->problem : NULL));
	return servers;
}

static json_t *settings_json(const struct config *c, const struct config_service *s)
{
	const struct config_vip *vip = config_vip_by_id(c, s->vip);
	json_t *flags = json_array(), *all = json_object();

	for (unsigned bit = 0; sched_flag_names[bit]; bit++)
		if (s->sched_flags & 1u << bit)
			json_array_append_new(flags, json_string(sched_flag_names[bit]));
	json_object_set_new(all, "nodes", nodes_json(c, &s->nodes));
	json_object_set_new(all, "user",
			    json_string(service_user_text(s, (char[SERVICE_USER_TEXT_MAX]){ 0 })));
	json_object_set_new(all, "directors", nodes_json(c, &vip->directors));
	json_object_set_new(all, "interface",
			    json_pack("s?", vip->interface[0] ? vip->interface : NULL));
	json_object_set_new(all, "engine", json_string(vip_engine_names[vip->engine]));
	json_object_set_new(all, "forwarding",
			    json_string(service_forwarding_names[s->forwarding]));
	json_object_set_new(all, "server_port", json_integer(config_service_server_port(s)));
	json_object_set_new(all, "scheduler", json_string(s->scheduler));
	json_object_set_new(all, "sched_flags", flags);
	json_object_set_new(all, "one_packet", json_boolean(s->one_packet));
	json_object_set_new(all, "persistent_s", json_integer(s->persistence_s));
	json_object_set_new(all, "netmask", json_integer(s->persistence_prefix ?: vip->ip.prefix));
	json_object_set_new(all, "follow_load", json_boolean(s->by_load));
	json_object_set_new(all, "upper_threshold", json_integer(s->upper_threshold));
	json_object_set_new(all, "lower_threshold", json_integer(s->lower_threshold));
	json_object_set_new(all, "check",
			    json_pack("s?", s->check[0] ? ESCAPED_PATH(s->check) : NULL));
	json_object_set_new(all, "check_interval_s", json_integer(s->check_interval_s));
	json_object_set_new(all, "check_timeout_s", json_integer(s->check_timeout_s));
	return all;
}

static json_t *service_json(const struct config *c, const struct service_reports *reports,
			    const struct config_service *s)
{
	const struct service_report *director = service_director(c, reports, s);
	const struct config_vip *vip = config_vip_by_id(c, s->vip);
	json_t *all =
		json_pack("{s:s, s:s, s:o, s:s, s:s, s:s?, s:s?, s:I}", "name", s->name, "address",
			  IP_TEXT(&vip->ip), "port", s->port ? json_integer(s->port) : json_null(),
			  "protocol", service_protocol_name(s), "state", state_of(c, reports, s),
			  "director", director ? node_name_of(c, director->node) : NULL,
			  "engine_in_use", director && s->port ? engine_of(vip, director) : NULL,
			  "connections", (json_int_t)connections_of(reports, s));

	json_object_update_new(all, settings_json(c, s));
	json_object_set_new(all, "servers", servers_json(c, reports, s));
	return all;
}

/* ---- text ---- */

void service_print_problems(const struct config *c, const struct service_reports *reports,
			    const struct config_service *s)
{
	for (const struct service_report *r = reports->v; r < reports->v + reports->nr; r++)
		if (is_of(c, r, s) && r->problem[0])
			printf("%s on %s: %s\n", s->name, node_name_of(c, r->node), r->problem);
}

static void list_text(const struct config *c, const struct service_reports *reports)
{
	const struct config_service *end = c->services + c->nr_services;
	int name_width = 7, place_width = 7;

	for (const struct config_service *s = c->services; s < end; s++) {
		name_width = MAX(name_width, (int)strlen(s->name));
		place_width = MAX(place_width, (int)strlen(SERVICE_PLACE(c, s)));
	}
	printf("%-*s  %-*s  %-11s  %-12s  %7s  %11s\n", name_width, "SERVICE", place_width,
	       "ADDRESS", "STATE", "DIRECTOR", "SERVERS", "CONNECTIONS");
	for (const struct config_service *s = c->services; s < end; s++) {
		const struct service_report *director = service_director(c, reports, s);

		printf("%-*s  %-*s  %-11s  %-12s  %7zu  %11llu\n", name_width, s->name, place_width,
		       SERVICE_PLACE(c, s), state_of(c, reports, s),
		       director ? node_name_of(c, director->node) : "-",
		       service_nr_ready(c, reports, s),
		       (unsigned long long)connections_of(reports, s));
	}
	for (const struct config_service *s = c->services; s < end; s++)
		service_print_problems(c, reports, s);
}

void services_list(const struct config *c, const struct service_reports *reports, bool as_json)
{
	json_t *services = as_json ? json_array() : NULL;

	for (size_t i = 0; as_json && i < c->nr_services; i++)
		json_array_append_new(services, service_json(c, reports, &c->services[i]));
	if (as_json)
		cli_print_json(json_pack("{s:o}", "services", services));
	else if (c->nr_services)
		list_text(c, reports);
	else
		puts("The cluster has no services: see cfs service --help.");
}

static void print_settings(FILE *out, const struct config *c, const struct config_service *s)
{
	service_print_settings(out, c, s);
	if (s->port)
		fprintf(out, "%-16s%s\n", "check", s->check[0] ? ESCAPED_PATH(s->check) : "none");
}

static char *settings_text(const struct config *c, const struct config_service *s)
{
	char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		abort();
	print_settings(out, c, s);
	if (fclose(out))
		abort();
	return text;
}

void services_print_changes(const struct config *before, const struct config *c)
{
	for (size_t i = 0; i < c->nr_services; i++) {
		const struct config_service *s = &c->services[i];
		const struct config_service *old = config_service_by_id(before, s->id);
		_cleanup_free_ char *old_text = old ? settings_text(before, old) : NULL;
		_cleanup_free_ char *text = old ? settings_text(c, s) : NULL;

		if (old)
			changed_print(s->name, old_text, text);
	}
}

void service_show(const struct config *c, const struct service_reports *reports,
		  const struct config_service *s, bool as_json)
{
	const struct service_report *director = service_director(c, reports, s);

	if (as_json) {
		cli_print_json(service_json(c, reports, s));
		return;
	}
	printf("%-16s%s\n%-16s%s\n", "service", s->name, "state", state_of(c, reports, s));
	printf("%-16s%s", "director", director ? node_name_of(c, director->node) : "none");
	if (director && s->port)
		printf(", by %s", engine_of(config_vip_by_id(c, s->vip), director));
	puts("");
	print_settings(stdout, c, s);
	printf("\n%-16s%-15s%6s  %11s\n", "NODE", "STATE", "WEIGHT", "CONNECTIONS");
	for (const struct service_report *r = reports->v; r < reports->v + reports->nr; r++)
		if (is_of(c, r, s))
			printf("%-15s %-15s%6u  %11u\n", node_name_of(c, r->node),
			       service_report_state(c, r), service_report_weight(c, r),
			       r->connections);
	service_print_problems(c, reports, s);
}
