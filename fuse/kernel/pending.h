/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The requests that a daemon has read from /dev/fuse and not answered, in memory that outlives the
 * daemon. A kernel without FUSE_NOTIFY_RESEND never repeats them, but it accepts their answers from
 * the next daemon. A daemon may be killed at any instruction.
 */
#ifndef CFS_FUSE_PENDING_H
#define CFS_FUSE_PENDING_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct fuse_in_header;
struct pending;

/* Does the kernel wait for an answer to such a request? */
bool pending_needs_answer(const struct fuse_in_header *in);

/*
 * MEMORY is a memfd, empty for the first daemon, and DEVICE is /dev/fuse; both are borrowed. No
 * request is longer than REQUEST_MAX, which all daemons of a mount must agree on. 0 or -errno.
 */
int pending_new(int memory, int device, size_t request_max, struct pending **ret_pending);
void pending_free(struct pending *p);

/*
 * Copies the next request into BUF, and returns its length, or -errno as from read(2). The requests
 * that earlier daemons have left come first, in their order, and set *RET_IS_AGAIN.
 */
ssize_t pending_read(struct pending *p, void *buf, bool *ret_is_again);
bool pending_has_left(const struct pending *p);
/* Frees the memory of answered requests. Returns false if none is left to free later. */
bool pending_trim(struct pending *p);
/* Would pending_trim() have anything to do? */
bool pending_has_copies(const struct pending *p);

#endif
