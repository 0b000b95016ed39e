/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/units.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "common/input.h"

/* ---- in ---- */

int units_parse_size(const char *text, uint64_t *ret_bytes)
{
	return input_size(input_of(text), ret_bytes);
}

int units_parse_count(const char *text, uint64_t *ret_n)
{
	return input_count(input_of(text), ret_n);
}

int units_parse_time(const char *text, uint64_t *ret_s)
{
	uint64_t s;
	int r = input_time(input_of(text), &s);

	if (r < 0)
		return r;
	if (!s)
		return -EINVAL;
	*ret_s = s;
	return 0;
}

/* ---- out ---- */

static const struct {
	char name;
	uint32_t s;
} parts[] = { { 'd', 86400 }, { 'h', 3600 }, { 'm', 60 }, { 's', 1 } };
enum { PARTS = sizeof(parts) / sizeof(parts[0]) };

const char *units_size(uint64_t bytes, char buf[UNITS_LEN])
{
	static const char *const names[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB" };
	double n = (double)bytes;
	unsigned unit = 0;

	while (n >= 1024 && unit + 1 < sizeof(names) / sizeof(names[0])) {
		n /= 1024;
		unit++;
	}
	/* 9.96 would be written as 10.0. */
	snprintf(buf, UNITS_LEN, n >= 9.95 || n == floor(n) ? "%.0f %s" : "%.1f %s", n, names[unit]);
	return buf;
}

const char *units_count(uint64_t n, char buf[UNITS_LEN])
{
	if (n >= 1000000000)
		snprintf(buf, UNITS_LEN, "%.1fG", (double)n / 1e9);
	else if (n >= 1000000)
		snprintf(buf, UNITS_LEN, "%.1fM", (double)n / 1e6);
	else if (n >= 1000)
		snprintf(buf, UNITS_LEN, "%" PRIu64 ",%03" PRIu64, n / 1000, n % 1000);
	else
		snprintf(buf, UNITS_LEN, "%" PRIu64, n);
	return buf;
}

const char *units_time(uint64_t s, char buf[UNITS_LEN])
{
	int i = 0;
	uint64_t rest;

	while (i + 1 < PARTS && s < parts[i].s)
		i++;
	rest = i + 1 < PARTS ? s % parts[i].s / parts[i + 1].s : 0;
	if (rest)
		snprintf(buf, UNITS_LEN, "%" PRIu64 "%c %" PRIu64 "%c", s / parts[i].s, parts[i].name, rest, parts[i + 1].name);
	else
		snprintf(buf, UNITS_LEN, "%" PRIu64 "%c", s / parts[i].s, parts[i].name);
	return buf;
}

const char *units_date(time_t when, bool with_day, char buf[UNITS_LEN])
{
	struct tm tm;

	return localtime_r(&when, &tm) && strftime(buf, UNITS_LEN, with_day ? "%F %T" : "%T", &tm) ? buf : "";
}
