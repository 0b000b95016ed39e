/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docs/design/services.md explains the chains. */
#include "vip/rules.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/service_text.h"
#include "common/by_id.h"
#include "common/bytes.h"
#include "common/net/neighbour.h"
#include "vip/ipvs_sync.h"
#include "vip/renewal.h"

#define FLOWS_MAX 1048576
/*
 * libnftables 1.0.6 aborts when a rule updates a map whose key has more than 16 bytes. So an IPv6
 * flow is known by the last 12 bytes of its address. Two flows with one key share their server.
 */
#define IPV6_KEY "@nh,96,96"
#define IPV6_KEY_FIRST_BYTE 4
#define DELETE_TABLES \
	"add table netdev %1$s\ndelete table netdev %1$s\nadd table inet %1$s\ndelete table inet " \
	"%1$s\n"
#define REFUSED_MARK 0x74800002u
#define HIDDEN_MARK 0x74810000u /* plus the port */
#define SERVER_MARK 0x74820000u /* plus the id of the node */
#define NOT_SYN "tcp flags & (syn | ack) != syn"

struct text_out {
	FILE *out;
	const struct rules *rules;
	char table[RULES_NAME_MAX];
	bool is_tcp, is_v4;
	const char *ip; /* "ip" or "ip6" */
	char flow[32], client[80]; /* the keys of a packet's flow and of its client */
	const char *chain; /* the one that is being written */
};

const char *rules_table_name(uint32_t service, char ret_name[RULES_NAME_MAX])
{
	snprintf(ret_name, RULES_NAME_MAX, "cfs_service_%u", service);
	return ret_name;
}

static void __attribute__((format(printf, 2, 3))) rule(struct text_out *t, const char *format, ...)
{
	va_list args;

	fprintf(t->out, "add rule netdev %s %s ", t->table, t->chain);
	va_start(args, format);
	vfprintf(t->out, format, args);
	va_end(args);
	fputc('\n', t->out);
}

/* DEVICE is NULL for a chain without a hook. */
static void chain(struct text_out *t, const char *name, const char *device)
{
	t->chain = name;
	fprintf(t->out, "add chain netdev %s %s", t->table, name);
	if (device)
		fprintf(t->out, " { type filter hook ingress device \"%s\" priority 100; }",
			device);
	fprintf(t->out, "\nflush chain netdev %s %s\n", t->table, name);
}

/* ---- sets ---- */

static bool is_any(const struct target *target)
{
	return target != NULL;
}

static bool keeps_flows(const struct target *target)
{
	return target->keeps_flows;
}

static bool is_ready(const struct target *target)
{
	return target->weight != 0;
}

static void server_set(struct text_out *t, const char *name, bool (*is_in)(const struct target *))
{
	const struct targets *targets = t->rules->targets;

	fprintf(t->out, "add set netdev %s %s { type ether_addr; }\n", t->table, name);
	fprintf(t->out, "flush set netdev %s %s\n", t->table, name);
	for (size_t i = 0; i < targets->nr; i++)
		if (is_in(&targets->v[i]))
			fprintf(t->out, "add element netdev %s %s { " MAC_FORMAT " }\n", t->table,
				name, MAC_BYTES(targets->v[i].report.mac));
}

/* What a member sends from its own address is a client's frame, unless the director sends it. */
static void write_callers(struct text_out *t)
{
	const struct targets *targets = t->rules->targets;

	fprintf(t->out,
		"add set netdev %1$s callers { type ether_addr . ipv%2$c_addr; }\n"
		"flush set netdev %1$s callers\n",
		t->table, t->is_v4 ? '4' : '6');
	for (const struct target *m = targets->v; m < targets->v + targets->nr; m++)
		if (m->node != t->rules->director && m->report.ip.family == t->rules->ip->family)
			fprintf(t->out, "add element netdev %s callers { " MAC_FORMAT " . %s }\n",
				t->table, MAC_BYTES(m->report.mac), IP_TEXT(&m->report.ip));
}

static void server_map(struct text_out *t, const char *name, const char *key, const char *timeout)
{
	fprintf(t->out,
		"add map netdev %s %s { typeof %s : ether daddr; flags dynamic, timeout; size %u; "
		"timeout %s; }\n",
		t->table, name, key, FLOWS_MAX, timeout);
}

/* ---- forwarding ---- */

static void remember_client(struct text_out *t)
{
	uint32_t persistence_s = t->rules->service->persistence_s;

	if (persistence_s)
		rule(t, "update @clients { %s timeout %us : ether daddr }", t->client,
		     persistence_s);
}

/* In these chains the destination of the frame is the chosen server already. */
static void write_flow_chains(struct text_out *t)
{
	const struct rtnl_link *link = t->rules->link;

	chain(t, "send", NULL);
	rule(t, "ether daddr " MAC_FORMAT " accept", MAC_BYTES(link->mac));
	/* With the client's address as the source, the switch would send its answers here. */
	rule(t, "ether saddr set " MAC_FORMAT " fwd to \"%s\"", MAC_BYTES(link->mac), link->name);

	chain(t, "closing_flow", NULL);
	rule(t, "update @closing { %s : ether daddr } delete @open { %s : ether daddr }", t->flow,
	     t->flow);
	rule(t, "goto send");

	chain(t, "open_flow", NULL);
	remember_client(t);
	if (t->is_tcp)
		rule(t, "tcp flags & (fin | rst) != 0 goto closing_flow");
	rule(t, "update @open { %s : ether daddr }", t->flow);
	rule(t, "goto send");

	/* When a map is full its rule fails, and the next one still sends the packet. */
	chain(t, "new_flow", NULL);
	remember_client(t);
	if (t->is_tcp)
		rule(t, "tcp flags & rst != 0 goto send");
	if (!t->rules->service->one_packet)
		rule(t, "update @open { %s%s : ether daddr }", t->flow,
		     t->is_tcp ? " timeout 60s" : "");
	rule(t, "goto send");
}

/* For a client on this node it sets a server's mark, and for others the frame's destination. */
static void write_scheduler(struct text_out *t, bool is_call)
{
	const struct config_service *s = t->rules->service;
	const struct targets *targets = t->rules->targets;
	bool hashes = !strcmp(s->scheduler, "sh") || !strcmp(s->scheduler, "mh") ||
		      (is_call && s->persistence_s);
	uint32_t slots[TARGET_SLOTS_MAX];
	size_t nr = hashes ? targets_hash_slots(targets, slots) :
			     targets_turn_slots(targets, !strcmp(s->scheduler, "wrr"), slots);

	if (!nr)
		return;
	fprintf(t->out, "add rule netdev %s %s %s set ", t->table, t->chain,
		is_call ? "meta mark" : "ether daddr");
	/* The map has no name, because nft 1.0.6 crashes when it lists a named one with such keys.
	 */
	if (hashes)
		fprintf(t->out, "jhash %s mod %zu seed 1 map {",
			s->sched_flags & SCHED_PORT && !s->persistence_s ? t->flow : t->client, nr);
	else
		fprintf(t->out, "numgen inc mod %zu map {", nr);
	for (size_t i = 0; i < nr; i++) {
		const struct target *target = &targets->v[slots[i]];

		fprintf(t->out, "%s %zu : ", i ? "," : "", i);
		if (is_call)
			fprintf(t->out, "%u", SERVER_MARK + target->node);
		else
			fprintf(t->out, MAC_FORMAT, MAC_BYTES(target->report.mac));
	}
	fprintf(t->out, " } goto %s\n", is_call ? "send_call" : "new_flow");
}

static void follow_map(struct text_out *t, const char *condition, const char *key, const char *map,
		       const char *servers, const char *next_chain)
{
	rule(t, "%s ether daddr set %s map @%s ether daddr @%s goto %s", condition, key, map,
	     servers, next_chain);
}

static void write_forwarding(struct text_out *t)
{
	const struct config_service *s = t->rules->service;

	if (!s->one_packet)
		follow_map(t, t->is_tcp ? NOT_SYN : "", t->flow, "open", "live", "open_flow");
	if (t->is_tcp)
		follow_map(t, NOT_SYN, t->flow, "closing", "live", "closing_flow");
	rule(t, "%s daddr != @lease drop", t->ip);
	/* A SYN that is sent again must reach the server that got the first. */
	if (t->is_tcp)
		follow_map(t, "", t->flow, "open", "ready", "send");
	/* An update does not replace the server of an entry. */
	rule(t, "delete @open { %s : ether daddr } delete @closing { %s : ether daddr }", t->flow,
	     t->flow);
	if (s->persistence_s) {
		follow_map(t, "", t->client, "clients", "ready", "new_flow");
		rule(t, "delete @clients { %s : ether daddr }", t->client);
	}
	write_scheduler(t, false);
	rule(t, "ether daddr set " MAC_FORMAT " meta mark set %u accept",
	     MAC_BYTES(t->rules->link->mac), REFUSED_MARK);
}

/* ---- clients on this node (caller.h): nft has no Ethernet addresses for a frame on lo ---- */

static void write_call_sending(struct text_out *t, const char *port)
{
	const struct targets *targets = t->rules->targets;

	chain(t, "send_call", NULL);
	if (!t->rules->service->one_packet)
		rule(t, "update @calls { %s : meta mark }", port);
	for (const struct target *m = targets->v; m < targets->v + targets->nr; m++)
		if (m->node != t->rules->director && m->report.ip.family == t->rules->ip->family)
			rule(t, "meta mark %u fwd %s to %s device \"%s\"", SERVER_MARK + m->node,
			     t->ip, IP_TEXT(&m->report.ip), t->rules->link->name);
}

static void write_calls(struct text_out *t)
{
	const struct targets *targets = t->rules->targets;
	const char *port = t->is_tcp ? "tcp sport" : "udp sport";

	fprintf(t->out,
		"add map netdev %s calls { typeof %s : meta mark; flags dynamic, timeout; "
		"size 65536; timeout %s; }\n",
		t->table, port, t->is_tcp ? "3h" : "5m");
	write_call_sending(t, port);
	chain(t, "call", NULL);
	rule(t, "meta mark set %s map @calls", port);
	for (const struct target *m = targets->v; m < targets->v + targets->nr; m++)
		if (m->keeps_flows)
			rule(t, "%s meta mark %u goto send_call",
			     t->is_tcp && !m->weight ? NOT_SYN : "", SERVER_MARK + m->node);
	rule(t, "%s daddr != @lease drop", t->ip);
	rule(t, "delete @calls { %s : meta mark }", port);
	write_scheduler(t, true);
	rule(t, "meta mark set %u", REFUSED_MARK);
}

/* ---- other packets ---- */

/* In a table of its own, because Debian's kernels cannot reject in the family netdev. */
static void write_refusal(struct text_out *t)
{
	fprintf(t->out,
		"add table inet %1$s\n"
		"add chain inet %1$s refusal { type filter hook input priority -100; }\n"
		"flush chain inet %1$s refusal\n"
		"add rule inet %1$s refusal meta mark %2$u meta l4proto %3$s reject%4$s\n",
		t->table, REFUSED_MARK, service_protocol_name(t->rules->service),
		t->is_tcp ? " with tcp reset" : "");
}

/*
 * IPVS comes after the firewall, and discards each packet's entry of connection tracking. So a
 * firewall would drop a client's FIN as invalid, and the destination NAT for a container's port
 * would take every connection before IPVS sees it.
 */
static void write_untracking(struct text_out *t)
{
	const struct rules *rules = t->rules;

	fprintf(t->out,
		"add table inet %1$s\n"
		"add chain inet %1$s requests { type filter hook prerouting priority -300; }\n"
		"flush chain inet %1$s requests\n"
		"add rule inet %1$s requests iif != lo %2$s daddr %3$s %4$s dport %5$u notrack\n"
		"add chain inet %1$s answers { type filter hook output priority -300; }\n"
		"flush chain inet %1$s answers\n"
		"add rule inet %1$s answers oif != lo %2$s saddr %3$s %4$s sport %5$u notrack\n",
		t->table, t->ip, IP_TEXT(rules->ip), service_protocol_name(rules->service),
		rules->service->port);
}

/*
 * IPVS would also schedule what this node sends to its own server, such as a health check. Another
 * server would answer that to itself. So these packets have no port while they pass IPVS.
 */
static void write_hiding(struct text_out *t)
{
	const struct rules *rules = t->rules;

	fprintf(t->out,
		"add chain inet %1$s hide { type filter hook output priority -140; }\n"
		"flush chain inet %1$s hide\n"
		"add rule inet %1$s hide %2$s daddr %3$s %2$s saddr %3$s %4$s dport %5$u "
		"%4$s dport set 0 meta mark set %6$u\n"
		"add chain inet %1$s reveal { type filter hook input priority 200; }\n"
		"flush chain inet %1$s reveal\n"
		"add rule inet %1$s reveal meta mark %6$u %4$s dport 0 %4$s dport set %5$u\n",
		t->table, t->ip, IP_TEXT(rules->ip), service_protocol_name(rules->service),
		rules->service->port, HIDDEN_MARK + rules->service->port);
}

/* A router sends "packet too big" to the director. Any server may be the one that needs it. */
static void write_icmp_rule(struct text_out *t)
{
	const struct rules *rules = t->rules;
	unsigned source_port_bit = t->is_v4 ? 8 * (8 + 20) : 8 * (8 + 40);

	rule(t,
	     "%s daddr %s meta pkttype host %s @th,%u,16 %u limit rate 100/second "
	     "ether saddr set " MAC_FORMAT " ether daddr set ff:ff:ff:ff:ff:ff dup to \"%s\"",
	     t->ip, IP_TEXT(rules->ip),
	     t->is_v4 ? "icmp type destination-unreachable icmp code frag-needed" :
			"icmpv6 type packet-too-big",
	     source_port_bit, rules->service->port, MAC_BYTES(rules->link->mac), rules->link->name);
}

/* ---- the table ---- */

static void write_table(struct text_out *t)
{
	const struct rules *rules = t->rules;

	/* In one transaction: without a table the local server would reset the others' flows. */
	if (rules->replaces)
		fprintf(t->out, DELETE_TABLES, t->table);
	fprintf(t->out, "add table netdev %s\n", t->table);
	fprintf(t->out,
		"add set netdev %s lease { type ipv%c_addr; flags dynamic, timeout; size 64; }\n",
		t->table, t->is_v4 ? '4' : '6');
	server_set(t, "members", is_any);
	write_callers(t);
	if (rules->mode == RULES_FORWARD) {
		server_set(t, "live", keeps_flows);
		server_set(t, "ready", is_ready);
		server_map(t, "open", t->flow, t->is_tcp ? "3h" : "5m");
		server_map(t, "closing", t->flow, "30s");
		server_map(t, "clients", t->is_v4 ? "ip saddr" : "ip6 saddr", "5m");
		write_flow_chains(t);
		write_calls(t);
		write_refusal(t);
	} else {
		write_untracking(t);
		write_hiding(t);
	}

	chain(t, "packet", NULL);
	/* A director has forwarded these. */
	rule(t, "ether saddr @members ether saddr . %s saddr != @callers accept", t->ip);
	if (rules->mode == RULES_FORWARD)
		write_forwarding(t);
	else if (rules->mode == RULES_IPVS && !rules->lacks_flows)
		rule(t, "%s %s daddr != @lease drop",
		     t->is_tcp ? "tcp flags & (syn | ack) == syn" : "", t->ip);
	else
		rule(t, "drop");

	chain(t, "ingress", rules->link->name);
	rule(t, "%s daddr %s meta pkttype host %s dport %u goto packet", t->ip, IP_TEXT(rules->ip),
	     service_protocol_name(rules->service), rules->service->port);
	if (rules->mode == RULES_FORWARD)
		write_icmp_rule(t);

	chain(t, "renewal", NULL);
	for (unsigned steps = 1; steps <= RENEWAL_STEPS_MAX; steps++)
		rule(t, "%s %u update @lease { %s daddr timeout %ums }",
		     t->is_v4 ? "ip ttl" : "ip6 hoplimit", steps, t->ip, steps * RENEWAL_STEP_MS);
	chain(t, "loopback", "lo");
	rule(t, "%s daddr %s meta l4proto %u goto renewal", t->ip, IP_TEXT(rules->ip),
	     RENEWAL_PROTOCOL);
	if (rules->mode == RULES_FORWARD)
		rule(t, "meta mark %u %s daddr %s %s dport %u goto call", RULES_MARK_CALL, t->ip,
		     IP_TEXT(rules->ip), service_protocol_name(rules->service),
		     rules->service->port);
	if (rules->mode == RULES_IPVS)
		rule(t, "ip daddr " IPVS_SYNC_GROUP " udp dport %u meta mark != %u drop",
		     IPVS_SYNC_PORT, IPVS_SYNC_MARK);
}

static void name_keys(struct text_out *t)
{
	const struct config_service *s = t->rules->service;
	struct ip mask = { t->rules->ip->family, s->persistence_prefix };

	snprintf(t->flow, sizeof(t->flow), "%s . %s sport", t->is_v4 ? "ip saddr" : IPV6_KEY,
		 service_protocol_name(s));
	memset(mask.bytes, 0xff, ip_size(mask.family));
	mask = ip_first(&mask);
	if (s->persistence_s && s->persistence_prefix)
		snprintf(t->client, sizeof(t->client), "%s saddr & %s", t->ip, IP_TEXT(&mask));
	else
		snprintf(t->client, sizeof(t->client), "%s saddr", t->ip);
}

static char *finish(FILE *out, char **text)
{
	if (!fclose(out))
		return *text;
	free(*text);
	return NULL;
}

char *rules_text(const struct rules *rules)
{
	struct text_out t = { .rules = rules,
			      .is_tcp = rules->service->protocol == IPPROTO_TCP,
			      .is_v4 = rules->ip->family == AF_INET };
	char *text = NULL;
	size_t len;

	t.out = open_memstream(&text, &len);
	if (!t.out)
		return NULL;
	t.ip = t.is_v4 ? "ip" : "ip6";
	rules_table_name(rules->service->id, t.table);
	name_keys(&t);
	write_table(&t);
	return finish(t.out, &text);
}

static void print_client(FILE *out, int family, const uint8_t *bytes)
{
	const struct ip client = ip_from_bytes(family, bytes);

	fputs(family == AF_INET ? IP_TEXT(&client) : "0x", out);
	for (size_t i = IPV6_KEY_FIRST_BYTE; i < ip_size(family); i++)
		fprintf(out, "%02x", bytes[i]);
}

static void print_call(FILE *out, const struct rules *rules, const uint8_t *client,
		       const struct target *server)
{
	const struct target *self = BY_ID_FIND(rules->targets->v, rules->targets->nr,
					       rules->director);
	size_t size = ip_size(rules->ip->family);

	if (self && !memcmp(client, self->report.ip.bytes, size))
		fprintf(out, "add element netdev %s calls { %u : %u }\n",
			RULES_TABLE(rules->service->id), get_be16(client + size),
			SERVER_MARK + server->node);
}

char *rules_flows_text(const struct rules *rules, const uint8_t *clients, size_t nr,
		       const struct target *server)
{
	size_t size = ip_size(rules->ip->family), len;
	char *text = NULL;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		return NULL;
	for (size_t i = 0; i < nr; i++)
		print_call(out, rules, clients + i * (size + sizeof(uint16_t)), server);
	fprintf(out, "add element netdev %s open {", RULES_TABLE(rules->service->id));
	for (size_t i = 0; i < nr; i++, clients += size + sizeof(uint16_t)) {
		fputs(i ? ", " : " ", out);
		print_client(out, rules->ip->family, clients);
		fprintf(out, " . %u : " MAC_FORMAT, get_be16(clients + size),
			MAC_BYTES(server->report.mac));
	}
	fprintf(out, " }\n");
	return finish(out, &text);
}

int rules_delete(struct ruleset *ruleset, const char *table)
{
	char text[sizeof(DELETE_TABLES) + 4 * (size_t)RULES_NAME_MAX];

	snprintf(text, sizeof(text), DELETE_TABLES, table);
	return ruleset_apply(ruleset, text);
}

int rules_close(struct ruleset *ruleset, const char *table)
{
	char text[128];

	snprintf(text, sizeof(text), "flush set netdev %s lease\n", table);
	return ruleset_apply(ruleset, text);
}

/* Not by libnftables, which would first read all tables of the machine. */
bool rules_exist(struct rtnl *netfilter, const char *table)
{
	struct nlmsghdr *h = rtnl_begin(netfilter, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN, 0);
	struct nfgenmsg *header = mnl_nlmsg_put_extra_header(h, sizeof(*header));

	header->nfgen_family = NFPROTO_NETDEV;
	mnl_attr_put_strz(h, NFTA_CHAIN_TABLE, table);
	mnl_attr_put_strz(h, NFTA_CHAIN_NAME, "ingress");
	return rtnl_send(netfilter, NULL, NULL) != -ENOENT;
}

struct forwarding_search {
	uint8_t family; /* NFPROTO_* */
	bool forwards, drops; /* of the chain at hand */
	bool is_barred;
};

static int look_at_hook(const struct nlattr *attr, void *ctx)
{
	struct forwarding_search *search = ctx;

	search->forwards |= mnl_attr_get_type(attr) == NFTA_HOOK_HOOKNUM &&
			    get_be32(mnl_attr_get_payload(attr)) == NF_INET_FORWARD;
	return MNL_CB_OK;
}

/* firewalld's chain has the policy accept, and rejects in its last rule. */
static int look_at_attribute(const struct nlattr *attr, void *ctx)
{
	struct forwarding_search *search = ctx;
	uint16_t type = mnl_attr_get_type(attr);

	if (type == NFTA_CHAIN_HOOK)
		return mnl_attr_parse_nested(attr, look_at_hook, search);
	if (type == NFTA_CHAIN_POLICY)
		search->drops |= get_be32(mnl_attr_get_payload(attr)) == NF_DROP;
	if (type == NFTA_CHAIN_TABLE)
		search->drops |= !strcmp(mnl_attr_get_str(attr), "firewalld");
	return MNL_CB_OK;
}

static void look_at_chain(void *ctx, const struct nlmsghdr *h)
{
	const struct nfgenmsg *header = mnl_nlmsg_get_payload(h);
	struct forwarding_search *search = ctx;

	search->forwards = search->drops = false;
	if (header->nfgen_family == search->family || header->nfgen_family == NFPROTO_INET)
		mnl_attr_parse(h, sizeof(*header), look_at_attribute, search);
	search->is_barred |= search->forwards && search->drops;
}

bool rules_bar_forwarding(struct rtnl *netfilter, int family)
{
	struct forwarding_search search = { family == AF_INET ? NFPROTO_IPV4 : NFPROTO_IPV6 };

	mnl_nlmsg_put_extra_header(rtnl_begin(netfilter,
					      NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN,
					      NLM_F_DUMP),
				   sizeof(struct nfgenmsg));
	rtnl_send(netfilter, look_at_chain, &search);
	return search.is_barred;
}
