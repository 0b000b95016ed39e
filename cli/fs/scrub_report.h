/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The report of cfs scrub on one filesystem, and its verdict. Pure. */
#ifndef CFS_CLI_SCRUB_REPORT_H
#define CFS_CLI_SCRUB_REPORT_H

#include <stdio.h>

#include "cli/fs/scrub_paths.h"

/* From best to worst. */
enum scrub_result {
	SCRUB_RESULT_CLEAN, /* the last scrub read every replica, and no damage remains */
	SCRUB_RESULT_NONE, /* no scrub has reached its end */
	SCRUB_RESULT_INCOMPLETE,
	SCRUB_RESULT_UNKNOWN, /* the server gave no answer */
	SCRUB_RESULT_DAMAGED,
};

enum scrub_result scrub_result_of(const struct integrity *it);
const char *scrub_result_name(enum scrub_result result);
/* For a filesystem whose server has answered. */
void scrub_report_print(FILE *out, const struct integrity *it, const struct scrub_paths *paths);
json_t *scrub_report_json(const struct integrity *it, const struct scrub_paths *paths);

#endif
