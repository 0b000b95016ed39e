/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a mount has once, however many filesystems it shows (fstree.h): its ways to the kernel and its view of the cluster.
 * Everything here belongs to the loop's thread.
 */
#ifndef CFS_FUSE_STATE_MOUNT_H
#define CFS_FUSE_STATE_MOUNT_H

#include "cluster/config/config.h"
#include "cluster/config/junction.h"
#include "fuse/kernel/channel.h"
#include "fuse/kernel/inval.h"
#include "wire/rpc/rpc.h"

/* The kernel's numbers of inodes are made as st_ino is, with the tree's floor (fstree.h). Above is which of several a directory's is (walk.h). */
#define MOUNT_NUMBER_SHIFT (JUNCTION_INO_BITS + JUNCTION_TAG_BITS)
#define MOUNT_PROC_INO (UINT64_C(1) << 63) /* the link "proc" (ops.c) */

/* With that bit and others it is in a snapshot (fuse/snapshot/views.h). */
static inline bool mount_is_snapshot_node(fuse_ino_t ino)
{
	return ino > MOUNT_PROC_INO;
}

/* What it points to stays as long as the mount. */
struct mount_conf {
	uv_loop_t *loop;
	const struct rpc_self *self;
	struct tls_identity *tls;    /* NULL: plain TCP (tests) */
	const struct config *config; /* the last one known, to start from */
	const char *state_dir;	     /* newer ones are remembered there; NULL: nowhere (tests) */
	const char *name;	     /* tells the servers' administrator who this is */
	const char *dir;
	int fd;		   /* /dev/fuse */
	int pending_fd;	   /* as in struct channel_conf */
	bool has_syncdev;  /* It hears of sync(2) through its device (syncdev.h). */
	uint64_t soft_ms;  /* 0: hard */
	struct rdma_host *rdma; /* NULL: TCP only */
	unsigned nr_transfer_threads; /* fs/objects/transfer.h */
	bool ack_copies;   /* it owns nothing: a change is on all copies before its call returns */
	bool wants_acls;   /* as in struct channel_conf */
	bool is_outdated;  /* It was made without ACLs only because of the cluster's level. */
	bool long_cache;   /* The kernel keeps what is in quiet directories for seconds (lend.h). */
	bool inode32;	   /* st_ino is as cluster/config/inode32.h says. */
	bool is_snapshot;  /* It shows one snapshot, and no live files. */
	bool relatime, diratime; /* Reads update access times; those of directories, too. */
	struct kept *kept; /* an earlier daemon may have left something there */
	void (*refused)(void *mount, uint32_t uid, uint32_t pid, const char *reason); /* for `cfs errors` */
	void (*gone)(void *mount);    /* it was unmounted */
	void (*removed)(void *mount); /* this node was removed from the cluster: nothing will ever be answered */
};

struct request;

enum { MOUNT_OPENERS = 256 };

struct mount {
	struct channel *channel;
	struct mount_conf conf;
	uv_loop_t *loop;
	struct inval *inval;
	struct mailbox *mailbox; /* the notifier reports through it */

	struct rpc *rpc;
	struct confwatch *watch;
	struct peers *peers; /* for /cluster/proc */
	struct object_client *objects; /* fuse/objects/object_read.h makes both */
	struct object_reads *object_reads;

	struct fstree *trees, *by_tag[JUNCTION_TAGS]; /* those that were needed so far, until their filesystem is destroyed */
	size_t nr_closing;    /* of their sessions */
	bool alone;	      /* junctions lead nowhere */
	struct fstree *top;   /* whose root is the mount's */
	const char *proc_dir; /* where "proc" in the root directory leads to */

	struct kept *kept; /* what outlives the daemon */
	uint64_t started;  /* tells this daemon from earlier ones */
	void (*on_loss)(void *ctx); /* Called before a loss is counted that a sync must report; may be NULL. */
	void *on_loss_ctx;
	uint64_t last_fh;
	uint64_t nr_stores; /* requests with `is_store` so far */
	bool warned_of_level, warned_of_acls; /* The log has said why an ACL was refused, and why one is not evaluated. */
	struct mount_opener {
		uint32_t thread;
		uint64_t until_ms;
	} openers[MOUNT_OPENERS]; /* threads that may open files (nfs_leases.c) */
	uint64_t warn_of_nfs_at_ms;
	struct lock_take *lock_takes; /* processes that are just being moved here */
	struct settling *settlings;   /* who waits for ships (settle.h) */
	struct foreign_wait *foreign_waits; /* who waits for a shared filesystem (foreign.h) */
	struct kernel_wait *kernel_waits;
	struct view_entry *views; /* an index of the KEPT_VIEW records */
	bool has_indexed_views;
	struct snapshot_listing *snapshot_listings;
	/* Jobs whose changes are recorded (undo_tag.h). While there is one, every change passes undo_waits(). */
	struct undo_job *undo_jobs;
	bool (*undo_waits)(struct request *rq); /* true: it will be submitted or ended from there */
	bool (*undo_repeats)(struct request *rq, int *status, const void *rep); /* true: it was sent again */
	struct {
		uint64_t look_ms; /* when it looks for such jobs again; 0: there is none */
		uint64_t dev;	  /* 0: not known yet */
	} names; /* for jobs that want reports (name_report.h) */
	struct {
		uint64_t look_ms; /* likewise */
		struct known_author {
			uint32_t thread, author;
		} known[64];
	} authors; /* of saved processes (author_tag.h) */
	struct request *requests; /* all that exist, the oldest first */
	uint64_t last_serial;	  /* of a request */
	struct request *latest_request; /* of the kernel, until it is answered */
	struct request *free_requests;
	size_t nr_free_requests;
};

static inline void mount_note_loss(struct mount *m)
{
	if (m->on_loss)
		m->on_loss(m->on_loss_ctx);
}

static inline struct mount *mount_of(fuse_req_t req)
{
	return fuse_req_userdata(req);
}

#endif
