/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table of keys, for the files unit*.c. */
#ifndef CFS_MIGRATE_DECLARED_UNIT_INTERNAL_H
#define CFS_MIGRATE_DECLARED_UNIT_INTERNAL_H

#include "migrate/declared/unit.h"

enum unit_type {
	/* Lists. Up to TYPE_PATH, a file has two percent signs for one. */
	TYPE_COMMAND,
	TYPE_WORDS,
	TYPE_VARIABLES,
	/* A file has a line for each item of these. */
	TYPE_STEPS,
	TYPE_FILES,
	TYPE_VOLUMES,
	TYPE_PORTS,
	/* Commas or blanks separate the items of these. */
	TYPE_JOBS,
	TYPE_NODES,
	TYPE_ADDRESSES,
	/* Single values. */
	TYPE_TEXT,
	TYPE_PATH,
	TYPE_LINE,
	TYPE_WORD,
	TYPE_NAME,
	TYPE_IMAGE,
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
	TYPE_KILL_MODE,
	TYPE_NETWORK,
	UNIT_TYPES,
};

struct unit_key_info {
	const char *section, *name;
	enum unit_type type;
	uint64_t min, max;
	bool restarts;
	uint32_t level;
};

extern const struct unit_key_info unit_keys[UNIT_KEYS];

static inline bool unit_type_has_lines(enum unit_type type)
{
	return type >= TYPE_STEPS && type <= TYPE_PORTS;
}

/* ---- unit_lines.c: systemd's lines that are no keys ---- */

/* Does it ask only for what holds anyway, or for nothing that a job could notice? */
bool unit_line_is_harmless(const char *section, const char *name, const char *value);
/* What to do about any other. */
const char *unit_line_remedy(const char *name);
/* VALUE as CFS writes it, if systemd has another form. It may be RET_TEXT. */
const char *unit_line_value(enum unit_key key, const char *value, char ret_text[24]);

/* ---- unit_check.c ---- */

/* A unit_report. CTX is a struct unit_error, whose text starts empty. */
void unit_keep_first(void *ctx, const struct unit_error *error);

#endif
