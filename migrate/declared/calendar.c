/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/calendar.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>
#include <sys/param.h>
#include <time.h>

#include "common/bytes.h"
#include "common/input.h"

#define DAYS "monday tuesday wednesday thursday friday saturday sunday"
#define MONTHS \
	"january february march april may june july august september october november december"

enum field { WEEKDAY, YEAR, MONTH, DAY, HOUR, MINUTE, SECOND, FIELDS };
enum { FIRST_YEAR = 1970, LAST_YEAR = 2199, DAY_S = 86400, CRON_FIELDS = 5 };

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
	struct text zone; /* empty: the node's */
	bool is_cron;
	bool takes_either_day; /* of the month or of the week, as cron does if a line has both */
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

/* T is one of NAMES or its first three letters. Returns its position from 1, or 0. */
static unsigned find_name(const char *names, struct text t)
{
	struct text rest = input_of(names), name;

	for (unsigned i = 1; text_word(&rest, &name); i++)
		if ((text_len(t) == 3 || text_len(t) == text_len(name)) &&
		    !strncasecmp(t.p, name.p, text_len(t)))
			return i;
	return 0;
}

/* cron numbers the weekdays from Sunday, which is also 7. */
static struct range range_of(const struct calendar *c, enum field f)
{
	return c->is_cron && f == WEEKDAY ? (struct range){ 0, 7 } : ranges[f];
}

static bool parse_value(const struct calendar *c, struct text t, enum field f, uint64_t *ret_value)
{
	const unsigned day = find_name(DAYS, t);

	if (f == WEEKDAY && (day || !c->is_cron)) {
		*ret_value = c->is_cron ? day % 7 : day - 1;
		return day;
	}
	*ret_value = c->is_cron && f == MONTH ? find_name(MONTHS, t) : 0;
	return *ret_value || (text_u64(t, ret_value) && *ret_value >= range_of(c, f).min &&
			      *ret_value <= range_of(c, f).max);
}

/* *, A or A..B (for cron, A-B), which /STEP may follow. */
static bool parse_item(struct text item, enum field f, struct calendar *c)
{
	uint64_t first = range_of(c, f).min, last = range_of(c, f).max, step = 1;
	struct text span, from;
	const bool has_step = cut(&item, "/", &span);
	const bool has_end = cut(&span, c->is_cron ? "-" : "..", &from);
	const bool is_from_sunday = c->is_cron && f == WEEKDAY;

	if (has_step && (!text_u64(item, &step) || !step || step > ranges[f].max))
		return false;
	if ((has_end || !text_is(from, "*")) && !parse_value(c, from, f, &first))
		return false;
	if (has_end && !parse_value(c, span, f, &last))
		return false;
	last = is_from_sunday && first && !last ? 7 : last;
	if (last < first)
		return false;
	if (!has_end && !has_step && !text_is(from, "*"))
		last = first;
	for (; first <= last; first += step)
		setbit(c->bits[f], is_from_sunday ? (first + 6) % 7 : first - ranges[f].min);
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

static bool parse_cron(struct text rest, struct calendar *c)
{
	static const enum field order[] = { MINUTE, HOUR, DAY, MONTH, WEEKDAY };
	static const char *const shorthands[][2] = {
		{ "@hourly", "0 * * * *" },   { "@daily", "0 0 * * *" },
		{ "@midnight", "0 0 * * *" }, { "@weekly", "0 0 * * 0" },
		{ "@monthly", "0 0 1 * *" },  { "@yearly", "0 0 1 1 *" },
		{ "@annually", "0 0 1 1 *" },
	};
	struct text word;

	for (size_t i = 0; i < ARRAY_LEN(shorthands); i++)
		if (input_is(rest, shorthands[i][0]))
			rest = input_of(shorthands[i][1]);
	c->is_cron = c->takes_either_day = true;
	for (size_t i = 0; i < ARRAY_LEN(order); i++) {
		if (!text_word(&rest, &word) || !parse_field(word, order[i], c))
			return false;
		c->takes_either_day &= (order[i] != DAY && order[i] != WEEKDAY) || *word.p != '*';
	}
	return !text_word(&rest, &word);
}

static bool is_zone(struct text word)
{
	for (const char *p = word.p; p < word.end; p++)
		if (!isalpha((unsigned char)*p) &&
		    (p == word.p || !(isdigit((unsigned char)*p) || strchr("/_+-", *p))))
			return false;
	return text_len(word) < CALENDAR_ZONE_MAX;
}

/* Takes a zone off the end of T. Returns the number of the other words. */
static size_t cut_zone(struct text *t, struct text *ret_zone)
{
	struct text rest = *t, word, last = rest;
	size_t nr = 0;

	for (; text_word(&rest, &word); nr++)
		last = word;
	/* The fifth word of cron's is a weekday. */
	if (nr < 2 || nr == CRON_FIELDS || !is_zone(last))
		return nr;
	*ret_zone = input_is(last, "UTC") ? input_of("UTC") : last;
	*t = input_trim((struct text){ t->p, last.p });
	return nr - 1;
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
	size_t nr_words;

	*c = (struct calendar){ .zone = input_of("") };
	nr_words = cut_zone(&t, &c->zone);
	for (size_t i = 0; i < ARRAY_LEN(shorthands); i++)
		if (input_is(t, shorthands[i][0]))
			t = input_of(shorthands[i][1]);
	for (enum field f = WEEKDAY; f < FIELDS; f++)
		parse_field(input_of(f < HOUR ? "*" : "0"), f, c);
	return nr_words == CRON_FIELDS || (text_len(t) && *t.p == '@') ? parse_cron(t, c) :
									 parse_words(t, c);
}

/* ---- times ---- */

static bool has_day(const struct calendar *c, const struct tm *tm)
{
	const bool of_month = has(c, DAY, tm->tm_mday);
	const bool of_week = has(c, WEEKDAY, (tm->tm_wday + 6) % 7);

	return c->takes_either_day ? of_month || of_week : of_month && of_week;
}

/* How far it is from T to the next time that could match; 0: T matches. */
static uint64_t skip(const struct calendar *c, uint64_t t)
{
	struct tm tm;

	if (!gmtime_r(&(time_t){ (time_t)t }, &tm) || tm.tm_year + 1900 > LAST_YEAR)
		return CALENDAR_NEVER;
	if (!has(c, YEAR, tm.tm_year + 1900))
		return (uint64_t)timegm(&(struct tm){ .tm_year = tm.tm_year + 1, .tm_mday = 1 }) -
		       t;
	if (!has(c, MONTH, tm.tm_mon + 1))
		return (uint64_t)timegm(&(struct tm){
			       .tm_year = tm.tm_year, .tm_mon = tm.tm_mon + 1, .tm_mday = 1 }) -
		       t;
	if (!has_day(c, &tm))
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
		return CALENDAR_NEVER;
	for (; step && step != CALENDAR_NEVER; step = skip(&c, t))
		t += step;
	return step ? CALENDAR_NEVER : t;
}

bool calendar_is_good(const char *text)
{
	return calendar_next(text, 0) != CALENDAR_NEVER;
}

struct calendar_info calendar_describe(const char *text)
{
	struct calendar_info info = { .has_all_hours = true };
	struct calendar c;

	if (!parse(text, &c))
		return (struct calendar_info){ "UTC" };
	snprintf(info.zone, sizeof(info.zone), "%.*s", (int)text_len(c.zone), c.zone.p);
	for (int hour = 0; hour < 24; hour++)
		info.has_all_hours &= has(&c, HOUR, hour);
	return info;
}

uint32_t calendar_level(const char *text)
{
	struct calendar c;

	return parse(text, &c) && (c.is_cron || (text_len(c.zone) && !text_is(c.zone, "UTC"))) ?
		       10 :
		       9;
}
