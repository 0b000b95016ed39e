/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One request of the kernel, from its arrival to its answer, and the message it becomes when the server must be asked.
 *
 * Life: request_new() -> answered at once by a reply_*() of reply.h, or request_call() -> DONE -> reply_*() (or another
 * request_call()). A reply ends the request: it must not be touched afterwards.
 */
#ifndef CFS_FUSE_STATE_REQUEST_H
#define CFS_FUSE_STATE_REQUEST_H

#include "fuse/state/fstree.h"
#include "fuse/state/pages_end.h"

/* An open file's number, without the flags of fuse/ops/ops.h. Later files have higher ones. */
#define FH_NUMBER(fh) ((fh) & ((UINT64_C(1) << 60) - 1))

typedef void (*request_done)(struct request *rq, int status, const void *rep);

struct request {
	struct client_op op;
	uint32_t bytes; /* of contents that it carries, for the window of client_core.h */
	struct fstree *t;
	fuse_req_t freq; /* NULL: answered, or never had one (the mount's own) */
	request_done done;
	void (*succeeded)(struct request *rq, const void *rep); /* reply_after() */
	void (*writable)(struct request *rq); /* writable_check() */
	void (*runnable)(struct request *rq, int status); /* writable_check_run(), once it has asked */
	void (*synced)(void *handle, int status); /* settle_sync() */
	request_done placed; /* placement_send(), view_call() */
	void (*interrupted)(struct request *rq); /* its caller got a signal; NULL: only SIGKILL counts */
	uint64_t unique; /* the kernel's number of it (channel.h); 0: the mount's own */
	uint64_t stamp; /* of the cache, when the call was made */
	uint64_t revoked; /* in->nr_revoked then */
	uint64_t last_growth; /* READ, GETATTR: t->last_growth then */
	struct pages_end end; /* READ */
	uint64_t seen_size, seen_until_ms; /* READ: the kernel's size, and how long that is waited for (merge.h) */
	struct request *next; /* in a list of those who wait for the same thing, or of free ones */
	struct request *older, *newer; /* in the mount's list of all, */
	uint64_t serial;	       /* which this orders */
	uint64_t came_ms, asked; /* tenure.c: when the call was made; what it has had asked for last, */
	uint32_t nr_takes;	 /* and how often */
	uint64_t undo_log; /* the log that records this change, until it is answered (undo_tag.c) */

	/* What operations remember. */
	uint64_t ino;
	fuse_ino_t parent, new_parent; /* as the kernel has them: ino is the server's number of the first */
	uint64_t seen; /* what the caller's kernel found under a name that is to go */
	uint64_t size, off;
	uint64_t write_end; /* where the kernel thinks that a write(2) has ended; 0 for a write-back */
	uint64_t soft_ms; /* how long the call may wait for a server; 0: as all of the mount */
	uint64_t guesses_at_start, guesses_at_ask; /* GETATTR: the tree's count when it came, and when it last had the notifier ask */
	uint32_t failed_asks; /* the vnode's count when `told` was set */
	int failure; /* of the first of several calls that failed */
	uint64_t nr_changes; /* a sync of everything: the tree's count when it was asked for */
	bool is_syncfs;	     /* That is the kernel's, not `cfs sync`. */
	uint64_t remote_ms; /* when the server first said that it waits for an object */
	uint8_t stream, object_rounds; /* READ: object_read.c */
	bool plus;
	bool is_statx; /* The GETATTR has come as FUSE_STATX. */
	bool has_handle; /* The GETATTR is for a read or a seek. */
	bool believed; /* The notifier asks, or it is a SETATTR. Nothing makes the kernel ignore the reply, or pages.c will doubt the size afterwards. */
	bool keeps_pages; /* The reply does not make the kernel drop them (own_writes.h). */
	bool told;     /* the kernel was told the file's size in advance */
	bool needs_stores; /* GETATTR: stores through mappings have to be written back first. */
	bool others_flushed; /* Those of other mounts have been. */
	bool in_pages; /* a READ into the kernel's pages; a write(2) through them, one of which it may hold */
	bool is_store; /* a WRITE of the kernel's pages, for a mapping */
	bool fills;    /* a READ into the kernel's pages */
	bool missed_write;   /* A write(2) here has changed its bytes since it was sent. */
	struct core_slot *kept_slot; /* of a change whose answer waits (client_keep_slot()) */
	bool may_miss_pages; /* a write(2) whose bytes may be missing from the kernel's pages (merge.h) */
	bool missed_end;     /* The server has refused its WRITE_AT_END. */
	uint8_t where;	     /* of a WRITE when it came: placement.c */
	bool is_setattr;
	bool opens_to_write;
	bool is_overtaken; /* writable_check_run(): the server has asked about the file meanwhile. */
	bool truncates; /* It is a SETATTR that in->truncation is about. */
	bool durable;  /* a write that is synced before it is answered */
	struct request *readers; /* of those pages, who wait for it */
	void *handle;
	void *buf; /* owned, freed with the request */
	void *clean; /* the same: write.clean */
	struct proof *proof; /* the same: proof.h */
	struct fuse_file_info fi;
	char name[WIRE_NAME_MAX + 1], new_name[WIRE_NAME_MAX + 1];

	union op_request msg;
};

/* The caller's number as a thread; 0 when it has none here. */
static inline uint32_t request_thread(const struct request *rq)
{
	return rq->freq ? (uint32_t)fuse_req_ctx(rq->freq)->pid : 0;
}

#endif
