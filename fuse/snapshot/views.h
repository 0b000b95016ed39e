/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel's numbers for what is in snapshots. A *view* is one directory's `.snapshots`, or one
 * entry of that with all below it. Each view has its own numbers, because the kernel allows a
 * directory only one name. A view lasts until the kernel has forgotten all of them.
 */
#ifndef CFS_FUSE_SNAPSHOT_VIEWS_H
#define CFS_FUSE_SNAPSHOT_VIEWS_H

#include "fuse/request/request.h"

/* In a view's slot. A checkpoint takes the live inode number from the low bits of st_ino. */
enum { VIEW_OF_CHECKPOINT = 1 << 7 };

/* Adds the only view of a mount with the option snapshot=, before its daemon starts. */
int view_add_root(struct kept *kept, uint32_t fs, uint32_t snapshot);
/* In such a mount the kernel's root stands for a node of that view. Elsewhere this returns INO. */
fuse_ino_t view_node_of(fuse_req_t req, fuse_ino_t ino);

/* NULL: there is none. */
struct kept_view *view_of(struct mount *m, fuse_ino_t node);
/* Finds or adds the view with the fs, snapshot and top of WANTED. NULL: there are too many. */
struct kept_view *view_find_or_add(struct mount *m, struct kept_view wanted);
/* The kernel is about to get one more reference to INO in V. Returns its number. */
fuse_ino_t view_give(struct mount *m, struct kept_view *v, uint64_t ino);
void view_forget(struct mount *m, fuse_ino_t node, uint64_t nr);
void views_release(struct mount *m);

/* As request_new(), for a node of a view. */
struct request *view_request(fuse_req_t req, fuse_ino_t node);
struct stat view_stat(const struct fstree *t, const struct kept_view *v,
		      const struct wire_attr *attr);
/* Runs the operation in INNER on the snapshot of RQ's view. DONE gets its reply. */
void view_call(struct request *rq, enum msg_type type, const void *inner, request_done done);

#endif
