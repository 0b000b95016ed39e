/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * To open /dev/stderr or /dev/fd/63 is to open the pipe or terminal again, which only its owner
 * may. Root has made those of a restored tree, so they go to the users of its processes.
 */
#ifndef CFS_MIGRATE_JOB_OWNER_H
#define CFS_MIGRATE_JOB_OWNER_H

#include "migrate/job/job_tty.h"

/* The tree of ROOT is restored, and does not run yet. 0 or -errno. */
int job_owner_restore(pid_t root, const struct job_tty *tty);

#endif
