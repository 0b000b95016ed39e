/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Checks definitions against the cluster and against each other, and turns them into changes. */
#ifndef CFS_CLI_JOB_DECLARE_H
#define CFS_CLI_JOB_DECLARE_H

#include "cli/job/view.h"

struct declaration {
	struct unit unit; /* it has a name */
	uint32_t owner;
	const char *file; /* for messages; NULL: it was made from options */
	const char *outcome; /* set by declare_jobs(): added, changed or unchanged */
	bool renews_image; /* even if it has the same name as before */
};

/*
 * Appends to CHANGES what makes the cluster match all of V. PRUNES: the caller's other jobs are
 * removed. False after a message.
 */
bool declare_jobs(const struct config *c, struct declaration *v, size_t nr, bool prunes,
		  struct wire_writer *changes);
/* Is JOB one of those that PRUNES removes? */
bool declare_lacks(const struct declaration *v, size_t nr, const struct config_job *job);

#endif
