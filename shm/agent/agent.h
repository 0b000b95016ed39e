/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An agent: the process that serves one segment on one node, until its last process has left. */
#ifndef CFS_SHM_AGENT_AGENT_H
#define CFS_SHM_AGENT_AGENT_H

#include "shm/agent/segment.h"

/* CONNECTION is that of its first process. It returns only if it cannot start, with -errno. */
int shm_agent_run(const struct shm_segment *segment, const char *state_dir, int connection);

#endif
