/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Hard resource limits, which only CAP_SYS_RESOURCE can raise. CRIU patch 0029 has the same rule.
 */
#ifndef CFS_MIGRATE_RLIMITS_H
#define CFS_MIGRATE_RLIMITS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/types.h>

struct rlimits {
	uint64_t hard[RLIM_NLIMITS];
};

/* The limits of process PID. False: it has ended. */
bool rlimits_read(pid_t pid, struct rlimit ret_limits[RLIM_NLIMITS]);
/* Raises each of MOST to the limit of process PID, unless that has ended. */
void rlimits_include(pid_t pid, struct rlimits *most);
/* Can a child of this process get WANTED? If not, the reason names a limit. */
bool rlimits_can_grant(const struct rlimits *wanted, char *ret_reason, size_t size);

#endif
