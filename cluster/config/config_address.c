/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lookups, commands and bytes. Pure, any thread. */
#include "cluster/config/config_address.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "cluster/config/config_apply.h"
#include "cluster/config/config_service.h"
#include "common/array.h"
#include "common/by_id.h"

struct wire_blob config_ip_blob(const struct ip *ip)
{
	return (struct wire_blob){ ip->bytes, (uint32_t)ip_size(ip->family) };
}

struct ip config_ip_of_blob(const struct wire_blob *b)
{
	if (b->len != ip_size(AF_INET) && b->len != ip_size(AF_INET6))
		return (struct ip){ 0 };
	return ip_from_bytes(b->len == ip_size(AF_INET) ? AF_INET : AF_INET6, b->p);
}

bool config_ip_is_usable(const struct ip *ip)
{
	if (ip->family == AF_INET)
		return ip->bytes[0] != 0 && ip->bytes[0] != 127 && ip->bytes[0] < 224;
	/* Global and unique local addresses. */
	return ip->family == AF_INET6 &&
	       ((ip->bytes[0] & 0xe0) == 0x20 || (ip->bytes[0] & 0xfe) == 0xfc);
}

const struct config_range *config_range_overlapping(const struct config *c, const struct ip *first,
						    const struct ip *last)
{
	for (size_t i = 0; i < c->nr_ranges; i++)
		if (ip_compare(&c->ranges[i].first, last) <= 0 &&
		    ip_compare(first, &c->ranges[i].last) <= 0)
			return &c->ranges[i];
	return NULL;
}

const struct config_range *config_range_of(const struct config *c, const struct ip *ip)
{
	return config_range_overlapping(c, ip, ip);
}

bool config_ids_have(const struct wire_u32s *ids, uint32_t id)
{
	for (uint32_t i = 0; i < ids->n; i++)
		if (ids->v[i] == id)
			return true;
	return false;
}

bool config_range_allows(const struct config_range *range, const struct wire_cred *user,
			 const struct wire_u32s *groups)
{
	for (uint32_t i = 0; i < groups->n; i++)
		if (config_ids_have(&range->groups, groups->v[i]))
			return true;
	return !user->uid || range->everybody || config_ids_have(&range->users, user->uid) ||
	       config_ids_have(&range->groups, user->gid);
}

const struct config_claim *config_claim_of(const struct config *c, const struct ip *ip,
					   uint32_t node)
{
	for (size_t i = 0; i < c->nr_claims; i++)
		if (!ip_compare(&c->claims[i].ip, ip) && (!node || c->claims[i].node == node))
			return &c->claims[i];
	return NULL;
}

const struct config_node *config_node_at(const struct config *c, const struct ip *ip)
{
	struct ip own;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		const struct host_list hosts = host_list_of(n->host, n->other_hosts);

		for (size_t i = 0; i < hosts.nr; i++)
			if (!ip_parse(hosts.v[i], &own) && !ip_compare(&own, ip))
				return n;
	}
	return NULL;
}

/* ---- commands ---- */

/* config.c calls this file, so config_node_by_id() would make a call cycle. */
static bool has_node(const struct config *c, uint32_t id)
{
	return BY_ID_FIND(c->nodes, c->nr_nodes, id) != NULL;
}

static bool is_range(const struct config_range *range)
{
	return config_ip_is_usable(&range->first) && config_ip_is_usable(&range->last) &&
	       range->first.family == range->last.family &&
	       ip_compare(&range->first, &range->last) <= 0;
}

static struct config_range *same_range(struct config *c, const struct ip *first,
				       const struct ip *last)
{
	struct config_range *range = (struct config_range *)config_range_of(c, first);

	return range && !ip_compare(&range->first, first) && !ip_compare(&range->last, last) ?
		       range :
		       NULL;
}

int apply_range_set(struct config *c, const struct cmd_range_set *cmd)
{
	struct config_range new = { config_ip_of_blob(&cmd->first), config_ip_of_blob(&cmd->last),
				    cmd->everybody != 0, cmd->users, cmd->groups };
	struct config_range *range = same_range(c, &new.first, &new.last);

	if (c->level < CONFIG_ADDRESS_LEVEL)
		return -EOPNOTSUPP;
	if (!is_range(&new))
		return -EINVAL;
	if (range) {
		*range = new;
		return 0;
	}
	if (config_range_overlapping(c, &new.first, &new.last))
		return -EEXIST;
	if (config_vip_between(c, &new.first, &new.last))
		return -EADDRINUSE;
	if (c->nr_ranges == CONFIG_RANGES_MAX)
		return -EMLINK;
	return ARRAY_ADD(c->ranges, c->nr_ranges, new);
}

int apply_range_remove(struct config *c, const struct cmd_range_remove *cmd)
{
	struct ip first = config_ip_of_blob(&cmd->first), last = config_ip_of_blob(&cmd->last);
	struct config_range *range = same_range(c, &first, &last);

	if (c->level < CONFIG_ADDRESS_LEVEL)
		return -EOPNOTSUPP;
	if (!range)
		return 0;
	for (size_t i = 0; i < c->nr_claims; i++)
		if (config_range_of(c, &c->claims[i].ip) == range)
			return -EBUSY;
	c->nr_ranges--;
	memmove(range, range + 1, (size_t)(c->ranges + c->nr_ranges - range) * sizeof(*range));
	return 0;
}

int apply_address_claim(struct config *c, const struct cmd_address_claim *cmd)
{
	struct ip ip = config_ip_of_blob(&cmd->address);
	struct config_claim *claim = (struct config_claim *)config_claim_of(c, &ip, cmd->node);
	const struct config_claim *any = config_claim_of(c, &ip, 0);

	if (c->level < CONFIG_ADDRESS_LEVEL)
		return -EOPNOTSUPP;
	if (!apply_name_is_good(cmd->job, CONFIG_NAME_MAX) || !has_node(c, cmd->node))
		return -EINVAL;
	if (!config_range_of(c, &ip))
		return -EADDRNOTAVAIL;
	if (any && strcmp(any->job, cmd->job) != 0)
		return -EADDRINUSE;
	if (!any && c->level >= CONFIG_ONE_HOLDER_LEVEL && config_node_at(c, &ip))
		return -EADDRINUSE;
	if (!claim && c->nr_claims == CONFIG_CLAIMS_MAX)
		return -EMLINK;
	if (!claim && ARRAY_RESERVE(c->claims, c->nr_claims + 1))
		return -ENOMEM;
	claim = claim ? claim : &c->claims[c->nr_claims++];
	*claim = (struct config_claim){ .ip = ip,
					.node = cmd->node,
					.cpid = cmd->cpid,
					.uid = cmd->uid,
					.serial = cmd->serial };
	memcpy(claim->job, cmd->job, strlen(cmd->job));
	return 0;
}

int apply_address_release(struct config *c, const struct cmd_address_release *cmd)
{
	size_t kept = 0;

	if (c->level < CONFIG_ADDRESS_LEVEL)
		return -EOPNOTSUPP;
	for (size_t i = 0; i < c->nr_claims; i++)
		if (c->claims[i].node != cmd->node || c->claims[i].serial != cmd->serial)
			c->claims[kept++] = c->claims[i];
	c->nr_claims = kept;
	return 0;
}

void config_claims_prune(struct config *c)
{
	size_t kept = 0;

	for (size_t i = 0; i < c->nr_claims; i++)
		if (has_node(c, c->claims[i].node))
			c->claims[kept++] = c->claims[i];
	c->nr_claims = kept;
}

/* ---- bytes ---- */

void config_ip_put(struct wire_writer *w, const struct ip *ip)
{
	struct wire_blob blob = config_ip_blob(ip);

	wire_put_blob(w, &blob);
}

int config_ip_get(struct wire_reader *r, struct ip *ret_ip)
{
	struct wire_blob blob;

	if (wire_get_blob(r, &blob) < 0)
		return -EBADMSG;
	*ret_ip = config_ip_of_blob(&blob);
	return 0;
}

void config_addresses_put(struct wire_writer *w, const struct config *c)
{
	wire_put_u32(w, &(uint32_t){ (uint32_t)c->nr_ranges });
	wire_put_u32(w, &(uint32_t){ (uint32_t)c->nr_claims });
	for (const struct config_range *r = c->ranges; r < c->ranges + c->nr_ranges; r++) {
		config_ip_put(w, &r->first);
		config_ip_put(w, &r->last);
		wire_put_u8(w, &(uint8_t){ r->everybody });
		wire_put_u32s(w, &r->users);
		wire_put_u32s(w, &r->groups);
	}
	for (size_t i = 0; i < c->nr_claims; i++) {
		const struct config_claim *claim = &c->claims[i];
		const char *job = claim->job;

		config_ip_put(w, &claim->ip);
		wire_put_u32(w, &claim->node);
		wire_put_name(w, &job);
		wire_put_u32(w, &claim->cpid);
		wire_put_u32(w, &claim->uid);
		wire_put_u64(w, &claim->serial);
	}
}

/* The command checks it. */
static int get_range(struct wire_reader *r, struct config *c)
{
	struct cmd_range_set cmd;

	if (wire_get_blob(r, &cmd.first) < 0 || wire_get_blob(r, &cmd.last) < 0 ||
	    wire_get_u8(r, &cmd.everybody) < 0 || wire_get_u32s(r, &cmd.users) < 0 ||
	    wire_get_u32s(r, &cmd.groups) < 0)
		return -EBADMSG;
	return apply_range_set(c, &cmd);
}

static int get_claim(struct wire_reader *r, struct config_claim *claim)
{
	const char *job;

	if (config_ip_get(r, &claim->ip) < 0 || wire_get_u32(r, &claim->node) < 0 ||
	    wire_get_name(r, &job) < 0 || wire_get_u32(r, &claim->cpid) < 0 ||
	    wire_get_u32(r, &claim->uid) < 0 || wire_get_u64(r, &claim->serial) < 0 ||
	    !apply_name_is_good(job, sizeof(claim->job)))
		return -EBADMSG;
	memcpy(claim->job, job, strlen(job));
	return 0;
}

int config_addresses_get(struct wire_reader *r, struct config *c)
{
	uint32_t nr_ranges, nr_claims;

	if (r->p == r->end)
		return 0;
	if (wire_get_u32(r, &nr_ranges) < 0 || wire_get_u32(r, &nr_claims) < 0 ||
	    (!nr_ranges && r->p == r->end) || nr_claims > CONFIG_CLAIMS_MAX)
		return -EBADMSG;
	for (uint32_t i = 0; i < nr_ranges; i++) {
		int e = get_range(r, c);

		if (e)
			return e == -ENOMEM ? e : -EBADMSG;
	}
	c->claims = nr_claims ? calloc(nr_claims, sizeof(*c->claims)) : NULL;
	if (nr_claims && !c->claims)
		return -ENOMEM;
	for (; c->nr_claims < nr_claims; c->nr_claims++)
		if (get_claim(r, &c->claims[c->nr_claims]) ||
		    !config_range_of(c, &c->claims[c->nr_claims].ip))
			return -EBADMSG;
	return 0;
}
