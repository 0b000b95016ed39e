/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/show.h"

#include <stdio.h>
#include <sys/param.h>

#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/text_file.h"
#include "migrate/declared/log_file.h"

enum { CELL_WIDTH = 24, CELL_SIZE = CONFIG_NAME_MAX + 8 };

static void warn_if_stale(const struct view *v)
{
	if (!v->has_quorum)
		print_error(
			"cfs job: warning: this node has no contact with the quorum, so this is "
			"what it knew last; it runs no declared jobs meanwhile\n");
}

/* ---- JSON, from which the texts are made too ---- */

/* The state in the file `pair` of its first process. NULL: the job is no pair. */
static json_t *protection_json(const struct unit *u, const struct config_copy *copy)
{
	char mount[PATH_MAX], path[PATH_MAX + 32], state[32] = "";

	if (!unit_number(u, UNIT_PAIR, 0))
		return json_null();
	log_file_find_mount(mount);
	snprintf(path, sizeof(path), "%s/proc/%u/pair", mount, copy->cpid);
	if (copy->state == COPY_READY)
		text_file_read(path, state, sizeof(state));
	return json_boolean(!strncmp(state, "state protected", strlen("state protected")));
}

static json_t *words_json(const char *text)
{
	struct text rest = text_of(text, strlen(text)), word;
	json_t *list = json_array();
	char safe[WIRE_NAME_MAX];

	while (text_word(&rest, &word)) {
		escape(word.p, text_len(word), ESCAPE_NON_ASCII, safe, sizeof(safe));
		json_array_append_new(list, json_string(safe));
	}
	return list;
}

static json_t *text_or_null(const char *text)
{
	return text && *text ? json_string(ESCAPED_PATH(text)) : json_null();
}

static json_t *copy_json(const struct config *c, const struct config_job *job, const struct unit *u,
			 uint32_t index, struct wall_clock now)
{
	const struct config_copy *copy = &job->copies[index];
	const struct job_summary s = job_copy_summary(c, job, index, now);
	const bool is_active = config_copy_is_active(copy);

	return json_pack("{sI ss so so so so so sI so so}", "copy", (json_int_t)index + 1, "state",
			 job_phase_name(s.phase), "reason", text_or_null(s.why), "node",
			 text_or_null(is_active ? node_name_or(c, copy->node, "") : NULL), "pid",
			 is_active && copy->cpid ? json_integer(copy->cpid) : json_null(),
			 "addresses", words_json(*job->def->addresses ? copy->addresses : ""),
			 "since", copy->since ? json_integer((json_int_t)copy->since) : json_null(),
			 "restarts", (json_int_t)copy->restarts, "last_end",
			 text_or_null(copy->reason), "protected",
			 protection_json(u, s.nr_running ? copy : &(struct config_copy){ 0 }));
}

static json_t *command_json(const struct unit *u)
{
	json_t *list = json_array();

	WORDS_FOREACH(word, &u->values[unit_text(u, UNIT_IMAGE) ? UNIT_ARGUMENTS : UNIT_EXEC_START])
	json_array_append_new(list, json_string(ESCAPED_PATH(word)));
	return list;
}

static json_t *job_json(const struct view *v, const struct config_job *job, struct wall_clock now)
{
	const struct config *c = v->config;
	const struct job_summary s = job_summary(c, job, now);
	_cleanup_unit_ struct unit u = { 0 };
	json_t *copies = json_array();
	char owner[JOB_USER_MAX];

	view_unit(v, job, &u);
	for (uint32_t i = 0; i < job->nr_copies; i++)
		json_array_append_new(copies, copy_json(c, job, &u, i, now));
	return json_pack("{ss ss sI so ss so sb sI sI so so so so so so so}", "name", job->name,
			 "owner", job_user_name(job->owner, owner), "uid", (json_int_t)job->owner,
			 "description", text_or_null(unit_text(&u, UNIT_DESCRIPTION)), "state",
			 job_phase_name(s.phase), "reason", text_or_null(s.why), "down", s.is_down,
			 "running", (json_int_t)s.nr_running, "count", (json_int_t)job->def->count,
			 "command", command_json(&u), "disk",
			 text_or_null(unit_text(&u, UNIT_DISK)), "image",
			 text_or_null(unit_text(&u, UNIT_IMAGE)), "compose",
			 text_or_null(unit_text(&u, UNIT_COMPOSE)), "calendar",
			 text_or_null(job->def->calendar), "every_seconds",
			 job->def->every_s ? json_integer(job->def->every_s) : json_null(),
			 "copies", copies);
}

/* ---- the list ---- */

static int compare_jobs(const void *a, const void *b)
{
	const struct config_job *x = *(const void *const *)a, *y = *(const void *const *)b;

	return x->owner != y->owner ? (x->owner < y->owner ? -1 : 1) : strcmp(x->name, y->name);
}

struct row {
	char name[JOB_LABEL_MAX], nodes[CELL_SIZE], addresses[CELL_SIZE];
	json_t *job;
};

/* The first texts of FIELD in the copies of JOB, with commas; or "-". */
static void fill_cell(const json_t *job, const char *field, char ret_cell[CELL_SIZE])
{
	const json_t *copy;
	size_t i, len = 0;

	snprintf(ret_cell, CELL_SIZE, "-");
	json_array_foreach(json_object_get(job, "copies"), i, copy) {
		const json_t *value = json_object_get(copy, field);
		const char *text = json_string_value(json_array_get(value, 0) ?: value);
		const bool is_full = len && text && len + strlen(text) >= CELL_WIDTH;

		if (text)
			len += (size_t)snprintf(ret_cell + len, CELL_SIZE - len, "%s%.*s",
						len ? "," : "", CONFIG_NAME_MAX,
						is_full ? "..." : text);
		if (is_full)
			break;
	}
}

static void fill_row(struct row *row, const struct config_job *job)
{
	view_label(job, row->name);
	fill_cell(row->job, "node", row->nodes);
	fill_cell(row->job, "addresses", row->addresses);
}

static const char *remark_of(const json_t *job)
{
	const json_t *copy;
	size_t i;

	json_array_foreach(json_object_get(job, "copies"), i, copy)
		if (field_is(job, "state", "running") && !*field_text(job, "reason") &&
		    json_is_false(json_object_get(copy, "protected")))
			return "it has no standby for now: see cfs job show";
	return field_text(job, "reason");
}

static void print_rows(const struct row *rows, size_t nr)
{
	int name = 4, nodes = 4, addresses = 7;

	for (size_t i = 0; i < nr; i++) {
		name = MAX(name, (int)strlen(rows[i].name));
		nodes = MAX(nodes, (int)strlen(rows[i].nodes));
		addresses = MAX(addresses, (int)strlen(rows[i].addresses));
	}
	printf("%-*s  %-10s  %-6s  %-*s  %-*s  %8s  %s\n", name, "NAME", "STATE", "COPIES", nodes,
	       "NODE", addresses, "ADDRESS", "RESTARTS", "WHY");
	for (const struct row *r = rows; r < rows + nr; r++) {
		const json_t *copy;
		uint64_t restarts = 0;
		char copies[32];
		size_t i;

		json_array_foreach(json_object_get(r->job, "copies"), i, copy)
			restarts += field_count(copy, "restarts");
		snprintf(copies, sizeof(copies), "%u/%u", (unsigned)field_count(r->job, "running"),
			 (unsigned)field_count(r->job, "count"));
		printf("%-*s  %-10s  %-6s  %-*s  %-*s  %8llu%s%s\n", name, r->name,
		       field_text(r->job, "state"), copies, nodes, r->nodes, addresses,
		       r->addresses, (unsigned long long)restarts, *remark_of(r->job) ? "  " : "",
		       remark_of(r->job));
	}
}

void job_list(const struct view *v, bool as_json)
{
	const struct config *c = v->config;
	_cleanup_free_ const struct config_job **sorted = calloc(c->nr_jobs + 1, sizeof(void *));
	_cleanup_free_ struct row *rows = calloc(c->nr_jobs + 1, sizeof(*rows));
	const struct wall_clock now = wall_clock_now();
	json_auto_t *jobs = json_array();

	if (!sorted || !rows)
		abort();
	warn_if_stale(v);
	for (size_t i = 0; i < c->nr_jobs; i++)
		sorted[i] = &c->jobs[i];
	qsort((void *)sorted, c->nr_jobs, sizeof(void *), compare_jobs);
	for (size_t i = 0; i < c->nr_jobs; i++) {
		rows[i].job = job_json(v, sorted[i], now);
		json_array_append_new(jobs, rows[i].job);
		fill_row(&rows[i], sorted[i]);
	}
	if (as_json)
		cli_print_json(json_pack("{sb sO}", "quorum", v->has_quorum, "jobs", jobs));
	else if (c->nr_jobs)
		print_rows(rows, c->nr_jobs);
	else
		puts("There are no declared jobs. cfs job add NAME -- COMMAND declares one.");
}

/* ---- one job ---- */

static bool format_unit(const struct view *v, const struct config_job *job, struct wire_writer *w)
{
	_cleanup_unit_ struct unit u = { 0 };
	struct unit_error error;
	char user[JOB_USER_MAX];

	if (!view_unit(v, job, &u))
		return false;
	unit_set(&u, UNIT_NAME, job->name, &error);
	/* Otherwise root would run another user's command as root after cfs job apply. */
	if (job->owner != geteuid()) {
		unit_set(&u, UNIT_USER, job_user_name(job->owner, user), &error);
		unit_set(&u, UNIT_GROUP, "", &error);
	}
	unit_format(&u, w);
	return !text_put(w, "", 1);
}

bool job_show_file(const struct view *v, const struct config_job *job)
{
	struct wire_writer text = { 0 };
	const bool is_good = format_unit(v, job, &text);

	if (is_good)
		fputs((const char *)text.buf, stdout);
	wire_writer_release(&text);
	return is_good;
}

static void print_copy(const json_t *copy)
{
	const json_t *protection = json_object_get(copy, "protected"), *address;
	char date[UNITS_LEN];
	size_t i;

	printf("copy %u: %s", (unsigned)field_count(copy, "copy"), field_text(copy, "state"));
	if (*field_text(copy, "node"))
		printf(" on %s", field_text(copy, "node"));
	if (field_count(copy, "since"))
		printf(" since %s", units_date((time_t)field_count(copy, "since"), true, date));
	if (field_count(copy, "pid"))
		printf(", pid %u", (unsigned)field_count(copy, "pid"));
	json_array_foreach(json_object_get(copy, "addresses"), i, address)
		printf(", address %s", json_string_value(address));
	printf(", %u restarts\n", (unsigned)field_count(copy, "restarts"));
	if (*field_text(copy, "reason"))
		printf("  %s\n", field_text(copy, "reason"));
	else if (*field_text(copy, "last_end"))
		printf("  the run before: %s\n", field_text(copy, "last_end"));
	if (json_is_true(protection))
		puts("  a standby protects it");
	else if (json_is_false(protection) && field_count(copy, "pid"))
		printf("  it has no standby for now: /cluster/proc/%u/pair says why\n",
		       (unsigned)field_count(copy, "pid"));
}

bool job_show(const struct view *v, const struct config_job *job, bool as_json)
{
	json_auto_t *object = job_json(v, job, wall_clock_now());
	struct log_file log = { job->owner };
	struct wire_writer text = { 0 };
	const bool is_good = format_unit(v, job, &text);
	char path[PATH_MAX];
	const json_t *copy;
	size_t i;

	warn_if_stale(v);
	memcpy(log.job, job->name, sizeof(log.job));
	log_file_path(&log, path);
	json_object_set_new(object, "log", text_or_null(path));
	json_object_set_new(object, "file", is_good ? json_string((char *)text.buf) : json_null());
	if (as_json) {
		cli_print_json(json_incref(object));
	} else {
		printf("%s: %s\n", JOB_LABEL(job), field_text(object, "state"));
		json_array_foreach(json_object_get(object, "copies"), i, copy)
			print_copy(copy);
		printf("log: %s\n\n%s", field_text(object, "log"), field_text(object, "file"));
	}
	wire_writer_release(&text);
	return is_good;
}
