/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Directory trees with a quota of their own. A directory begins one; what is in it belongs to the same tree as it does, and so on
 * below, but for directories that begin another. The inode has the tree's number (project), the tree's row its directory.
 *
 * Nothing goes from one tree to another by another name: rename and link answer EXDEV, and mv(1) copies. Only the restore of a
 * snapshot may cross, because the trees can be younger than the names that it brings back.
 *
 * A tree can begin, and end, while what is below is in use. Then key W|directory says that what is in it may still have another
 * number than the directory; the server lists it, a part at a time, and what it finds there gets the directory's number, and a
 * W key if it is a directory itself (walk.h). The directory has its own first, so what is made meanwhile has the right one.
 */
#ifndef CFS_FS_TREE_H
#define CFS_FS_TREE_H

#include "fs/inode/inode.h"
#include "fs/ops/op.h"

/* DIR begins a tree from now on, if it does not yet, and is saved. For root only. */
int tree_begin(struct op_env *env, struct inode *dir, struct txn *txn, uint32_t *ret_id);
/* It does not any more: its limits are gone, and what is in it counts for the tree around it. -ENOENT: it did not begin one. */
int tree_end(struct op_env *env, struct inode *dir, struct txn *txn);

/* Does IN begin a tree? 1, 0 or -errno. */
int tree_begins_at(const struct fs_view *view, const struct inode *in);
/* The tree of DIR, also if no walk has reached it yet: that of the nearest directory that begins one. */
int tree_of(const struct fs_view *view, const struct inode *dir, uint32_t *ret_id);
/* Is directory INNER the same as OUTER, or below it? 1, 0 or -errno. */
int tree_contains(const struct fs_view *view, uint64_t outer, uint64_t inner);

/*
 * May a name go from directory FROM to directory TO, or IN get one in DIR? 0 or -EXDEV; for a link
 * also -ERESTART: only the end of the count tells which tree IN is in.
 */
int tree_check_move(struct op_env *env, const struct inode *from, const struct inode *to);
int tree_check_link(struct op_env *env, const struct inode *in, const struct inode *dir);
/* IN has a name in DIR: it belongs to the same tree, if it begins none. Before it is saved. */
int tree_adopt(struct op_env *env, const struct inode *dir, struct inode *in, struct txn *txn);

/*
 * The first directory, from inode number FROM on, of which only the names up to DONE have its tree's
 * number for sure. 1, 0: there is none, -errno.
 */
int tree_next_walk(const struct fs_view *view, uint64_t from, uint64_t *ret_dir,
		   char ret_done[WIRE_NAME_MAX + 1]);

#endif
