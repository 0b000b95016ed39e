/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <string.h>
#include <sys/socket.h>

#include "common/cleanup.h"
#include "migrate/vm/dhcp.h"

#define COOKIE 99, 130, 83, 99
enum { AT_XID = 4, AT_YIADDR = 16, AT_COOKIE = 236, AT_TYPE = 242, OFFER = 2, ACK = 5, NAK = 6 };

static const struct dhcp_lease lease = {
	.address = { AF_INET, 22, { 10, 0, 0, 7 } },
	.server = { AF_INET, 32, { 169, 254, 0, 1 } },
	.router = { AF_INET, 32, { 10, 0, 0, 1 } },
	.resolvers = { { 10, 0, 0, 2 }, { 10, 0, 0, 3 }, { 10, 0, 0, 4 } },
	.nr_resolvers = DHCP_RESOLVERS_MAX,
	.mtu = 1500,
};
static const uint8_t discover[] = { 1, [AT_XID] = 42, [AT_COOKIE] = COOKIE, 0, 53, 1, 1, 255 };
static const uint8_t request[] = { 1, [AT_COOKIE] = COOKIE, 50, 4, 10, 0, 0, 7, 53, 1, 3 };

Test(vm_dhcp, an_offer_has_all_settings)
{
	static const char options[] = "\x35\1\2"
				      "\x36\4\xa9\xfe\0\1"
				      "\x33\4\xff\xff\xff\xff"
				      "\1\4\xff\xff\xfc\0"
				      "\x1a\2\x05\xdc"
				      "\3\4\12\0\0\1"
				      "\6\14\12\0\0\2\12\0\0\3\12\0\0\4"
				      "\xff";
	uint8_t reply[DHCP_REPLY_LEN];

	cr_assert(dhcp_answer(&lease, discover, sizeof(discover), reply));
	cr_expect(reply[0] == 2 && reply[AT_XID] == 42 && reply[AT_TYPE] == OFFER);
	cr_expect_arr_eq(reply + AT_YIADDR, lease.address.bytes, 4);
	cr_expect_arr_eq(reply + AT_COOKIE + 4, options, sizeof(options));
}

Test(vm_dhcp, only_the_own_address_is_acknowledged)
{
	struct dhcp_lease other = lease;
	uint8_t reply[DHCP_REPLY_LEN];

	other.address.bytes[3]++;
	cr_expect(dhcp_answer(&lease, request, sizeof(request), reply) && reply[AT_TYPE] == ACK);
	cr_expect(dhcp_answer(&other, request, sizeof(request), reply) && reply[AT_TYPE] == NAK);
}

/* Each copy has its exact size, for ASan. */
Test(vm_dhcp, a_truncated_request_gets_no_answer)
{
	uint8_t reply[DHCP_REPLY_LEN];

	for (size_t len = 1; len < sizeof(request); len++) {
		_cleanup_free_ uint8_t *copy = malloc(len);

		memcpy(copy, request, len);
		cr_expect_not(dhcp_answer(&lease, copy, len, reply), "%zu bytes", len);
	}
}

Test(vm_dhcp, an_option_cannot_lead_past_the_end)
{
	const uint8_t bad[] = { 1, [AT_COOKIE] = COOKIE, 12, 255, 53, 1, 1 };
	uint8_t reply[DHCP_REPLY_LEN];

	cr_expect_not(dhcp_answer(&lease, bad, sizeof(bad), reply));
}
