/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sizes, counts and times as people write and read them. */
#ifndef CFS_CLI_UNITS_H
#define CFS_CLI_UNITS_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

enum { UNITS_LEN = 32 };

/* The parsers of common/input.h, for strings. A time must be above 0. */
int units_parse_size(const char *text, uint64_t *ret_bytes);
int units_parse_count(const char *text, uint64_t *ret_n);
int units_parse_time(const char *text, uint64_t *ret_s);
#define UNITS_TIME_TOO_LONG "the time is too long; the limit is 49710 days"

/* Each fills BUF and returns it. "9.1 GiB", "3,210" or "1.2M", "6d 23h" (the two largest units). */
const char *units_size(uint64_t bytes, char buf[UNITS_LEN]);
const char *units_count(uint64_t n, char buf[UNITS_LEN]);
const char *units_time(uint64_t s, char buf[UNITS_LEN]);
/* "2026-01-31 04:00:00" in the local time zone, or only the time; "" if WHEN is out of range. */
const char *units_date(time_t when, bool with_day, char buf[UNITS_LEN]);

#endif
