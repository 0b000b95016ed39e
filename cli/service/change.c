/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/change.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/ask.h"
#include "cli/service/show.h"
#include "cli/service/state.h"
#include "cli/service/trial.h"
#include "cluster/config/config_address.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/net/uplink.h"

enum { LOOK_MS = 100, TELL_MS = 3000, DIRECTOR_MS = 60000, SERVERS_MS = 1500 };

#define REFUSE(request, format, ...) \
	(print_error("cfs service: %s: " format "\n", (request)->origin, ##__VA_ARGS__), false)

/* ---- before the change ---- */

static bool has_ipvs(const struct service_report *r, const struct service_spec *spec)
{
	(void)spec;
	return r->flags & REPORT_HAS_IPVS;
}

static bool has_scheduler(const struct service_report *r, const struct service_spec *spec)
{
	return spec->vip.engine == ENGINE_NFTABLES ||
	       !(r->missing_schedulers & service_scheduler_bit(spec->service.scheduler));
}

/* Does a node that may direct the address pass IS_ABLE? True if that is not known yet. */
static bool has_able_director(const struct config *c, const struct service_reports *reports,
			      const struct service_spec *spec,
			      bool (*is_able)(const struct service_report *r,
					      const struct service_spec *spec))
{
	const struct config_vip *old = config_vip_between(c, &spec->vip.ip, &spec->vip.ip);
	bool is_known = false;

	for (size_t i = 0; old && i < reports->nr; i++) {
		const struct service_report *r = &reports->v[i];
		const struct config_service *s = config_service_by_id(c, r->service);

		if (!s || s->vip != old->id || r->state <= SERVER_DOWN ||
		    (spec->vip.directors.n && !config_ids_have(&spec->vip.directors, r->node)))
			continue;
		if (is_able(r, spec))
			return true;
		is_known = true;
	}
	return !is_known;
}

static bool check_engine(const struct config *c, const struct service_reports *reports,
			 const struct change_request *request)
{
	const struct service_spec *spec = &request->spec;
	const struct config_vip *old = config_vip_between(c, &spec->vip.ip, &spec->vip.ip);
	const char *need = service_needs_ipvs(&spec->service);

	for (size_t i = 0; old && !need && i < c->nr_services; i++)
		if (c->services[i].vip == old->id && c->services[i].id != spec->service.id)
			need = service_needs_ipvs(&c->services[i]);
	if (need && spec->vip.engine == ENGINE_NFTABLES)
		return REFUSE(request, "%s needs IPVS, and --engine is nftables", need);
	need = need ?: spec->vip.engine == ENGINE_IPVS ? "this engine" : NULL;
	if (need && !has_able_director(c, reports, spec, has_ipvs))
		return REFUSE(request,
			      "%s needs IPVS, which the directors' kernels lack (module ip_vs)",
			      need);
	if (!has_able_director(c, reports, spec, has_scheduler))
		return REFUSE(request,
			      "the directors' kernels lack the scheduler %s (module ip_vs_%s): "
			      "choose another",
			      spec->service.scheduler, spec->service.scheduler);
	return true;
}

static bool check(const struct config *c, const struct service_reports *reports,
		  const struct change_request *request)
{
	const struct service_spec *spec = &request->spec;
	const struct config_service *rival = config_service_rival(c, spec);
	const struct ip *ip = &spec->vip.ip;
	const struct config_node *owner = config_node_at(c, ip);
	const char *fault = service_spec_fault(spec);
	struct uplink uplink;

	if (fault)
		return REFUSE(request, "%s", fault);
	if (spec->service.user.kind && c->level < CONFIG_SERVICE_USER_LEVEL)
		return REFUSE(request, "--user needs cluster level %u: run cfs upgrade",
			      CONFIG_SERVICE_USER_LEVEL);
	if (!spec->service.revision && config_service_by_name(c, spec->service.name))
		return REFUSE(request,
			      "a service %s exists already: change it with cfs service set",
			      spec->service.name);
	if (rival)
		return REFUSE(request,
			      "the service %s has %s already: choose another port or address",
			      rival->name, SERVICE_PLACE(c, rival));
	if (owner)
		return REFUSE(request, "%s is the address of %s: choose one that no host has",
			      IP_TEXT(ip), owner->name);
	if (config_range_of(c, ip))
		return REFUSE(request, "%s is in a range for jobs: choose another, see cfs ip list",
			      IP_TEXT(ip));
	if (!uplink_find(ip, &uplink) && uplink_reserves(&uplink, ip))
		return REFUSE(
			request,
			"%s is the address of a network, or its broadcast address: choose another",
			IP_TEXT(ip));
	return check_engine(c, reports, request);
}

static void explain(const struct cli_node *n, int error)
{
	if (error == -EMLINK)
		print_error("cfs service: a cluster can have at most %u services and %u addresses: "
			    "remove one first\n",
			    CONFIG_SERVICES_MAX, CONFIG_VIPS_MAX);
	else if (error == -EAGAIN || error == -ENOENT || error == -EEXIST || error == -EADDRINUSE ||
		 error == -EADDRNOTAVAIL)
		print_error("cfs service: another command has changed the services meanwhile, so "
			    "nothing was done: try again\n");
	else
		cli_explain("service", n, error);
}

static int order(const struct cli_node *n, const struct change_request *requests, size_t nr)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	for (size_t i = 0; i < nr; i++)
		service_spec_put(&w, &requests[i].spec);
	r = w.err ?:
		    cli_order(n, CMD_service_set,
			      &(struct cmd_service_set){ { w.buf, (uint32_t)w.len } });
	wire_writer_release(&w);
	return r;
}

/* A user that the command has not changed may have come from the first listener meanwhile. */
static int order_users(const struct cli_node *n, const struct config *before,
		       const struct change_request *requests, size_t nr)
{
	int r = 0;

	for (size_t i = 0; r >= 0 && i < nr; i++) {
		const struct config_service *s = &requests[i].spec.service;
		const struct config_service *old = config_service_by_id(before, s->id);
		const struct service_user was = old ? old->user : (struct service_user){ 0 };

		if (s->user.kind != was.kind || s->user.uid != was.uid)
			r = cli_order(n, CMD_service_set_user,
				      &(struct cmd_service_set_user){ s->name, s->user.kind,
								      s->user.uid });
	}
	return r;
}

/* ---- after it ---- */

enum outcome { SETTLED, SERVERS_START, NO_DIRECTOR_YET, REFUSED };

/* Has the list of directors changed, and can its first node take over from another? */
static bool awaits_preferred(const struct config *c, const struct config *before,
			     const struct service_reports *reports, const struct config_service *s)
{
	const struct config_vip *vip = config_vip_by_id(c, s->vip);
	const struct config_vip *old = config_vip_by_id(before, s->vip);
	const struct wire_u32s *list = &vip->directors;
	const struct service_report *first =
		list->n ? service_report_find(reports, s->id, list->v[0]) : NULL;

	return old && first && first->node != vip->director && first->state != SERVER_DOWN &&
	       !first->problem[0] &&
	       (old->directors.n != list->n ||
		memcmp(old->directors.v, list->v, list->n * sizeof(list->v[0])) != 0);
}

/* RET_REASON is set for REFUSED, and is NULL if no node that may direct it is up. */
static enum outcome outcome_of(const struct config *c, const struct service_reports *reports,
			       const struct config_service *s,
			       const struct service_report **ret_reason)
{
	const struct config_vip *vip = config_vip_by_id(c, s->vip);
	bool is_starting = false, has_hope = false, is_heard = false;

	*ret_reason = NULL;
	for (const struct service_report *r = reports->v; r < reports->v + reports->nr; r++) {
		if (r->service != s->id)
			continue;
		is_heard = true;
		is_starting |= r->state == SERVER_STARTING ||
			       (r->state != SERVER_DOWN && r->revision != s->revision);
		if (r->flags & REPORT_CONFLICT && vip->epoch == VIP_FIRST_EPOCH) {
			*ret_reason = r;
			return REFUSED;
		}
		if (r->state == SERVER_DOWN || !config_vip_may_direct(c, vip, r->node))
			continue;
		if (r->flags & REPORT_CAN_DIRECT || !r->problem[0] || r->revision != s->revision)
			has_hope = true;
		else
			*ret_reason = r;
	}
	if (is_heard && !has_hope)
		return REFUSED;
	if (!service_director(c, reports, s) ||
	    service_director(c, reports, s)->revision != s->revision)
		return NO_DIRECTOR_YET;
	return is_starting ? SERVERS_START : SETTLED;
}

/* Puts back the services as BEFORE has them, after an obstacle that the trial could not see. */
static void take_back(struct cli_node *n, const struct config *before,
		      const struct change_request *requests, size_t nr)
{
	for (const struct change_request *request = requests; request < requests + nr; request++) {
		const struct service_spec *spec = &request->spec;
		const struct config_service *now = config_service_by_name(n->config,
									  spec->service.name);
		const struct config_vip *vip = config_vip_between(before, &spec->vip.ip,
								  &spec->vip.ip);
		const struct config_service *old = config_service_by_id(before, spec->service.id);
		int r = 0;

		if (!now)
			continue;
		/* Also for a new service, which may have changed the settings of its address. */
		if (vip) {
			struct change_request back = { { old ? *old : *now, *vip } };

			back.spec.service.revision = now->revision;
			r = order(n, &back, 1);
		}
		if (r >= 0 && !old)
			r = cli_order(n, CMD_service_remove,
				      &(struct cmd_service_remove){ now->id });
		if (r < 0)
			print_error("cfs service: %s: the change stays, because the cluster does "
				    "not answer: see cfs service show %s\n",
				    request->origin, now->name);
	}
}

static void print_result(const struct config *c, const struct service_reports *reports,
			 const struct change_request *request)
{
	const struct config_service *s = config_service_by_name(c, request->spec.service.name);
	const struct service_report *director = s ? service_director(c, reports, s) : NULL;
	size_t nr_ready = s ? service_nr_ready(c, reports, s) : 0;
	struct uplink uplink;

	if (!director)
		return;
	printf("%s is at %s, directed by %s", s->name, SERVICE_PLACE(c, s),
	       config_node_by_id(c, director->node)->name);
	if (!s->port)
		puts(", which takes all its connections itself");
	else if (nr_ready)
		printf(", served by %zu node%s\n", nr_ready, nr_ready == 1 ? "" : "s");
	else
		printf(". No node serves it yet: one does while a program there listens on port "
		       "%u%s\n",
		       config_service_server_port(s), s->check[0] ? ", and its check passes" : "");
	service_print_problems(c, reports, s);
	if (!request->spec.service.revision && uplink_find(&request->spec.vip.ip, &uplink))
		printf("%s is in no network of this node: clients need a route to it on the nodes' "
		       "link\n",
		       IP_TEXT(&request->spec.vip.ip));
}

/* A node drops an address once it may neither serve nor direct it. REPORTS are those of BEFORE. */
static void warn_of_dropped_nodes(const struct config *c, const struct config *before,
				  const struct service_reports *reports)
{
	for (size_t i = 0; i < reports->nr; i++) {
		const struct service_report *r = &reports->v[i];
		const struct config_service *s = config_service_by_id(before, r->service);
		const struct config_vip *vip = s ? config_vip_by_id(c, s->vip) : NULL;
		const struct config_node *node = config_node_by_id(c, r->node);

		if (!vip || !node || config_vip_has_member(c, vip, r->node) ||
		    !config_vip_has_member(before, config_vip_by_id(before, s->vip), r->node))
			continue;
		/* The count lags, so a node that took new connections may have some. */
		if (s->port && (r->connections || service_report_weight(before, r)))
			print_error(
				"cfs service: warning: %s: this breaks any open connections to %s: "
				"next time set --weight %s=0 first, and wait until they have "
				"ended\n",
				s->name, node->name, node->name);
	}
}

/* The worst outcome of all. Says why if it is REFUSED. */
static enum outcome judge(const struct config *c, const struct config *before,
			  const struct service_reports *reports,
			  const struct change_request *requests, size_t nr)
{
	enum outcome worst = SETTLED;

	for (size_t i = 0; i < nr && worst != REFUSED; i++) {
		const struct config_service *s =
			config_service_by_name(c, requests[i].spec.service.name);
		const struct service_report *reason = NULL;
		enum outcome outcome = s ? outcome_of(c, reports, s, &reason) : NO_DIRECTOR_YET;
		const struct config_node *node = reason ? config_node_by_id(c, reason->node) : NULL;

		if (outcome == SETTLED && awaits_preferred(c, before, reports, s))
			outcome = SERVERS_START;
		worst = outcome > worst ? outcome : worst;
		if (outcome == REFUSED && node)
			(void)REFUSE(&requests[i], "%s cannot direct it: %s", node->name,
				     reason->problem);
		else if (outcome == REFUSED)
			(void)REFUSE(&requests[i],
				     "no node that may direct it is up: see cfs status");
	}
	return worst;
}

static enum outcome await_outcome(struct cli_node *n, const struct config *before,
				  struct service_reports *reports,
				  const struct change_request *requests, size_t nr)
{
	uint64_t began_ms = monotonic_ms(), directed_ms = 0;
	bool has_told = false;

	for (;; usleep(LOOK_MS * 1000)) {
		enum outcome outcome = services_ask(n, reports) ?
					       NO_DIRECTOR_YET :
					       judge(n->config, before, reports, requests, nr);
		uint64_t now_ms = monotonic_ms();

		directed_ms = outcome == SERVERS_START ? directed_ms ?: now_ms : 0;
		if (outcome == SETTLED || outcome == REFUSED || now_ms >= began_ms + DIRECTOR_MS ||
		    (directed_ms && now_ms >= directed_ms + SERVERS_MS))
			return outcome;
		if (!has_told && now_ms >= began_ms + TELL_MS && outcome == NO_DIRECTOR_YET) {
			fputs("cfs service: waiting for a director\n", stderr);
			has_told = true;
		}
	}
}

int services_change(struct cli_node *n, struct service_reports *reports,
		    const struct change_request *requests, size_t nr)
{
	_cleanup_config_ const struct config *before = config_ref(n->config);
	struct service_reports after = { 0 };
	enum outcome outcome;
	int r;

	for (size_t i = 0; i < nr; i++)
		if (!check(before, reports, &requests[i]))
			return 1;
	if (before->level < CONFIG_SERVICE_LEVEL) {
		print_error("cfs service: services need cluster level %u: run cfs upgrade once, "
			    "also on "
			    "a new cluster; older versions of CFS cannot join after that\n",
			    CONFIG_SERVICE_LEVEL);
		return 1;
	}
	if (!services_try(n, requests, nr))
		return 1;
	r = order(n, requests, nr);
	if (r >= 0)
		r = order_users(n, before, requests, nr);
	if (r < 0) {
		explain(n, r);
		return 1;
	}
	outcome = await_outcome(n, before, &after, requests, nr);
	if (outcome == REFUSED)
		take_back(n, before, requests, nr);
	else if (outcome == NO_DIRECTOR_YET)
		print_error("cfs service: the change is made, but no node directs the address yet: "
			    "see cfs service list\n");
	for (size_t i = 0; outcome <= SERVERS_START && i < nr; i++)
		print_result(n->config, &after, &requests[i]);
	if (outcome != REFUSED) {
		services_print_changes(before, n->config);
		warn_of_dropped_nodes(n->config, before, reports);
	}
	service_reports_release(&after);
	return outcome > SERVERS_START;
}

int service_remove(const struct cli_node *n, const struct config_service *s)
{
	int r = cli_order(n, CMD_service_remove, &(struct cmd_service_remove){ s->id });

	if (r < 0)
		explain(n, r);
	else
		printf("%s is removed from %s\n", s->name, SERVICE_PLACE(n->config, s));
	return r < 0;
}
