/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What must outlive the daemon: memory that cfs-holder has open, too, and gives to the next one. In it is what the kernel
 * refers to and only a daemon knows, and by which numbers the server knows us. The server keeps the rest, for the session
 * goes on.
 *
 * A daemon can be killed between any two stores. So a record counts from when it is complete, and what is counted errs
 * towards more: a file that seems open for too long costs space until the mount ends; one that seems closed too early
 * would be lost.
 */
#ifndef CFS_FUSE_KEPT_H
#define CFS_FUSE_KEPT_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "cluster/config/junction.h"
#include "common/share.h"
#include "fs/ops/op_row.h"
#include "fuse/kernel/channel.h"
#include "fuse/session/client_core.h"
#include "fuse/kernel/walk.h"
#include "wire/message.h"

struct kept;

/* What a change was answered with that the mount has made by itself (ships.h). It is answered at once, so the last few are enough. */
enum { KEPT_ANSWERS = 8 };
struct kept_answer {
	uint64_t unique;	/* the kernel's number of the request; 0: none */
	uint64_t ship, lengths; /* of the cargo with the change in it */
	union op_reply rep;
};

/* The session with the server of one filesystem. */
struct kept_tree {
	uint64_t session;
	uint64_t floor; /* as in struct fstree; it counts once there is a session */
	struct core_slot slots[CORE_SLOTS_MAX];
	struct wire_logpos loss; /* the last one that the server told of */
	uint64_t nr_losses;	 /* since we are mounted, of those that met changes which were not synced */
	uint64_t nr_any_losses, nr_lost_ships; /* The first counts those since our first change. */
	uint64_t nr_told, nr_told_root; /* So many of both kinds a sync of everything has told anybody of, and root (settle.c). */
	bool was_open;
	uint64_t tenure; /* from before its first take until its last ship is answered; else 0 */
	uint64_t nr_tenures, last_ship, nr_answers;
	struct kept_answer answers[KEPT_ANSWERS];
};

/* One of each. Zero at first. */
struct kept_head {
	uint64_t format; /* kept.c */
	uint32_t alone;	 /* the one filesystem that is mounted; 0: all are */
	struct channel_init fs_init, proc_init;
	char dir[PATH_MAX], proc_dir[PATH_MAX]; /* where the mounts are (attach.h) */
	struct walk_refusals refusals;
	uint64_t highest[JUNCTION_TAGS]; /* of the numbers with that tag that the kernel was ever given, without the tag */
};

/* Tables of records. Each record belongs to one filesystem. */
enum kept_kind { KEPT_TREE, KEPT_INODE, KEPT_DIR, KEPT_LOCK, KEPT_LOCK_USER, KEPT_CARGO, KEPT_VIEW, KEPT_LARGE_CARGO,
		 KEPT_SYNCDEV, KEPT_KINDS };
#define KEPT_NO_FS UINT32_MAX /* That of the one KEPT_SYNCDEV. */

struct kept_inode {
	uint64_t ino;
	uint64_t unsynced;  /* as in struct vnode */
	uint32_t nr_files;  /* that the kernel has open */
	uint32_t holder;    /* as in struct vnode */
	bool lost_locks;
	/* PID 1 of a paired job that may have mapped it, and whether others may have too (undo_job.h). These were padding as well. */
	uint32_t mapping_job : 23, others_may_map : 1;
	uint32_t nr_running; /* of the files, those that execve(2) has opened. This was padding, which 19acdda clears and leaves alone. */
};

/* Where a reader of an open directory is: up to which offset it was given names, the last of which was NAME. The last two
   answers, for it may not have got the last. */
struct dirh;

struct kept_dir {
	uint64_t ino;
	uint32_t uid;	   /* who opened it */
	uint64_t daemon;   /* mount.started of the one whose memory D is in */
	struct dirh *d;
	struct kept_place {
		uint64_t off;
		char name[WIRE_NAME_MAX + 1];
	} places[2];
};

/* A snapshot from one directory down (fuse/snapshot/views.h). */
struct kept_view {
	uint32_t fs;
	uint32_t snapshot; /* 0: the list of snapshots */
	uint64_t top;	   /* that directory */
	uint64_t nr_lookups; /* that the kernel holds of all its nodes */
	uint8_t slot;
};

#define KEPT_LOCK_SIZE 96 /* the most that a record of these two kinds may need */

/* Takes what FD (a memfd, which must stay open) holds, or begins with nothing when it is empty; FD -1: memory that outlives nobody. -EPROTO: of
   a version of this program that kept other things. 0 or -errno. */
int kept_new(int fd, struct kept **ret_k);
void kept_free(struct kept *k);
struct kept_head *kept_head(struct kept *k);

/* Who has how many records of a table, in all filesystems. Those who add and drop them count them here. */
struct shares *kept_shares(struct kept *k, enum kept_kind kind);
/* A record, all zero or, of a cargo, empty; NULL: there are too many. */
void *kept_add(struct kept *k, enum kept_kind kind, uint32_t fs);
void kept_drop(struct kept *k, enum kept_kind kind, void *record);
/* All records of FS go, its KEPT_TREE last. */
void kept_drop_fs(struct kept *k, uint32_t fs);
/* Gives the memory of free records back, which is worth it for large ones. */
void kept_shrink(struct kept *k, enum kept_kind kind);
/* The first of FS (0: of any), or the next after RECORD. NULL: no more. */
void *kept_next(struct kept *k, enum kept_kind kind, uint32_t fs, const void *record);
uint32_t kept_fs(const void *record);
/* A record's number, from 1 on, and back; NULL: there is none. */
uint64_t kept_number(struct kept *k, enum kept_kind kind, const void *record);
void *kept_by_number(struct kept *k, enum kept_kind kind, uint64_t number);

/* `unsynced` of inodes that have no record, or that the kernel has forgotten: fsync is often asked for by who opens the file again. Newer notes push older ones out. */
void kept_note_unsynced(struct kept *k, uint32_t fs, uint64_t ino, uint64_t unsynced);
uint64_t kept_unsynced(struct kept *k, uint32_t fs, uint64_t ino);

#endif
