/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Turns the definition of a declared job into the job_start of a run or of its health check. Pure.
 */
#ifndef CFS_MIGRATE_DECLARED_COMMAND_H
#define CFS_MIGRATE_DECLARED_COMMAND_H

#include "migrate/declared/account.h"
#include "migrate/declared/unit.h"
#include "migrate/process/inherit.h"
#include "migrate/process/limits.h"

/* The first process of a run has this name until its command has started (cfs-unit(8)). */
#define COMMAND_RUNNER "cfs-unit"
/* It gets the definition in this variable, which other users cannot read. */
#define COMMAND_UNIT_VARIABLE "CFS_UNIT"
#define COMMAND_STORE_VARIABLE "CFS_STORE"

struct command_source {
	const struct config_job *job;
	const struct unit *unit;
	uint32_t index;
	const char *addresses; /* for CFS_JOB_IP, separated by a blank */
	bool is_check;
	const struct account *account;
	const char *programs; /* the directory of cfs-unit */
};

/* Starts zeroed. `start` borrows from the rest and from the source's job and unit. */
struct command {
	struct msg_job_start_req start;
	struct wire_writer argv, env;
	char limits[LIMITS_LEN];
	uint8_t inherited[INHERITED_LEN];
};

/* May be repeated. 0 or -errno. */
int command_build(struct command *c, const struct command_source *from);
void command_release(struct command *c);

#endif
