/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/options.h"

#include <limits.h>
#include <netinet/in.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "cluster/client/service_text.h"
#include "common/bytes.h"
#include "common/escape.h"
#include "common/input.h"

const struct cli_option service_options[] = {
	{ "json", OPTION_JSON, NULL, 0, "list, show: as JSON", 0 },
	{ NULL, 0, NULL, 0, "Where a service is:", 1 },
	{ "address", OPTION_ADDRESS, "ADDRESS", 0, "Its IPv4 or IPv6 address", 1 },
	{ "port", OPTION_PORT, "PORT", 0, "Its port; import takes several", 1 },
	{ "protocol", OPTION_PROTOCOL, "tcp|udp", 0, "Its protocol (default tcp)", 1 },
	{ "udp", OPTION_UDP, NULL, 0, "The same as --protocol udp", 1 },
	{ "nodes", OPTION_NODES, "NODE,...|all", 0, "The nodes that may serve it (default all)",
	  1 },
	{ "user", OPTION_USER, "USER|first|all", 0,
	  "Whose programs may serve it, besides root's (default first)", 1 },
	{ NULL, 0, NULL, 0, "For all services of its address:", 2 },
	{ "directors", OPTION_DIRECTORS, "NODE,...|all", 0, "The nodes that may direct it", 2 },
	{ "interface", OPTION_INTERFACE, "NAME|auto", 0, "The interface that its clients reach",
	  2 },
	{ "engine", OPTION_ENGINE, "auto|ipvs|nftables", 0, "What forwards the packets", 2 },
	{ NULL, 0, NULL, 0, "How connections are spread:", 3 },
	{ "scheduler", OPTION_SCHEDULER, "NAME", 0, "A scheduler of ipvsadm(8) (default mh)", 3 },
	{ "sched-flags", OPTION_SCHED_FLAGS, "FLAG,...|none", 0,
	  "For sh and mh: fallback, port (default both)", 3 },
	{ "weight", OPTION_WEIGHT, "NODE=N,...|none", 0, "A node's share, 0 to 1000 (default 1)",
	  3 },
	{ "follow-load", OPTION_FOLLOW_LOAD, "yes|no", OPTION_ARG_OPTIONAL,
	  "Give busy nodes fewer new connections", 3 },
	{ "persistent", OPTION_PERSISTENT, "TIME", 0,
	  "Keep a client with one node for TIME; 0: do not", 3 },
	{ "netmask", OPTION_NETMASK, "BITS", 0, "For that, a network of this size is one client",
	  3 },
	{ "one-packet", OPTION_ONE_PACKET, "yes|no", OPTION_ARG_OPTIONAL,
	  "UDP: schedule each datagram by itself", 3 },
	{ "upper-threshold", OPTION_UPPER_THRESHOLD, "N", 0,
	  "Give a node no more than N connections; 0: no limit", 3 },
	{ "lower-threshold", OPTION_LOWER_THRESHOLD, "N", 0,
	  "Give it new ones again when it has fewer than N", 3 },
	{ "forwarding", OPTION_FORWARDING, "dr|nat|tunnel", 0,
	  "How packets reach a node (default dr: direct routing)", 3 },
	{ "server-port", OPTION_SERVER_PORT, "PORT", 0,
	  "With nat: the port on which the nodes listen", 3 },
	{ NULL, 0, NULL, 0, "Its health check:", 4 },
	{ "check", OPTION_CHECK, "COMMAND", 0,
	  "A node takes part only while COMMAND succeeds there, run as root; '': none", 4 },
	{ "check-interval", OPTION_CHECK_INTERVAL, "TIME", 0,
	  "The pause between checks (default 2s)", 4 },
	{ "check-timeout", OPTION_CHECK_TIMEOUT, "TIME", 0,
	  "A check that takes longer fails (default 5s)", 4 },
	{ 0 },
};

const char *service_option_name(enum service_option option)
{
	const struct cli_option *o = service_options;

	while (o->key != (int)option)
		o++;
	return o->name;
}

/* One option's value, and where a complaint about it goes. */
struct value {
	const struct setting *setting;
	struct text text;
	char *error;
};

/* Returns false. */
static bool complain(const struct value *v, const char *remedy)
{
	format_line(v->error, SERVICE_ERROR_MAX, "--%s %.80s: %s",
		    service_option_name(v->setting->option), v->setting->value, remedy);
	return false;
}

static bool take_number(const struct value *v, uint32_t min, uint32_t max, uint32_t *ret_n)
{
	char remedy[64];
	uint64_t n;

	snprintf(remedy, sizeof(remedy), "give a number from %u to %u", min, max);
	if (input_number(v->text, min, max, &n))
		return complain(v, remedy);
	*ret_n = (uint32_t)n;
	return true;
}

static bool take_port(const struct value *v, uint32_t min, uint16_t *ret_port)
{
	uint32_t port = 0;
	bool is_good = take_number(v, min, UINT16_MAX, &port);

	*ret_port = (uint16_t)port;
	return is_good;
}

static bool take_time(const struct value *v, uint32_t min_s, uint32_t *ret_s)
{
	uint64_t s;

	if (input_time(v->text, &s) || s < min_s || s > SERVICE_TIME_MAX_S)
		return complain(
			v, input_remedy(v->text,
					"give a time such as 30s or 5min, of at most 31 days"));
	*ret_s = (uint32_t)s;
	return true;
}

static bool take_choice(const struct value *v, struct text word, const char *const *choices,
			uint8_t *ret_index)
{
	char remedy[128] = "give one of";

	for (uint8_t i = 0; choices[i]; i++) {
		size_t len = strlen(remedy);

		if (input_is(word, choices[i])) {
			*ret_index = i;
			return true;
		}
		snprintf(remedy + len, sizeof(remedy) - len, "%s %s", i ? "," : "", choices[i]);
	}
	return complain(v, remedy);
}

static bool take_user(const struct value *v, struct service_user *ret_user)
{
	char name[LOGIN_NAME_MAX];
	const struct passwd *user;
	uint64_t uid = 0;

	*ret_user = (struct service_user){ input_is(v->text, "all") ? SERVICE_USER_ALL :
								      SERVICE_USER_FIRST };
	if (input_is(v->text, "first") || input_is(v->text, "all"))
		return true;
	snprintf(name, sizeof(name), "%.*s", (int)text_len(input_trim(v->text)),
		 input_trim(v->text).p);
	user = getpwnam(name);
	if (!user && input_number(v->text, 0, UINT32_MAX - 1, &uid))
		return complain(v, "give the name or the number of a user, first, or all");
	*ret_user = (struct service_user){ SERVICE_USER_ONE, user ? user->pw_uid : (uint32_t)uid };
	return true;
}

static bool take_flag(const struct value *v, bool *ret_flag)
{
	*ret_flag = true;
	return !v->setting->value || !input_flag(v->text, ret_flag) ||
	       complain(v, "give one of no, yes");
}

static bool take_text(const struct value *v, struct text text, char *ret_text, size_t size)
{
	char remedy[64];

	snprintf(remedy, sizeof(remedy), "give at most %zu characters", size - 1);
	if (text_len(text) >= size)
		return complain(v, remedy);
	snprintf(ret_text, size, "%.*s", (int)text_len(text), text.p);
	return true;
}

static bool take_address(const struct value *v, struct ip *ret_ip)
{
	char text[IP_TEXT_MAX];

	if (!take_text(v, input_trim(v->text), text, sizeof(text)) || strchr(text, '/') ||
	    ip_parse(text, ret_ip))
		return complain(v, "give one IPv4 or IPv6 address, without a prefix or port");
	return true;
}

/* ---- nodes ---- */

/* Returns the node's place in IDS, where it is added if it is new; or -1. */
static int take_node(const struct value *v, struct text word, const struct config *c,
		     struct wire_u32s *ids)
{
	char name[CONFIG_NAME_MAX], remedy[SERVICE_ERROR_MAX / 2];
	const struct config_node *n;
	uint32_t at = 0;

	if (!take_text(v, word, name, sizeof(name)))
		return -1;
	n = c ? config_node_called(c, name) : NULL;
	snprintf(remedy, sizeof(remedy), "there is no node %s: see cfs status", name);
	while (n && at < ids->n && ids->v[at] != n->id)
		at++;
	if ((c && !n) || at == WIRE_U32S_MAX) {
		complain(v, n ? "name at most 64 nodes" : remedy);
		return -1;
	}
	if (n && at == ids->n)
		ids->v[ids->n++] = n->id;
	return (int)at;
}

static bool take_nodes(const struct value *v, const struct config *c, struct wire_u32s *ret_ids)
{
	struct text rest = v->text, word;
	size_t nr_words = 0;

	ret_ids->n = 0;
	if (input_is(v->text, "all"))
		return true;
	for (; input_item(&rest, &word); nr_words++)
		if (take_node(v, word, c, ret_ids) < 0)
			return false;
	return nr_words || complain(v, "give the names of nodes, or all");
}

static bool take_weights(const struct value *v, const struct config *c, struct config_service *s)
{
	static const char remedy[] = "give NODE=WEIGHT with a weight from 0 to 1000, or none";
	struct text rest = v->text, word;
	size_t nr_words = 0;

	if (input_is(v->text, "none")) {
		s->weighted.n = s->weights.n = 0;
		return true;
	}
	for (; input_item(&rest, &word); nr_words++) {
		const char *equals = memrchr(word.p, '=', text_len(word));
		uint64_t weight;
		int at;

		if (!equals || input_number((struct text){ equals + 1, word.end }, 0,
					    SERVICE_WEIGHT_MAX, &weight))
			return complain(v, remedy);
		at = take_node(v, (struct text){ word.p, equals }, c, &s->weighted);
		if (at < 0)
			return false;
		s->weights.v[at] = (uint32_t)weight;
		s->weights.n = s->weighted.n;
	}
	return nr_words || complain(v, remedy);
}

/* ---- scheduling ---- */

static bool take_scheduler(const struct value *v, struct config_service *s)
{
	uint8_t index;

	if (!take_choice(v, v->text, service_schedulers, &index))
		return false;
	snprintf(s->scheduler, sizeof(s->scheduler), "%s", service_schedulers[index]);
	return true;
}

static bool take_sched_flags(const struct value *v, uint8_t *ret_flags)
{
	static const char *const names[] = { "none",	    "fallback", "port",	       "flag-1",
					     "flag-2",	    "flag-3",	"sh-fallback", "sh-port",
					     "mh-fallback", "mh-port",	NULL };
	static const uint8_t bits[] = { 0,
					SCHED_FALLBACK,
					SCHED_PORT,
					SCHED_FALLBACK,
					SCHED_PORT,
					SCHED_FLAG_3,
					SCHED_FALLBACK,
					SCHED_PORT,
					SCHED_FALLBACK,
					SCHED_PORT };
	struct text rest = v->text, word;
	uint8_t index;

	for (*ret_flags = 0; input_item(&rest, &word); *ret_flags |= bits[index])
		if (!take_choice(v, word, names, &index))
			return false;
	return true;
}

/* A number of bits, or for IPv4 a mask as ipvsadm takes it. */
static bool take_netmask(const struct value *v, uint8_t *ret_prefix)
{
	struct ip mask;
	uint64_t bits;

	if (!ip_parse(v->setting->value, &mask) && mask.family == AF_INET) {
		uint32_t host_bits = ~get_be32(mask.bytes);

		bits = host_bits & (host_bits + 1) ? 0 :
						     32 - (uint64_t)__builtin_popcount(host_bits);
	} else if (input_number(v->text, 1, 128, &bits)) {
		bits = 0;
	}
	*ret_prefix = (uint8_t)bits;
	return bits ||
	       complain(v, "give a number of bits such as 24, or a mask such as 255.255.255.0");
}

static bool take_protocol(const struct value *v, uint8_t *ret_protocol)
{
	uint8_t is_udp = 1;

	if (v->setting->value &&
	    !take_choice(v, v->text, (const char *const[]){ "tcp", "udp", NULL }, &is_udp))
		return false;
	*ret_protocol = is_udp ? IPPROTO_UDP : IPPROTO_TCP;
	return true;
}

bool setting_apply(const struct setting *setting, const struct config *c, struct service_spec *spec,
		   char ret_error[SERVICE_ERROR_MAX])
{
	const struct value v = { setting, input_of(setting->value ?: ""), ret_error };
	struct config_service *s = &spec->service;
	struct config_vip *vip = &spec->vip;

	switch (setting->option) {
	case OPTION_ADDRESS:
		return take_address(&v, &vip->ip);
	case OPTION_PORT:
		return take_port(&v, 1, &s->port);
	case OPTION_PROTOCOL:
	case OPTION_UDP:
		return take_protocol(&v, &s->protocol);
	case OPTION_NODES:
		return take_nodes(&v, c, &s->nodes);
	case OPTION_USER:
		return take_user(&v, &s->user);
	case OPTION_DIRECTORS:
		return take_nodes(&v, c, &vip->directors);
	case OPTION_INTERFACE:
		return take_text(&v, input_is(v.text, "auto") ? input_of("") : input_trim(v.text),
				 vip->interface, sizeof(vip->interface));
	case OPTION_ENGINE:
		return take_choice(&v, v.text, vip_engine_names, &vip->engine);
	case OPTION_FORWARDING:
		if (s->forwarding == FORWARD_NAT && !input_is(v.text, "nat"))
			s->server_port = 0;
		return take_choice(&v, v.text, service_forwarding_names, &s->forwarding);
	case OPTION_SERVER_PORT:
		return take_port(&v, 0, &s->server_port);
	case OPTION_SCHEDULER:
		return take_scheduler(&v, s);
	case OPTION_SCHED_FLAGS:
		return take_sched_flags(&v, &s->sched_flags);
	case OPTION_ONE_PACKET:
		return take_flag(&v, &s->one_packet);
	case OPTION_PERSISTENT:
		return take_time(&v, 0, &s->persistence_s);
	case OPTION_NETMASK:
		return take_netmask(&v, &s->persistence_prefix);
	case OPTION_WEIGHT:
		return take_weights(&v, c, s);
	case OPTION_FOLLOW_LOAD:
		return take_flag(&v, &s->by_load);
	case OPTION_UPPER_THRESHOLD:
		return take_number(&v, 0, SERVICE_THRESHOLD_MAX, &s->upper_threshold);
	case OPTION_LOWER_THRESHOLD:
		return take_number(&v, 0, SERVICE_THRESHOLD_MAX, &s->lower_threshold);
	case OPTION_CHECK:
		return take_text(&v, v.text, s->check, sizeof(s->check));
	case OPTION_CHECK_INTERVAL:
		return take_time(&v, 1, &s->check_interval_s);
	case OPTION_CHECK_TIMEOUT:
		return take_time(&v, 1, &s->check_timeout_s);
	case OPTION_JSON:
		break;
	}
	return true;
}
