/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The declared jobs in a sample. */
#ifndef CFS_CLI_TOP_JOBS_H
#define CFS_CLI_TOP_JOBS_H

#include "common/encoding/json.h"

/* A new array with a row for each job that the user may see; JSON's null if they are unknown. */
json_t *jobs_sample(void);

#endif
