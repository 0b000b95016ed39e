/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A durable overwrite that an event loop starts without a thread: Linux AIO on a file that is open
 * with O_DIRECT and O_DSYNC. Unlike io_uring, AIO is allowed in containers, and a process that is
 * killed ends only after its writes, so none can land on those of its successor.
 */
#ifndef CFS_COMMON_DISK_ASYNC_WRITE_H
#define CFS_COMMON_DISK_ASYNC_WRITE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct async_write;

/* A descriptor, or -errno. -EOPNOTSUPP: on this filesystem a start would wait for the disk. */
int async_write_open(int dir, const char *path);
/*
 * The range must have been written before. BUF, LEN and OFF are aligned as uncached.h says, and
 * BUF stays until the end. The eventfd NOTIFY is written at the end. 0 or -errno.
 */
int async_write_start(int fd, const void *buf, size_t len, uint64_t off, int notify,
		      struct async_write **ret_write);
/* Any thread. Frees W, and returns 0 or -errno; or -EINPROGRESS, unless it WAITS. */
int async_write_finish(struct async_write *w, bool waits);

#endif
