/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The optional field of an inode that records its latest author (cluster/local/authors.h). */
#ifndef CFS_FS_INODE_AUTHORSHIP_H
#define CFS_FS_INODE_AUTHORSHIP_H

#include "cluster/local/authors.h"
#include "fs/inode/inode.h"

struct authored_change {
	uint64_t author;
	uint64_t old_mtime, old_size;
	uint64_t off; /* Nothing before it has changed. */
};

/* IN has its new times, and is saved next. A change without an author leaves no trace. */
void authorship_note(struct inode *in, struct authored_change change);
/* The same for a file that loses a name. */
void authorship_note_rename(struct inode *in, uint64_t author);
/* AUTHORSHIP_LEN bytes of IN, or NULL. */
const uint8_t *authorship_of(const struct inode *in);

#endif
