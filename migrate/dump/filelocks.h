/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks of a tree on the cluster's filesystem: CRIU finds them in no /proc/locks, for the kernel does not keep them. The node's
 * mount knows them (cluster/local/lock_ioctl.h); they go into CRIU's image of locks, and it takes them at the target.
 */
#ifndef CFS_MIGRATE_FILELOCKS_H
#define CFS_MIGRATE_FILELOCKS_H

#include "migrate/plan/plan.h"
#include "migrate/process/tree.h"

/*
 * [worker] The tree is stopped, the dump in IMAGES complete: adds its locks on the filesystems CFS, which may be taken under
 * MOVE from then on. What cannot be found out is a reason. Waits for the mount, and perhaps for the file's server.
 */
void filelocks_dump(const struct tree *tree, const struct plan_devs *cfs, uint64_t move, const char *images,
		    struct reasons *reasons);
/* Did the tree in IMAGES hold a lock on that inode of the cluster, or with 0 on any? */
bool filelocks_were_held(const char *images, uint64_t ino);

/* At the target: this node's mounts, to tell them what goes on. Init to zero. */
struct filelocks_mounts {
	int fds[8];
	size_t nr;
};

/* [worker] Opens the mounts of TYPE. */
void filelocks_open(struct filelocks_mounts *m, const char *type);
void filelocks_close(struct filelocks_mounts *m);
/* What the processes of PIDNS lock from now on, they lock under MOVE. */
void filelocks_take(const struct filelocks_mounts *m, uint64_t move, uint64_t pidns);
/* No more. */
void filelocks_stop(const struct filelocks_mounts *m, uint64_t move);
/* The copy is about to run: its original holds nothing any more. */
void filelocks_moved(const struct filelocks_mounts *m, uint64_t move);

#endif
