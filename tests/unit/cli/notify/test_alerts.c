/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When problems are reported, and when they are over, with the default delay. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "cli/notify/alerts.h"
#include "cli/status/problems.h"

enum { AFTER_S = 60, STEP_S = 10 };

static json_t *alerts, *timers, *unchecked;
static uint64_t now_s = 1800000000;
static char told[8192]; /* " +ID" for each message, and " -ID" for each all-clear */

static void begin(void)
{
	alerts = json_object();
	timers = json_object();
	unchecked = json_object();
}

static void end(void)
{
	json_decref(alerts);
	json_decref(timers);
	json_decref(unchecked);
}

TestSuite(alerts, .init = begin, .fini = end);

/* Words of the form KIND:NODE, with <CAUSE behind a consequence, and ! before what is down. */
static json_t *groups_of(const char *text)
{
	json_auto_t *problems = json_array();
	char copy[1024], *rest = strcpy(copy, text), *word;

	while ((word = strsep(&rest, " ")) && *word) {
		const bool is_down = *word == '!';
		char *cause = word + is_down, *id = strsep(&cause, "<");

		json_array_append_new(problems,
				      json_pack("{ss ss so ss ss? ss}", "id", id, "text", id,
						"kind", json_stringn(id, strcspn(id, ":")), "node",
						strchr(id, ':') + 1, "cause", cause, "severity",
						is_down ? "down" : "degraded"));
	}
	return problems_group(problems);
}

static void note(const json_t *list, char sign)
{
	const json_t *item;
	size_t i;

	json_array_foreach(list, i, item)
		sprintf(told + strlen(told), " %c%s", sign, field_text(item, "id"));
}

static void run(unsigned seconds, const char *problems)
{
	for (unsigned s = 0; s < seconds; s += STEP_S) {
		json_auto_t *groups = groups_of(problems);
		const struct survey survey = { groups, unchecked, now_s += STEP_S,
					       STEP_S * UINT64_C(1000) };
		struct alert_news news = alerts_step(alerts, timers, &survey, AFTER_S);

		note(news.ended, '-');
		note(news.raised, '+');
		alert_news_release(&news);
	}
}

Test(alerts, a_short_problem_gives_no_message)
{
	run(50, "node_down:a");
	run(600, "");
	run(50, "node_down:a");
	run(600, "");
	cr_expect_str_empty(told);
	cr_expect_eq(json_object_size(timers), 0);
}

Test(alerts, the_all_clear_waits_until_the_data_is_copied)
{
	run(300, "node_down:a replicas:home<node_down:a");
	run(3000, "replicas:home shards:home");
	cr_expect_str_eq(told, " +node_down:a");
	run(130, "");
	cr_expect_str_eq(told, " +node_down:a -node_down:a");
	run(ALERT_MEMORY_S, "");
	cr_expect_eq(json_object_size(alerts) + json_object_size(timers), 0);
}

Test(alerts, a_job_that_stays_down_after_its_node_has_returned_is_reported)
{
	run(300, "node_down:a job_down:web<node_down:a");
	run(300, "job_down:web");
	cr_expect_str_eq(told, " +node_down:a +job_down:web -node_down:a");
}

Test(alerts, a_problem_that_gets_worse_is_reported_once_more)
{
	run(300, "node_down:a");
	run(20, "!not_served:x<node_down:a node_down:a");
	run(100, "node_down:a");
	cr_expect_str_eq(told, " +node_down:a");
	run(600, "!not_served:x<node_down:a node_down:a");
	run(300, "");
	cr_expect_str_eq(told, " +node_down:a +node_down:a -node_down:a");
}

Test(alerts, a_cause_that_is_found_later_takes_the_alert_over)
{
	run(100, "disk_filling:a");
	run(600, "disk_full:a disk_filling:a<disk_full:a");
	run(600, "");
	cr_expect_str_eq(told, " +disk_filling:a +disk_full:a -disk_full:a");
}

Test(alerts, what_cannot_be_checked_is_not_over)
{
	run(100, "disk_failed:a");
	json_object_set_new(unchecked, "node:a", json_true());
	run(600, "node_down:a");
	cr_expect_str_eq(told, " +disk_failed:a +node_down:a");
	json_object_clear(unchecked);
	run(600, "disk_failed:a");
	cr_expect_str_eq(told, " +disk_failed:a +node_down:a -node_down:a");
}

Test(alerts, a_new_leader_repeats_nothing)
{
	run(100, "node_down:a");
	json_object_clear(timers);
	run(600, "node_down:a");
	json_object_clear(timers);
	run(600, "");
	cr_expect_str_eq(told, " +node_down:a -node_down:a");
}

Test(alerts, news_that_was_not_stored_comes_again)
{
	json_auto_t *before = NULL;

	run(70, "node_down:a");
	json_object_clear(alerts);
	run(10, "node_down:a");
	before = json_deep_copy(alerts);
	run(130, "");
	json_object_update(alerts, before);
	run(10, "");
	cr_expect_str_eq(told, " +node_down:a +node_down:a -node_down:a -node_down:a");
}

Test(alerts, hours_of_flapping_give_a_few_messages_at_any_rate)
{
	for (unsigned up_s = 10; up_s <= 3000; up_s *= 2) {
		for (unsigned down_s = up_s < 120 ? 20 : 80; down_s <= 640; down_s *= 2) {
			size_t nr = 0;

			json_object_clear(alerts);
			*told = '\0';
			for (unsigned s = 0; s < 4 * 3600; s += up_s + down_s) {
				run(down_s, "node_down:a");
				run(up_s, "");
			}
			run(2 * ALERT_MEMORY_S, "");
			for (const char *p = told; (p = strchr(p + 1, ':'));)
				cr_assert_eq(p[-10], nr++ % 2 ? '-' : '+');
			cr_assert(nr >= 2 && nr <= 8 && nr % 2 == 0, "%u, %u: %s", up_s, down_s,
				  told);
		}
	}
}
