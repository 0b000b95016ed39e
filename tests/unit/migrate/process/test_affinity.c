/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How the bound threads of a tree fit onto a node with other processors. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "migrate/process/affinity.h"

static struct cpus set_of(uint64_t mask)
{
	struct cpus set = { 0 };

	for (unsigned cpu = 0; cpu < 64; cpu++)
		if (mask >> cpu & 1)
			cpus_add(&set, cpu);
	return set;
}

Test(affinity, threads_keep_their_processors_or_get_as_many_others)
{
	static const struct {
		uint64_t available, wanted[3], given[3];
	} cases[] = {
		{ 0xff, { 0x01, 0x30, 0x0f }, { 0x01, 0x30, 0x0f } },
		/* Processor 0 is taken, so 8 and 9 become 1 and 2. */
		{ 0x0f, { 0x100, 0x200, 0x01 }, { 0x02, 0x04, 0x01 } },
		{ 0x0f, { 0x100, 0x100, 0x300 }, { 0x01, 0x01, 0x03 } },
		{ 0x03, { 0xff00, 0x10, 0x20 }, { 0x03, 0x01, 0x02 } },
		/* 4 and 6 both become 0, and the thread still gets two. */
		{ 0x03, { 0x50, 0x20 }, { 0x03, 0x02 } },
		{ 0xf0, { 0x01, 0x02 }, { 0x10, 0x20 } },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct cpus available = set_of(cases[i].available);
		struct affinities a = { 0 };

		for (size_t k = 0; k < 3 && cases[i].wanted[k]; k++) {
			struct affinity thread = { .wanted = set_of(cases[i].wanted[k]) };

			cr_assert_eq(affinities_add(&a, &thread), 0);
		}
		affinities_fit(&a, &available);
		for (size_t k = 0; k < a.nr; k++) {
			struct cpus given = set_of(cases[i].given[k]);

			cr_expect(cpus_equal(&a.v[k].given, &given), "case %zu, thread %zu: %x", i,
				  k, a.v[k].given.bits[0]);
		}
		free(a.v);
	}
}

static int parse(char *text, struct affinities *a)
{
	FILE *in = fmemopen(text, strlen(text), "r");
	int r;

	cr_assert_not_null(in);
	r = affinities_read(in, a);
	(void)fclose(in);
	return r;
}

Test(affinity, the_text_keeps_every_processor)
{
	struct affinity thread = { .tid = 77, .wanted = set_of(0x105), .given = set_of(2) };
	struct affinities a = { 0 }, back = { 0 };
	char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	cpus_add(&thread.wanted, CPUS_MAX - 1);
	cr_assert_eq(affinities_add(&a, &thread), 0);
	affinities_write(&a, out);
	cr_assert_eq(fclose(out), 0);
	cr_assert_eq(parse(text, &back), 0);
	cr_assert_not_null(affinities_find(&back, 77));
	cr_expect(cpus_equal(&back.v[0].wanted, &thread.wanted));
	cr_expect(cpus_equal(&back.v[0].given, &thread.given));
	free(text);
	free(a.v);
	free(back.v);
}

Test(affinity, a_damaged_line_is_refused)
{
	char lines[][16] = { "7 01\n", "7 1 01\n", "7 01 0g\n", "7 01 01" };

	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		struct affinities a = { 0 };

		cr_expect_eq(parse(lines[i], &a), -EBADMSG, "%s", lines[i]);
		free(a.v);
	}
}
