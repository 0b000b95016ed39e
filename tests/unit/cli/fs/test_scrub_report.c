/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs scrub makes of a server's answer. */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "cli/fs/scrub_report.h"
#include "cluster/config/junction.h"

static struct integrity it;
static struct scrub_paths paths;

static void make_clean(void)
{
	it = (struct integrity){ .fs = 3,
				 .name = "home",
				 .last = { .started_s = 100, .ended_s = 160 },
				 .replicas = { { 1, "n1", true }, { 2, "n2", true } },
				 .nr_replicas = 2 };
}

TestSuite(scrub, .init = make_clean);

static bool report_has(const char *part)
{
	char *text;
	size_t len;
	FILE *out = open_memstream(&text, &len);
	bool has;

	scrub_report_print(out, &it, &paths);
	fclose(out);
	has = strstr(text, part);
	free(text);
	return has;
}

Test(scrub, each_finding_spoils_the_result_and_is_explained)
{
	const struct {
		uint64_t *counter;
		enum scrub_result result;
		const char *text;
	} cases[] = {
		{ &it.last.blocks_repaired, SCRUB_RESULT_CLEAN, "Repaired 2 damaged blocks" },
		{ &it.last.blocks_uncertain, SCRUB_RESULT_CLEAN, "UNCERTAIN: 2 blocks" },
		{ &it.last.checksums_added, SCRUB_RESULT_CLEAN, "checksums of 2 blocks" },
		{ &it.last.blocks_lost, SCRUB_RESULT_DAMAGED, "LOST: 2" },
		{ &it.last.blocks_in_conflict, SCRUB_RESULT_DAMAGED, "CONFLICT: 2" },
		{ &it.last.blocks_unrepaired, SCRUB_RESULT_DAMAGED, "NOT REPAIRED: 2" },
		{ &it.last.metadata_differences, SCRUB_RESULT_DAMAGED, "METADATA" },
		{ &it.last.read_errors, SCRUB_RESULT_INCOMPLETE, "2 reads failed" },
		{ &it.last.incomplete_steps, SCRUB_RESULT_INCOMPLETE,
		  "away, too old or unreadable" },
		{ &it.running.blocks_lost, SCRUB_RESULT_DAMAGED, "LOST: 2" },
		{ &it.replicas[1].damaged, SCRUB_RESULT_DAMAGED, "2 blocks on n2" },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		cr_expect_not(report_has(cases[i].text), "%s", cases[i].text);
		*cases[i].counter = 2;
		cr_expect_eq(scrub_result_of(&it), cases[i].result, "%s", cases[i].text);
		cr_expect(report_has(cases[i].text), "%s", cases[i].text);
		*cases[i].counter = 0;
	}
}

Test(scrub, no_answer_and_no_scrub_are_not_clean)
{
	it.err = -ETIMEDOUT;
	cr_expect_eq(scrub_result_of(&it), SCRUB_RESULT_UNKNOWN);
	it.err = 0;
	it.last = (struct scrub_run){ 0 };
	cr_expect_eq(scrub_result_of(&it), SCRUB_RESULT_NONE);
}

Test(scrub, a_counter_that_is_missing_is_not_taken_for_zero)
{
	static const char *const texts[] = {
		"",
		"[]",
		"{\"interval_s\":1,\"bytes_total\":0,\"running\":null}",
		"{\"interval_s\":-1,\"bytes_total\":0,\"running\":null,\"last\":null}",
		("{\"interval_s\":1,\"bytes_total\":0,\"running\":null,"
		 "\"last\":{\"started\":1,\"ended\":2}}"),
	};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		cr_expect_eq(integrity_parse(&it, texts[i], strlen(texts[i])), -EBADMSG, "%zu", i);
	cr_expect_eq(it.last.ended_s, 160);
}

Test(scrub, progress_stays_below_100_percent)
{
	cr_expect_eq(integrity_percent(&it), 0);
	it.bytes_total = 200;
	it.running.bytes = 50;
	cr_expect_eq(integrity_percent(&it), 25);
	it.running.bytes = 900;
	cr_expect_eq(integrity_percent(&it), 99);
}

Test(scrub, files_have_the_numbers_of_stat_and_a_full_list_says_so)
{
	it.last.blocks_lost = 99;
	while (it.last.nr_inodes < INTEGRITY_INODES_MAX) {
		it.last.inodes[it.last.nr_inodes] = 10 + it.last.nr_inodes;
		it.last.nr_inodes++;
	}
	it.running.inodes[it.running.nr_inodes++] = 10;
	scrub_paths_init(&paths, &it);
	cr_expect_eq(paths.nr, INTEGRITY_INODES_MAX);
	cr_expect_eq(paths.files[0].st_ino, junction_st_ino(3, 10));
	cr_expect(report_has("There may be more"));
	cr_expect(report_has("-inum"));
	cr_expect_not(report_has("no name any more"));
}

Test(scrub, a_search_that_fails_does_not_declare_a_file_removed)
{
	it.last.inodes[it.last.nr_inodes++] = 10;
	scrub_paths_init(&paths, &it);
	strcpy(paths.top, "/nonexistent/cluster");
	scrub_paths_walk(&paths, &it);
	cr_expect_not(paths.is_complete);
}
