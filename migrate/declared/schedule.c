/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/schedule.h"

#include <ctype.h>
#include <strings.h>
#include <sys/param.h>
#include <time.h>

#include "common/bytes.h"
#include "common/input.h"

enum field { WEEKDAY, YEAR, MONTH, DAY, HOUR, MINUTE, SECOND, FIELDS };
enum { FIRST_YEAR = 1970, LAST_YEAR = 2199, DAY_S = 86400 };

static const struct range {
	unsigned min, max;
} ranges[FIELDS] = {
	[WEEKDAY] = { 0, 6 }, [YEAR] = { FIRST_YEAR, LAST_YEAR },
	[MONTH] = { 1, 12 },  [DAY] = { 1, 31 },
	[HOUR] = { 0, 23 },   [MINUTE] = { 0, 59 },
	[SECOND] = { 0, 59 },
};

struct calendar {
	uint8_t bits[FIELDS][32]; /* of each value, less the field's least one */
	bool is_utc;
};

static bool has(const struct calendar *c, enum field f, int value)
{
	return isset(c->bits[f], (unsigned)value - ranges[f].min);
}

/* ---- parsing ---- */

/* Takes the part before SEPARATOR off T. False: there is none, and the part is all of T. */
static bool cut(struct text *t, const char *separator, struct text *ret_part)
{
	const char *at = memmem(t->p, text_len(*t), separator, strlen(separator));

	*ret_part = (struct text){ t->p, at ?: t->end };
	t->p = at ? at + strlen(separator) : t->end;
	return at != NULL;
}

static bool parse_value(struct text t, enum field f, uint64_t *ret_value)
{
	static const char *const days[] = { "monday", "tuesday",  "wednesday", "thursday",
					    "friday", "saturday", "sunday" };

	if (f != WEEKDAY)
		return text_u64(t, ret_value) && *ret_value >= ranges[f].min &&
		       *ret_value <= ranges[f].max;
	for (*ret_value = 0; *ret_value < ARRAY_LEN(days); ++*ret_value)
		if (input_is(t, days[*ret_value]) ||
		    (text_len(t) == 3 && !strncasecmp(t.p, days[*ret_value], 3)))
			return true;
	return false;
}

/* *, A or A..B, which /STEP may follow. */
static bool parse_item(struct text item, enum field f, struct calendar *c)
{
	uint64_t first = ranges[f].min, last = ranges[f].max, step = 1;
	struct text span, from;
	const bool has_step = cut(&item, "/", &span), has_end = cut(&span, "..", &from);

	if (has_step && (!text_u64(item, &step) || !step || step > ranges[f].max))
		return false;
	if ((has_end || !text_is(from, "*")) && !parse_value(from, f, &first))
		return false;
	if (has_end && (!parse_value(span, f, &last) || last < first))
		return false;
	if (!has_end && !has_step && !text_is(from, "*"))
		last = first;
	for (; first <= last; first += step)
		setbit(c->bits[f], first - ranges[f].min);
	return true;
}

static bool parse_field(struct text list, enum field f, struct calendar *c)
{
	struct text item;
	bool has_more;

	memset(c->bits[f], 0, sizeof(c->bits[f]));
	do {
		has_more = cut(&list, ",", &item);
		if (!parse_item(item, f, c))
			return false;
	} while (has_more);
	return true;
}

/* Two or three fields: the year of a date and the seconds of a time may be missing. */
static bool parse_group(struct text word, const char *separator, struct calendar *c)
{
	struct text parts[3];
	bool has_third;
	enum field f;

	cut(&word, separator, &parts[0]);
	has_third = cut(&word, separator, &parts[1]);
	parts[2] = word;
	f = *separator == ':' ? HOUR : has_third ? YEAR : MONTH;
	return parse_field(parts[0], f, c) && parse_field(parts[1], f + 1, c) &&
	       (!has_third || parse_field(parts[2], f + 2, c));
}

static bool parse_words(struct text rest, struct calendar *c)
{
	struct text word;
	bool has_word = text_word(&rest, &word);

	if (!has_word)
		return false;
	if (isalpha((unsigned char)*word.p)) {
		if (!parse_field(word, WEEKDAY, c))
			return false;
		has_word = text_word(&rest, &word);
	}
	for (const char *separator = "-\0:\0"; has_word && *separator; separator += 2) {
		if (!memchr(word.p, *separator, text_len(word)))
			continue;
		if (!parse_group(word, separator, c))
			return false;
		has_word = text_word(&rest, &word);
	}
	return !has_word;
}

static bool parse(const char *text, struct calendar *c)
{
	static const char *const shorthands[][2] = {
		{ "minutely", "*:*" },		{ "hourly", "*:00" },
		{ "daily", "00:00" },		{ "weekly", "Mon" },
		{ "monthly", "*-01" },		{ "quarterly", "01,04,07,10-01" },
		{ "semiannually", "01,07-01" }, { "yearly", "01-01" },
		{ "annually", "01-01" },
	};
	struct text t = input_trim(input_of(text));

	*c = (struct calendar){ .is_utc = text_len(t) > 4 && !strncasecmp(t.end - 4, " UTC", 4) };
	t.end -= c->is_utc ? 4 : 0;
	for (size_t i = 0; i < ARRAY_LEN(shorthands); i++)
		if (input_is(t, shorthands[i][0]))
			t = input_of(shorthands[i][1]);
	for (enum field f = WEEKDAY; f < FIELDS; f++)
		parse_field(input_of(f < HOUR ? "*" : "0"), f, c);
	return parse_words(t, c);
}

/* ---- times ---- */

/* How far it is from T to the next time that could match; 0: T matches. */
static uint64_t skip(const struct calendar *c, uint64_t t)
{
	struct tm tm;

	if (!gmtime_r(&(time_t){ (time_t)t }, &tm) || tm.tm_year + 1900 > LAST_YEAR)
		return SCHEDULE_NEVER;
	if (!has(c, YEAR, tm.tm_year + 1900))
		return (uint64_t)timegm(&(struct tm){ .tm_year = tm.tm_year + 1, .tm_mday = 1 }) -
		       t;
	if (!has(c, MONTH, tm.tm_mon + 1))
		return (uint64_t)timegm(&(struct tm){
			       .tm_year = tm.tm_year, .tm_mon = tm.tm_mon + 1, .tm_mday = 1 }) -
		       t;
	if (!has(c, DAY, tm.tm_mday) || !has(c, WEEKDAY, (tm.tm_wday + 6) % 7))
		return DAY_S - t % DAY_S;
	if (!has(c, HOUR, tm.tm_hour))
		return 3600 - t % 3600;
	if (!has(c, MINUTE, tm.tm_min))
		return 60 - t % 60;
	return !has(c, SECOND, tm.tm_sec);
}

uint64_t calendar_next(const char *text, uint64_t after_s)
{
	struct calendar c;
	uint64_t t = after_s, step = 1;

	if (after_s > INT64_MAX / 2 || !parse(text, &c))
		return SCHEDULE_NEVER;
	for (; step && step != SCHEDULE_NEVER; step = skip(&c, t))
		t += step;
	return step ? SCHEDULE_NEVER : t;
}

bool calendar_is_good(const char *text)
{
	return calendar_next(text, 0) != SCHEDULE_NEVER;
}

struct wall_clock wall_clock_now(void)
{
	struct timespec now;
	struct tm tm = { 0 };

	clock_gettime(CLOCK_REALTIME, &now);
	tzset(); /* The administrator may have chosen another zone. */
	localtime_r(&now.tv_sec, &tm);
	return (struct wall_clock){ (uint64_t)now.tv_sec, (uint64_t)(now.tv_sec + tm.tm_gmtoff) };
}

uint64_t schedule_now(const struct wire_job_definition *def, struct wall_clock now)
{
	struct calendar c;

	return def->every_s || !parse(def->calendar, &c) || c.is_utc ? now.utc_s : now.local_s;
}

uint64_t schedule_next(const struct config_job *job, const struct config_copy *copy)
{
	const uint64_t gap_s = job->owner ? SCHEDULE_USER_GAP_S : 1;

	if (copy->occurrence > INT64_MAX)
		return SCHEDULE_NEVER;
	if (job->def->every_s)
		return copy->occurrence + MAX(job->def->every_s, gap_s);
	return calendar_next(job->def->calendar, copy->occurrence + (copy->run ? gap_s - 1 : 0));
}

uint64_t schedule_occurrence(const struct config_job *job, const struct config_copy *copy,
			     uint64_t now_s)
{
	/* A late start does not shift the later ones. */
	return job->def->every_s ? now_s - (now_s - copy->occurrence) % job->def->every_s : now_s;
}
