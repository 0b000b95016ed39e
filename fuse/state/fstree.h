/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One filesystem as a tree of the mount: its session, what is cached and held under it, and its root. */
#ifndef CFS_FUSE_STATE_FSTREE_H
#define CFS_FUSE_STATE_FSTREE_H

#include <errno.h>

#include "cluster/config/inode32.h"
#include "fs/lock/filelock.h"
#include "common/recent.h"
#include "common/share.h"
#include "fuse/cache/accesses.h"
#include "fuse/cache/acl_cache.h"
#include "fuse/cache/cache.h"
#include "fuse/kernel/caller.h"
#include "fuse/session/client.h"
#include "fuse/restart/kept.h"
#include "fuse/state/early.h"
#include "fuse/state/mount.h"
#include "fuse/cache/vnode.h"

/*
 * What must not wait for ever when no server can be reached hears, after this time, what was known last. umount(8) looks at the
 * root and asks for the filesystem's kind, and the look-up of a junction holds a lock of the directory that it is in.
 */
#define FSTREE_PATIENCE_MS 2000

struct fstree {
	struct mount *m;
	uv_loop_t *loop;
	uint32_t fs;
	struct fstree *next;
	/*
	 * The kernel may remember inodes of a destroyed filesystem for ever, and another filesystem gets its tag. So a tree's numbers
	 * begin above all that were given with that tag: the kernel's is the server's plus this.
	 */
	uint64_t floor;
	struct fstree *below; /* The next with the same tag and a lower floor. Its filesystem is destroyed. */
	unsigned nr_users;    /* So many requests and notices point here, and keep it from being freed. */

	struct {
		uint32_t fs;
		uint64_t ino;
	} junction;	      /* its own, if a handle has led there (op_handle.c); else zeros */
	bool knows_junctions; /* Another tree has its `junction` here. */

	struct client *client;
	struct kept_tree *kept;
	uint64_t nr_openings; /* of the session */
	uv_timer_t silence;   /* runs while there is none */
	bool told_silence;
	bool is_inherited; /* The kernel may have inodes from an earlier daemon. */

	struct tenure *tenure; /* what it owns (tenure.h), */
	struct ships *ships;   /* and has changed of that (ships.h) */
	uint32_t nr_uploaders; /* mounts that write objects, as the server said last */
	struct cache *cache;
	struct acl_cache acls;
	struct lender *lender; /* what the kernel caches of that (lend.h) */
	struct vnodes *vnodes;
	struct walks *walks;
	struct recent *told;	     /* which thread was told of an inode lately, by a name of it */
	struct recent *stirred;	     /* in which directories other mounts have changed names lately */
	struct wire_attr root;	     /* as it was seen last, for those who only pass through (op_attr.c) */
	bool root_guessed;	     /* the kernel was given that for want of a server, and may still go by it */
	bool root_corrected;	     /* the notifier was given the truth since */
	uint64_t nr_guesses;
	struct growth *growths; /* pages.c: the notices of growth that are on their way to the kernel */
	uint64_t last_growth;	/* the number of the latest */
	struct msg_statfs_rep space; /* the last answer; bsize 0: none yet */
	uint64_t nr_changes, nr_synced; /* So many were answered, and so many of them a sync of everything has covered (settle.c). */
	unsigned nr_changing;		/* So many are not answered yet. */
	uint64_t warn_at_ms;	     /* the log does not hear of lost stores again before that */
	uint64_t warn_of_haste_at_ms; /* nor of a revoke that was answered too early */
	uint64_t warn_of_stale_at_ms; /* nor of a kernel that may show an old state */
	uint64_t warn_of_object_at_ms; /* nor of a long wait for an object */

	/* op_open.c: inodes that the server holds though nobody has them open, the oldest first. */
	struct vnode *idle;
	size_t nr_idle;
	uv_timer_t idle_timer;

	/* atime.c */
	struct accesses accesses;
	uv_timer_t atime_timer;
	unsigned nr_touches;	 /* requests under way */
	uint64_t atimes_from_ms; /* No access is noted before. */

	struct early early[EARLY_PLACES];
	struct local_reads *local_reads; /* local_read.c; NULL before the first */
	struct caller_reader io_reader; /* append.c */
	struct caller_reader call_reader; /* placement.c */
	uint64_t warn_of_append_at_ms;	  /* the same */
	struct clean_pages clean;	  /* merge.c */
	struct refused_pages *refused_pages; /* NULL: there were none lately */

	/* op_lock.c */
	struct filelocks *locks; /* held here */
	struct shares lock_users;
	uint64_t last_lock; /* number of a request for one */
};

/* NULL: the mount has no such tree. */
static inline struct fstree *fstree_find(const struct mount *m, uint32_t fs)
{
	struct fstree *t = m->by_tag[junction_tag(fs)];

	while (t && t->fs != fs)
		t = t->below;
	return t;
}

/* The tree of the kernel's inode INO, or NULL. What is open always has one. */
static inline struct fstree *fstree_of(fuse_req_t req, fuse_ino_t ino)
{
	const struct mount *m = mount_of(req);
	struct fstree *t = ino == FUSE_ROOT_ID ? m->top : m->by_tag[junction_tag_of(ino)];

	if (mount_is_snapshot_node(ino))
		return NULL;
	while (t && (ino & JUNCTION_INO_MAX) <= t->floor)
		t = t->below;
	return t;
}

/* The server's number for the kernel's, and back. */
static inline uint64_t fstree_ino(const struct fstree *t, fuse_ino_t ino)
{
	return (ino & JUNCTION_INO_MAX) - t->floor;
}

static inline fuse_ino_t fstree_fuse_ino(const struct fstree *t, uint64_t ino)
{
	return ino == FUSE_ROOT_ID && t == t->m->top ? ino : junction_st_ino(t->fs, t->floor + ino);
}

/* The number that programs see. A filesystem that is mounted alone needs no bits for its tag. */
static inline uint64_t fstree_st_ino(const struct fstree *t, uint64_t ino)
{
	return !t->m->conf.inode32 ? junction_st_ino(t->fs, ino) : t->m->alone ? ino : inode32_narrow(t->fs, ino);
}

/* The kernel is about to be given INO. 0, or -EOVERFLOW: the filesystems that have had this tag have used its numbers up. */
static inline int fstree_give_ino(struct fstree *t, uint64_t ino)
{
	uint64_t *highest = &kept_head(t->m->kept)->highest[junction_tag(t->fs)];

	if (t->floor + ino > JUNCTION_INO_MAX)
		return -EOVERFLOW;
	if (*highest < t->floor + ino)
		*highest = t->floor + ino;
	return 0;
}

/* The kernel gets t->root though no server stands for it. */
static inline void fstree_note_guess(struct fstree *t)
{
	t->root_guessed = true;
	t->root_corrected = false;
	t->nr_guesses++;
}

/* Changes whenever the servers or this mount have lost changes; 0: they never have. */
static inline uint64_t fstree_losses(const struct fstree *t)
{
	return t->kept->loss.epoch + t->kept->loss.lsn + t->kept->nr_lost_ships;
}

/* May the cache be answered from now? */
static inline bool fstree_cache_usable(struct fstree *t)
{
	return client_is_fresh(t->client);
}

/* The attributes of INO, if they may be answered from memory now. */
static inline bool fstree_cached_attr(struct fstree *t, uint64_t ino, struct wire_attr *ret_attr)
{
	return fstree_cache_usable(t) && cache_get_attr(t->cache, ino, ret_attr);
}

/*
 * Could INO have any of FLAGS (ATTR_*)? This is for requests before which the kernel has renewed the attributes. If no token came
 * with those, what it was told is still new enough for that system call.
 */
static inline bool fstree_may_have(struct fstree *t, uint64_t ino, uint8_t flags)
{
	const struct vnode *in;
	struct wire_attr attr;

	if (fstree_cached_attr(t, ino, &attr))
		return attr.flags & flags;
	in = vnode_find(t->vnodes, ino);
	return !in || !in->told.known || in->told.flags & flags;
}

#endif
