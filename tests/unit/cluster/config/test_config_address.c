/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Ranges and claims of job addresses in the configuration. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>

#include "cluster/config/config_address.h"

static struct config *c;

static void set_up(void)
{
	c = config_new();
	c->level = CONFIG_ADDRESS_LEVEL;
	c->next_node_id = 3;
	config_add_node(c, 1)->state = NODE_DOWN;
	config_add_node(c, 2)->state = NODE_DOWN;
}

static void tear_down(void)
{
	config_unref(c);
}

TestSuite(config_address, .init = set_up, .fini = tear_down);

static struct ip parsed(const char *text)
{
	struct ip ip;

	cr_assert_eq(ip_parse(text, &ip), 0);
	return ip;
}

static int apply(enum config_cmd type, const void *cmd)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	cr_assert_eq(config_cmd_encode(&w, type, cmd), 0);
	r = config_apply(c, w.buf, w.len, c->version + 1);
	wire_writer_release(&w);
	return r;
}

static int add(const char *first, const char *last)
{
	struct ip a = parsed(first), b = parsed(last);

	return apply(CMD_range_set, &(struct cmd_range_set){ config_ip_blob(&a), config_ip_blob(&b),
							     .users = { .n = 1, .v = { 1000 } } });
}

static int claim(const char *address, uint32_t node, const char *job, uint64_t serial)
{
	struct ip ip = parsed(address);

	return apply(CMD_address_claim, &(struct cmd_address_claim){ config_ip_blob(&ip), node, job,
								     .serial = serial });
}

static void release(uint32_t node, uint64_t serial)
{
	cr_assert_eq(apply(CMD_address_release, &(struct cmd_address_release){ node, serial }), 0);
}

Test(config_address, needs_its_level)
{
	c->level = LEVEL_FIRST;
	cr_assert_eq(add("10.0.0.1", "10.0.0.9"), -EOPNOTSUPP);
	cr_assert_eq(c->nr_ranges, 0);
}

Test(config_address, ranges_are_checked)
{
	cr_assert_eq(add("10.0.0.1", "10.0.0.9"), 0);
	cr_assert_eq(add("10.0.0.1", "10.0.0.9"), 0);
	cr_assert_eq(add("10.0.0.9", "10.0.0.20"), -EEXIST);
	cr_assert_eq(add("10.0.1.9", "10.0.1.8"), -EINVAL);
	cr_assert_eq(add("10.0.1.9", "fd00::1"), -EINVAL);
	cr_assert_eq(add("fe80::1", "fe80::2"), -EINVAL);
	cr_assert_eq(c->nr_ranges, 1);
	cr_assert_eq(claim("10.0.0.10", 1, "a", 1), -EADDRNOTAVAIL);
}

Test(config_address, an_address_is_free_when_no_node_claims_it)
{
	cr_assert_eq(add("10.0.0.1", "10.0.0.9"), 0);
	cr_assert_eq(claim("10.0.0.1", 1, "a", 1), 0);
	cr_assert_eq(claim("10.0.0.1", 2, "a", 2), 0);
	release(1, 1);
	cr_assert_eq(claim("10.0.0.1", 1, "b", 3), -EADDRINUSE);

	/* The job comes back before the release of its first stay is applied again. */
	cr_assert_eq(claim("10.0.0.1", 1, "a", 4), 0);
	release(2, 2);
	release(1, 1);
	cr_assert_eq(claim("10.0.0.1", 2, "b", 5), -EADDRINUSE);

	cr_assert_eq(apply(CMD_node_remove, &(struct cmd_node_remove){ 1 }), 0);
	cr_assert_eq(claim("10.0.0.1", 2, "b", 6), 0);
}

static int join(const char *host)
{
	static const uint8_t secret[32] = { 1 };
	const struct wire_blob blob = { secret, sizeof(secret) };

	c->nr_tokens = 0;
	cr_assert_geq(apply(CMD_token_add, &(struct cmd_token_add){ blob, .expires = 100 }), 0);
	return apply(CMD_node_join, &(struct cmd_node_join){ .token = blob,
							     .key = blob,
							     .node_name = "new",
							     .host = host,
							     .port = 7480 });
}

Test(config_address, a_job_and_a_node_never_get_one_address)
{
	strcpy(c->nodes[1].host, "10.0.0.2");
	cr_assert_eq(add("10.0.0.1", "10.0.0.9"), 0);
	cr_assert_eq(claim("10.0.0.2", 1, "a", 1), 0, "the rule of level 8");
	release(1, 1);
	c->level = CONFIG_ONE_HOLDER_LEVEL;
	cr_assert_eq(claim("10.0.0.2", 1, "a", 2), -EADDRINUSE);
	cr_assert_eq(claim("10.0.0.3", 1, "a", 3), 0);
	cr_assert_eq(join("10.0.0.3"), -EADDRINUSE);
	cr_assert_eq(join("10.0.0.4"), 3);
}

Test(config_address, survives_encoding_and_torn_bytes_do_not)
{
	_cleanup_config_ const struct config *copy = NULL;
	struct ip ip = parsed("fd00::2");
	size_t plain, len;
	void *bytes;

	cr_assert_eq(config_encode(c, &bytes, &plain), 0);
	free(bytes);
	cr_assert_eq(add("fd00::1", "fd00::9"), 0);
	cr_assert_eq(claim("fd00::2", 2, "a", 7), 0);
	cr_assert_eq(config_encode(c, &bytes, &len), 0);
	for (size_t cut = plain + 1; cut < len; cut++)
		cr_assert_eq(config_decode(bytes, cut, &copy), -EBADMSG);
	cr_assert_eq(config_decode(bytes, len, &copy), 0);
	free(bytes);
	cr_assert_eq(config_claim_of(copy, &ip, 2)->serial, 7);
	cr_assert(config_range_allows(config_range_of(copy, &ip), &(struct wire_cred){ 1000, 5 },
				      &(struct wire_u32s){ 0 }));
	cr_assert_not(config_range_allows(copy->ranges, &(struct wire_cred){ 1001, 1000 },
					  &(struct wire_u32s){ 0 }));
}
