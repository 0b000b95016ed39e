/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The segment that an agent serves, and the admission of a process to it. */
#ifndef CFS_SHM_AGENT_SEGMENT_H
#define CFS_SHM_AGENT_SEGMENT_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/un.h>

#include "shm/agent/file.h"

struct shm_segment {
	char path[PATH_MAX]; /* for messages */
	struct shm_file file;
	bool is_writable; /* by this agent's processes */
	uint32_t slot;
	int inbox;
	struct sockaddr_un inbox_address;
};

/*
 * Reads SHM_OP_OPEN from a new CONNECTION of the user UID. 0: the segment's agent now has the
 * connection; 1: the caller is to be that agent, and RET_SEGMENT is complete; or -errno.
 */
int shm_segment_admit(int connection, uint32_t uid, struct shm_segment *ret_segment);
/* Removes the inbox and ends this process. Its processes, if it has any, lose the segment. */
_Noreturn void shm_segment_exit(const struct shm_segment *s, int status);
/* Makes this agent the recipient of other members' connections. 0 or -errno. */
int shm_segment_claim_members(const struct shm_segment *s);
/* If R is a negative errno, logs that the agent cannot do ACTION, and exits. */
void shm_segment_require(const struct shm_segment *s, int r, const char *action);

#endif
