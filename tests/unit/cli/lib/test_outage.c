/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Why a filesystem is not served. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/outage.h"

/* A letter a member: S is in sync, O is not; s and o are the same and down. The first serves. */
static const char *outage_of(const char *members, enum serving serving)
{
	static char text[2 * OUTAGE_TEXT_MAX + 2];
	_cleanup_config_ struct config *c = config_new();
	struct config_fs fs = { .name = "data", .server = !!*members, .copies = *members ? 3 : 0 };
	struct outage o;

	for (uint32_t id = 1; *members; id++, members++) {
		struct config_node *n = config_add_node(c, id);

		sprintf(n->name, "n%u", id);
		n->state = strchr("SO", *members) ? NODE_UP : NODE_DOWN;
		fs.members[fs.nr_members++] = id;
		if (strchr("Ss", *members))
			fs.in_sync[fs.nr_in_sync++] = id;
	}
	if (!outage_find(c, &fs, serving, &o))
		return "served";
	snprintf(text, sizeof(text), "%s. %s", o.reason, o.remedy);
	return text;
}

Test(outage, reasons_and_remedies)
{
	static const struct {
		const char *members;
		enum serving serving;
		const char *reason, *remedy;
	} cases[] = {
		{ "SSs", SERVING_YES, "served", "" },
		{ "SSs", SERVING_UNKNOWN, "served", "" },
		{ "", SERVING_UNKNOWN, "served", "" }, /* a shared one has no server */
		{ "SSs", SERVING_NO, "it waits for n3", "give-up n3 loses recent changes" },
		{ "sSS", SERVING_UNKNOWN, "it waits for n1", "Start cfsd on n1" },
		{ "sOo", SERVING_UNKNOWN, "it waits for n1", "loses all later changes" },
		{ "s", SERVING_UNKNOWN, "its only replica is on n1", "destroy --force data" },
		{ "SSS", SERVING_NO, "n1 has not begun", "If this lasts, see the logs" },
		{ "SOo", SERVING_NO, "n1 has not begun", "start cfsd on n3" },
		{ "SO", SERVING_EMPTY, "its last in-sync replica on n1 is gone", "give-up n1" },
		{ "S", SERVING_EMPTY, "its only replica on n1 is gone", "destroy --force data" },
		{ "SSO", SERVING_EMPTY, "its replica on n1 is gone", "If this lasts, stop cfsd" },
		{ "SsO", SERVING_EMPTY, "it waits for n2", "loses all later changes" },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const char *text = outage_of(cases[i].members, cases[i].serving);

		cr_expect(strstr(text, cases[i].reason) == text && strstr(text, cases[i].remedy),
			  "%s: %s", cases[i].members, text);
	}
}

Test(outage, what_servers_say)
{
	cr_expect_eq(serving_by_status("n1 serves"), SERVING_YES);
	cr_expect_eq(serving_by_status("n1 serves, n2 shall: it is down"), SERVING_YES);
	cr_expect_eq(serving_by_status("n1 is about to serve"), SERVING_NO);
	cr_expect_eq(serving_by_status("n1 may not serve: the quorum has not said so"), SERVING_NO);
	cr_expect_eq(serving_by_status(""), SERVING_NO);
	cr_expect_eq(serving_by_status("n1 has lost its replica"), SERVING_EMPTY);
}
