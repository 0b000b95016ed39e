/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A loan is a name, or the attributes of an inode, that the kernel was given with a timeout and now uses without asking. This
 * core knows which loans are out, and ends them. Pure: the clock, the kernel and its threads are behind struct loans_host.
 *
 * Rules
 *  L1 A timeout begins when the thread that asked takes the reply, which can be long after it was written. Until the thread is
 *     known to have gone on, its loans neither run out nor are they ended: a notification would come before the reply and miss
 *     it, or would make the kernel ignore the reply and go by still older attributes.
 *  L2 The loan of attributes ends at once, by a notification that never blocks. That misses a reply which has yet to make the
 *     inode, and a thread can seem to have gone on while a hypervisor has its processor. So it is repeated until it finds the inode.
 *  L3 The loan of a name ends by a notification that needs the directory's lock, or by its timeout. A change of ours may hold
 *     that lock and wait for the very mount that waits for us, so nobody else waits for this longer than a moment.
 *  L4 After that moment the directory is shut. The kernel checks the permission to search a directory before it uses a name in
 *     it, so it has to ask for the attributes, and the answer waits until the recalled names have ended.
 *  L5 A directory is also shut while this mount changes a lent name in it: other nodes see the change before our kernel does.
 *  L6 What had to be recalled is not lent again for a while, the longer the more it cost; if that was much, not before
 *     others have stopped changing it.
 *  L7 A long loan outlasts the mount's freshness. It is only for what a path walk reaches through a directory, whose attributes
 *     are never lent for long: by L4 that walk has to ask the mount first. So the long loan of attributes ends when the file is opened.
 *  L8 A new daemon does not know the long loans of the last one. Until they have run out it lends nothing, and path walks and opens wait.
 */
#ifndef CFS_FUSE_LOANS_H
#define CFS_FUSE_LOANS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	LOANS_LOOK_MS = 10,   /* so often threads are looked at that nobody waits for */
	LOANS_GRACE_MS = 2,   /* the moment of L3 */
	LOANS_QUIET_MS = 5000, /* so long after a recall or a change an inode gets no long loans */
	LOANS_LONG_MAX = 16384, /* with so many loans out there is no further long one, for a turn looks at all */
	LOANS_LIMIT_MS = 400, /* a thread that does not run for so long is not waited for: the server would fence the mount */
};

struct loans;

struct loan_id {
	uint64_t ino;	  /* of a name: its directory */
	uint64_t number;  /* the kernel's for that inode; a directory can have several (walk.h) */
	const char *name; /* "": the attributes */
};

struct loan_terms {
	uint32_t thread;  /* that gets the reply */
	uint32_t ms;	  /* for how long the kernel may use it, at most */
	bool first;	  /* the kernel does not have the inode yet */
	bool is_long;	  /* L7 */
	uint64_t change;  /* attributes: their count of changes */
	uint64_t listing; /* attributes: the directory whose TOKEN_LISTING stands for them; 0: their own token does */
};

/* None of these calls back into the core. */
struct loans_host {
	uint64_t (*now_ms)(void *ctx);
	/* Has THREAD taken its last reply? MARK is the host's own note about that reply, 0 at first. */
	bool (*went_on)(void *ctx, uint32_t thread, bool first, uint64_t *mark);
	/* False: the kernel neither has the inode nor has said that it forgot it. */
	bool (*end_attr)(void *ctx, const struct loan_id *id);
	/* loans_name_ended() follows, or nothing if the kernel cannot be told. */
	void (*end_name)(void *ctx, const struct loan_id *id, uint64_t ticket);
	/* Something of INO is recalled, and a thread that may yet give it to the kernel is no longer waited for. */
	void (*gave_up)(void *ctx, uint64_t ino);
};

/* Somebody who waits; embedded by its owner. */
struct loans_waiter {
	struct loans_waiter *prev, *next;
	uint64_t dir; /* until this directory is not shut; 0: until the kernel can use nothing that was recalled */
	bool for_inherited; /* and until the loans of L8 have run out */
	uint64_t until_ms; /* not 0: for this time instead */
};

/* 0 or -ENOMEM. */
int loans_new(const struct loans_host *host, void *ctx, struct loans **ret_l);
/* Returns the list of those who still wait. */
struct loans_waiter *loans_free(struct loans *l);

/* L8: they may last for MS. */
void loans_inherit(struct loans *l, uint32_t ms);
bool loans_has_inherited(const struct loans *l);

/* The reply that is written next shall carry a timeout. False: it may not. */
bool loans_lend(struct loans *l, const struct loan_id *id, const struct loan_terms *terms);
/* Would a long loan on INO pay? This is a guess, and any answer is safe. */
bool loans_is_quiet(struct loans *l, uint64_t ino);
/* THREAD waits for another request, so it has taken every earlier reply. */
void loans_heard(struct loans *l, uint32_t thread);

/* TOKENS of INO are to go. True: the kernel can still use something that they stand for, so the caller has to wait. */
bool loans_recall(struct loans *l, uint64_t ino, uint32_t tokens);
/* The same for all loans, if AFTER_MS is 0; else for those that may last beyond it and are not long. */
bool loans_recall_all(struct loans *l, uint64_t after_ms);
/* The same for a long loan of the attributes of INO. */
bool loans_recall_long(struct loans *l, uint64_t ino);
void loans_name_ended(struct loans *l, const struct loan_id *id, uint64_t ticket);

/* INO has had CHANGE changes by now: older attributes end at once. */
void loans_attr_changed(struct loans *l, uint64_t ino, uint64_t change);
/* THREAD (0: one that cannot be looked at) asks for a change of one name, or for the rename of two. 0 or -ENOMEM. */
int loans_change_begins(struct loans *l, uint32_t thread, const struct loan_id *names, size_t n);
/* Its change is answered. Not GRANTED: the token for one of the directories is missing. */
void loans_change_ends(struct loans *l, uint32_t thread, bool granted);

/* Until when the kernel may use the name without asking; 0: it is not lent. */
uint64_t loans_name_until(struct loans *l, uint64_t dir, const char *name);
bool loans_is_shut(struct loans *l, uint64_t dir);
void loans_wait(struct loans *l, struct loans_waiter *w);
/* Does what has become due. */
void loans_turn(struct loans *l);
/* The next one whose wait is over; NULL: none. */
struct loans_waiter *loans_ready(struct loans *l);
/* In how many milliseconds the next turn is wanted; UINT64_MAX: never. */
uint64_t loans_next_turn(struct loans *l);

#endif
