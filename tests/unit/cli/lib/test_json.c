/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The JSON printer, and the fields of objects. */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdlib.h>

#include "cli/lib/json.h"

Test(json, output_ends_in_one_newline, .init = cr_redirect_stdout)
{
	json_auto_t *list = json_pack("[if]", 1, 1.0 / 3);

	cli_print_json(json_pack("{si}", "a", 1));
	cr_expect(cli_print_json_as(list, JSON_REAL_PRECISION(2)));
	fflush(stdout);
	cr_expect_stdout_eq_str("{\n \"a\": 1\n}\n[1, 0.33]\n");
}

Test(json, a_missing_field_is_empty)
{
	json_auto_t *object = json_pack("{ss sI}", "name", "n1", "size", (json_int_t)1 << 60 | 1);

	cr_expect(field_is(object, "name", "n1"));
	cr_expect_not(field_is(object, "name", "n"));
	cr_expect_eq(field_count(object, "size"), UINT64_C(1) << 60 | 1);
	cr_expect_str_eq(field_text(object, "size"), "");
	cr_expect_str_eq(field_text(NULL, "name"), "");
	cr_expect_eq(field_integer(object, "other"), 0);
}

Test(json, appending_groups_values)
{
	json_auto_t *groups = json_object(),
		    *expected = json_pack("{s[bn] s[b]}", "a", true, "b", false);

	field_append(groups, "a", json_true());
	field_append(groups, "b", json_false());
	field_append(groups, "a", json_null());
	cr_expect(json_equal(groups, expected));
}

static void expect_json(json_t *value, const char *expected)
{
	char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

	cr_expect_str_eq(text ?: "nothing", expected);
	free(text);
	json_decref(value);
}

Test(json, invalid_bytes_become_octal)
{
	json_t *object = json_pack("{ss s[s# s%]}", "k\377", "caf\351", "cut", "\303\251", 1,
				   "\303\251", (size_t)2);

	cr_expect(field_is(object, "k\377", "caf\\351"));
	expect_json(object, "{\"k\\\\377\":\"caf\\\\351\",\"cut\":[\"\\\\303\",\"\303\251\"]}");
	expect_json(json_sprintf("%s\n", "\303\251\351"), "\"\303\251\\\\351\\n\"");
}

Test(json, packing_follows_the_library)
{
	json_auto_t *held = json_integer(7);

	expect_json(json_pack("{s:s?, s:s*, s:o?, s:O*, s:n}", "a", NULL, "b", NULL, "c", NULL, "d",
			      held, "e"),
		    "{\"a\":null,\"c\":null,\"d\":7,\"e\":null}");
	expect_json(json_pack("[b i I f o* {}]", 1, -2, (json_int_t)1 << 40, 0.5, NULL),
		    "[true,-2,1099511627776,0.5,{}]");
	expect_json(json_pack("[s o]", NULL, json_incref(held)), "nothing");
	cr_expect_eq(held->refcount, 1);
}
