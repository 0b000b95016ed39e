/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Applies the records of a stream to the live files, by ordinary operations as root. So a stream,
 * which is not trusted, can make nothing that those could not: they check each name, size and link.
 */
#ifndef CFS_FS_STREAM_APPLY_H
#define CFS_FS_STREAM_APPLY_H

#include "fs/stream/calls.h"
#include "fs/stream/stream.h"

/* Zeros at first, but for the first three fields. */
struct applier {
	const struct fs_calls *calls;
	uint64_t nonce; /* random; for the name of the directory in which detached inodes wait */
	uint32_t snapshot; /* that a STREAM_share copies from */

	struct applied_inode *inodes;
	uint64_t last_id, last_ino; /* of the last `make` */
	uint64_t aside; /* that directory; 0: it is not made yet */
	struct stream_record top; /* its `attrs`, which wait for the end */
	bool has_begun;
	struct protection *protections; /* are set at the end */
	size_t nr_protections;
	uint64_t ino; /* whose extended attributes are being removed */
};

/* A `put` for a sink. -EBADMSG: the record does not fit the earlier ones, or the files. */
int applier_put(void *applier, const struct stream_record *rec);
void applier_release(struct applier *a);

#endif
