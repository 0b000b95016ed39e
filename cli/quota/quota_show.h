/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Usage and limits as a table, or as JSON. */
#ifndef CFS_CLI_QUOTA_SHOW_H
#define CFS_CLI_QUOTA_SHOW_H

#include "cli/quota/quota_file.h"

void quota_show_table(const struct quota_lines *l);
void quota_show_json(const struct quota_lines *l);
/* What quota-check of FS says (TEXT). */
void quota_show_wrong_json(const char *fs, const char *text);
/* The fullest first: closest to one of its limits, or beyond it. */
void quota_sort(struct quota_lines *l);

#endif
