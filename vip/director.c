/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/director.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/by_id.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/net/neighbour.h"

enum {
	FORMER_MS = 60000,
	FAILED_MS = 10000, /* after a failure this node does not offer to direct */
	REPORTS_MS = 1000, /* a new director waits this long for a member that the leader lacks */
	TURN_MS = 30, /* then the loop runs again, or the lease would end meanwhile */
};

static bool is_balanced(const struct config_service *s, const struct config_vip *vip)
{
	return s && s->vip == vip->id && s->port;
}

void director_init(struct director *d, struct vip_node *node, const struct config_vip *vip)
{
	const struct config *c = node->config;

	*d = (struct director){ .node = node, .phase_ms = node->now_ms };
	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++)
		if (is_balanced(s, vip) &&
		    changes_have(node->changes, CHANGE_TABLE, RULES_TABLE(s->id)))
			d->phase = DIRECTOR_FORMER;
}

static void drop_balancers(struct director *d)
{
	for (size_t i = 0; i < d->nr_balancers; i++)
		balancer_release(&d->balancers[i]);
	free(d->balancers);
	d->balancers = NULL;
	d->nr_balancers = 0;
}

void director_release(struct director *d)
{
	responder_free(d->responder);
	inheritance_release(&d->inheritance);
	drop_balancers(d);
}

/* ---- what this node can do ---- */

static bool would_use_ipvs(const struct vip_node *node, const struct config_vip *vip)
{
	return node->kernel.ipvs && vip->engine != ENGINE_NFTABLES;
}

bool director_has_obstacle(const struct vip_node *node, const struct config_vip *vip,
			   const struct config_service *s, char ret_problem[SERVICE_PROBLEM_MAX])
{
	const char *need = vip->engine == ENGINE_IPVS ? "this engine" : service_needs_ipvs(s);

	if (!s->port)
		return false;
	if (!node->kernel.ruleset)
		format_line(ret_problem, SERVICE_PROBLEM_MAX, "its kernel has no nftables");
	else if (need && !would_use_ipvs(node, vip))
		format_line(ret_problem, SERVICE_PROBLEM_MAX, "%s needs IPVS, %s", need,
			    node->kernel.ipvs ? "and --engine is nftables" :
						"which its kernel lacks (module ip_vs)");
	else if (would_use_ipvs(node, vip) &&
		 node->missing_schedulers & service_scheduler_bit(s->scheduler))
		format_line(ret_problem, SERVICE_PROBLEM_MAX,
			    "its kernel lacks the scheduler %s (module ip_vs_%s)", s->scheduler,
			    s->scheduler);
	else if (s->forwarding == FORWARD_NAT && vip->ip.family == AF_INET6 &&
		 sysctl_read("ipv6/conf/all/forwarding") <= 0)
		format_line(ret_problem, SERVICE_PROBLEM_MAX,
			    "NAT for IPv6 needs sysctl net.ipv6.conf.all.forwarding=1");
	else
		return false;
	return true;
}

static bool can_direct(const struct director *d, const struct config_vip *vip,
		       const struct address *a)
{
	const struct vip_node *node = d->node;
	const struct config *c = node->config;
	char problem[SERVICE_PROBLEM_MAX];

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++)
		if (s->vip == vip->id && director_has_obstacle(node, vip, s, problem))
			return false;
	return a->state == ADDRESS_READY && node->now_ms >= d->failed_until_ms && !node->is_loading;
}

void director_report(const struct director *d, const struct config_vip *vip,
		     const struct address *a, struct service_report *report)
{
	const struct vip_node *node = d->node;
	const struct config_service *s = config_service_by_id(node->config, report->service);
	uint8_t mac[MAC_LEN];

	report->flags |= node->kernel.ipvs ? REPORT_HAS_IPVS : 0;
	report->flags |= can_direct(d, vip, a) && !node->is_stopping ? REPORT_CAN_DIRECT : 0;
	report->flags |= d->phase == DIRECTOR_DIRECTING ? REPORT_DIRECTS : 0;
	if (d->responder && responder_has_rival(d->responder, mac)) {
		report->flags |= REPORT_CONFLICT;
		format_line(report->problem, sizeof(report->problem),
			    "the host " MAC_FORMAT " uses %s too: give it another address",
			    MAC_BYTES(mac), IP_TEXT(&vip->ip));
	}
	if (report->problem[0] || node->is_loading ||
	    !config_vip_may_direct(node->config, vip, node->id))
		return;
	if (node->now_ms < d->failed_until_ms)
		memcpy(report->problem, d->failure, sizeof(report->problem));
	else if (!director_has_obstacle(node, vip, s, report->problem) && d->is_forwarding_barred &&
		 s->forwarding == FORWARD_NAT)
		format_line(report->problem, sizeof(report->problem),
			    "its firewall forwards only what a rule allows: allow answers from "
			    "port %u, whatever their state, or use --forwarding dr",
			    config_service_server_port(s));
}

static void look_at_firewall(struct director *d, const struct config_vip *vip)
{
	const struct vip_node *node = d->node;
	const struct config *c = node->config;
	bool has_nat = false;

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++)
		has_nat |= s->vip == vip->id && s->forwarding == FORWARD_NAT;
	if (!has_nat || !node->kernel.ruleset)
		d->is_forwarding_barred = false;
	else if (node->is_thorough || d->phase == DIRECTOR_PREPARING)
		d->is_forwarding_barred = rules_bar_forwarding(node->kernel.netfilter,
							       vip->ip.family);
}

/* ---- phases ---- */

static bool is_taking_over(const struct director *d)
{
	return d->phase == DIRECTOR_PREPARING || d->phase == DIRECTOR_INHERITING;
}

static struct balancing balancing_of(struct director *d, const struct config_vip *vip)
{
	return (struct balancing){ .node = d->node,
				   .vip = vip,
				   .link = &d->link,
				   .uses_ipvs = d->uses_ipvs,
				   .directs = d->phase >= DIRECTOR_PREPARING,
				   .is_taking_over = is_taking_over(d),
				   .problem = d->failure };
}

/* The kernel would do it by itself soon, but the leader is told that the lease is free now. */
static void close_tables(struct director *d)
{
	for (size_t i = 0; d->is_open && i < d->nr_balancers; i++)
		rules_close(d->node->kernel.ruleset, RULES_TABLE(d->balancers[i].service));
	d->is_open = false;
}

static void resign(struct director *d)
{
	close_tables(d);
	responder_free(d->responder);
	d->responder = NULL;
	inheritance_release(&d->inheritance);
	d->phase = DIRECTOR_FORMER;
	d->phase_ms = d->node->now_ms;
}

static void give_up(struct director *d, const struct config_vip *vip)
{
	if (d->phase != DIRECTOR_FORMER)
		log_error("service", "%s: this node cannot direct it: %s", IP_TEXT(&vip->ip),
			  d->failure);
	resign(d);
	drop_balancers(d);
	d->phase = DIRECTOR_IDLE;
	d->failed_until_ms = d->node->now_ms + FAILED_MS;
}

/* A member whose report is missing would lose its connections. */
static bool knows_members(struct director *d, const struct config_vip *vip)
{
	const struct vip_node *node = d->node;
	size_t nr_known = 0, nr_silent = 0;

	d->named_ms = d->named_ms ?: node->now_ms;
	for (size_t i = 0; i < node->reports.nr; i++) {
		const struct service_report *report = &node->reports.v[i];
		const struct config_service *s = config_service_by_id(node->config,
								      report->service);

		nr_known += s && s->vip == vip->id;
		nr_silent += is_balanced(s, vip) && report->state == SERVER_SILENT &&
			     !report->ip.family;
	}
	return nr_known && (!nr_silent || node->now_ms >= d->named_ms + REPORTS_MS);
}

/* Adds and removes balancers as the address's services come and go. 0 or -ENOMEM. */
static int follow_services(struct director *d, const struct config_vip *vip)
{
	const struct config *c = d->node->config;

	for (size_t i = d->nr_balancers; i--;) {
		uint32_t id = d->balancers[i].service;

		if (config_service_by_id(c, id))
			continue;
		balancer_release(&d->balancers[i]);
		BY_ID_REMOVE(d->balancers, d->nr_balancers, id);
	}
	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++) {
		if (is_balanced(s, vip) && !BY_ID_ADD(d->balancers, d->nr_balancers, s->id)) {
			format_line(d->failure, sizeof(d->failure), "it is out of memory");
			return -ENOMEM;
		}
	}
	return 0;
}

static int begin(struct director *d, const struct config_vip *vip, const struct address *a)
{
	int r = follow_services(d, vip);

	d->phase = DIRECTOR_PREPARING;
	d->phase_ms = monotonic_ms();
	d->epoch = vip->epoch;
	d->link = a->link;
	d->uses_ipvs = would_use_ipvs(d->node, vip);
	for (size_t i = 0; i < d->nr_balancers; i++)
		balancer_reset(&d->balancers[i]);
	if (r)
		return r;
	r = responder_new(d->node->loop, &d->link, &vip->ip, &d->responder);
	if (r)
		format_line(d->failure, sizeof(d->failure), "it cannot open a packet socket: %s",
			    strerror(-r));
	return r;
}

/* Why the takeover must be made anew; NULL: it need not. */
static const char *reason_to_restart(const struct director *d, const struct config_vip *vip,
				     const struct address *a)
{
	if (a->link.index != d->link.index || strcmp(a->link.name, d->link.name) != 0 ||
	    memcmp(a->link.mac, d->link.mac, MAC_LEN) != 0)
		return "its interface has changed";
	if (d->uses_ipvs != would_use_ipvs(d->node, vip))
		return "its engine has changed";
	for (size_t i = 0; i < d->nr_balancers; i++)
		if (balancer_is_lost(&d->balancers[i], d->node))
			return "another program has deleted its nftables rules";
	return NULL;
}

static void check_role(struct director *d, const struct config_vip *vip, const struct address *a)
{
	const char *reason;

	if (vip->director != d->node->id || vip->epoch != d->epoch || !can_direct(d, vip, a)) {
		log_info("service", "%s: this node directs it no more", IP_TEXT(&vip->ip));
		resign(d);
	} else if ((reason = reason_to_restart(d, vip, a))) {
		log_warn("service", "%s: %s: setting it up again", IP_TEXT(&vip->ip), reason);
		resign(d);
	}
}

/* 1: the kernel is up to date; 0: the next pass goes on; or -errno. */
static int update_kernel(struct director *d, const struct config_vip *vip)
{
	const struct balancing how = balancing_of(d, vip);
	uint64_t until_ms = monotonic_ms() + TURN_MS;
	int result = follow_services(d, vip) ?: 1;

	for (size_t i = 0; result >= 0 && i < d->nr_balancers; i++) {
		int r = balancer_update(&d->balancers[i], &how, monotonic_ms() < until_ms);

		result = r < result ? r : result;
	}
	if (!result)
		d->node->wake(d->node);
	return result;
}

/* Returns what update_kernel() does. */
static int take_over(struct director *d, const struct config_vip *vip)
{
	const struct balancing how = balancing_of(d, vip);

	for (size_t i = 0; d->phase == DIRECTOR_PREPARING && i < d->nr_balancers; i++)
		inheritance_ask(&d->inheritance, &how, &d->balancers[i]);
	d->phase = DIRECTOR_INHERITING;
	if (!inheritance_step(&d->inheritance, &how, d->balancers, d->nr_balancers))
		return 0;
	d->phase = DIRECTOR_DIRECTING;
	log_info("service",
		 "%s: this node directs it on %s, by %s; %zu connections taken over in %u ms",
		 IP_TEXT(&vip->ip), d->link.name, d->uses_ipvs ? "IPVS" : "nftables",
		 d->inheritance.nr_pinned, (unsigned)(monotonic_ms() - d->phase_ms));
	return update_kernel(d, vip);
}

static void answer(struct director *d, uint64_t until_ms)
{
	responder_step(d->responder, until_ms);
	if (monotonic_ms() < until_ms)
		d->is_open = true;
	else
		close_tables(d);
}

void director_step(struct director *d, const struct config_vip *vip, const struct address *a)
{
	struct vip_node *node = d->node;
	uint64_t until_ms = vip->director == node->id ? director_holder_until(&node->holder, vip) :
							0;
	int r = 0;

	if (d->phase >= DIRECTOR_PREPARING)
		check_role(d, vip, a);
	if (d->phase >= DIRECTOR_PREPARING || node->now_ms >= until_ms)
		d->named_ms = 0;
	else if (can_direct(d, vip, a) && knows_members(d, vip))
		r = begin(d, vip, a);
	look_at_firewall(d, vip);
	if (d->phase == DIRECTOR_FORMER && !d->link.index) {
		d->link = a->link;
		d->uses_ipvs = would_use_ipvs(node, vip);
	}
	if (d->phase == DIRECTOR_FORMER &&
	    (node->now_ms >= d->phase_ms + FORMER_MS || !d->link.index || !node->kernel.ruleset)) {
		drop_balancers(d);
		d->phase = DIRECTOR_IDLE;
	}
	if (d->phase == DIRECTOR_IDLE)
		return;
	r = r ?: update_kernel(d, vip);
	if (r > 0 && is_taking_over(d))
		r = take_over(d, vip);
	if (r < 0)
		give_up(d, vip);
	if (d->phase == DIRECTOR_DIRECTING)
		answer(d, until_ms);
}
