/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The mount: what the files of this folder share. Everything here belongs to the loop's thread. */
#ifndef CFS_FUSE_MOUNT_H
#define CFS_FUSE_MOUNT_H

#define FUSE_USE_VERSION 314
#include <fuse_lowlevel.h>
#include <uv.h>

#include "cluster/filelock.h"
#include "common/mailbox.h"
#include "common/recent.h"
#include "common/share.h"
#include "fuse/cache.h"
#include "fuse/client.h"
#include "fuse/inode.h"
#include "fuse/inval.h"
#include "fuse/walk.h"

#define MOUNT_MAX_IO (1u << 20)
#define MOUNT_CACHE_INODES 16384
#define MOUNT_CACHE_NAMES 65536

struct request;
struct channel;

struct mount {
	struct channel *channel; /* first, for channel.h */
	uv_loop_t *loop;
	struct mailbox *mailbox; /* the notifier thread reports through it */
	struct client *client;
	struct cache *cache;
	struct inodes *inodes;
	struct walks *walks;
	struct recent *told; /* which thread was told of an inode lately, by a name of it */
	struct inval *inval;

	void *ctx;	      /* the daemon's */
	void (*removed)(struct mount *m); /* this node, from the cluster */
	void (*served)(struct mount *m, bool yes); /* there is a server that answers, or none any more */
	const char *proc_dir; /* where "proc" in the root directory leads to */

	struct kept *kept;   /* what outlives the daemon */
	uint64_t started;    /* tells this daemon from earlier ones */
	uint64_t last_fh;
	struct filelocks *locks; /* held here */
	struct shares lock_users; /* op_lock.c */
	uint64_t last_lock;	 /* request for one */
	struct lock_take *lock_takes; /* processes that are just being moved here */
	struct snap *snaps;	 /* files that are being copied as of one moment */
	uint64_t nr_openings;	 /* of the session */
	struct wire_attr root; /* the root directory as it was seen last, for those who only pass through (op_attr.c) */
	struct msg_statfs_rep space; /* the last answer; bsize 0: none yet */
	struct wire_logpos loss; /* the last one that the server told of */
	uint64_t nr_losses;	 /* since we are mounted */
	bool was_open;		 /* the session, once */

	struct inode *idle; /* held at the server though nobody has them open: the longest first */
	size_t nr_idle;
	uint64_t warn_at_ms; /* not before that the log hears of lost stores again */
	uv_timer_t idle_timer;

	struct request *free_requests;
	size_t nr_free_requests;
};

/* The kernel's numbers of inodes have more than the server's: which one of several it is for a directory (walk.h). */
#define MOUNT_NUMBER_SHIFT 56

/* Inode numbers are the server's but for that: its root directory is FUSE_ROOT_ID. */
static inline uint64_t mount_ino(const struct mount *m, fuse_ino_t ino)
{
	(void)m;
	return ino & ((UINT64_C(1) << MOUNT_NUMBER_SHIFT) - 1);
}

static inline fuse_ino_t mount_fuse_ino(const struct mount *m, uint64_t ino)
{
	(void)m;
	return ino;
}

/* May the cache be answered from now? */
static inline bool mount_cache_usable(struct mount *m)
{
	return client_is_fresh(m->client);
}

/* How the mount takes part in the session; ctx is the struct mount. */
extern const struct client_events mount_client_events;

/* Goes on with what KEPT holds of an earlier daemon. 0 or -errno. CLIENT is set by the caller. */
int mount_init(struct mount *m, uv_loop_t *loop, struct kept *kept);
void mount_release(struct mount *m);
/* The kernel's, of all open files: an earlier daemon may have died with the tokens for them. */
void mount_drop_pages(struct mount *m);

#endif
