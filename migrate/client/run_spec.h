/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a job of cfs run is started with: the command, and what this process has of the caller's surroundings. Who that is, and what limits him, is
   not asked here. */
#ifndef CFS_MIGRATE_CLIENT_RUN_SPEC_H
#define CFS_MIGRATE_CLIENT_RUN_SPEC_H

#include "migrate/job/job_tty.h"
#include "wire/message.h"

struct run_spec {
	struct msg_job_start_req start; /* borrows from the rest, and from the heap until the process ends */
	struct wire_stdfd std[3];
	char paths[3][4096];
	uint8_t settings[JOB_TTY_SETTINGS];
	int tty; /* our terminal, when the job is to have one; -1 */
	bool has_local_cwd; /* other nodes have another directory of that name, or none */
};

/* TTY: what is our terminal shall be one there. OPENS_ONCE: the job will not open its files again, as after a restart.
   0; -ENOTTY: there is none; -ESTALE: the working directory has lost its name; or -errno. */
int run_spec_init(struct run_spec *spec, char **argv, bool tty, bool opens_once);

#endif
