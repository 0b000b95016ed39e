/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One write(2) with O_APPEND is one record, but the kernel may send it as several WRITEs and does
 * not mark the last. A part that may have a successor takes TOKEN_STORE, and pages.c keeps that
 * token for as long as append_goes_on().
 */
#ifndef CFS_FUSE_APPEND_H
#define CFS_FUSE_APPEND_H

#include "fuse/state/fstree.h"

struct append_part {
	uint32_t thread; /* 0: the caller is outside of our pid namespace */
	uint64_t off, len;
	bool cached; /* It has gone through the page cache, and OFF is its place there. */
	uint32_t pieces; /* of the call, as writev(2) has them; 0: not known */
};

/* A WRITE past the page cache carries at most so many of the caller's pages. */
uint32_t append_pages_max(void);
/* May the kernel send another part of the same write(2) after this one? */
bool append_may_continue(const struct append_part *part);
/* PART is about to be sent. True: it begins a new record, so the one before it is complete. */
bool append_part_begins(struct fstree *t, struct vnode *in, const struct append_part *part);
/* The part has been answered. MORE: it has succeeded, and may have a successor. */
void append_part_ends(const struct fstree *t, struct vnode *in, bool more);
/* Is a part under way, or may the thread still send one? */
bool append_goes_on(struct fstree *t, struct vnode *in);

/* Another mount has changed the file's size to SIZE, or may have. The kernel is not told yet. */
void append_end_moved(const struct fstree *t, struct vnode *in, uint64_t size);
/* The lowest offset at which a call may append whose kernel had the size from before such a change;
 * UINT64_MAX: none. */
uint64_t append_race_from(const struct fstree *t, const struct vnode *in);
/* The kernel has the true size, and no call that has read an older one is left. */
void append_race_ends(struct vnode *in);
/* Has another mount changed the size lately? */
bool append_end_moves(const struct fstree *t, const struct vnode *in);

#endif
