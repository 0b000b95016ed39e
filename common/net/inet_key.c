/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/net/inet_key.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

static const uint8_t mapped[12] = { [10] = 0xff, [11] = 0xff }, zeros[16];

struct inet_end inet_end_make(int family, const void *address, uint16_t port)
{
	struct inet_end end = { .port = port };

	if (family == AF_INET6) {
		memcpy(end.address, address, 16);
	} else {
		memcpy(end.address, mapped, sizeof(mapped));
		memcpy(end.address + sizeof(mapped), address, 4);
	}
	return end;
}

struct inet_end inet_end_of(const union inet_sockaddr *sa)
{
	if (sa->any.sa_family == AF_INET6)
		return inet_end_make(AF_INET6, &sa->v6.sin6_addr, ntohs(sa->v6.sin6_port));
	return inet_end_make(AF_INET, &sa->v4.sin_addr, ntohs(sa->v4.sin_port));
}

socklen_t inet_end_sockaddr(const struct inet_end *end, int family, union inet_sockaddr *ret_sa)
{
	memset(ret_sa, 0, sizeof(*ret_sa));
	ret_sa->any.sa_family = (sa_family_t)family;
	if (family == AF_INET6) {
		ret_sa->v6.sin6_port = htons(end->port);
		memcpy(&ret_sa->v6.sin6_addr, end->address, 16);
		return sizeof(ret_sa->v6);
	}
	ret_sa->v4.sin_port = htons(end->port);
	memcpy(&ret_sa->v4.sin_addr, end->address + sizeof(mapped), 4);
	return sizeof(ret_sa->v4);
}

int inet_end_family(const struct inet_end *end)
{
	return memcmp(end->address, mapped, sizeof(mapped)) != 0 ? AF_INET6 : AF_INET;
}

const uint8_t *inet_end_bytes(const struct inet_end *end)
{
	return end->address + (inet_end_family(end) == AF_INET ? sizeof(mapped) : 0);
}

bool inet_end_is_wildcard(const struct inet_end *end)
{
	return !memcmp(inet_end_bytes(end), zeros, inet_end_family(end) == AF_INET ? 4 : 16);
}

bool inet_end_is_loopback(const struct inet_end *end)
{
	if (inet_end_family(end) == AF_INET)
		return *inet_end_bytes(end) == 127;
	return !memcmp(end->address, zeros, 15) && end->address[15] == 1;
}

bool inet_end_is_multicast(const struct inet_end *end)
{
	uint8_t first = *inet_end_bytes(end);

	return inet_end_family(end) == AF_INET ? first >> 4 == 0xe : first == 0xff;
}

bool inet_end_is_link_local(const struct inet_end *end)
{
	return end->address[0] == 0xfe && (end->address[1] & 0xc0) == 0x80;
}

struct inet_key inet_key_port(const struct inet_key *key)
{
	return (struct inet_key){ .local = key->local,
				  .protocol = key->protocol,
				  .is_dual = key->is_dual };
}

bool inet_key_covers(const struct inet_key *outer, const struct inet_key *inner)
{
	if (outer->protocol != inner->protocol || outer->local.port != inner->local.port)
		return false;
	if (outer->is_dual || inner->is_dual)
		return outer->is_dual;
	if (inet_end_is_wildcard(&outer->local))
		return inet_end_family(&outer->local) == inet_end_family(&inner->local);
	return !memcmp(outer->local.address, inner->local.address, 16);
}

bool inet_key_overlaps(const struct inet_key *a, const struct inet_key *b)
{
	return inet_key_covers(a, b) || inet_key_covers(b, a);
}

static int format_end(const struct inet_end *end, const char *before, char *text, size_t size)
{
	int family = inet_end_family(end);
	char address[INET6_ADDRSTRLEN];

	inet_ntop(family, inet_end_bytes(end), address, sizeof(address));
	return snprintf(text, size, family == AF_INET ? "%s %s:%u" : "%s [%s]:%u", before, address,
			end->port);
}

const char *inet_key_format(const struct inet_key *key, char ret_text[INET_TEXT_MAX])
{
	const char *protocol = key->protocol == IPPROTO_TCP ? "tcp" : "udp";
	int len = format_end(&key->local, protocol, ret_text, INET_TEXT_MAX);

	if (key->peer.port)
		format_end(&key->peer, " to", ret_text + len, INET_TEXT_MAX - (size_t)len);
	return ret_text;
}
