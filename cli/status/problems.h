/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Presents the problems of a status as one entry for each cause. A *group* is a JSON object with
 * the fields of the cause, the worst severity among its problems, the array "consequences", and
 * in the array "members" the ids of all problems that follow from the cause. Pure.
 */
#ifndef CFS_CLI_STATUS_PROBLEMS_H
#define CFS_CLI_STATUS_PROBLEMS_H

#include <stdio.h>

#include "cli/lib/json.h"

/* The groups, in the order in which their first problems stand in PROBLEMS. */
json_t *problems_group(const json_t *problems);
/* Whether the severity of problem or group A is worse than that of B. */
bool problem_is_worse(const json_t *a, const json_t *b);
/* "TEXT (since DATE)", without a newline. */
void problem_print_headline(FILE *out, const json_t *group);
/* The headline, up to MAX_SHOWN consequences, and the remedy. Further lines begin with INDENT. */
void problem_print_group(FILE *out, const json_t *group, const char *indent, size_t max_shown);

#endif
