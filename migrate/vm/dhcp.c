/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/dhcp.h"

#include <string.h>

#include "common/bytes.h"

#define COOKIE 0x63825363u
#define LEASE_FOREVER UINT32_MAX

enum { AT_CIADDR = 12, AT_YIADDR = 16, AT_SNAME = 44, AT_COOKIE = 236, AT_OPTIONS = 240 };
enum { BOOTREQUEST = 1, BOOTREPLY = 2 };
enum { DISCOVER = 1, OFFER = 2, REQUEST = 3, ACK = 5, NAK = 6 };
enum {
	OPTION_PAD = 0,
	OPTION_MASK = 1,
	OPTION_ROUTER = 3,
	OPTION_RESOLVERS = 6,
	OPTION_MTU = 26,
	OPTION_REQUESTED = 50,
	OPTION_LEASE_TIME = 51,
	OPTION_TYPE = 53,
	OPTION_SERVER = 54,
	OPTION_END = 255,
};

/* NULL unless the option is there with SIZE bytes. */
static const uint8_t *find_option(const uint8_t *packet, size_t len, uint8_t code, uint8_t size)
{
	size_t at = AT_OPTIONS;

	while (at + 2 + size <= len && packet[at] != OPTION_END) {
		if (packet[at] == code && packet[at + 1] == size)
			return packet + at + 2;
		at += packet[at] == OPTION_PAD ? 1 : 2u + packet[at + 1];
	}
	return NULL;
}

/* Leaves out an empty option. */
static uint8_t *put_option(uint8_t *at, uint8_t code, const void *value, size_t size)
{
	if (!size)
		return at;
	at[0] = code;
	at[1] = (uint8_t)size;
	return mempcpy(at + 2, value, size);
}

static uint8_t *put_settings(uint8_t *at, const struct dhcp_lease *lease)
{
	uint8_t seconds[4], mask[4], mtu[2];

	put_be32(seconds, LEASE_FOREVER);
	put_be32(mask, (uint32_t)(UINT64_MAX << (32 - lease->address.prefix)));
	put_be16(mtu, lease->mtu);
	at = put_option(at, OPTION_LEASE_TIME, seconds, sizeof(seconds));
	at = put_option(at, OPTION_MASK, mask, sizeof(mask));
	at = put_option(at, OPTION_MTU, mtu, sizeof(mtu));
	at = put_option(at, OPTION_ROUTER, lease->router.bytes, ip_size(lease->router.family));
	return put_option(at, OPTION_RESOLVERS, lease->resolvers,
			  sizeof(*lease->resolvers) * lease->nr_resolvers);
}

/* 0: none. A guest may remember the address of an earlier run. */
static uint8_t reply_type(const struct dhcp_lease *lease, const uint8_t *request, size_t len)
{
	const uint8_t *type = find_option(request, len, OPTION_TYPE, 1), *wanted;

	if (!type || request[0] != BOOTREQUEST || get_be32(request + AT_COOKIE) != COOKIE)
		return 0;
	if (*type != REQUEST)
		return *type == DISCOVER ? OFFER : 0;
	wanted = find_option(request, len, OPTION_REQUESTED, 4) ?: request + AT_CIADDR;
	return memcmp(wanted, lease->address.bytes, 4) == 0 ? ACK : NAK;
}

bool dhcp_answer(const struct dhcp_lease *lease, const uint8_t *request, size_t len,
		 uint8_t ret_reply[DHCP_REPLY_LEN])
{
	const uint8_t type = reply_type(lease, request, len);
	uint8_t *at = ret_reply + AT_OPTIONS;

	if (!type)
		return false;
	memset(ret_reply, 0, DHCP_REPLY_LEN);
	memcpy(ret_reply, request, AT_SNAME);
	ret_reply[0] = BOOTREPLY;
	put_be32(ret_reply + AT_COOKIE, COOKIE);
	at = put_option(at, OPTION_TYPE, &type, 1);
	at = put_option(at, OPTION_SERVER, lease->server.bytes, 4);
	if (type != NAK) {
		memcpy(ret_reply + AT_YIADDR, lease->address.bytes, 4);
		at = put_settings(at, lease);
	}
	*at = OPTION_END;
	return true;
}
