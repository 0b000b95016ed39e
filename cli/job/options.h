/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The options of cfs job. Most of them set a key of the job's unit. */
#ifndef CFS_CLI_JOB_OPTIONS_H
#define CFS_CLI_JOB_OPTIONS_H

#include "cli/lib/args.h"
#include "migrate/declared/unit.h"

enum job_option {
	OPTION_KEY = 0x400, /* plus a key */
	OPTION_NO_BALANCE = OPTION_KEY + UNIT_KEYS,
	OPTION_NO_PAIR,
	OPTION_UNSET_ENV,
	OPTION_PROPERTY,
	/* These set no key. */
	OPTION_FILE,
	OPTION_PRUNE,
	OPTION_DRY_RUN,
	OPTION_WAIT,
	OPTION_COPY,
	OPTION_JSON = 'j',
	OPTION_FOLLOW = 'f',
	OPTION_LINES = 'n',
};

struct job_setting {
	int option;
	const char *value;
};

struct job_settings {
	struct job_setting *v;
	size_t nr;
	char **command; /* or the disk; ends in NULL. NULL: none was given */
};

extern const struct cli_option job_options[];

static inline bool job_option_sets_key(int option)
{
	return option >= OPTION_KEY && option <= OPTION_PROPERTY;
}

const char *job_option_name(int option);
/* What a new job takes from the caller: the directory, the umask and a few variables. */
bool job_settings_inherit(const struct job_settings *settings, struct unit *u);
/* The last option that sets KEY, or NULL. */
const struct job_setting *job_settings_find(const struct job_settings *settings, enum unit_key key);
/* Changes U. False after a message. */
bool job_settings_apply(const struct job_settings *settings, struct unit *u);
/* FILE is NULL if the unit was made from options. */
void job_print_error(const char *file, const struct unit_error *error);

#endif
