/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/units.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>

typedef int (*parse_fn)(const char *text, uint64_t *ret);

static void good(parse_fn parse, const char *text, uint64_t expected)
{
	uint64_t n = 0;

	cr_expect_eq(parse(text, &n), 0, "%s", text);
	cr_expect_eq(n, expected, "%s: %lu", text, n);
}

static void bad(parse_fn parse, const char *const *texts)
{
	uint64_t n;

	for (; *texts; texts++)
		cr_expect_eq(parse(*texts, &n), -EINVAL, "%s", *texts);
}

Test(units, sizes)
{
	good(units_parse_size, "0", 0);
	good(units_parse_size, "4097", 4097);
	good(units_parse_size, "10G", (uint64_t)10 << 30);
	good(units_parse_size, "10GiB", (uint64_t)10 << 30);
	good(units_parse_size, "1.5k", 1536);
	good(units_parse_size, "7b", 7);
	good(units_parse_size, "18446744073709551615", UINT64_MAX);
	bad(units_parse_size, (const char *const[]){ "", "G", "-1", "1x", "1 G G", "1GG", "10iB", "1.5.2G", "0x10", NULL });
	for (const char *const *text = (const char *const[]){ "18446744073709551616", "16E", "16.5E", "99999999T", NULL }; *text; text++)
		cr_expect_eq(units_parse_size(*text, &(uint64_t){ 0 }), -ERANGE, "%s", *text);
}

Test(units, counts)
{
	good(units_parse_count, "100k", 100000);
	good(units_parse_count, "1.2M", 1200000);
	bad(units_parse_count, (const char *const[]){ "", "1kB", "1B", "k", NULL });
}

Test(units, times)
{
	good(units_parse_time, "90", 90);
	good(units_parse_time, "7d", 604800);
	good(units_parse_time, "1d12h", 129600);
	bad(units_parse_time, (const char *const[]){ "", "0", "0d", "d", "12h1d", "1d1d", "-1d", "1y", NULL });
	cr_expect_eq(units_parse_time("1000w99999999999d", &(uint64_t){ 0 }), -ERANGE);
	cr_expect_eq(units_parse_time("5000000000", &(uint64_t){ 0 }), -ERANGE);
}

Test(units, how_they_are_written)
{
	char buf[UNITS_LEN];

	cr_expect_str_eq(units_size(0, buf), "0 B");
	cr_expect_str_eq(units_size(4096, buf), "4 KiB");
	cr_expect_str_eq(units_size((uint64_t)8 << 30, buf), "8 GiB");
	cr_expect_str_eq(units_size(9770000000, buf), "9.1 GiB");
	cr_expect_str_eq(units_size(227633266688, buf), "212 GiB");
	cr_expect_str_eq(units_count(999, buf), "999");
	cr_expect_str_eq(units_count(3210, buf), "3,210");
	cr_expect_str_eq(units_count(100000, buf), "100,000");
	cr_expect_str_eq(units_count(1200000, buf), "1.2M");
	cr_expect_str_eq(units_time(6 * 86400 + 23 * 3600 + 59, buf), "6d 23h");
	cr_expect_str_eq(units_time(604800, buf), "7d");
	cr_expect_str_eq(units_time(61, buf), "1m 1s");
	cr_expect_str_eq(units_time(5, buf), "5s");
}

/* Printing rounds, so the value comes back within a part of itself: a time loses its third unit. */
static void round_trip(const char *(*print)(uint64_t n, char buf[UNITS_LEN]), parse_fn parse, uint64_t max)
{
	for (uint64_t n = 1; n <= max; n += n / 97 + 1) {
		char text[UNITS_LEN];
		uint64_t back = 0;

		cr_assert_eq(parse(print(n, text), &back), 0, "%s", text);
		cr_assert_leq(back > n ? back - n : n - back, n / 19, "%lu is printed as %s, and read as %lu", n, text, back);
	}
}

Test(units, what_is_printed_is_accepted)
{
	round_trip(units_size, units_parse_size, (uint64_t)15 << 60);
	round_trip(units_count, units_parse_count, (uint64_t)15 << 60);
	round_trip(units_time, units_parse_time, UINT32_MAX);
}

Test(units, dates_are_local)
{
	char buf[UNITS_LEN];

	setenv("TZ", "EET-2", 1);
	tzset();
	cr_assert_str_eq(units_date(86401, true, buf), "1970-01-02 02:00:01");
	cr_assert_str_eq(units_date(86401, false, buf), "02:00:01");
	cr_assert_str_eq(units_date(INT64_MAX, false, buf), "");
}
