/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lookups, checks, commands and bytes. Pure, any thread. */
#include "cluster/config/config_service.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/config/config_address.h"
#include "cluster/config/config_apply.h"
#include "common/by_id.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

const char *const service_schedulers[] = { "rr",  "wrr", "lc", "wlc", "lblc", "lblcr", "dh", "sh",
					   "sed", "nq",	 "fo", "ovf", "mh",   "twos",  NULL };

const struct config_vip *config_vip_by_id(const struct config *c, uint32_t id)
{
	return BY_ID_FIND(c->vips, c->nr_vips, id);
}

const struct config_service *config_service_by_id(const struct config *c, uint32_t id)
{
	return BY_ID_FIND(c->services, c->nr_services, id);
}

const struct config_service *config_service_by_name(const struct config *c, const char *name)
{
	for (size_t i = 0; i < c->nr_services; i++)
		if (!strcmp(c->services[i].name, name))
			return &c->services[i];
	return NULL;
}

const struct config_service *config_service_rival(const struct config *c,
						  const struct service_spec *spec)
{
	const struct config_vip *vip = config_vip_between(c, &spec->vip.ip, &spec->vip.ip);

	for (size_t i = 0; vip && i < c->nr_services; i++) {
		const struct config_service *s = &c->services[i];

		if (s->vip == vip->id && s->protocol == spec->service.protocol &&
		    s->port == spec->service.port && strcmp(s->name, spec->service.name) != 0)
			return s;
	}
	return NULL;
}

bool config_service_has_node(const struct config_service *s, uint32_t node)
{
	return !s->nodes.n || config_ids_have(&s->nodes, node);
}

bool config_vip_has_member(const struct config *c, const struct config_vip *vip, uint32_t node)
{
	for (size_t i = 0; i < c->nr_services; i++)
		if (c->services[i].vip == vip->id && config_service_has_node(&c->services[i], node))
			return true;
	return config_ids_have(&vip->directors, node);
}

bool config_vip_may_direct(const struct config *c, const struct config_vip *vip, uint32_t node)
{
	return vip->directors.n ? config_ids_have(&vip->directors, node) :
				  config_vip_has_member(c, vip, node);
}

uint32_t config_service_weight(const struct config_service *s, uint32_t node)
{
	for (uint32_t i = 0; i < s->weighted.n; i++)
		if (s->weighted.v[i] == node)
			return s->weights.v[i];
	return 1;
}

uint16_t config_service_server_port(const struct config_service *s)
{
	return s->server_port ?: s->port;
}

/* ---- checks ---- */

struct service_spec service_spec_default(void)
{
	return (struct service_spec){ .service = { .protocol = IPPROTO_TCP,
						   .scheduler = "mh",
						   .sched_flags = SCHED_FALLBACK | SCHED_PORT,
						   .check_interval_s = 2,
						   .check_timeout_s = 5 } };
}

static bool is_one_of(const char *word, const char *const *words)
{
	while (*words && strcmp(*words, word) != 0)
		words++;
	return *words;
}

const char *service_needs_ipvs(const struct config_service *s)
{
	if (!s->port)
		return NULL;
	if (s->forwarding != FORWARD_DIRECT)
		return s->forwarding == FORWARD_NAT ? "forwarding by NAT" : "forwarding by tunnel";
	if (s->upper_threshold)
		return "a threshold";
	if (!is_one_of(s->scheduler, (const char *const[]){ "rr", "wrr", "sh", "mh", NULL }))
		return "a scheduler other than rr, wrr, sh and mh";
	return NULL;
}

static bool is_plain_word(const char *word)
{
	return !word[strspn(word, NAME_CHARACTERS)];
}

static const char *balancing_fault(const struct config_service *s, const struct config_vip *vip)
{
	if (!is_one_of(s->scheduler, service_schedulers) || s->sched_flags >= 2 * SCHED_FLAG_3)
		return "the scheduler is unknown";
	if (s->weighted.n != s->weights.n)
		return "a weight has no node";
	for (uint32_t i = 0; i < s->weights.n; i++)
		if (s->weights.v[i] > SERVICE_WEIGHT_MAX)
			return "a weight is too high";
	if (s->one_packet && s->protocol != IPPROTO_UDP)
		return "--one-packet is only for UDP";
	if (s->persistence_s > SERVICE_TIME_MAX_S)
		return "persistence can last 31 days at most";
	if (s->persistence_prefix > 8 * ip_size(vip->ip.family))
		return "--netmask is longer than the address";
	if (s->upper_threshold > SERVICE_THRESHOLD_MAX || s->lower_threshold > s->upper_threshold)
		return "--lower-threshold must not exceed --upper-threshold";
	return NULL;
}

const char *service_spec_fault(const struct service_spec *spec)
{
	const struct config_service *s = &spec->service;
	const struct config_vip *vip = &spec->vip;

	if (!apply_name_is_good(s->name, sizeof(s->name)) || !is_plain_word(s->name))
		return "a name is made of letters, digits, _ . and -, and begins with no . or -";
	if (!config_ip_is_usable(&vip->ip))
		return "the address cannot be a loopback, link-local, multicast or reserved one";
	if (!is_plain_word(vip->interface))
		return "the name of an interface is made of letters, digits, _ . and -";
	if ((s->protocol != IPPROTO_TCP && s->protocol != IPPROTO_UDP) ||
	    s->forwarding > FORWARD_TUNNEL || vip->engine > ENGINE_NFTABLES)
		return "the protocol, forwarding method or engine is unknown";
	if (s->server_port && s->forwarding != FORWARD_NAT)
		return "--server-port needs --forwarding nat";
	if (!s->port && s->check[0])
		return "--check needs a service with a port";
	if (!s->check_interval_s || s->check_interval_s > SERVICE_TIME_MAX_S ||
	    !s->check_timeout_s || s->check_timeout_s > SERVICE_TIME_MAX_S)
		return "the interval and the timeout of a check must be from 1 second to 31 days";
	return balancing_fault(s, vip);
}

/* ---- one service as bytes ---- */

/* The fields of struct service_spec in their order on the wire: numbers and lists, texts, flags. */
#define SPEC_FIELDS(VALUE, TEXT, FLAG) \
	TEXT(service.name) \
	VALUE(u32, service.revision) \
	VALUE(u8, service.protocol) \
	VALUE(u16, service.port) \
	VALUE(u16, service.server_port) \
	VALUE(u32s, service.nodes) \
	VALUE(u8, service.forwarding) \
	TEXT(service.scheduler) \
	VALUE(u8, service.sched_flags) \
	FLAG(service.one_packet) \
	VALUE(u32, service.persistence_s) \
	VALUE(u8, service.persistence_prefix) \
	VALUE(u32, service.upper_threshold) \
	VALUE(u32, service.lower_threshold) \
	VALUE(u32s, service.weighted) \
	VALUE(u32s, service.weights) \
	FLAG(service.by_load) \
	TEXT(service.check) \
	VALUE(u32, service.check_interval_s) \
	VALUE(u32, service.check_timeout_s) \
	VALUE(u32s, vip.directors) \
	TEXT(vip.interface) \
	VALUE(u8, vip.engine)

void service_spec_put(struct wire_writer *w, const struct service_spec *spec)
{
	config_ip_put(w, &spec->vip.ip);
#define VALUE(type, field) wire_put_##type(w, &spec->field);
#define TEXT(field) wire_put_str(w, &(const char *){ spec->field });
#define FLAG(field) wire_put_u8(w, &(uint8_t){ spec->field });
	SPEC_FIELDS(VALUE, TEXT, FLAG)
#undef VALUE
#undef TEXT
#undef FLAG
}

int service_spec_get(struct wire_reader *r, struct service_spec *spec)
{
	int e;

	*spec = (struct service_spec){ 0 };
	e = config_ip_get(r, &spec->vip.ip);
#define VALUE(type, field) e = e ?: wire_get_##type(r, &spec->field);
#define TEXT(field) e = e ?: get_long_text(r, spec->field, sizeof(spec->field));
#define FLAG(field) e = e ?: get_flag(r, &spec->field);
	SPEC_FIELDS(VALUE, TEXT, FLAG)
#undef VALUE
#undef TEXT
#undef FLAG
	return e ?: service_spec_fault(spec) ? -EINVAL : 0;
}

static struct service_spec spec_of(const struct config *c, const struct config_service *s)
{
	return (struct service_spec){ *s, *config_vip_by_id(c, s->vip) };
}

/* ---- commands ---- */

/* 1 if the two differ at most in their revision, 0 if in more, or -ENOMEM. */
static int is_same(struct service_spec a, const struct service_spec *b)
{
	struct wire_writer w;
	size_t half;
	int r;

	a.service.revision = b->service.revision;
	wire_writer_init(&w);
	service_spec_put(&w, &a);
	half = w.len;
	service_spec_put(&w, b);
	r = w.err ? -ENOMEM : w.len == 2 * half && !memcmp(w.buf, w.buf + half, half);
	wire_writer_release(&w);
	return r;
}

static int check_new(const struct config *c, const struct service_spec *spec)
{
	const struct ip *ip = &spec->vip.ip;

	if (spec->service.revision)
		return -ENOENT;
	if (config_node_at(c, ip) || config_range_of(c, ip))
		return -EADDRNOTAVAIL;
	if (config_service_rival(c, spec))
		return -EADDRINUSE;
	if (c->nr_services == CONFIG_SERVICES_MAX || c->last_service_id > INT32_MAX - 2 ||
	    (c->nr_vips == CONFIG_VIPS_MAX && !config_vip_between(c, ip, ip)))
		return -EMLINK;
	return 0;
}

/* 0: go on; 1: the service is as SPEC says already; or -errno. */
static int check_change(const struct config *c, const struct config_service *old,
			const struct service_spec *spec)
{
	const struct service_spec now = spec_of(c, old);
	int same = is_same(now, spec);

	if (same)
		return same;
	if (spec->service.revision != old->revision)
		return spec->service.revision ? -EAGAIN : -EEXIST;
	if (ip_compare(&now.vip.ip, &spec->vip.ip) || old->protocol != spec->service.protocol ||
	    old->port != spec->service.port)
		return -EINVAL;
	return 0;
}

static int set_service(struct config *c, const struct service_spec *spec)
{
	const struct config_service *old = config_service_by_name(c, spec->service.name);
	const struct config_vip *known = config_vip_between(c, &spec->vip.ip, &spec->vip.ip);
	int r = old ? check_change(c, old, spec) : check_new(c, spec);
	struct config_vip settings = spec->vip, *vip;
	const struct service_user user = old ? old->user : (struct service_user){ 0 };
	struct config_service *s;
	uint32_t id;

	if (r)
		return r < 0 ? r : 0;
	settings.id = known ? known->id : ++c->last_service_id;
	settings.director = known ? known->director : 0;
	settings.epoch = known ? known->epoch : VIP_FIRST_EPOCH;
	id = old ? old->id : ++c->last_service_id;
	vip = BY_ID_ADD(c->vips, c->nr_vips, settings.id);
	s = BY_ID_ADD(c->services, c->nr_services, id);
	if (!vip || !s)
		return -ENOMEM;
	*vip = settings;
	*s = spec->service;
	s->id = id;
	s->user = user;
	s->vip = vip->id;
	s->revision++;
	return 0;
}

/* Works on a copy of the lists, so that one refused service changes nothing. */
int apply_service_set(struct config *c, const struct cmd_service_set *cmd)
{
	struct wire_reader r = { cmd->specs.p, (const uint8_t *)cmd->specs.p + cmd->specs.len };
	struct service_spec spec;
	struct config next;
	int e;

	if (c->level < CONFIG_SERVICE_LEVEL)
		return -EOPNOTSUPP;
	next = (struct config){ .nodes = c->nodes,
				.nr_nodes = c->nr_nodes,
				.ranges = c->ranges,
				.nr_ranges = c->nr_ranges };
	e = config_services_copy(&next, c);
	while (!e && r.p != r.end)
		e = service_spec_get(&r, &spec) ?: set_service(&next, &spec);
	free(e ? next.vips : c->vips);
	free(e ? next.services : c->services);
	if (e)
		return e;
	c->vips = next.vips;
	c->nr_vips = next.nr_vips;
	c->services = next.services;
	c->nr_services = next.nr_services;
	c->last_service_id = next.last_service_id;
	return 0;
}

int apply_service_remove(struct config *c, const struct cmd_service_remove *cmd)
{
	const struct config_service *s = config_service_by_id(c, cmd->service);
	uint32_t vip = s ? s->vip : 0;

	if (c->level < CONFIG_SERVICE_LEVEL)
		return -EOPNOTSUPP;
	BY_ID_REMOVE(c->services, c->nr_services, cmd->service);
	for (size_t i = 0; i < c->nr_services; i++)
		if (c->services[i].vip == vip)
			return 0;
	BY_ID_REMOVE(c->vips, c->nr_vips, vip);
	return 0;
}

static bool is_valid_user(struct service_user u)
{
	return u.kind == SERVICE_USER_ONE || (u.kind <= SERVICE_USER_ALL && !u.uid);
}

int apply_service_set_user(struct config *c, const struct cmd_service_set_user *cmd)
{
	struct config_service *s = (struct config_service *)config_service_by_name(c, cmd->service);
	const struct service_user user = { cmd->kind, cmd->uid };

	if (c->level < CONFIG_SERVICE_USER_LEVEL)
		return -EOPNOTSUPP;
	if (!is_valid_user(user))
		return -EINVAL;
	if (s && (!cmd->is_first || s->user.kind == SERVICE_USER_FIRST))
		s->user = user;
	return s ? 0 : -ENOENT;
}

bool config_service_admits(const struct config *c, const struct config_service *s, uint32_t uid)
{
	return c->level < CONFIG_SERVICE_USER_LEVEL || s->user.kind == SERVICE_USER_ALL || !uid ||
	       uid == s->user.uid;
}

int apply_vip_direct(struct config *c, const struct cmd_vip_direct *cmd)
{
	struct config_vip *vip = BY_ID_FIND(c->vips, c->nr_vips, cmd->vip);

	if (c->level < CONFIG_SERVICE_LEVEL)
		return -EOPNOTSUPP;
	if (!vip)
		return -ENOENT;
	if (vip->epoch != cmd->expected)
		return -EAGAIN;
	vip->director = cmd->node;
	vip->epoch++;
	return 0;
}

/* ---- the lists ---- */

int config_services_copy(struct config *to, const struct config *from)
{
	to->last_service_id = from->last_service_id;
	to->vips = NULL;
	to->services = NULL;
	to->nr_vips = to->nr_services = 0;
	if (!from->nr_services)
		return 0;
	to->vips = calloc(from->nr_vips, sizeof(*to->vips));
	to->services = calloc(from->nr_services, sizeof(*to->services));
	if (!to->vips || !to->services)
		return -ENOMEM;
	to->nr_vips = from->nr_vips;
	to->nr_services = from->nr_services;
	memcpy(to->vips, from->vips, to->nr_vips * sizeof(*to->vips));
	memcpy(to->services, from->services, to->nr_services * sizeof(*to->services));
	return 0;
}

/* Each service repeats its address's fields. */
void config_services_put(struct wire_writer *w, const struct config *c)
{
	wire_put_u32(w, &c->last_service_id);
	wire_put_u32(w, &(uint32_t){ (uint32_t)c->nr_services });
	for (size_t i = 0; i < c->nr_services; i++) {
		const struct service_spec spec = spec_of(c, &c->services[i]);

		service_spec_put(w, &spec);
		wire_put_u32(w, &spec.service.id);
		wire_put_u32(w, &spec.vip.id);
		wire_put_u32(w, &spec.vip.director);
		wire_put_u64(w, &spec.vip.epoch);
	}
}

static int get_service(struct wire_reader *r, struct config *c)
{
	struct service_spec spec;
	struct config_service *s;
	struct config_vip *vip;

	if (service_spec_get(r, &spec) || wire_get_u32(r, &spec.service.id) ||
	    wire_get_u32(r, &spec.vip.id) || wire_get_u32(r, &spec.vip.director) ||
	    wire_get_u64(r, &spec.vip.epoch) || !spec.service.id || !spec.vip.id ||
	    config_service_by_id(c, spec.service.id))
		return -EBADMSG;
	spec.service.vip = spec.vip.id;
	vip = BY_ID_ADD(c->vips, c->nr_vips, spec.vip.id);
	s = BY_ID_ADD(c->services, c->nr_services, spec.service.id);
	if (!vip || !s)
		return -ENOMEM;
	*vip = spec.vip;
	*s = spec.service;
	return c->nr_vips > CONFIG_VIPS_MAX ? -EBADMSG : 0;
}

int config_services_get(struct wire_reader *r, struct config *c)
{
	uint32_t nr;
	int e = 0;

	if (r->p == r->end)
		return 0;
	if (wire_get_u32(r, &c->last_service_id) || wire_get_u32(r, &nr) ||
	    (!c->last_service_id && (nr || r->p == r->end)) || nr > CONFIG_SERVICES_MAX)
		return -EBADMSG;
	for (uint32_t i = 0; i < nr && !e; i++)
		e = get_service(r, c);
	return e;
}

bool config_service_users_are_used(const struct config *c)
{
	return c->level >= CONFIG_SERVICE_USER_LEVEL && c->nr_services;
}

/* In the order of the services. */
void config_service_users_put(struct wire_writer *w, const struct config *c)
{
	for (size_t i = 0; i < c->nr_services; i++) {
		wire_put_u8(w, &c->services[i].user.kind);
		wire_put_u32(w, &c->services[i].user.uid);
	}
}

int config_service_users_get(struct wire_reader *r, struct config *c)
{
	for (size_t i = 0; config_service_users_are_used(c) && i < c->nr_services; i++) {
		struct service_user *u = &c->services[i].user;

		if (wire_get_u8(r, &u->kind) || wire_get_u32(r, &u->uid) || !is_valid_user(*u))
			return -EBADMSG;
	}
	return 0;
}

uint16_t service_scheduler_bit(const char *name)
{
	for (unsigned i = 0; service_schedulers[i]; i++)
		if (!strcmp(service_schedulers[i], name))
			return (uint16_t)(1u << i);
	return 0;
}
