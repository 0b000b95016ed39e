/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs job podman: Podman's client, on the node and at the socket of a job's container. */
#ifndef CFS_CLI_JOB_PODMAN_H
#define CFS_CLI_JOB_PODMAN_H

#include "cli/job/view.h"

/* COPY counts from 1; 0: none was chosen. ARGUMENTS end in NULL. Returns only after a message. */
void job_podman(const struct view *v, const struct config_job *job, uint32_t copy,
		char **arguments);

#endif
