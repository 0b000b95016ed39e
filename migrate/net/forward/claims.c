/* SPDX-License-Identifier: GPL-2.0-or-later */
#define HASH_NONFATAL_OOM 1
#include "migrate/net/forward/claims.h"

#include <stdlib.h>
#include <string.h>

struct claim *claims_add(struct claims *claims, const struct inet_key *key, uint64_t stay)
{
	struct claim *c = HASH_COUNT(claims->by_key) < CLAIMS_MAX ? calloc(1, sizeof(*c)) : NULL;

	if (!c)
		return NULL;
	c->key = *key;
	c->stay = stay;
	c->is_new = true;
	HASH_ADD(hh, claims->by_key, key, sizeof(c->key), c);
	if (c->hh.tbl)
		return c;
	free(c);
	return NULL;
}

void claims_remove(struct claims *claims, struct claim *claim)
{
	HASH_DEL(claims->by_key, claim);
	free(claim);
}

static struct claim *find_exact(const struct claims *claims, const struct inet_key *key)
{
	struct claim *c;

	HASH_FIND(hh, claims->by_key, key, sizeof(*key), c);
	return c;
}

struct claim *claims_find(const struct claims *claims, const struct inet_key *key)
{
	struct claim *c = key->peer.port ? find_exact(claims, key) : NULL;
	struct inet_key wider = inet_key_port(key);

	if (c || (c = find_exact(claims, &wider)))
		return c;
	wider.local = inet_end_make(inet_end_family(&key->local), &in6addr_any, key->local.port);
	if ((c = find_exact(claims, &wider)))
		return c;
	wider.local = inet_end_make(AF_INET6, &in6addr_any, key->local.port);
	wider.is_dual = true;
	return find_exact(claims, &wider);
}

static bool is_own_address(const struct claims *claims, const struct inet_end *end)
{
	for (size_t i = 0; i < claims->nr_addresses; i++)
		if (!memcmp(claims->addresses[i].address, end->address, sizeof(end->address)))
			return true;
	return inet_end_is_loopback(end);
}

static bool is_unicast(const struct inet_end *end)
{
	return end->port && !inet_end_is_wildcard(end) && !inet_end_is_multicast(end) &&
	       !inet_end_is_link_local(end);
}

static struct claim *find_between(const struct claims *claims, uint8_t protocol,
				  const struct inet_end *local, const struct inet_end *peer)
{
	struct inet_key key = { .local = *local, .protocol = protocol };
	struct claim *c;

	if (!is_unicast(local) || !is_unicast(peer))
		return NULL;
	if (protocol == IPPROTO_TCP)
		key.peer = *peer;
	c = claims_find(claims, &key);
	return c && inet_end_is_wildcard(&c->key.local) && !is_own_address(claims, local) ? NULL :
											    c;
}

struct claim *claims_receiver(const struct claims *claims, const struct inet_packet *p)
{
	return find_between(claims, p->protocol, &p->to, &p->from);
}

struct claim *claims_sender(const struct claims *claims, uint64_t stay, const struct inet_packet *p)
{
	struct claim *c = p->error_type ? NULL :
					  find_between(claims, p->protocol, &p->from, &p->to);

	if (inet_end_is_loopback(&p->from) && !is_own_address(claims, &p->to))
		return NULL;
	/* The original may be killed before the gateway learns that the move is committed. */
	if (c && c->is_moving && claims->is_locked && inet_packet_is_reset(p))
		return NULL;
	return c && c->stay == stay && stay != STAY_HERE ? c : NULL;
}

bool claims_may_bind(const struct claims *claims, const struct inet_key *key)
{
	return key->local.port && key->local.port >= claims->lowest_port &&
	       (inet_end_is_wildcard(&key->local) || is_own_address(claims, &key->local));
}

bool claims_wanted_port(const struct claims *claims, const struct inet_packet *p,
			struct inet_key *ret_key)
{
	const struct inet_key key = { .local = p->from, .protocol = p->protocol };

	if (p->error_type || (p->protocol == IPPROTO_TCP && !inet_packet_is_syn(p)) ||
	    !is_unicast(&p->from) || claims_find(claims, &key))
		return false;
	*ret_key = key;
	return true;
}

/* The shares get smaller as ports get scarce, so that 4 + 8 + 64 + 384 jobs fit. */
unsigned claims_share(unsigned port)
{
	if (port >= 61440)
		return 1024;
	return port >= 57344 ? 512 : port >= 49152 ? 128 : port >= 36864 ? 32 : 0;
}

unsigned claims_port_at(unsigned place, uint32_t node)
{
	return place >= 61440 ? place ^ node % 4 * 1024 : place;
}

bool claims_takes_detour(const struct inet_packet *p, enum gateway_state state)
{
	if (p->from.port < CLAIMS_WELL_KNOWN_END || !is_unicast(&p->to) ||
	    inet_end_is_loopback(&p->from) || inet_end_is_loopback(&p->to) ||
	    !memcmp(p->from.address, p->to.address, sizeof(p->to.address)))
		return false;
	/* A datagram may be an answer, which must come from the address that was asked. */
	if (p->protocol == IPPROTO_UDP)
		return state == GATEWAY_AWAY;
	return state != GATEWAY_UP && inet_packet_is_syn(p);
}
