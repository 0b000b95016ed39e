/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Calendar times: those of systemd.time(7) without "~", or cron's five fields. A time zone may
 * follow both. A time here is a reading of that zone's clock, in seconds since 1970. Pure.
 */
#ifndef CFS_MIGRATE_DECLARED_CALENDAR_H
#define CFS_MIGRATE_DECLARED_CALENDAR_H

#include <stdbool.h>
#include <stdint.h>

#define CALENDAR_NEVER UINT64_MAX

enum { CALENDAR_ZONE_MAX = 64 };

struct calendar_info {
	char zone[CALENDAR_ZONE_MAX]; /* "": the node's */
	bool has_all_hours;
};

/* Its zone need not exist. */
bool calendar_is_good(const char *text);
/* The first time of the calendar after AFTER_S, or CALENDAR_NEVER. */
uint64_t calendar_next(const char *text, uint64_t after_s);
struct calendar_info calendar_describe(const char *text);
/* The cluster level from which all nodes can read it. */
uint32_t calendar_level(const char *text);

#endif
