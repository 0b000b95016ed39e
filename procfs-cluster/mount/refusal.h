/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lets `cfs errors` show why the mount of the files has refused a system call. */
#ifndef CFS_PROCFS_REFUSAL_H
#define CFS_PROCFS_REFUSAL_H

#include <stdint.h>

struct procfs;

/* PID is this node's number of the process. */
void procfs_note_refusal(struct procfs *fs, uint32_t uid, uint32_t pid, const char *reason);

#endif
