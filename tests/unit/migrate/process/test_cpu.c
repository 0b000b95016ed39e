/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which processor can run a job, given the processors that the job has run on. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>

#include "common/cleanup.h"
#include "migrate/process/cpu.h"

#define NEHALEM "x86_64 sse4_2"
#define SANDY NEHALEM " xsave avx avx-state"
#define HASWELL SANDY " fma avx2"
#define ZEN2 HASWELL " xsavec"
#define ZEN4 ZEN2 " avx512f avx512-state"

/* EXPECTED is the beginning of the reason; NULL: the target can run the job. */
static void expect(const char *history, const char *target, const char *ignored,
		   const char *expected)
{
	char reason[1024] = "";

	cr_expect_eq(cpu_can_run(history, target, ignored, reason, sizeof(reason)), !expected,
		     "%s to %s: %s", history, target, reason);
	cr_expect(!expected || !strncmp(reason, expected, strlen(expected)), "%s", reason);
}

Test(cpu, the_same_or_a_newer_processor_will_do)
{
	expect(HASWELL "\n", HASWELL, NULL, NULL);
	expect(SANDY "\n", ZEN2, NULL, NULL);
	expect(ZEN2 "\n", ZEN4, NULL, NULL);
	expect(NEHALEM "\n", ZEN4, NULL, NULL);
}

Test(cpu, missing_features_are_named_once)
{
	expect(HASWELL "\n", SANDY, NULL, "cpu lacks fma avx2, ");
	expect(HASWELL "\n" ZEN2 "\n", SANDY, NULL, "cpu lacks fma avx2 xsavec, ");
}

Test(cpu, architecture_and_page_size_are_named_and_cannot_be_ignored)
{
	expect("aarch64 fp\n", SANDY, "aarch64 fp",
	       "cpu architecture is x86_64, but the process needs aarch64: ");
	expect(CPU_UNDESCRIBED, "aarch64 fp", NULL, "cpu architecture is aarch64, ");
	expect("aarch64 fp\n", "aarch64 pages=64 fp", NULL,
	       "cpu page size is 64 KiB, but the process needs 4 KiB: ");
	expect("aarch64 pages=16 fp\n", "aarch64 fp", "pages=16", "cpu page size is 4 KiB, ");
	expect("aarch64 pages=16 fp\n", "aarch64 pages=16 fp sve", NULL, NULL);
}

Test(cpu, only_whole_words_match)
{
	expect("x86_64 avx\n", "x86_64 avx2", NULL, "cpu lacks avx, ");
	expect("x86_64 avx2\n", "x86_64 avx", "avx", "cpu lacks avx2, ");
}

Test(cpu, every_processor_of_the_history_counts)
{
	expect(SANDY "\n" HASWELL "\n", SANDY, NULL, "cpu lacks fma avx2, ");
	expect(HASWELL "\n" ZEN2 "\n", ZEN4, NULL, "cpu has more registers (avx512-state)");
}

Test(cpu, a_larger_xsave_area_is_refused_where_it_would_overflow)
{
	expect(HASWELL "\n", ZEN4, NULL, "cpu has more registers (avx512-state)");
	expect(ZEN4 "\n", ZEN4 " mpx-state", NULL, "cpu has more registers (mpx-state)");
	expect(ZEN2 "\n", ZEN2 " mpx-state", NULL, NULL);
	expect(ZEN4 " mpx-state\n", ZEN4, NULL, NULL);
}

Test(cpu, ignored_features_do_not_count)
{
	expect(HASWELL "\n", SANDY, "avx2,fma", NULL);
	expect(HASWELL "\n", SANDY, " fma ", "cpu lacks avx2, ");
	expect(HASWELL "\n", ZEN4, "avx512-state", NULL);
}

Test(cpu, a_long_list_leaves_room_for_the_remedy)
{
	char history[8192] = "x86_64 ", reason[1024];

	for (int i = 0; i < 500; i++)
		sprintf(history + strlen(history), "feature%d ", i);
	cr_assert_not(cpu_can_run(history, SANDY, NULL, reason, sizeof(reason)));
	cr_expect(strstr(reason, "...") && strstr(reason, "cfs-migrated(8)"), "%s", reason);
}

Test(cpu, a_history_has_each_processor_once)
{
	_cleanup_free_ char *one = cpu_history_add(NULL, HASWELL);
	_cleanup_free_ char *two = cpu_history_add(one, SANDY), *same = cpu_history_add(two, SANDY);

	cr_expect_str_eq(two, HASWELL "\n" SANDY "\n");
	cr_expect_str_eq(same, two);
}

#ifdef __x86_64__
Test(cpu, the_description_agrees_with_the_compiler)
{
	const struct {
		const char *word;
		bool is_there;
	} known[] = {
		{ "ssse3", __builtin_cpu_supports("ssse3") },
		{ "sse4_2", __builtin_cpu_supports("sse4.2") },
		{ "sse4a", __builtin_cpu_supports("sse4a") },
		{ "aes", __builtin_cpu_supports("aes") },
		{ "avx", __builtin_cpu_supports("avx") },
		{ "avx2", __builtin_cpu_supports("avx2") },
		{ "fma", __builtin_cpu_supports("fma") },
		{ "fma4", __builtin_cpu_supports("fma4") },
		{ "bmi2", __builtin_cpu_supports("bmi2") },
		{ "gfni", __builtin_cpu_supports("gfni") },
		{ "avx512f", __builtin_cpu_supports("avx512f") },
		{ "erms", false },
		{ "hypervisor", false },
	};
	char here[CPU_TEXT_MAX], needed[64], reason[1024];

	cpu_describe(here);
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		snprintf(needed, sizeof(needed), "x86_64 %s", known[i].word);
		cr_expect_eq(cpu_can_run(needed, here, NULL, reason, sizeof(reason)),
			     known[i].is_there, "%s in %s", known[i].word, here);
	}
}
#else
Test(cpu, the_description_agrees_with_the_c_library)
{
	char here[CPU_TEXT_MAX];

	cpu_describe(here);
	cr_expect(strstr(here, " fp asimd "), "%s", here);
	cr_expect_eq(!strstr(here, " sve-bits="), !(getauxval(AT_HWCAP) & HWCAP_SVE));
	cr_expect_eq(!strstr(here, " pacg"), !(getauxval(AT_HWCAP) & HWCAP_PACG));
	cr_expect_eq(!strstr(here, " bti"), !(getauxval(AT_HWCAP2) & HWCAP2_BTI));
}
#endif
