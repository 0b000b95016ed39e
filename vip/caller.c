/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docs/design/services.md explains the chains. */
#include "vip/caller.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/service_text.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/hash.h"
#include "common/log.h"
#include "vip/rules.h"

#define FLOW "meta l4proto . th sport . th dport"
#define ANSWERED_FLOW "meta l4proto . th dport . th sport"
#define HAS_PORTS "meta l4proto { tcp, udp }"
#define FLOW_SET \
	"{ type inet_proto . inet_service . inet_service; flags dynamic, timeout; size 1048576; " \
	"timeout 3h; }"
#define IS_SYN "tcp flags & (syn | ack) == syn"

struct plan {
	const struct config *config;
	const struct config_vip *vip;
	const struct address *address;
	const struct census *census;
	uint32_t node;
	bool directs;
	char table[RULES_NAME_MAX];
	const char *ip; /* "ip" or "ip6" */
};

/* A server that fails its health check counts, because the next check must reach it. */
static bool is_served_here(const struct plan *p, const struct config_service *s)
{
	const struct census_server *own = BY_ID_FIND(p->census->servers, p->census->nr_servers,
						     s->id);

	if (!s->port)
		return p->directs;
	return config_service_has_node(s, p->node) &&
	       (!own || !own->server->was_looked_at || own->server->listens);
}

static bool lacks_a_server(const struct plan *p)
{
	const struct config *c = p->config;

	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++)
		if (s->vip == p->vip->id && !is_served_here(p, s))
			return true;
	return false;
}

/* ---- the rules ---- */

/* HOOK is NULL for a chain without one. */
static void begin_chain(FILE *out, const struct plan *p, const char *family, const char *name,
			const char *hook)
{
	fprintf(out, "add chain %s %s %s", family, p->table, name);
	if (hook)
		fprintf(out, " { type filter hook %s; }", hook);
	fprintf(out, "\nflush chain %s %s %s\n", family, p->table, name);
}

static void write_local_port(FILE *out, const struct plan *p, const struct config_service *s)
{
	if (s->protocol == IPPROTO_TCP)
		fprintf(out,
			"add rule inet %1$s choice tcp dport %2$u " IS_SYN " delete @away { " FLOW
			" }\n"
			"add rule inet %1$s choice tcp dport %2$u " IS_SYN " accept\n",
			p->table, s->port);
	else
		fprintf(out,
			"add rule inet %1$s choice udp dport %2$u accept\n"
			"add rule inet %1$s choice udp sport %2$u accept\n",
			p->table, s->port);
}

static void write_remote_port(FILE *out, const struct plan *p, const struct config_service *s)
{
	if (s->port)
		fprintf(out, "add rule inet %s choice %s dport %u %s goto leave\n", p->table,
			service_protocol_name(s), s->port,
			s->protocol == IPPROTO_TCP ? IS_SYN : "");
	else
		fprintf(out,
			"add rule inet %1$s choice " IS_SYN " goto leave\n"
			"add rule inet %1$s choice meta l4proto udp goto leave\n",
			p->table);
}

/* A TCP connection stays where it began, also when a server starts or stops here. */
static void write_choice(FILE *out, const struct plan *p)
{
	const struct config *c = p->config;
	const struct config_service *end = c->services + c->nr_services;

	begin_chain(out, p, "inet", "choice", NULL);
	for (const struct config_service *s = c->services; s < end; s++)
		if (s->vip == p->vip->id && s->port && is_served_here(p, s))
			write_local_port(out, p, s);
	fprintf(out, "add rule inet %s choice " FLOW " @away goto leave\n", p->table);
	for (const struct config_service *s = c->services; s < end; s++)
		if (s->vip == p->vip->id && !is_served_here(p, s))
			write_remote_port(out, p, s);
}

static void write_answers(FILE *out, const struct plan *p, const char *chain, const char *hook)
{
	const char *vip = IP_TEXT(&p->vip->ip);
	char rule[256];

	begin_chain(out, p, "inet", chain, hook);
	snprintf(rule, sizeof(rule), "add rule inet %1$s %2$s %3$s saddr %4$s %3$s daddr %5$s",
		 p->table, chain, p->ip, vip, IP_TEXT(&p->address->own));
	fprintf(out,
		"%1$s " HAS_PORTS " " ANSWERED_FLOW " @translated %2$s daddr set %3$s accept\n"
		"%1$s " HAS_PORTS " " ANSWERED_FLOW " @away accept\n"
		/* Firewalls trust lo, so nothing else may come in that way. */
		"%1$s meta mark %4$u drop\n",
		rule, p->ip, vip, RULES_MARK_ANSWER);
}

/* Connection tracking comes before `output` and after `answers`, and IPVS after `output`. */
static void write_translation(FILE *out, const struct plan *p)
{
	const char *vip = IP_TEXT(&p->vip->ip), *own = IP_TEXT(&p->address->own);

	fprintf(out,
		"add table inet %1$s\n"
		"add set inet %1$s away " FLOW_SET "\n"
		"add set inet %1$s translated " FLOW_SET "\n",
		p->table);
	begin_chain(out, p, "inet", "leave", NULL);
	fprintf(out,
		"add rule inet %1$s leave %2$s saddr %3$s update @translated { " FLOW " }\n"
		"add rule inet %1$s leave %2$s saddr %4$s delete @translated { " FLOW " }\n",
		p->table, p->ip, vip, own);
	fprintf(out,
		"add rule inet %s leave update @away { " FLOW
		" } %s saddr set %s meta mark set %u\n",
		p->table, p->ip, own, RULES_MARK_CALL);
	write_choice(out, p);
	begin_chain(out, p, "inet", "output", "output priority -150");
	fprintf(out,
		"add rule inet %1$s output %2$s daddr %3$s %2$s saddr %3$s " HAS_PORTS
		" goto choice\n",
		p->table, p->ip, vip);
	/* A client can bind the node's own address. What IPVS sends on has the mark already. */
	fprintf(out,
		"add rule inet %1$s output %2$s daddr %3$s %2$s saddr %4$s oif lo "
		"meta mark != %5$u " HAS_PORTS " goto choice\n",
		p->table, p->ip, vip, own, RULES_MARK_CALL);
	write_answers(out, p, "answers", "prerouting priority -310");
	/* With NAT, IPVS gives an answer the service's address only in this hook. */
	write_answers(out, p, "nat_answers", "input priority 110");
}

/* The kernel takes a packet from one of its own addresses only on lo. */
static void write_forwarding(FILE *out, const struct plan *p)
{
	const char *vip = IP_TEXT(&p->vip->ip), *link = p->address->link.name;
	char hook[64];

	fprintf(out, "add table netdev %s\n", p->table);
	begin_chain(out, p, "netdev", "loopback", "ingress device \"lo\" priority 50");
	if (!p->directs)
		fprintf(out,
			"add rule netdev %1$s loopback meta mark %2$u %3$s daddr %4$s "
			"fwd %3$s to %4$s device \"%5$s\"\n",
			p->table, RULES_MARK_CALL, p->ip, vip, link);
	snprintf(hook, sizeof(hook), "ingress device \"%s\" priority 50", link);
	begin_chain(out, p, "netdev", "ingress", hook);
	fprintf(out,
		"add rule netdev %1$s ingress %2$s saddr %3$s %2$s daddr %4$s " HAS_PORTS
		" meta mark set %5$u ether daddr set 00:00:00:00:00:00 fwd to \"lo\"\n",
		p->table, p->ip, vip, IP_TEXT(&p->address->own), RULES_MARK_ANSWER);
}

/* To be freed. NULL: no memory. */
static char *text_of_plan(const struct plan *p)
{
	char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		return NULL;
	write_translation(out, p);
	write_forwarding(out, p);
	if (!fclose(out))
		return text;
	free(text);
	return NULL;
}

/* ---- the pass ---- */

static uint64_t fingerprint_of(const struct plan *p)
{
	const struct config *c = p->config;
	const struct address *a = p->address;
	uint64_t h = fnv_add(FNV_START, &p->directs, sizeof(p->directs));

	h = fnv_add(h, a->link.name, strlen(a->link.name));
	h = fnv_add(h, a->own.bytes, ip_size(a->own.family));
	for (const struct config_service *s = c->services; s < c->services + c->nr_services; s++)
		if (s->vip == p->vip->id)
			h = fnv_add(h, (uint32_t[]){ s->id, is_served_here(p, s) },
				    2 * sizeof(uint32_t));
	return h ?: 1;
}

/* A chain cannot change its interface, so after a refusal the tables are made anew. */
static int apply(struct ruleset *ruleset, const struct plan *p)
{
	_cleanup_free_ char *text = text_of_plan(p);

	if (!text)
		return -ENOMEM;
	if (!ruleset_apply(ruleset, text))
		return 0;
	return rules_delete(ruleset, p->table) ?: ruleset_apply(ruleset, text);
}

void caller_step(struct caller *c, struct vip_node *node, const struct config_vip *vip,
		 const struct address *a, const struct census *census, bool directs)
{
	struct plan p = { node->config, vip, a, census, node->id, directs };
	struct ruleset *ruleset = node->kernel.ruleset;
	bool is_usable = a->state == ADDRESS_READY && a->own.family;
	int r;

	p.ip = vip->ip.family == AF_INET ? "ip" : "ip6";
	snprintf(p.table, sizeof(p.table), "cfs_caller_%u", vip->id);
	/* Once made, the tables stay for the connections that go through them. */
	if (!ruleset || (!changes_have(node->changes, CHANGE_TABLE, p.table) &&
			 (!is_usable || !lacks_a_server(&p))))
		return;
	r = changes_want(node->changes, CHANGE_TABLE, p.table);
	if (r >= 0 && vip->ip.family == AF_INET)
		r = changes_want_sysctl(node->changes, "ipv4/conf/lo/accept_local", 1);
	if (!is_usable || (c->fingerprint == fingerprint_of(&p) &&
			   (!node->is_thorough ||
			    (!c->has_failed && rules_exist(node->kernel.netfilter, p.table)))))
		return;
	r = r < 0 ? r : apply(ruleset, &p);
	if (r && !c->has_failed)
		log_warn("service",
			 "%s: programs on this node reach only its own servers at this address, "
			 "because its nftables rules cannot be set: %s",
			 IP_TEXT(&vip->ip), strerror(-r));
	c->has_failed = r != 0;
	c->fingerprint = fingerprint_of(&p);
}
