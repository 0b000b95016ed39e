/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A shared mapping or a FIFO joins the processes of one kernel only. These functions find the
 * processes that use one, among those that the calling thread may inspect. Blocking.
 */
#ifndef CFS_MIGRATE_SHARING_H
#define CFS_MIGRATE_SHARING_H

#include <stdbool.h>
#include <sys/types.h>

/* The FIFO that this thread waits to open, as an O_PATH descriptor; or -1. */
int sharing_awaited_fifo(pid_t pid, pid_t tid);
/*
 * Another process that uses the file AT, which a job elsewhere has mapped, or has open as a FIFO.
 * Unless the job WRITES, a reader of a regular file does not count. 0: none.
 */
pid_t sharing_find(int at, bool writes);

#endif
