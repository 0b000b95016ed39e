/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-job's part in filling a job's memory: see migrate/memory/guard.h. */
#ifndef CFS_MIGRATE_JOB_PAGES_H
#define CFS_MIGRATE_JOB_PAGES_H

#include "migrate/job/job_relay.h"

/*
 * cfs-pages has ended. If it had not finished, this kills the job's processes and says why on their
 * standard error. Closes GUARD.
 */
void job_pages_ended(int guard, struct relay *relay);

#endif
