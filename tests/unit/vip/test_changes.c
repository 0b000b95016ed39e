/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which recorded changes a sweep undoes, and in which order. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/input.h"
#include "vip/changes.h"

static struct changes ch;
static const char *refused; /* the object that cannot be undone */
static char undone[256];

static bool undo(struct kernel *k, struct change *c)
{
	size_t len = strlen(undone);

	(void)k;
	if (refused && !strcmp(c->object, refused))
		return false;
	snprintf(undone + len, sizeof(undone) - len, "%s;", c->object);
	return true;
}

static unsigned sweep(void)
{
	undone[0] = 0;
	return changes_undo_unwanted(&ch, undo);
}

static void set_up(void)
{
	static const char file[] = "address 0 10.0.0.100\n"
				   "sysctl 2 arp_ignore\n"
				   "ipvs 0 6 80 10.0.0.100\n"
				   "table 0 web\n";

	cr_assert_eq(changes_parse(&ch, input_of(file)), 0);
}

static void tear_down(void)
{
	free(ch.v);
}

TestSuite(changes, .init = set_up, .fini = tear_down);

Test(changes, the_file_of_an_earlier_process_is_read)
{
	cr_assert_eq(ch.nr, 4);
	cr_assert_eq(ch.v[1].old_value, 2);
	cr_assert(changes_have(&ch, CHANGE_IPVS, "6 80 10.0.0.100"));
	cr_assert_not(changes_have(&ch, CHANGE_LINK, "web"));
}

Test(changes, unknown_and_damaged_lines_are_skipped)
{
	char line[2 * CHANGE_OBJECT_MAX];

	cr_assert_eq(changes_parse(&ch, input_of("newer 0 x\n\nlink x y\nlink 0\nlink 0 t\n")), 0);
	cr_assert_eq(ch.nr, 5);
	cr_assert(changes_have(&ch, CHANGE_LINK, "t"));
	snprintf(line, sizeof(line), "link 0 %0*d", CHANGE_OBJECT_MAX, 0);
	cr_assert_eq(changes_parse(&ch, input_of(line)), 0);
	cr_assert_eq(ch.nr, 5);
}

Test(changes, the_newest_go_first_and_settings_last)
{
	cr_assert_eq(sweep(), 0);
	cr_assert_str_eq(undone, "web;6 80 10.0.0.100;10.0.0.100;arp_ignore;");
	cr_assert_eq(ch.nr, 0);
}

Test(changes, a_change_stays_only_while_each_pass_wants_it)
{
	cr_assert_eq(changes_want(&ch, CHANGE_ADDRESS, "10.0.0.100"), 0);
	cr_assert_eq(changes_want(&ch, CHANGE_SYSCTL, "arp_ignore"), 0);
	cr_assert_eq(sweep(), 0);
	cr_assert_str_eq(undone, "web;6 80 10.0.0.100;");
	cr_assert_eq(sweep(), 0);
	cr_assert_str_eq(undone, "10.0.0.100;arp_ignore;");
}

Test(changes, settings_stay_while_an_address_is_left)
{
	refused = "10.0.0.100";
	cr_assert_eq(sweep(), 1);
	cr_assert_str_eq(undone, "web;6 80 10.0.0.100;");
	refused = NULL;
	cr_assert_eq(sweep(), 0);
	cr_assert_str_eq(undone, "10.0.0.100;arp_ignore;");
}

Test(changes, an_ipvs_service_is_found_again_by_its_recorded_name)
{
	struct ipvs_key key = { 17, 53 }, again;
	char text[IPVS_KEY_TEXT_MAX];

	cr_assert_eq(ip_parse("fd00::53", &key.ip), 0);
	cr_assert_str_eq(ipvs_key_format(&key, text), "17 53 fd00::53");
	cr_assert_eq(ipvs_key_parse(text, &again), 0);
	cr_assert(again.protocol == 17 && again.port == 53 && !ip_compare(&again.ip, &key.ip));
}
