/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/status/problems.h"

#include "cli/lib/integrity.h"

static int rank_of(const json_t *problem)
{
	if (field_is(problem, "severity", "down"))
		return 2;
	return field_is(problem, "severity", "degraded");
}

bool problem_is_worse(const json_t *a, const json_t *b)
{
	return rank_of(a) > rank_of(b);
}

/* Jobs come first, since users notice them. All voters that the quorum needs share one line. */
static void list_consequence(json_t *group, json_t *problem)
{
	json_t *list = json_object_get(group, "consequences");
	const size_t nr = json_array_size(list);
	json_t *last = nr ? json_array_get(list, nr - 1) : NULL;
	size_t nr_jobs = 0;

	while (field_is(json_array_get(list, nr_jobs), "kind", "job_down"))
		nr_jobs++;
	if (list && field_is(problem, "kind", "job_down")) {
		json_array_insert(list, nr_jobs, problem);
	} else if (field_is(last, "kind", "quorum_at_risk") &&
		   field_is(problem, "kind", "quorum_at_risk")) {
		json_t *joined = json_copy(last);

		json_object_set_new(joined, "text",
				    json_sprintf("%s or %s", field_text(last, "text"),
						 field_text(problem, "other_node")));
		json_array_set_new(list, nr - 1, joined);
	} else {
		field_append(group, "consequences", problem);
	}
}

/* Monitoring systems show only the first line, so a worse consequence becomes a part of it. */
static void add_consequence(json_t *group, json_t *problem)
{
	field_append(group, "members", json_object_get(problem, "id"));
	if (!problem_is_worse(problem, group)) {
		list_consequence(group, problem);
		return;
	}
	json_object_set_new(group, "text",
			    json_sprintf("%s, so %s", field_text(group, "text"),
					 field_text(problem, "text")));
	json_object_set(group, "severity", json_object_get(problem, "severity"));
}

json_t *problems_group(const json_t *problems)
{
	json_auto_t *by_id = json_object(), *placed = json_object();
	json_t *groups = json_array(), *problem;
	size_t i;

	json_array_foreach(problems, i, problem)
		if (!*field_text(problem, "cause") &&
		    !json_object_get(by_id, field_text(problem, "id")))
			json_object_set_new(by_id, field_text(problem, "id"), json_copy(problem));
	json_array_foreach(problems, i, problem) {
		const char *cause = field_text(problem, "cause");
		const char *id = *cause ? cause : field_text(problem, "id");
		json_t *group = json_object_get(by_id, id);

		if (*cause)
			add_consequence(group, problem);
		if (!json_object_get(placed, id)) {
			json_object_set_new(placed, id, json_true());
			json_array_append(groups, group);
		}
	}
	return groups;
}

void problem_print_headline(FILE *out, const json_t *group)
{
	char date[INTEGRITY_DATE_LEN];

	fputs(field_text(group, "text"), out);
	if (field_count(group, "since"))
		fprintf(out, " (since %s)", integrity_date(field_count(group, "since"), date));
}

void problem_print_group(FILE *out, const json_t *group, const char *indent, size_t max_shown)
{
	const json_t *list = json_object_get(group, "consequences");
	const size_t nr = json_array_size(list);

	if (nr - 1 == max_shown)
		max_shown = nr;
	problem_print_headline(out, group);
	fputc('\n', out);
	for (size_t i = 0; i < nr && i < max_shown; i++)
		fprintf(out, "%s- %s\n", indent, field_text(json_array_get(list, i), "text"));
	if (nr > max_shown)
		fprintf(out, "%s- and %zu more\n", indent, nr - max_shown);
	fprintf(out, "%s%s\n", indent, field_text(group, "remedy"));
}
