/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Addresses and names as people type them. */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "tests/lib/ports.h"

static void good(const char *text, const char *host, uint16_t port)
{
	char h[64];
	uint16_t p = 0;

	cr_assert_eq(cli_split_address(text, h, sizeof(h), &p), 0, "%s", text);
	cr_assert_str_eq(h, host);
	cr_assert_eq(p, port, "%s: %u", text, p);
}

Test(args, addresses)
{
	good("node1", "node1", 7480);
	good("10.0.0.1:99", "10.0.0.1", 99);
	good("10.0.0.1:65535", "10.0.0.1", 65535);
	good("10.0.0.007", "10.0.0.007", 7480);
	good("fd00::1", "fd00::1", 7480);
	good("[fd00::1]", "fd00::1", 7480);
	good("[fd00::1]:99", "fd00::1", 99);
}

Test(args, what_is_no_address)
{
	static const char *const bad[] = { "", ":99", "a:", "a:0", "a:65536", "a:9x", "a: 9", "a:-1", "[fd00::1", "[]:9", "[fd00::1]x", "10.0.0.010" };
	char h[16];
	uint16_t p;

	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		cr_assert_eq(cli_split_address(bad[i], h, sizeof(h), &p), -EINVAL, "%s", bad[i]);
	cr_assert_eq(cli_split_address("a-name-that-is-longer-than-the-buffer", h, sizeof(h), &p), -EINVAL);
}

static error_t count_json(int key, char *arg, struct argp_state *state)
{
	(void)arg;
	*(int *)state->input += key == 'j';
	return ARGP_ERR_UNKNOWN;
}

#define WORD(text) ((char[]){ text })

Test(args, options_are_stored_and_shown_to_the_parser)
{
	char *argv[] = { WORD("status"), WORD("--node=a"), WORD("-jn"), WORD("b"), WORD("--json"), NULL };
	bool json = false, all = false;
	const char *node = NULL;
	const struct cli_option options[] = {
		{ "all", 'a', NULL, 0, "All", .flag = &all },
		{ NULL, 0, NULL, 0, "A heading:", 1 },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &json },
		{ "node", 'n', "NODE", 0, "A node", .text = &node },
		{ 0 },
	};
	int nr_seen = 0;

	cli_parse(5, argv, options, count_json, "", &nr_seen);
	cr_expect(json && !all);
	cr_expect_str_eq(node, "b");
	cr_expect_eq(nr_seen, 2);
}

static error_t take_unit(int key, char *arg, struct argp_state *state)
{
	(void)arg;
	state->next += key == 'u';
	return ARGP_ERR_UNKNOWN;
}

Test(args, a_time_without_a_unit_is_explained, .init = cr_redirect_stderr)
{
	char *argv[] = { WORD("status"), WORD("--bare=90"), WORD("--count=7"), WORD("--full=5"), WORD("--full=5m"),
			 WORD("--unit=30"), WORD("days"), WORD("--zero=0"), NULL };
	const char *texts[5] = { 0 };
	const struct cli_option options[] = {
		{ "bare", 'b', "TIME", 0, "", .text = &texts[0] },
		{ "count", 'c', "N", 0, "", .text = &texts[1] },
		{ "full", 'f', "TIME", 0, "", .text = &texts[2] },
		{ "unit", 'u', "TIME", 0, "", .text = &texts[3] },
		{ "zero", 'z', "TIME", 0, "", .text = &texts[4] },
		{ 0 },
	};

	cli_parse(8, argv, options, take_unit, "", NULL);
	fflush(stderr);
	cr_expect_stderr_eq_str("cfs status: --bare 90 has no unit, so it means 90 seconds (1m 30s); for minutes, hours or days, add m, h or d\n");
}

Test(args, an_argument_that_nobody_takes_is_wrong_use, .exit_code = EXIT_USAGE)
{
	cli_parse(2, (char *[]){ WORD("status"), WORD("extra"), NULL }, NULL, NULL, "", NULL);
}

Test(args, identity)
{
	struct node_identity id;

	cr_assert_eq(cli_identity("init", "n1", "127.0.0.1:5", &id), 0);
	cr_assert_str_eq(id.name, "n1");
	cr_assert_str_eq(id.host, "127.0.0.1");
	cr_assert_eq(id.port, 5);
	cr_assert_eq(cli_identity("init", "a b", "127.0.0.1", &id), -EINVAL);
	cr_assert_eq(cli_identity("init", ".", "127.0.0.1", &id), -EINVAL);
	cr_assert_eq(cli_identity("init", "caf\351", "127.0.0.1", &id), -EINVAL);
	cr_assert_eq(cli_identity("init", "home", "127.0.0.1", &id), -EINVAL);
	cr_assert_eq(cli_identity("init", "n1", "127.0.0.1:x", &id), -EINVAL);
	cr_assert_eq(cli_identity("init", "n1", "no..host", &id), -ENOENT);
	cr_assert_eq(cli_identity("init", NULL, "127.0.0.1", &id), 0);
	cr_assert(id.name[0], "the host's name");
}

Test(args, an_address_where_somebody_listens)
{
	struct sockaddr_in sa = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	struct node_identity id = { .host = "127.0.0.1" };
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	id.port = (uint16_t)(ports_find(5, 1) + 2);
	sa.sin_port = htons(id.port);
	cr_assert_eq(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
	cr_assert_eq(listen(fd, 1), 0);
	cr_assert_eq(cli_address_check("join", &id), -EADDRINUSE);
	id.port -= 2;
	cr_assert_eq(cli_address_check("join", &id), -EADDRINUSE, "the last of its three ports");
	close(fd);
	cr_assert_eq(cli_address_check("join", &id), 0);
	strcpy(id.host, "192.0.2.1"); /* kept for documents */
	cr_assert_eq(cli_address_check("join", &id), -EADDRNOTAVAIL);
}
