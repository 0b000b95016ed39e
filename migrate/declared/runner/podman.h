/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Gives a run a Podman of its own, whose processes are all the job's (docs/design/containers.md).
 * Failures are printed.
 */
#ifndef CFS_MIGRATE_DECLARED_RUNNER_PODMAN_H
#define CFS_MIGRATE_DECLARED_RUNNER_PODMAN_H

#include "migrate/declared/runner/processes.h"
#include "migrate/declared/unit.h"

/*
 * Gets the image, or starts the containers of a Compose file. Appends to ARGV the command that
 * lasts as long as the container or the stack. ARGUMENTS are those of Exec=.
 */
bool podman_prepare(struct processes *p, const struct unit *u, const struct wire_writer *arguments,
		    struct wire_writer *argv);
/* Call it when the container runs. It warns of data that would be lost. */
void podman_inspect(struct processes *p, const struct unit *u);
/* Stops the containers, each with the signal that its image names. */
void podman_stop(struct processes *p, const struct unit *u);
/* The command has ended by itself, with this wait status. Returns that of the run. */
int podman_judge_end(struct processes *p, const struct unit *u, int status);

#endif
