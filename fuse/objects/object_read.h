/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reads that lie in objects go to the data volumes. A read that had to wait starts over when the
 * bytes are here, so no answer is older than one from the primary would be.
 */
#ifndef CFS_FUSE_OBJECTS_OBJECT_READ_H
#define CFS_FUSE_OBJECTS_OBJECT_READ_H

#include "fuse/state/request.h"

/* Makes the mount's client and cache. 0 or -ENOMEM. */
int object_reads_start(struct mount *m);
/* Requests that wait are left, as client_free() leaves its own. */
void object_reads_stop(struct mount *m);

/* Once for each READ of the kernel. */
void object_read_note(struct request *rq);
/* For rq->msg.read.flags. */
uint32_t object_read_flags(const struct request *rq);
/* The primary has answered with parts. */
void object_read_learn(struct request *rq, const struct msg_read_rep *rep);

enum object_read_result {
	OBJECT_READ_UNKNOWN, /* The primary has to be asked. */
	OBJECT_READ_WAITS, /* AGAIN is called later. */
	OBJECT_READ_DONE, /* *ret_data is valid until the next read. */
};

/* Reads by the parts that are known of the file at this change count and ctime. */
enum object_read_result object_read(struct request *rq, uint64_t change, uint64_t ctime,
				    void (*again)(void *rq), struct wire_blob *ret_data);

#endif
