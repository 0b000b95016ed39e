/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The standard streams of whoever follows a job (follow.h). Others share them, so they must not become non-blocking, as
 * uv_poll_init() would make them; and who reads the output may be slow for hours, while signals and the job's moves go on.
 */
#ifndef CFS_MIGRATE_STDIO_H
#define CFS_MIGRATE_STDIO_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "migrate/job/chan.h"
#include "wire/message.h"

/* As uv_poll_init(), for EVENTS (EPOLLIN, EPOLLOUT) of FD, which stays as it is; start it with UV_READABLE. -EPERM: a plain file,
   which is always ready. */
int stdio_poll_init(uv_loop_t *loop, uv_poll_t *poll, int fd, uint32_t events);
/* As read(2), but fails with EINTR if another reader has taken the input. Uses SIGALRM, as output does. */
ssize_t stdio_read(int fd, void *buf, size_t size);

struct stdio_output {
	int fd; /* -1: none; a job that writes to the stream finds it closed */
	uint64_t off; /* of the job's stream: all before it is written. JOB_UNREAD: it can go nowhere any more */
	size_t pos, len;
	uint64_t cuts; /* migrate/job/stream_cut.h */
	char buf[JOB_STREAM_CHUNK];
	uv_loop_t *loop;
	uv_poll_t poll;
	bool polled, is_file;
	int error; /* errno, when something of it was lost other than by a reader who has enough */
	void (*done)(void *ctx);
	void *ctx;
};

/* DONE: what had to wait is written. */
void stdio_output_init(struct stdio_output *o, uv_loop_t *loop, int fd, void (*done)(void *ctx), void *ctx);
/* Writes a part of the job's stream, if it is the one that is due; not while busy. What cannot be written at once waits. */
void stdio_output_put(struct stdio_output *o, uint64_t off, const struct wire_blob *part, uint64_t cuts);
bool stdio_output_is_busy(const struct stdio_output *o);
/* The descriptor is about to be closed. What waits is dropped, without a call of DONE. */
void stdio_output_forget(struct stdio_output *o);

#endif
