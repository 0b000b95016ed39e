/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the kernel does not send along about the caller of a request. */
#ifndef CFS_FUSE_CALLER_H
#define CFS_FUSE_CALLER_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "wire/codec.h"

/*
 * The groups and capabilities of a thread that waits in a system call, packed as cred.proof of wire/fileop.h says. The
 * caller frees the bytes. 0 or -errno.
 */
int caller_proof(uint32_t thread, struct wire_blob *ret_proof);

/* The beginning of a thread's FILE in /proc, as a string of at most SIZE bytes. 0 or -errno. */
int caller_read(uint32_t thread, const char *file, char *text, size_t size);

/* Is SIGKILL pending for it? The kernel turns every fatal signal into that one. */
bool caller_is_killed(uint32_t thread);
bool caller_is_gone(uint32_t thread);

struct caller_call {
	long number;
	unsigned long args[6], pc;
};

/* The system call that THREAD waits in. 0 or -errno; -EAGAIN: it does not wait yet. */
int caller_system_call(uint32_t thread, struct caller_call *ret_call);

/* What caller_writes() or caller_write_call() keeps between calls. It starts zeroed. */
struct caller_reader {
	bool late; /* `thread` has missed its time limit, and has not been joined. */
	pthread_t thread;
	uint64_t rest_until_ms;
};

/*
 * How many write calls THREAD has returned from, plus one; UINT64_MAX if it has ended. 0: this
 * cannot be told now. The call blocks for a few milliseconds at most.
 */
uint64_t caller_writes(struct caller_reader *reader, uint32_t thread);

enum { CALLER_APPENDS = 1 << 0, CALLER_IN_PLACE = 1 << 1, CALLER_PIECES_SHIFT = 2 };

/*
 * What the kernel leaves out of a WRITE of THREAD: CALLER_APPENDS for RWF_APPEND, CALLER_IN_PLACE for RWF_NOAPPEND, and above them the
 * number of pieces. READER may be NULL only if the thread is known to wait for that WRITE. -EAGAIN: it does not wait yet; -EBUSY: READER
 * cannot tell now; -ENODATA: it uses AIO or io_uring; any other -errno: the call cannot be seen.
 */
int caller_write_call(struct caller_reader *reader, uint32_t thread);
void caller_reader_release(struct caller_reader *reader);

/* Nanoseconds on a processor, plus one; 0: cannot be told. */
uint64_t caller_run_ns(uint32_t thread);
/*
 * THREAD was woken by a reply: has it dealt with it? MAY_SLEEP: it needs memory for that. MARK is 0 for the first question about
 * a reply, and is kept between them.
 */
bool caller_went_on(uint32_t thread, bool may_sleep, uint64_t *mark);
/* How long a tick of the kernel is; 0 when /proc cannot answer caller_went_on(). */
uint64_t caller_tick_ns(void);

#endif
