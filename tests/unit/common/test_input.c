/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/input.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <signal.h>

typedef int (*parse_fn)(struct text t, uint64_t *ret);

#define TEXTS(...) ((const char *const[]){ __VA_ARGS__, NULL })

static void all_mean(parse_fn parse, uint64_t expected, const char *const *texts)
{
	for (; *texts; texts++) {
		uint64_t n = ~expected;

		cr_expect_eq(parse(input_of(*texts), &n), 0, "%s", *texts);
		cr_expect_eq(n, expected, "%s: %lu", *texts, n);
	}
}

static void all_fail(parse_fn parse, int status, const char *const *texts)
{
	for (; *texts; texts++) {
		uint64_t n = 7;

		cr_expect_eq(parse(input_of(*texts), &n), status, "%s", *texts);
		cr_expect_eq(n, 7, "%s", *texts);
	}
}

static int one_to_eight(struct text t, uint64_t *ret)
{
	return input_number(t, 1, 8, ret);
}

Test(input, numbers)
{
	all_mean(one_to_eight, 3, TEXTS("3", " 3\r\n", "+3", "003"));
	all_fail(one_to_eight, -EINVAL,
		 TEXTS("", "-1", "-18446744073709551615", "3x", "1 2", "1.5"));
	all_fail(one_to_eight, -ERANGE, TEXTS("0", "9", "4294967299", "18446744073709551619"));
}

Test(input, sizes)
{
	all_mean(input_size, UINT64_C(10) << 30,
		 TEXTS("10G", "10 GiB", "10gb", "10Gi", " 10 g\r\n", "10240 MiB", "10.0G",
		       "10,737,418,240"));
	all_mean(input_size, 103, TEXTS("0.1K", "103 B", "103 bytes", "102.01"));
	all_mean(input_size, UINT64_MAX, TEXTS("15.9999999999999999991E"));
	all_fail(input_size, -EINVAL,
		 TEXTS(" ", "-5G", "1,5G", "1,500G", "1 2", "1.5e3", "10 G B", "10 Gbit"));
	all_fail(input_size, -ERANGE,
		 TEXTS("16 EiB", "99999999999999999999", "18,446,744,073,709,551,616"));
}

Test(input, counts)
{
	all_mean(input_count, 1100000, TEXTS("1100000", "1,100,000", "1.1M", "1100 k"));
	all_fail(input_count, -EINVAL,
		 TEXTS("1,5", "1,", ",100", "1000,000", "1,0000", "1 KiB", "-3"));
}

Test(input, times)
{
	all_mean(input_time, 5400,
		 TEXTS("5400", "1h30m", "1h 30m", "90min", "1.5h", "1 hour, 30 minutes",
		       " 1H 30MIN\r\n"));
	all_mean(input_time, 0, TEXTS("0", "0s"));
	all_mean(input_time, UINT32_MAX, TEXTS("49710d 6h 28m 15s"));
	all_fail(input_time, -EINVAL,
		 TEXTS("", "-1h", "1h -30m", "30m 1h", "1 2", "1M", "5ms", "1 month", "h"));
	all_fail(input_time, -ERANGE, TEXTS("49710d 6h 28m 16s", "99999999999999999999s"));
}

Test(input, ambiguous_text_is_refused_with_the_cause)
{
	static const struct {
		parse_fn parse;
		const char *text, *remedy;
	} cases[] = {
		{ input_count, "100.000", "the point" },
		{ input_count, "1.000.000", "the point" },
		{ input_count, "1.5", "usual" },
		{ input_count, "0,125", "the comma" },
		{ input_count, "100 000", "without blanks" },
		{ input_count, "1e3", "usual" },
		{ input_count, "0x10", "usual" },
		{ input_count, "-0", "usual" },
		{ input_count, "\xef\xbc\x91", "usual" },
		{ input_size, "4.096", "the point" },
		{ input_size, "+4.096 bytes", "the point" },
		{ input_size, "1,5G", "the comma" },
		{ input_rate, "100Mb", "bits" },
		{ input_rate, "1 Gib/s", "bits" },
		{ input_rate, "100Mbps", "usual" },
		{ input_time, "3.600", "the point" },
		{ input_time, "1,5h", "the comma" },
		{ input_time, "1h30", "no unit" },
		{ input_time, "1d 12", "no unit" },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		const char *remedy = input_remedy(input_of(cases[i].text), "usual");

		all_fail(cases[i].parse, -EINVAL, TEXTS(cases[i].text));
		cr_expect(strstr(remedy, cases[i].remedy), "%s: %s", cases[i].text, remedy);
	}
}

Test(input, text_with_a_usual_meaning_keeps_it)
{
	all_mean(input_count, 1500, TEXTS("1.500k", "1500.0", "1500.000", "01500", "1,500"));
	all_mean(input_size, 1536,
		 TEXTS("1.500K", "1.5Kb",
		       "\xef\xbb\xbf"
		       "1536\r\n"));
	all_mean(input_time, 90, TEXTS("1m30", "1.500m", "89.500s", "090"));
	all_mean(input_time, 1, TEXTS("0.500"));
	all_mean(input_rate, 20 << 20,
		 TEXTS("20M", "20MB/s", "20mb/s", "20 MiB/S", "20 MiB a second"));
}

static int flag(struct text t, uint64_t *ret)
{
	bool is_on;
	int r = input_flag(t, &is_on);

	if (!r)
		*ret = is_on;
	return r;
}

static int percent(struct text t, uint64_t *ret)
{
	return input_percent(t, 1, 200, ret);
}

Test(input, flags_signals_modes_and_percentages)
{
	all_mean(flag, 1, TEXTS("yes", "True", "ON\r\n", "1"));
	all_mean(flag, 0, TEXTS("no", "false", " off", "0"));
	all_fail(flag, -EINVAL, TEXTS("", "2", "yes no", "o"));
	all_mean(input_signal, SIGTERM, TEXTS("15", "term", "SIGTERM\r\n"));
	all_fail(input_signal, -EINVAL, TEXTS("", "SIG", "SIG15", "-15", "SIG TERM"));
	all_fail(input_signal, -ERANGE, TEXTS("200"));
	all_mean(input_mode, 027, TEXTS("27", "0027\r"));
	all_fail(input_mode, -EINVAL, TEXTS("", "-0", "8", "0x1"));
	all_fail(input_mode, -ERANGE, TEXTS("4755", "2000000000000000000000000"));
	all_mean(percent, 150, TEXTS("150%", "150 %\r\n"));
	all_fail(percent, -EINVAL, TEXTS("150", "%", "1,5%"));
}

Test(input, lists)
{
	struct text list = input_of(" node1, node2 ,,node3\tnode4\r\n,"), item;

	for (const char *const *name = TEXTS("node1", "node2", "node3", "node4"); *name; name++)
		cr_assert(input_item(&list, &item) && text_is(item, *name), "%s", *name);
	cr_assert_not(input_item(&list, &item));
}

Test(input, lines_and_paths)
{
	char dir[] = "/a/b//", root[] = "//";
	struct text line;

	cr_expect(input_line(input_of("\n a b\r\n\r\n"), &line) && text_is(line, "a b"));
	cr_expect_not(input_line(input_of(" \r\n"), &line));
	cr_expect_not(input_line(input_of("a\nb"), &line));
	cr_expect_not(input_line(text_of("a\0b", 3), &line));
	input_trim_slashes(dir);
	input_trim_slashes(root);
	cr_expect_str_eq(dir, "/a/b");
	cr_expect_str_eq(root, "/");
}
