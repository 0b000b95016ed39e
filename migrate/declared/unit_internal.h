/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table of keys, for unit.c and unit_file.c. */
#ifndef CFS_MIGRATE_DECLARED_UNIT_INTERNAL_H
#define CFS_MIGRATE_DECLARED_UNIT_INTERNAL_H

#include "migrate/declared/unit.h"

enum unit_type {
	/* Lists. Up to TYPE_PATH, a file has two percent signs for one. */
	TYPE_COMMAND,
	TYPE_VARIABLES,
	TYPE_JOBS,
	TYPE_NODES,
	TYPE_ADDRESSES,
	/* Single values. */
	TYPE_TEXT,
	TYPE_PATH,
	TYPE_LINE,
	TYPE_WORD,
	TYPE_NAME,
	TYPE_CALENDAR,
	TYPE_LIMIT,
	/* Those that unit_number() reads. */
	TYPE_NUMBER,
	TYPE_SIZE,
	TYPE_TIME,
	TYPE_PERCENT,
	TYPE_MODE,
	TYPE_SIGNAL,
	TYPE_FLAG,
	TYPE_KIND,
	TYPE_RESTART,
	TYPE_FORMAT,
	TYPE_ACCEL,
	TYPE_MIGRATION,
	UNIT_TYPES,
};

struct unit_key_info {
	const char *section, *name;
	enum unit_type type;
	uint64_t min, max;
	bool restarts;
};

extern const struct unit_key_info unit_keys[UNIT_KEYS];

/* As unit_check(), but goes on after a mistake. */
bool unit_check_all(const struct unit *u, unit_report report, void *ctx);
/* A unit_report. CTX is a struct unit_error, whose text starts empty. */
void unit_keep_first(void *ctx, const struct unit_error *error);

#endif
