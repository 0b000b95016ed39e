/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads whose access times are not stored yet. Pure: the time is passed in. */
#ifndef CFS_FUSE_ACCESSES_H
#define CFS_FUSE_ACCESSES_H

#include <stdbool.h>

#include "common/table.h"
#include "wire/message.h"

struct access {
	struct table_link link; /* by inode */
	struct access *prev, *next; /* unless it is under way; then `prev` is NULL */
	uint64_t was, at; /* as in the type `access` of wire/types.def */
	uint64_t since_ms;
	bool is_untold; /* The kernel takes its older atime for valid. */
};

/* All zero at first. */
struct accesses {
	struct table by_ino;
	struct access *waiting; /* the oldest first */
};

void accesses_release(struct accesses *all);
struct access *accesses_find(const struct accesses *all, uint64_t ino);
/*
 * INO is read at NOW_NS, which is NOW_MS on the monotonic clock. ATTR is NULL if its attributes are
 * not known. NULL: its atime stays.
 */
struct access *accesses_note(struct accesses *all, uint64_t ino, const struct wire_attr *attr,
			     uint64_t now_ns, uint64_t now_ms);
/* The atime that programs are to see. */
uint64_t accesses_atime(const struct accesses *all, const struct wire_attr *attr);
/* A program sets the atime. */
void accesses_drop(struct accesses *all, uint64_t ino);

/* Takes the oldest one. accesses_answered() must follow. */
bool accesses_take(struct accesses *all, struct wire_access *ret_access);
/* AGAIN: SENT could not be stored now. */
void accesses_answered(struct accesses *all, const struct wire_access *sent, bool again,
		       uint64_t now_ms);

#endif
