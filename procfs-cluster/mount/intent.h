/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * FUSE sends the same request whether a program reads a link or follows it. The caller's system
 * call tells the two apart. These functions can block on the caller's locks, so the mount's own
 * thread must not call them.
 */
#ifndef CFS_PROCFS_INTENT_H
#define CFS_PROCFS_INTENT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/text.h"

enum intent {
	INTENT_UNKNOWN, /* The kernel does not show the system call. */
	INTENT_NOT_YET, /* The thread still runs, so ask again. */
	INTENT_READ, /* readlink(2) of this link */
	INTENT_STAT, /* stat(2) or getxattr(2) of the file to which it leads */
	INTENT_FOLLOW, /* anything else, including a path that goes on below the link */
};

/* What THREAD wants of the link NAME for which it waits. PROC_FD is the node's /proc. */
enum intent intent_of(int proc_fd, uint32_t thread, const char *name);

/* The pure parts. LINE is /proc/PID/syscall; *RET_PATH is the address of the call's path. */
enum intent intent_of_call(const char *line, uint64_t *ret_path);
bool intent_path_ends_at(const char *path, const char *name);

#endif
