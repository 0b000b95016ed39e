/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds out since when the problems of a status exist: from events, jobs, losses and alerts. */
#include <string.h>

#include "cli/lib/ask.h"
#include "cli/lib/lookup.h"
#include "cli/status/notifications.h"
#include "cli/status/status.h"
#include "cluster/events/event.h"
#include "common/cleanup.h"

enum { ANSWER_MS = 1000, LOCAL_EVENTS = 1024, NODES_ASKED_MAX = 3 };

/* The id of the problem that E begins, or NULL. */
static json_t *id_of_event(const struct event *e)
{
	const enum event_kind kind = event_kind_of(e);
	const char *fields = e->text + strcspn(e->text, " ");
	struct text rest = text_of(fields, strlen(fields)), key;
	json_auto_t *values = json_object();
	char value[EVENT_TEXT_MAX];

	while (event_next_field(&rest, &key, value)) {
		json_auto_t *name = json_stringn(key.p, text_len(key));

		json_object_set_new(values, json_string_value(name), json_string(value));
	}
	if (kind == EVENT_NODE_DOWN)
		return json_sprintf("node_down:%s", field_text(values, "node"));
	if (kind == EVENT_FS_UNAVAILABLE)
		return json_sprintf("not_served:%s", field_text(values, "fs"));
	if (kind == EVENT_DISK_FAILED)
		return json_sprintf("disk_failed:%s:%s", field_text(values, "node"),
				    field_text(values, "disk"));
	return NULL;
}

/* Adds to TIMES, by the ids of problems. Later events replace earlier ones. */
static void ask_events(const struct cli_node *n, const struct config_node *node,
		       const struct msg_events_get_req *req, json_t *times)
{
	_cleanup_free_ struct msg_events_get_rep *rep = NULL;
	struct wire_reader rd;
	struct event e;

	if (!node ||
	    cli_ask_node(n, node, PORT_FILES, MSG_events_get, req, ANSWER_MS, (void *)&rep) < 0)
		return;
	rd = (struct wire_reader){ rep->events.p,
				   (const uint8_t *)rep->events.p + rep->events.len };
	while (rd.p != rd.end && event_decode(&rd, &e) == 0) {
		json_auto_t *id = id_of_event(&e);

		if (id)
			json_object_set_new(times, json_string_value(id),
					    json_integer((json_int_t)(e.time_us / 1000000)));
	}
}

static json_t *ask_times(const struct status *s, const struct cli_node *n)
{
	json_t *times = json_object(), *problem;
	bool needs_changes = false;
	size_t i, nr_asked = 0;

	json_array_foreach(s->problems, i, problem) {
		needs_changes |= field_is(problem, "kind", "node_down") ||
				 field_is(problem, "kind", "not_served");
		if (field_is(problem, "kind", "disk_failed") && nr_asked++ < NODES_ASKED_MAX)
			ask_events(n, config_node_by_name(s->config, field_text(problem, "node")),
				   &(struct msg_events_get_req){ .limit = LOCAL_EVENTS }, times);
	}
	if (needs_changes)
		ask_events(n, config_node_by_id(s->config, s->leader),
			   &(struct msg_events_get_req){ .with_changes = true }, times);
	return times;
}

/* The last failure is all that a job records, so an alert may know an earlier time. */
static uint64_t job_down_since(const struct config *c, const char *name)
{
	const struct config_job *job = config_job_by_name(c, 0, name);
	uint64_t since_s = 0;

	for (uint32_t i = 0; i < job->nr_copies; i++)
		if (job_copy_summary(c, job, i, wall_clock_now()).is_down &&
		    (!since_s || job->copies[i].since < since_s))
			since_s = job->copies[i].since;
	return since_s;
}

static uint64_t recorded_time(const struct status *s, const json_t *problem, const json_t *times)
{
	const struct config_fs *fs = config_fs_by_name(s->config,
						       field_text(problem, "filesystem"));

	if (field_is(problem, "kind", "job_down"))
		return job_down_since(s->config, field_text(problem, "job"));
	if (fs && field_is(problem, "kind", "loss"))
		return s->integrity[fs - s->config->fs].loss.found_s;
	return field_count(times, field_text(problem, "id"));
}

void status_ask_since(struct status *s, const struct cli_node *n)
{
	json_auto_t *times = NULL, *ledger = NULL;
	json_t *problem;
	size_t i;

	if (!s->quorum || !json_array_size(s->problems))
		return;
	times = ask_times(s, n);
	ledger = notify_document(s->config, NOTIFY_LEDGER);
	json_array_foreach(s->problems, i, problem) {
		const json_t *alert = json_object_get(json_object_get(ledger, "alerts"),
						      field_text(problem, "id"));
		const uint64_t alert_s = field_count(alert, "ended") ? 0 :
								       field_count(alert, "since");
		uint64_t since_s = recorded_time(s, problem, times);

		if (!since_s || (alert_s && field_is(problem, "kind", "job_down")))
			since_s = alert_s;
		if (since_s)
			json_object_set_new(problem, "since", json_integer((json_int_t)since_s));
	}
}
