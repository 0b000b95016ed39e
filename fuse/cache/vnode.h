/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The inodes the kernel knows (lookup count) or has open, and whether the server was told so.
 *
 * The server counts holds: one for each open and each create it was asked for, one less for each release. It is asked
 * once for all opens here, and released some time after the last is gone (idle: the next open need not ask). Asking takes
 * time, and other opens and closes go on meanwhile:
 * an inode is CLOSED -> OPENING -> OPEN -> CLOSING -> CLOSED, and opens that come while it is OPENING or
 * CLOSING wait in its list. A create brings a hold in any state. op_open.c moves the states.
 */
#ifndef CFS_FUSE_VNODE_H
#define CFS_FUSE_VNODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/local/clean.h"
#include "fuse/cache/ahead.h"
#include "fuse/cache/rights.h"
#include "fuse/kernel/walk.h"
#include "wire/message.h"

struct request;
struct vnodes;
struct kept;
struct kept_inode;

enum vnode_state { VNODE_CLOSED, VNODE_OPENING, VNODE_OPEN, VNODE_CLOSING };

/* op_lock.c */
struct vnode_locks {
	uint64_t yours;	  /* not 0: nobody else locks the file; the server's number for it */
	uint64_t opening; /* of the session, under which it said so */
	bool lost;	  /* somebody else was given what was held here */
	struct lock_user *users;
};

#define VNODE_SIZE_UNSURE UINT64_MAX

/* Bytes of a file; `end` 0: none. */
struct vnode_range {
	uint64_t start, end;
};

#define VNODE_WHOLE ((struct vnode_range){ 0, INT64_MAX })

/* So many are kept whole at least; of the others only those in use are. */
enum { VNODES_AWAKE = 8192 };
/* Of so many more files a little is kept, and of the rest nothing. */
enum { VNODES_ASLEEP = 300000 };

struct vnode {
	uint64_t ino;
	uint32_t holder; /* the user for whom it is held, while nr_holds is not 0 */
	bool uncounted;	 /* the kernel may have more references than nr_lookups says, from long ago */
	uint64_t nr_lookups;
	uint32_t nr_opens; /* files open here, and opens under way */
	uint32_t nr_mappable; /* of those the ones through which memory can be stored into */
	uint32_t mapped_by;   /* their author (fuse/request/author_tag.h), */
	bool has_known_mappers; /* if this daemon knows that */
	uint32_t nr_writers;  /* of those the ones for writing, since this daemon has started */
	struct vnode_run {
		uint64_t change, opening; /* The server allowed execve(2) at these counts (writable.c); zeros: it has to be asked. */
		uint64_t mtime;		  /* when it started; 0: not known */
		bool is_reported;	  /* The log has heard that it changed while it ran. */
	} run;
	uint32_t nr_io;	   /* reads and writes under way */
	uint32_t nr_writes; /* of them write(2)s that may hold a page of the kernel */
	struct request *writing; /* the latest of those, or NULL */
	struct revoke *revoke; /* of its contents, to be answered: pages.c */
	uint64_t nr_revoked;   /* those that were */
	uint8_t nr_lost_reads; /* READs in a row whose pages a revoke took at once */
	uint64_t revoked_ms;   /* when others wanted them last; 0: never */
	uint64_t nr_loose;     /* times that the kernel may have got pages without a token */
	struct vnode_range holes; /* covers the pages in holes that may be stored into (stores.h) */
	uint32_t nr_flushes;	  /* of such pages, under way */
	bool void_pages;       /* what it writes back of them now is refused (ships.c) */
	bool fill_refused;     /* A READ into its pages was told of a loss, which no program has heard of yet. */
	bool dropping;	       /* the notifier is at its pages */
	uint64_t dropping_fh;  /* Not 0: the open of this number drops the pages, but may not have taken its reply yet. */
	uint8_t nr_drops_owed; /* So many drops at most must end before the pages of an answered revoke are gone. */
	uint8_t nr_drops_old;  /* The same for the pages that it had under a TOKEN_STORE which is going or gone. */
	bool has_store_pages;  /* It has got pages under TOKEN_STORE since. */
	bool is_renewed;       /* One of those READs had READ_RENEWED. */
	bool asking_now;       /* An inval_ask_now() is under way. */
	uint8_t nr_asked_now;  /* So many of them have ended; only differences count. */
	uint8_t nr_asks_heard; /* So many of the notifier's requests for its size have come; only differences count. */
	uint32_t nr_asks;      /* So many inval_ask() are. */
	uint32_t nr_upsets;    /* replies to changes and short READs: the kernel ignores attributes asked for before */
	uint32_t nr_failed_asks; /* the notifier's requests for its size that found no server */
	uint64_t kernel_size;  /* of the file, as the kernel has it, or VNODE_SIZE_UNSURE */
	uint64_t size_before_ask; /* kernel_size before the inval_ask() that has its turn */
	uint64_t kernel_change; /* of the attributes that it was told last */
	struct vnode_told {
		bool known;    /* False: the kernel may have been told anything. */
		bool executable;
		uint8_t flags; /* ATTR_* */
	} told; /* more of those attributes */
	uint64_t named_in; /* the kernel's number of the directory in which it last got a name of the inode; 0: not known */
	bool was_pruned; /* referred.c */
	bool had_xattrs; /* as far as the mount knew while the inode had a name */
	struct rights rights; /* by which the kernel checks callers */
	uint32_t maker;	      /* the thread that has created it; 0: not known */
	bool has_makers_capability; /* That thread has set capabilities, and nobody has touched them since. */
	uint64_t stirred_ms;  /* directories: when another mount may last have changed a name; 0: never */
	struct vnode_refused_acl {
		uint64_t until_ms; /* 0: there is none */
		uint32_t thread, common_rights;
	} refused_acl; /* op_acl.c */
	struct vnode_truncation {
		bool under_way;	   /* A SETATTR of the size is not answered yet, and the kernel takes no other size. */
		uint32_t thread;   /* It has asked for that; 0: it cannot be seen. */
		uint64_t until_ms; /* So long at most it may not have taken the answer; 0: it has. */
		uint64_t mark;	   /* This is for caller_went_on(). */
	} truncation;
	struct vnode_late_size {
		uint64_t size;
		uint64_t until_ms; /* So long at most the thread may not have taken the reply; 0: it has. */
		uint64_t mark;	   /* This is for caller_went_on(). */
		uint32_t thread;   /* 0: it cannot be seen */
		uint32_t number;   /* counts these replies */
		bool is_exact;	   /* The reply also lowers the size. */
		bool is_news;	   /* The kernel may have another size until then. */
	} late; /* late_size.h */
	uint64_t notified_ms;	/* when a loan of them was ended last; 0: never */
	struct vnode_record {
		bool goes_on;	 /* a write(2) appends in parts, and may send more */
		bool under_way;	 /* one is at the server */
		uint32_t thread; /* its caller; 0: not one we can see */
		uint64_t writes; /* caller_writes() meanwhile */
		uint64_t bytes;	 /* of its parts so far */
		uint64_t at_ms;	 /* when the last part was answered */
	} record;
	struct vnode_end {
		uint64_t moves_until_ms; /* Other mounts have changed the size lately. */
		uint64_t lowest;	 /* size that the kernel has had meanwhile */
		uint64_t known;		 /* the size that the mount has heard of last */
		uint64_t race_from[2];	 /* the lowest size before a move, in the period from race_ms on and in the one before */
		uint64_t race_ms;
		uint64_t race_fh;	 /* Files up to this number were open at the last move. */
		uint64_t cut_from;	 /* the size before that move, if it was a truncation; else 0 */
		uint64_t plain_until_ms; /* So long `plain_thread` is taken to write one piece a call. */
		uint32_t plain_thread;
		bool has_flagged_appends; /* RWF_APPEND has been seen. */
	} end; /* append.h, placement.h */
	struct vnode_mapped {
		struct clean_file clean;
		uint64_t direct_end, direct_ms; /* of the last write that has extended it past the pages */
		uint64_t written;    /* the serial of the clean copies when the last write(2) ended */
		uint64_t extended_from; /* the size before that write(2), or less, */
		bool is_extended;    /* if it may have made the file longer */
		bool is_stored_into; /* The kernel has written pages back. */
		bool is_written;     /* by write(2), */
		bool is_bypassed;    /* also past the page cache */
		bool is_in_doubt;    /* A page may lack the last write(2). */
	} mapped; /* merge.h; zeros while the file is not open */
	struct vnode_own_writes {
		uint64_t told_mtime; /* 0: the pages may not be kept */
		uint64_t mtime;	     /* Writes through the pages have led from that one to this. */
		uint64_t nr_requests; /* that keeping them has cost since the last write */
		struct vnode_range filled; /* covers the READs since that write, */
		uint32_t filler;	   /* all of this thread; 0: of several */
		uint32_t told_nlink;
		bool are_rights_in_doubt; /* The kernel may have ignored a new mode or link count. */
	} own; /* own_writes.h */
	enum vnode_state state;
	uint64_t changes;  /* counts those that were answered */
	uint64_t unsynced; /* 0: none; else of those not synced the first came after so many losses, less one */
	int streak;	   /* changes at the server in a row, which make it worth owning (tenure.h); */
	uint64_t streak_ms; /* when the last one was */
	uint32_t nr_holds;	 /* that the server counts for us; a release under way is taken off already */
	struct vnode_locks locks;
	struct walk_place place; /* directories: where the kernel has it */
	struct ahead ahead;	 /* directories */
	uint64_t losses_at_lookup; /* directories: fstree_losses() when it was last found by name */
	struct wire_attr *attr;	 /* directories: as the kernel was told last; may be NULL */
	struct kept_inode *kept; /* what of it outlives the daemon (kept.h); NULL: nothing yet */
	struct request *waiters; /* opens to go on with when the state settles */
	bool idle;		 /* OPEN without opens: in the mount's list */
	uint64_t idle_ms;	 /* since when */
	struct vnode *prev, *next;
};

int vnodes_new(struct vnodes **ret_table);
void vnodes_free(struct vnodes *t);
/* What happens from now on is noted in KEPT. What an earlier daemon noted there is in the table: files that it had open are
   open, and held at the server by the session that goes on. */
int vnodes_keep(struct vnodes *t, struct kept *kept, uint32_t fs);

/*
 * NULL when the table does not have it. Borrowed until vnode_settle() or the end of the loop's turn, unless it is open or something of it
 * is under way. When thousands of others have been used since, a file that is merely known keeps only its count of lookups,
 * `unsynced`, and what the kernel was told. After VNODES_ASLEEP others the table does not have it, although the kernel may.
 */
struct vnode *vnode_find(struct vnodes *t, uint64_t ino);
/* NULL when out of memory. */
struct vnode *vnode_find_or_add(struct vnodes *t, uint64_t ino);
/* Forgets the inode if nothing holds it any more. */
void vnode_settle(struct vnodes *t, struct vnode *in);

/* The kernel got one more reference. 0 or -ENOMEM. */
int vnode_lookup(struct vnodes *t, uint64_t ino);
/* The kernel is told of a directory it has a reference of. */
void vnode_note_dir(struct vnodes *t, const struct wire_attr *attr);
/* The server has no such inode any more: if it was a directory, what fstat(2) says of a removed one. */
bool vnode_removed_dir(struct vnodes *t, uint64_t ino, struct wire_attr *ret_attr);
/* The kernel gave N references back. */
void vnode_forget(struct vnodes *t, uint64_t ino, uint64_t n);
/* Does the table have every reference to INO that this daemon has given to the kernel? */
bool vnodes_are_sure_of(struct vnodes *t, uint64_t ino);
/* The kernel is told that its attributes of INO have ended. */
void vnode_notified(struct vnodes *t, uint64_t ino, uint64_t now_ms);
/* May the kernel have had the inode before the reference that it is just getting? */
static inline bool vnode_was_known(const struct vnode *in)
{
	return in->nr_lookups > 1 || in->uncounted;
}

/* Begins to note what IN has. False: there is no room. */
bool vnode_keep(struct vnodes *t, struct vnode *in);
/* The kernel has a file of it open, or is about to hear so; it has closed one. */
bool vnode_file_opened(struct vnodes *t, struct vnode *in);
void vnode_file_closed(struct vnode *in);
/* Such a file is one that execve(2) has opened; a process runs it, or has stopped to. */
void vnode_note_running(struct vnode *in, bool begins);
bool vnode_is_running(const struct vnode *in);
/* The kernel takes it that the file goes at least up to END: somebody here wrote there. */
static inline void vnode_reaches(struct vnode *in, uint64_t end)
{
	if (in->kernel_size < end)
		in->kernel_size = end;
	if (in->end.known < end)
		in->end.known = end;
}
/* Somebody else was given its locks; or that is over. */
void vnode_locks_lost(struct vnode *in, bool lost);

/*
 * Changes that the server answered and nobody synced since are lost when all servers lose power; LOSSES counts how often
 * that happened. Whoever asks for a sync next must hear of it, once; also when the kernel forgot the inode in between,
 * or the daemon was started again, unless tens of thousands of others were changed since.
 */
void vnode_changed(struct vnode *in, uint64_t losses);
/* Changes of INO that were answered here never reached the server. The next sync says so, and so does the next vnode_tell_loss(). True: that is news. */
bool vnode_lost(struct vnodes *t, uint64_t ino);
/* 0 or -EIO. */
int vnode_tell_loss(struct vnode *in);
/* A READ into the kernel's pages has got EIO. The kernel keeps that of a read ahead to itself and asks again for ONE_PAGE: until then a loss is not told. */
void vnode_fill_refused(struct vnode *in, bool one_page);
/* May changes be lost that no sync has told of? */
bool vnode_has_loss(const struct vnode *in, uint64_t losses);
/* A sync has succeeded that was asked for when in->changes was CHANGES. 0, or -EIO: some of them may be lost. */
int vnode_synced(struct vnode *in, uint64_t changes, uint64_t losses);

/* Appends the holds a server that has forgotten shall count, before what is under way is asked again: packed le64. */
void vnodes_encode_holds(struct vnodes *t, struct wire_writer *w);
/* Calls FN for each inode with opens. */
void vnodes_for_each_open(struct vnodes *t, void (*fn)(void *ctx, uint64_t ino), void *ctx);
size_t vnodes_count(const struct vnodes *t);

/* The server lets a mount hold MAX inodes (0: no limit), shared out among its users as common/share.h says. */
void vnodes_set_max(struct vnodes *t, uint32_t max);
/* May the server be asked to hold one more for this user? */
bool vnodes_may_hold(const struct vnodes *t, uint32_t uid);
/* The server holds it once more, and once less. */
void vnode_hold(struct vnodes *t, struct vnode *in, uint32_t uid);
void vnode_unhold(struct vnodes *t, struct vnode *in);

#endif
