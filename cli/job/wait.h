/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Waits until jobs have done what a command has asked for, and shows meanwhile what they do. */
#ifndef CFS_CLI_JOB_WAIT_H
#define CFS_CLI_JOB_WAIT_H

#include "cli/job/view.h"

enum job_goal {
	GOAL_ENDED, /* no run is left that had to end */
	GOAL_READY, /* each copy is ready, has finished, or waits for its schedule */
	GOAL_GLANCE, /* the same for a moment, only to tell a person at a terminal how it goes */
};

/* IDS are jobs; one that is gone has reached any goal. False after a message. */
bool job_wait(struct view *v, const uint32_t *ids, size_t nr, enum job_goal goal, uint64_t limit_s);

#endif
