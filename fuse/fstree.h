/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One filesystem as a tree of the mount: its session, what is cached and held under it, and its root. */
#ifndef CFS_FUSE_FSTREE_H
#define CFS_FUSE_FSTREE_H

#include "cluster/filelock.h"
#include "common/recent.h"
#include "common/share.h"
#include "fuse/cache.h"
#include "fuse/client.h"
#include "fuse/kept.h"
#include "fuse/mount.h"
#include "fuse/vnode.h"

struct fstree {
	struct mount *m;
	uv_loop_t *loop;
	uint32_t fs;

	struct client *client;
	struct kept_tree *kept;
	uint64_t nr_openings; /* of the session */
	uv_timer_t silence;   /* runs while there is none */

	struct cache *cache;
	struct vnodes *vnodes;
	struct walks *walks;
	struct recent *told;	     /* which thread was told of an inode lately, by a name of it */
	struct wire_attr root;	     /* as it was seen last, for those who only pass through (op_attr.c) */
	struct msg_statfs_rep space; /* the last answer; bsize 0: none yet */
	uint64_t warn_at_ms;	     /* the log does not hear of lost stores again before that */

	/* op_open.c: inodes that the server holds though nobody has them open, the oldest first. */
	struct vnode *idle;
	size_t nr_idle;
	uv_timer_t idle_timer;

	/* op_lock.c */
	struct filelocks *locks; /* held here */
	struct shares lock_users;
	uint64_t last_lock; /* number of a request for one */

	/* snap.c: files that are being copied as of one moment. While there is one, every change passes these two. */
	struct snap *snaps;
	bool (*change_waits)(struct request *rq); /* true: it will be submitted from there */
	void (*change_answered)(struct request *rq, int status, const void *rep);
};

/* Opens the session, or goes on with an earlier daemon's. 0 or -errno. */
int fstree_new(struct mount *m, uint32_t fs, struct fstree **ret_tree);
/* Right before the mount's rpc is freed. */
void fstree_free(struct fstree *t);
/* All that was under way with an earlier daemon has come again. */
void fstree_caught_up(struct fstree *t);

/* NULL: the mount has no such tree. */
static inline struct fstree *fstree_find(const struct mount *m, uint32_t fs)
{
	return fs == m->top->fs ? m->top : NULL;
}

/* The tree of the kernel's inode INO, or NULL. What is open always has one. */
static inline struct fstree *fstree_of(fuse_req_t req, fuse_ino_t ino)
{
	return ino == MOUNT_PROC_INO ? NULL : mount_of(req)->top;
}

/* The server's number for the kernel's, and back. */
static inline uint64_t fstree_ino(fuse_ino_t ino)
{
	return ino & ((UINT64_C(1) << MOUNT_NUMBER_SHIFT) - 1);
}

static inline fuse_ino_t fstree_fuse_ino(const struct fstree *t, uint64_t ino)
{
	(void)t;
	return ino;
}

/* May the cache be answered from now? */
static inline bool fstree_cache_usable(struct fstree *t)
{
	return client_is_fresh(t->client);
}

#endif
