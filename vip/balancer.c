/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/balancer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/hash.h"
#include "vip/ipvs_sync.h"

enum { PIN_FAILURES_MAX = 200 }; /* transactions, for one part of a server's connections */

void balancer_release(struct balancer *b)
{
	targets_release(&b->targets);
}

static int fail(const struct balancing *how, int error, const char *what, const char *why)
{
	format_line(how->problem, SERVICE_PROBLEM_MAX, "%s: %s", what, why ?: strerror(-error));
	return error;
}

static struct rules rules_of(const struct balancer *b, const struct balancing *how)
{
	const struct config_service *s = config_service_by_id(how->node->config, b->service);
	struct rules rules = { s, &how->vip->ip, how->link, &b->targets, RULES_FORWARD };

	/*
	 * A former director's IPVS would schedule again what the new one sends it. With NAT that
	 * has the server's own address, and the old entries still translate answers that are on
	 * their way.
	 */
	if (how->uses_ipvs)
		rules.mode = how->directs || s->forwarding == FORWARD_NAT ? RULES_IPVS : RULES_DROP;
	rules.lacks_flows = how->uses_ipvs && how->is_taking_over;
	rules.replaces = b->is_outdated;
	rules.director = how->vip->director;
	return rules;
}

static struct ipvs_key key_of(const struct rules *rules)
{
	return (struct ipvs_key){ rules->service->protocol, rules->service->port, *rules->ip };
}

static struct ipvs_server ipvs_server_of(const struct config_service *s,
					 const struct target *target)
{
	return (struct ipvs_server){ target->report.ip, config_service_server_port(s),
				     target->weight };
}

#define HASH(h, value) fnv_add((h), &(value), sizeof(value))

static uint64_t fingerprint_of(const struct rules *rules)
{
	const struct targets *targets = rules->targets;
	uint64_t h = HASH(FNV_START, rules->service->revision);

	h = HASH(HASH(HASH(h, rules->mode), rules->lacks_flows), rules->link->mac);
	h = HASH(h, rules->director);
	for (const struct target *t = targets->v; t < targets->v + targets->nr; t++) {
		h = HASH(HASH(h, t->weight), t->keeps_flows);
		h = HASH(HASH(h, t->report.mac), t->report.ip);
	}
	return h ?: 1;
}

/* ---- IPVS ---- */

static int want_link_setting(const struct balancing *how, const char *link, const char *name,
			     int value)
{
	char path[64];

	snprintf(path, sizeof(path), "ipv4/conf/%s/%s", link, name);
	return changes_want_sysctl(how->node->changes, path, value);
}

static int want_ipvs(const struct balancing *how, const struct rules *rules)
{
	const struct ipvs_key key = key_of(rules);
	struct changes *changes = how->node->changes;
	char object[IPVS_KEY_TEXT_MAX];
	/* So that no client stays with a server that is gone, or returns to one that drains. */
	int r = changes_want_sysctl(changes, "ipv4/vs/expire_nodest_conn", 1) ?:
			changes_want_sysctl(changes, "ipv4/vs/expire_quiescent_template", 1);

	/* Answers pass through this node, which must not tell the servers of a shorter way. */
	if (rules->service->forwarding == FORWARD_NAT && rules->ip->family == AF_INET) {
		r = r ?: want_link_setting(how, how->link->name, "forwarding", 1);
		r = r ?: want_link_setting(how, how->link->name, "send_redirects", 0);
		r = r ?: want_link_setting(how, "all", "send_redirects", 0);
	}
	r = r ?: changes_want(changes, CHANGE_IPVS, ipvs_key_format(&key, object));
	return r < 0 ? fail(how, r, "it cannot set IPVS up", NULL) : 0;
}

static int update_ipvs(const struct balancing *how, const struct rules *rules)
{
	const struct targets *targets = rules->targets;
	_cleanup_free_ struct ipvs_server *servers = calloc(targets->nr + 1, sizeof(*servers));
	const struct ipvs_key key = key_of(rules);
	size_t nr = 0;
	int r;

	for (const struct target *t = targets->v; servers && t < targets->v + targets->nr; t++)
		if (t->keeps_flows && t->report.ip.family == key.ip.family &&
		    (t->report.state != SERVER_ONLY_DIRECTS || t->report.connections))
			servers[nr++] = ipvs_server_of(rules->service, t);
	r = servers ? ipvs_service_set(how->node->kernel.ipvs, &key, rules->service, servers, nr) :
		      -ENOMEM;
	return r ? fail(how, r, "IPVS refuses the service",
			r == -ENOENT ? "the kernel lacks its scheduler" : NULL) :
		   0;
}

/* ---- both ---- */

static int update_table(const struct balancing *how, const struct rules *rules)
{
	struct ruleset *ruleset = how->node->kernel.ruleset;
	_cleanup_free_ char *text = rules_text(rules);
	int r = text ? ruleset_apply(ruleset, text) : -ENOMEM;

	return r ? fail(how, r, "nftables refuses the rules",
			text ? ruleset_error(ruleset) : NULL) :
		   0;
}

int balancer_update(struct balancer *b, const struct balancing *how, bool may_change)
{
	struct vip_node *node = how->node;
	const struct rules rules = rules_of(b, how);
	uint64_t fingerprint;
	int r = changes_want(node->changes, CHANGE_TABLE, RULES_TABLE(b->service));

	if (r < 0)
		return fail(how, r, "it cannot write " CHANGES_DIR "/" CHANGES_FILE, NULL);
	r = rules.mode == RULES_IPVS ? want_ipvs(how, &rules) : 0;
	if (r)
		return r;
	targets_update(&b->targets, node->config, rules.service, &node->reports, node->reports_ms);
	fingerprint = fingerprint_of(&rules);
	if (fingerprint != b->fingerprint && !may_change)
		return 0;
	if (fingerprint != b->fingerprint)
		r = update_table(how, &rules);
	if (!r && rules.mode == RULES_IPVS && (fingerprint != b->fingerprint || node->is_thorough))
		r = update_ipvs(how, &rules);
	b->fingerprint = r ? 0 : fingerprint;
	b->is_outdated = false;
	return r ?: 1;
}

void balancer_reset(struct balancer *b)
{
	b->fingerprint = 0;
	b->is_outdated = true;
}

bool balancer_is_lost(const struct balancer *b, const struct vip_node *node)
{
	return b->fingerprint && !rules_exist(node->kernel.netfilter, RULES_TABLE(b->service));
}

static int pin_at_once(const struct balancing *how, const struct rules *rules,
		       const struct target *target, const uint8_t *clients, size_t nr)
{
	_cleanup_free_ char *text = rules_flows_text(rules, clients, nr, target);

	return text ? ruleset_apply(how->node->kernel.ruleset, text) : -ENOMEM;
}

/*
 * A server may still have the socket of a flow that was since made anew with another server. The
 * second entry is then refused, and its whole transaction with it: so try again in smaller parts.
 */
static int pin_in_table(const struct balancing *how, const struct rules *rules,
			const struct target *target, const uint8_t *clients, size_t nr)
{
	size_t size = ip_size(rules->ip->family) + sizeof(uint16_t), part = nr, failures = 0;

	for (size_t done = 0; done < nr;) {
		int r;

		part = part < nr - done ? part : nr - done;
		r = pin_at_once(how, rules, target, clients + done * size, part);
		if (r && ++failures > PIN_FAILURES_MAX)
			return r;
		if (!r || part == 1)
			done += part;
		part = r && part > 1 ? part / 2 : 2 * part;
	}
	return 0;
}

int balancer_pin(struct balancer *b, const struct balancing *how, const struct target *target,
		 const uint8_t *clients, size_t nr)
{
	const struct rules rules = rules_of(b, how);
	const struct ipvs_server server = ipvs_server_of(rules.service, target);
	const struct ipvs_key key = key_of(&rules);
	struct kernel *k = &how->node->kernel;

	if (!how->uses_ipvs)
		return pin_in_table(how, &rules, target, clients, nr);
	if (server.ip.family != key.ip.family)
		return -EAFNOSUPPORT;
	return ipvs_sync_enter(k->ipvs, k->diag,
			       &(struct ipvs_flows){ rules.service, &key, &server, clients, nr });
}
