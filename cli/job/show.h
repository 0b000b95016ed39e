/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs job list and cfs job show print. */
#ifndef CFS_CLI_JOB_SHOW_H
#define CFS_CLI_JOB_SHOW_H

#include "cli/job/view.h"

void job_list(const struct view *v, bool as_json);
/* Both return false after a message. */
bool job_show(const struct view *v, const struct config_job *job, bool as_json);
bool job_show_file(const struct view *v, const struct config_job *job);

#endif
