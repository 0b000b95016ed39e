/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/message.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "cli/lib/integrity.h"
#include "cli/status/problems.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { CONSEQUENCES_SHOWN = 10, IDS_MAX = 16, LINE_MAX_BYTES = 900 };

#define CUT_NOTE "More follows in cfs status --check.\n"

/* Whole lines up to the limit, without control characters. Mail limits the length of a line. */
static json_t *fit_text(const char *text)
{
	char fitted[MESSAGE_TEXT_MAX], line[LINE_MAX_BYTES], *end = fitted;

	*end = '\0';
	while (*text) {
		const size_t len = strcspn(text, "\n");
		const size_t shown = escape(text, len, 0, line, sizeof(line));

		if ((size_t)(end - fitted) + shown + 1 + sizeof(CUT_NOTE) > sizeof(fitted)) {
			memcpy(end, CUT_NOTE, sizeof(CUT_NOTE));
			break;
		}
		end = stpcpy(stpcpy(end, line), "\n");
		text += len + (text[len] != '\0');
	}
	return json_string(fitted);
}

static json_t *title_of(const char *word, const char *cluster, const char *text, size_t nr_more)
{
	char title[MESSAGE_TITLE_MAX];

	if (nr_more)
		format_line(title, sizeof(title), "%s: cluster %s: %.120s (and %zu more)", word,
			    cluster, text, nr_more);
	else
		format_line(title, sizeof(title), "%s: cluster %s: %s", word, cluster, text);
	for (size_t i = 0; word[i]; i++)
		title[i] = (char)toupper((unsigned char)title[i]);
	return json_string(title);
}

/* STATE is "resolved", "test", or the severity of FIRST, which is one of the PROBLEMS. */
static json_t *pack(const char *cluster, const char *state, const json_t *first,
		    const json_t *problems, const char *text, uint64_t now_s)
{
	const size_t nr = json_array_size(problems);
	json_t *ids = json_array();
	uint64_t id = uv_hrtime();

	uv_random(NULL, NULL, &id, sizeof(id), 0, NULL);
	for (size_t i = 0; i < nr && i < IDS_MAX; i++)
		json_array_append(ids, json_object_get(json_array_get(problems, i), "id"));
	return json_pack("{so ss sI ss so so so}", "id", json_sprintf("%016" PRIx64, id), "cluster",
			 cluster, "time", (json_int_t)now_s, "state", state, "title",
			 title_of(state, cluster,
				  first ? field_text(first, "text") : "notifications work",
				  nr ? nr - 1 : 0),
			 "text", fit_text(text ?: ""), "problems", ids);
}

json_t *message_of_problems(const char *cluster, const json_t *groups, uint64_t now_s)
{
	const json_t *worst = json_array_get(groups, 0), *group;
	_cleanup_free_ char *text = NULL;
	size_t i, len;
	FILE *out = open_memstream(&text, &len);

	json_array_foreach(groups, i, group) {
		if (problem_is_worse(group, worst))
			worst = group;
		if (out)
			problem_print_group(out, group, "  ", CONSEQUENCES_SHOWN);
	}
	if (out)
		fclose(out);
	return pack(cluster, field_text(worst, "severity"), worst, groups, text, now_s);
}

static void print_end(FILE *out, const json_t *alert)
{
	char since[INTEGRITY_DATE_LEN], until[INTEGRITY_DATE_LEN];

	fprintf(out, "This is over: %s\n  It lasted from %s to %s.\n", field_text(alert, "text"),
		integrity_date(field_count(alert, "since"), since),
		integrity_date(field_count(alert, "until"), until));
	if (*field_text(alert, "outcome"))
		fprintf(out, "  %s\n", field_text(alert, "outcome"));
}

json_t *message_of_ends(const char *cluster, const json_t *alerts, size_t nr_left, uint64_t now_s)
{
	_cleanup_free_ char *text = NULL;
	const json_t *alert;
	size_t i, len;
	FILE *out = open_memstream(&text, &len);

	if (out) {
		json_array_foreach(alerts, i, alert) {
			print_end(out, alert);
		}
		if (nr_left)
			fputs("Other problems remain: see cfs status.\n", out);
		fclose(out);
	}
	return pack(cluster, "resolved", json_array_get(alerts, 0), alerts, text, now_s);
}

json_t *message_of_test(const char *cluster, uint64_t now_s)
{
	return pack(cluster, "test", NULL, NULL,
		    "This message is from cfs notify test. Problems will be reported the same way.",
		    now_s);
}

json_t *message_to_send(const json_t *message, const char *node)
{
	json_t *copy = json_copy((json_t *)message);

	if (field_integer(copy, "dropped"))
		json_object_set_new(
			copy, "text",
			json_sprintf("%sOlder messages that could not be delivered, and "
				     "were dropped: %lld.\n",
				     field_text(copy, "text"), field_integer(copy, "dropped")));
	json_object_del(copy, "dropped");
	json_object_del(copy, "to");
	json_object_set_new(copy, "sender", json_string(node));
	return copy;
}
