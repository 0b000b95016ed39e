/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a process passes on by fork(2) and exec(2), for one that is started on another node: resource limits, niceness, how soon the kernel ends it
 * when memory is short, the capabilities it may ever have, and the signals that it ignores.
 */
#ifndef CFS_MIGRATE_INHERIT_H
#define CFS_MIGRATE_INHERIT_H

#include <stdint.h>
#include <sys/resource.h>
#include <sys/types.h>

#include "wire/codec.h"

/* le64 each: of every resource the soft and the hard limit, UINT64_MAX: none; then the others in the order of above. */
#define INHERITED_LEN (16u * RLIM_NLIMITS + 32u)

/* 0 or -ESRCH. */
int inherit_read(pid_t pid, uint8_t ret_packed[INHERITED_LEN]);
/* Of them one resource limit alone; how soon it is ended. */
void inherit_limit(const uint8_t *packed, unsigned resource);
void inherit_oom(const uint8_t *packed);
/* Without MAY_RAISE, the hard limit in PACKED bounds the new one. */
void inherit_change_limit(uint8_t *packed, unsigned resource, struct rlimit limit, bool may_raise);
/* No signal is ignored any more. */
void inherit_clear_signals(uint8_t *packed);
/* For this process, which may execute a program then. A hard limit that may not be raised stays as it is. 0; -EPERM: a capability cannot be given up. */
int inherit_use(const struct wire_blob *packed);

#endif
