/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The declared jobs that the caller may see, for programs that build on cfs job. */
#ifndef CFS_CLI_LIB_JOB_LIST_H
#define CFS_CLI_LIB_JOB_LIST_H

#include <stdbool.h>

#include "common/encoding/json.h"

/*
 * Runs cfs job list --json, and kills it after TIMEOUT_MS. CFS is the program; NULL: the one in
 * PATH. Returns its array of jobs, or NULL if it has failed or finds no quorum. Unless IS_QUIET,
 * its errors go to stderr. Any thread.
 */
json_t *job_list_ask(const char *cfs, unsigned timeout_ms, bool is_quiet);

#endif
