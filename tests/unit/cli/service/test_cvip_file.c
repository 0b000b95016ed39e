/* SPDX-License-Identifier: GPL-2.0-or-later */
/* OpenSSI's cvip.conf, as people write it. */
#include <criterion/criterion.h>
#include <string.h>

#include "cli/service/cvip_file.h"
#include "common/bytes.h"
#include "tests/lib/service_config.h"

#define DIRECTOR "<director_node><node_num>1</node_num></director_node>"
#define CVIP(address) "<cvip><ip_addr>" address "</ip_addr>" DIRECTOR "</cvip>"

static struct cvip_file file;

static bool parse(const char *text)
{
	_cleanup_config_ struct config *c = cluster_of(3);

	return cvip_file_parse(text, strlen(text), c, &file);
}

Test(cvip_file, takes_a_byte_order_mark_crlf_comments_and_blanks)
{
	cr_assert(parse("\xef\xbb\xbf<?xml version=\"1.0\"?>\r\n<!-- ours -->\r\n<cvips>\r\n"
			"<routing> nat </routing>\r\n<cvip>\r\n"
			"<ip_addr>\r\n\t10.0.<!-- x "
			"-->0.100\r\n</ip_addr><gateway>10.1.0.1</gateway>\r\n"
			"<director_node><node_num> 3 </node_num><garp_interface> eth1 "
			"</garp_interface>"
			"<sync_interface>eth0</sync_interface></director_node>\r\n" DIRECTOR
			"<real_server_node><node_num>2</node_num></real_server_node>\r\n"
			"</cvip>" CVIP("2001:db8::1") "</cvips>\r\n"),
		  "%s", file.error);
	cr_assert_eq(file.forwarding, FORWARD_NAT);
	cr_assert_eq(file.nr_cvips, 2);
	cr_assert_eq(file.cvips[0].line, 5);
	cr_assert_str_eq(IP_TEXT(&file.cvips[0].vip.ip), "10.0.0.100");
	cr_assert_str_eq(file.cvips[0].vip.interface, "eth1");
	cr_assert_eq(file.cvips[0].vip.directors.n, 2);
	cr_assert_eq(file.cvips[0].vip.directors.v[0], 3);
	cr_assert_eq(file.cvips[0].servers.n, 3);
	cr_assert(file.cvips[0].has_gateway && !file.cvips[1].has_gateway);
}

Test(cvip_file, takes_comments_and_blank_lines_above_the_declaration)
{
	cr_assert(parse("\n<!-- gr\xfcn -->\n<?xml version='1.0' encoding='ISO-8859-1'?>\n"
			"<cvips>" CVIP("10.0.0.100") "</cvips>"),
		  "%s", file.error);
	cr_assert_eq(file.cvips[0].line, 4);
	cr_assert(!parse("<!-- gr\xfcn --><cvips>" CVIP("10.0.0.100") "</cvips>"));
	cr_assert(strstr(file.error, "UTF-8"), "%s", file.error);
}

Test(cvip_file, directors_with_different_interfaces_find_their_own)
{
	cr_assert(parse("<cvips><cvip><ip_addr>10.0.0.100</ip_addr>"
			"<director_node><node_num>1</node_num><garp_interface>a</garp_interface></"
			"director_node>"
			"<director_node><node_num>2</node_num><garp_interface>b</garp_interface></"
			"director_node>"
			"</cvip></cvips>"));
	cr_assert(file.cvips[0].has_mixed_interfaces && !file.cvips[0].vip.interface[0]);
}

Test(cvip_file, names_the_line_of_each_error)
{
	static const struct {
		const char *text;
		unsigned long line;
		const char *error;
	} cases[] = {
		{ "", 1, "not well-formed" },
		{ "<cvips>\n<cvip>\n</cvips>", 3, "not well-formed" },
		{ "\n<html/>", 2, "not with <cvips>" },
		{ "<cvips>\n</cvips>", 1, "lacks <cvip>" },
		{ "<cvips>\n<cvip>" DIRECTOR "\n</cvip></cvips>", 2, "lacks <ip_addr>" },
		{ "<cvips>\n<cvip><ip_addr>10.0.0.9</ip_addr></cvip></cvips>", 2,
		  "lacks <director_node>" },
		{ "<cvips><cvip>\n<director_node/></cvip></cvips>", 2, "lacks <node_num>" },
		{ "<cvips>\n<routing>TUN</routing></cvips>", 2, "DR or NAT" },
		{ "<cvips>\n" CVIP("10.0.0.300") "</cvips>", 2, "is no address" },
		{ "<cvips>\n" CVIP("10.0. 0.9") "</cvips>", 2, "is no address" },
		{ "<cvips>" CVIP("10.0.0.9") "\n" CVIP("10.0.0.9") "</cvips>", 2,
		  "from line 1 on" },
		{ "<cvips><cvip><gateway/>\n<gateway/></cvip></cvips>", 2, "stands twice" },
		{ "<cvips>\n\n<ipaddr/></cvips>", 3, "cannot stand in <cvips>" },
		{ "<cvips>\nhello</cvips>", 2, "cannot hold text" },
		{ "<cvips><cvip><director_node>\n<node_num>4</node_num>", 2, "has no node 4" },
		{ "<cvips><cvip><director_node>\n<node_num>one</node_num>", 2, "no number" },
		{ "<!DOCTYPE cvips [\n<!ENTITY a SYSTEM 'other.xml'>]><cvips>&a;</cvips>", 2,
		  "entity a" },
	};

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		cr_assert(!parse(cases[i].text), "%s", cases[i].text);
		cr_assert(strstr(file.error, cases[i].error), "%s: %s", cases[i].text, file.error);
		cr_assert_eq(file.error_line, cases[i].line, "%s: line %lu", cases[i].text,
			     file.error_line);
	}
}
