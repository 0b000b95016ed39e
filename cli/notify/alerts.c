/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/alerts.h"

#include <string.h>
#include <sys/param.h>

#include "cli/status/problems.h"
#include "common/bytes.h"
#include "common/escape.h"

enum { TEXT_MAX = 400, HOLD_GROWTH = 4 };

struct step {
	json_t *alerts, *timers;
	const struct survey *survey;
	uint64_t after_ms;
	json_t *causes; /* for the id of each problem that exists now, that of its group */
	bool is_recovering; /* a problem remains that an alert may have left behind */
	struct alert_news news;
};

static bool has_kind_in(const json_t *problem, const char *const *kinds)
{
	while (*kinds && !field_is(problem, "kind", *kinds))
		kinds++;
	return *kinds;
}

/* These remain while CFS copies data again, after the cause has gone. */
static bool is_aftermath(const json_t *group)
{
	return !field_is(group, "severity", "down") &&
	       has_kind_in(group, (const char *[]){ "replicas", "shards", "under_replicated",
						    "quorum_at_risk", "no_answer", NULL });
}

static bool has_aftermath(const json_t *alert)
{
	return has_kind_in(alert, (const char *[]){ "node_down", "disk_failed", "disk_full",
						    "corosync", "unreachable", NULL });
}

static json_t *open_alert(const struct step *s, const char *id)
{
	json_t *alert = json_object_get(s->alerts, id);

	return field_count(alert, "ended") ? NULL : alert;
}

static size_t count_open(const struct step *s, bool (*matches)(const json_t *alert))
{
	const char *id;
	json_t *alert;
	size_t nr = 0;

	json_object_foreach(s->alerts, id, alert)
		nr += !field_count(alert, "ended") && (!matches || matches(alert));
	return nr;
}

/* ---- timers ---- */

static void set_count(json_t *object, const char *name, uint64_t value)
{
	json_object_set_new(object, name, json_integer((json_int_t)value));
}

static json_t *timer_of(const struct step *s, const char *id)
{
	if (!json_object_get(s->timers, id))
		json_object_set_new(s->timers, id,
				    json_pack("{sI}", "first", (json_int_t)s->survey->now_s));
	return json_object_get(s->timers, id);
}

/* Adds the time between two surveys only if both have seen the state NAME. Returns the sum. */
static uint64_t count_time(const struct step *s, json_t *timer, const char *name, bool goes_on)
{
	const uint64_t ms = field_count(timer, name) + (goes_on ? s->survey->elapsed_ms : 0);

	set_count(timer, name, ms);
	return ms;
}

static uint64_t count_absence(const struct step *s, json_t *timer)
{
	json_object_del(timer, "worse");
	return count_time(s, timer, "absent", json_object_get(timer, "absent"));
}

/* Short episodes add up, so that a node that keeps failing for a moment is reported too. */
static uint64_t count_presence(const struct step *s, json_t *timer)
{
	const bool goes_on = json_object_get(timer, "present") && !json_object_get(timer, "absent");

	json_object_del(timer, "absent");
	return count_time(s, timer, "present", goes_on);
}

/* ---- problems ---- */

static void raise_alert(struct step *s, const json_t *group, const json_t *timer)
{
	static const char *const kept[] = { "kind", "severity", "node", "filesystem", "job" };
	const char *id = field_text(group, "id");
	const json_t *former = json_object_get(s->alerts, id);
	const uint64_t first_s = field_count(open_alert(s, id), "since") ?:
					 field_count(timer, "first");
	json_t *alert = json_object(), *report = json_copy((json_t *)group);
	uint64_t hold_s = field_count(former, "hold");
	char text[TEXT_MAX];

	if (field_count(former, "ended"))
		hold_s = MIN(HOLD_GROWTH * (hold_s ?: 2 * s->after_ms / 1000), ALERT_MEMORY_S);
	for (size_t i = 0; i < ARRAY_LEN(kept); i++)
		if (*field_text(group, kept[i]))
			json_object_set(alert, kept[i], json_object_get(group, kept[i]));
	format_line(text, sizeof(text), "%s", field_text(group, "text"));
	json_object_set_new(alert, "text", json_string(text));
	set_count(alert, "since", MIN(field_count(group, "since") ?: first_s, first_s));
	set_count(alert, "hold", hold_s);
	json_object_set(report, "since", json_object_get(alert, "since"));
	json_object_set_new(s->alerts, id, alert);
	json_array_append_new(s->news.raised, report);
}

static void follow_group(struct step *s, const json_t *group)
{
	const json_t *alert = open_alert(s, field_text(group, "id"));
	json_t *timer;
	uint64_t ms;

	if (!alert && is_aftermath(group) && count_open(s, has_aftermath)) {
		s->is_recovering = true;
		json_object_del(s->timers, field_text(group, "id"));
		return;
	}
	timer = timer_of(s, field_text(group, "id"));
	ms = count_presence(s, timer);
	if (alert && !problem_is_worse(group, alert)) {
		json_object_del(timer, "worse");
		return;
	}
	if (alert)
		ms = count_time(s, timer, "worse", json_object_get(timer, "worse"));
	if ((ms >= s->after_ms || json_object_get(group, "at_once")) &&
	    (alert || count_open(s, NULL) < ALERTS_MAX))
		raise_alert(s, group, timer);
}

/* ---- alerts ---- */

static bool is_unchecked(const struct step *s, const json_t *alert)
{
	static const char *const subjects[] = { "node", "filesystem", "job" };

	for (size_t i = 0; i < ARRAY_LEN(subjects); i++) {
		json_auto_t *key = json_sprintf("%s:%s", subjects[i],
						field_text(alert, subjects[i]));

		if (json_object_get(s->survey->unchecked, json_string_value(key)))
			return true;
	}
	return false;
}

/* False: the alert is to be forgotten. */
static bool follow_alert(struct step *s, const char *id, json_t *alert)
{
	const char *cause = field_text(s->causes, id);
	const uint64_t hold_ms = MAX(field_count(alert, "hold") * 1000, 2 * s->after_ms);
	json_t *report;

	if (field_count(alert, "ended"))
		return s->survey->now_s - field_count(alert, "ended") < ALERT_MEMORY_S ||
		       json_object_get(json_object_get(s->timers, id), "present");
	/* Its cause has been reported, and the end of that alert stands for both. */
	if (*cause && strcmp(cause, id) != 0 && open_alert(s, cause))
		return false;
	if (*cause || is_unchecked(s, alert) || (s->is_recovering && has_aftermath(alert))) {
		json_object_del(timer_of(s, id), "absent");
		return true;
	}
	if (count_absence(s, timer_of(s, id)) < hold_ms)
		return true;
	json_object_del(timer_of(s, id), "present");
	set_count(alert, "ended", s->survey->now_s);
	report = json_copy(alert);
	json_object_set_new(report, "id", json_string(id));
	set_count(report, "until",
		  s->survey->now_s - field_count(timer_of(s, id), "absent") / 1000);
	json_array_append_new(s->news.ended, report);
	return true;
}

static void follow_alerts(struct step *s)
{
	const char *id;
	json_t *alert;
	void *next;

	json_object_foreach_safe(s->alerts, next, id,
				 alert) if (!follow_alert(s, id, alert) ||
					    (field_count(alert, "ended") &&
					     json_object_size(s->alerts) > (size_t)2 * ALERTS_MAX))
		json_object_del(s->alerts, id);
}

static void expire_timers(const struct step *s)
{
	const char *id;
	json_t *timer;
	void *next;

	json_object_foreach_safe(s->timers, next, id,
				 timer) if (!field_is(s->causes, id, id) && !open_alert(s, id) &&
					    count_absence(s, timer) >= 2 * s->after_ms)
		json_object_del(s->timers, id);
}

static json_t *index_causes(const json_t *groups)
{
	json_t *causes = json_object(), *group, *problem;
	size_t i, k;

	json_array_foreach(groups, i, group) {
		json_t *id = json_object_get(group, "id");

		json_object_set(causes, json_string_value(id), id);
		json_array_foreach(json_object_get(group, "members"), k, problem)
			json_object_set(causes, json_string_value(problem), id);
	}
	return causes;
}

struct alert_news alerts_step(json_t *alerts, json_t *timers, const struct survey *survey,
			      uint32_t after_s)
{
	json_auto_t *causes = index_causes(survey->groups);
	struct step s = { alerts, timers,
			  survey, after_s * UINT64_C(1000),
			  causes, .news = { json_array(), json_array() } };
	const json_t *group;
	size_t i;

	/* First, so that no timer of an alert expires in the step in which the alert ends. */
	expire_timers(&s);
	json_array_foreach(survey->groups, i, group)
		follow_group(&s, group);
	follow_alerts(&s);
	return s.news;
}

void alert_news_release(struct alert_news *news)
{
	json_decref(news->raised);
	json_decref(news->ended);
}
