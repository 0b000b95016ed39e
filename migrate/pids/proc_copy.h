/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Copies of the files in /proc/PID that tell what a process is: name, arguments, owner and program.
 * Home packs them, and the job's node unpacks them into a tmpfs that is laid out like /proc.
 */
#ifndef CFS_MIGRATE_PIDS_PROC_COPY_H
#define CFS_MIGRATE_PIDS_PROC_COPY_H

#include "migrate/pids/table.h"
#include "wire/codec.h"

/* Of all packed copies of a table. */
enum { PROC_COPIES_MAX = 12 << 20 };

/* An empty tmpfs that is mounted nowhere, or -errno. */
int proc_copies_new(void);
/*
 * Appends the copy of PID in DIR, which is /proc or such a tmpfs. Appends nothing if the process is
 * gone, or hidden from the caller. Waits for the lock on the process's memory.
 */
void proc_copy_pack(int dir, uint32_t pid, struct wire_writer *w);
/* Writes those of the PACKED copies to DIR that TABLE lists. 0, -EBADMSG or -errno. */
int proc_copies_unpack(int dir, const struct pid_table *table, const struct wire_blob *packed);
/* The process group in the copy of PID; 0: not known. */
uint32_t proc_copy_group(int dir, uint32_t pid);
/* Removes the copies of the processes of OLD that TABLE does not list. */
void proc_copies_prune(int dir, const struct pid_table *old, const struct pid_table *table);

#endif
