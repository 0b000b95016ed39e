/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A child process asks, so that a silent cluster costs little time and prints on no screen. */
#include "cli/top/jobs.h"

#include <unistd.h>

#include "cli/lib/job_list.h"
#include "cli/lib/json.h"

enum { TIMEOUT_MS = 2000, NODES_SHOWN = 3 };

/* Those of the first copies that have one, with commas. NULL if none has. */
static json_t *nodes_of(const json_t *copies)
{
	json_t *text = NULL, *copy;
	size_t i, nr = 0;

	json_array_foreach(copies, i, copy) {
		const char *node = field_text(copy, "node");
		json_auto_t *before = NULL;

		if (!*node || nr++ > NODES_SHOWN)
			continue;
		before = text;
		text = json_sprintf("%s%s%s", json_string_value(before) ?: "", before ? "," : "",
				    nr > NODES_SHOWN ? "..." : node);
	}
	return text;
}

static json_t *row_of(const json_t *job)
{
	const json_t *copies = json_object_get(job, "copies"), *copy;
	const bool is_own = field_count(job, "uid") == geteuid();
	json_int_t restarts = 0;
	size_t i;

	json_array_foreach(copies, i, copy)
		restarts += field_integer(copy, "restarts");
	return json_pack("{so sI ss sb sI sI sI so? sO?}", "name",
			 json_sprintf("%s%s%s", is_own ? "" : field_text(job, "owner"),
				      is_own ? "" : "/", field_text(job, "name")),
			 "uid", field_integer(job, "uid"), "state", field_text(job, "state"), "ok",
			 !json_is_true(json_object_get(job, "down")), "running",
			 field_integer(job, "running"), "count", field_integer(job, "count"),
			 "restarts", restarts, "nodes", nodes_of(copies), "reason",
			 json_object_get(job, "reason"));
}

json_t *jobs_sample(void)
{
	json_auto_t *jobs = job_list_ask("/proc/self/exe", TIMEOUT_MS, true);
	json_t *rows = jobs ? json_array() : json_null(), *job;
	size_t i;

	json_array_foreach(jobs, i, job)
		json_array_append_new(rows, row_of(job));
	return rows;
}
