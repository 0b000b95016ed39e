/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/ip.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

size_t ip_size(int family)
{
	return family == AF_INET ? 4 : family == AF_INET6 ? 16 : 0;
}

struct ip ip_from_bytes(int family, const void *bytes)
{
	struct ip ip = { .family = (uint8_t)family, .prefix = (uint8_t)(8 * ip_size(family)) };

	memcpy(ip.bytes, bytes, ip_size(family));
	return ip;
}

int ip_parse(const char *text, struct ip *ret_ip)
{
	size_t len = strcspn(text, "/");
	char address[INET6_ADDRSTRLEN];
	struct ip ip = { .family = memchr(text, ':', len) ? AF_INET6 : AF_INET };
	unsigned long prefix = 8 * ip_size(ip.family);

	if (len >= sizeof(address))
		return -EINVAL;
	memcpy(address, text, len);
	address[len] = 0;
	if (inet_pton(ip.family, address, ip.bytes) != 1)
		return -EINVAL;
	if (text[len]) {
		const char *digits = text + len + 1;

		if (!*digits || digits[strspn(digits, "0123456789")])
			return -EINVAL;
		prefix = strtoul(digits, NULL, 10);
	}
	if (prefix > 8 * ip_size(ip.family))
		return -EINVAL;
	ip.prefix = (uint8_t)prefix;
	*ret_ip = ip;
	return 0;
}

const char *ip_format(const struct ip *ip, char ret_text[IP_TEXT_MAX])
{
	if (!inet_ntop(ip->family, ip->bytes, ret_text, IP_TEXT_MAX))
		ret_text[0] = 0;
	return ret_text;
}

int ip_compare(const struct ip *a, const struct ip *b)
{
	if (a->family != b->family)
		return a->family < b->family ? -1 : 1;
	return memcmp(a->bytes, b->bytes, sizeof(a->bytes));
}

static struct ip with_host_bits(const struct ip *network, bool set)
{
	struct ip ip = *network;

	for (size_t bit = ip.prefix; bit < 8 * ip_size(ip.family); bit++) {
		uint8_t mask = (uint8_t)(0x80 >> bit % 8);

		ip.bytes[bit / 8] &= (uint8_t)~mask;
		ip.bytes[bit / 8] |= set ? mask : 0;
	}
	return ip;
}

struct ip ip_first(const struct ip *network)
{
	return with_host_bits(network, false);
}

struct ip ip_last(const struct ip *network)
{
	return with_host_bits(network, true);
}

bool ip_in_network(const struct ip *ip, const struct ip *network)
{
	struct ip first = ip_first(network), last = ip_last(network);

	return ip_compare(&first, ip) <= 0 && ip_compare(ip, &last) <= 0;
}

bool ip_next(struct ip *ip)
{
	for (size_t i = ip_size(ip->family); i-- > 0;)
		if (++ip->bytes[i])
			return true;
	return false;
}
