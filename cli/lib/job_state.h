/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What users are told about a declared job: its state in a word, and why it does not run. */
#ifndef CFS_CLI_LIB_JOB_STATE_H
#define CFS_CLI_LIB_JOB_STATE_H

#include "migrate/declared/copy_rules.h"

/* From the best to the worst. The names are part of the interface (cfs-job(1)). */
enum job_phase {
	PHASE_STOPPED,
	PHASE_FINISHED,
	PHASE_SCHEDULED,
	PHASE_RUNNING,
	PHASE_STOPPING,
	PHASE_STARTING,
	PHASE_WAITING,
	PHASE_LOST,
	PHASE_RESTARTING,
	PHASE_FAILED,
};

enum { JOB_WHY_MAX = 2 * COPY_REASON_MAX, JOB_USER_MAX = 40 };

struct job_summary {
	enum job_phase phase;
	char why[JOB_WHY_MAX]; /* safe to print; "" if nothing needs saying */
	uint32_t nr_running, nr_wanted;
	bool is_down; /* it should run or have succeeded, and does not or has not */
};

/* Some of its copies are down, and others run. */
static inline bool job_is_degraded(const struct job_summary *sum)
{
	return sum->is_down && sum->nr_running;
}

bool job_has_check(const struct config_job *job);
const char *job_phase_name(enum job_phase phase);
struct job_summary job_copy_summary(const struct config *c, const struct config_job *job,
				    uint32_t index, struct wall_clock now);
/* The phase and the reason are those of its worst copy. */
struct job_summary job_summary(const struct config *c, const struct config_job *job,
			       struct wall_clock now);
/* The name of UID, safe to print, or its number. Returns RET_NAME. */
const char *job_user_name(uint32_t uid, char ret_name[JOB_USER_MAX]);

#endif
