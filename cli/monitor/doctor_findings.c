/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Collects the findings of cfs doctor, and shortens their list. */
#include <ctype.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/monitor/doctor.h"
#include "common/cleanup.h"

/* In a large cluster, one finding on every node would fill the table and hide the others. */
enum { SHOWN_MAX = 3 };

const char *doctor_result_name(enum doctor_result result)
{
	static const char *const names[] = { "ok", "not checked", "warning", "problem" };

	return names[result];
}

void doctor_report(struct doctor *d, enum doctor_result result, const char *node, json_t *text,
		   const char *remedy)
{
	json_array_append_new(d->findings, json_pack("{s:s, s:s, s:s?, s:o?, s:s?}", "check",
						     d->check, "result", doctor_result_name(result),
						     "node", node, "text", text, "remedy", remedy));
}

/* Returns the text without its digits and without the name of its node; free() it. */
static char *pattern_of(const json_t *finding)
{
	const char *node = field_text(finding, "node"), *text = field_text(finding, "text");
	const size_t len = strlen(node);
	char *pattern = calloc(strlen(text) + 1, 1), *end = pattern;

	while (pattern && *text) {
		if (len && !strncmp(text, node, len))
			text += len;
		else if (isdigit((unsigned char)*text))
			text++;
		else
			*end++ = *text++;
	}
	return pattern;
}

static void add_to_group(json_t *groups, json_t *finding)
{
	_cleanup_free_ char *pattern = pattern_of(finding);
	json_auto_t *joined = json_sprintf("%s %s %s", field_text(finding, "check"),
					   field_text(finding, "result"),
					   pattern ?: field_text(finding, "text"));

	field_append(groups, json_string_value(joined) ?: "", finding);
}

static void add_group(json_t *summary, json_t *group)
{
	const size_t nr = json_array_size(group);
	json_t *rest;

	if (nr <= SHOWN_MAX + 1) {
		json_array_extend(summary, group);
		return;
	}
	for (size_t i = 0; i < SHOWN_MAX; i++)
		json_array_append(summary, json_array_get(group, i));
	rest = json_copy(json_array_get(group, SHOWN_MAX - 1));
	json_object_set_new(rest, "text",
			    json_sprintf("and %zu more of this kind: see cfs doctor --json",
					 nr - SHOWN_MAX));
	json_array_append_new(summary, rest);
}

json_t *doctor_summarize(const json_t *findings)
{
	json_auto_t *groups = json_object();
	json_t *summary = json_array(), *value;
	const char *key;
	size_t i;

	json_array_foreach(findings, i, value)
		add_to_group(groups, value);
	json_object_foreach(groups, key, value)
		add_group(summary, value);
	return summary;
}
