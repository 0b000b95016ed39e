/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What each thread was told last by a look-up. A system call walks its path by look-ups and then names what it wants by
 * parent and name, or by number; what others do in between shows here. Pure, and of fixed size: a thread may find that
 * nothing is known of it, and then has to do without.
 */
#ifndef CFS_FUSE_WALK_H
#define CFS_FUSE_WALK_H

#include <stdbool.h>
#include <stdint.h>

#include "wire/message.h"

struct walks;

enum { WALK_PLACES = 4096 };

/* The opens that were sent round (walk_refused()), of all trees. The daemon may die between the two attempts, so these are kept (kept.h). */
struct walk_refusals {
	struct walk_refusal {
		uint32_t thread, fs;
		uint64_t dir, name, at_ms;
		struct wire_attr found; /* Its number is 0 when nothing was refused. */
	} places[WALK_PLACES];
};

/* For the tree of FS. REFUSALS is borrowed. 0 or -ENOMEM. */
int walks_new(struct walk_refusals *refusals, uint32_t fs, struct walks **ret_w);
void walks_free(struct walks *w);
/* For tables by name. */
uint64_t walk_hash(uint64_t dir, const char *name);

/* THREAD (0: not known, as it lives in a foreign pid namespace) was told that NAME in DIR is INO; 0: that there is none. */
void walk_told(struct walks *w, uint32_t thread, uint64_t dir, const char *name, uint64_t ino);
/* The kernel has the name with a timeout, so every thread may find it without a look-up. */
void walk_told_all(struct walks *w, uint64_t dir, const char *name, uint64_t ino);
bool walk_all_know(const struct walks *w, uint64_t dir, const char *name);
/* What it was told last; 0 also when that is forgotten. The kernel keeps other threads of the mount from changing the name. */
uint64_t walk_seen(const struct walks *w, uint32_t thread, uint64_t dir, const char *name);
/* The same, without what other threads were told. */
uint64_t walk_seen_by(const struct walks *w, uint32_t thread, uint64_t dir, const char *name);

/*
 * The thread's open of NAME is answered with ESTALE, at NOW: its kernel walks the path once more, and once only. FOUND is
 * what was there; look-ups of the name are to be answered with it, so that the second attempt does not depend on what
 * others have done meanwhile. For the caller both happened at the time of the first.
 */
void walk_refused(struct walks *w, uint32_t thread, uint64_t dir, const char *name, const struct wire_attr *found,
		  uint64_t now_ms);
/* False: this is no second attempt. The kernel may ask twice in one: first about what it knew under the name, which another
   thread of this node can have made. */
bool walk_found(struct walks *w, uint32_t thread, uint64_t dir, const char *name, uint64_t now_ms,
		struct wire_attr *ret_found);
/* The inodes that second attempts are still to find, which must not be freed. Returns their number. */
size_t walks_awaited(const struct walks *w, uint64_t now_ms, uint64_t ret_inos[static WALK_PLACES]);
/* The thread goes on with INO: if that is what it was to find, the second attempt is over. No OPEN follows if it lacks the right. */
void walk_arrived(struct walks *w, uint32_t thread, uint64_t ino);
/* The second attempt goes on, with whatever has the name now. */
void walk_found_is_gone(struct walks *w, uint32_t thread);
/* The thread gets ESTALE, for whatever reason. Its next open may thus be a second attempt. */
void walk_stale(struct walks *w, uint32_t thread);
/* The thread's open has come to the end of its path. */
void walk_opens(struct walks *w, uint32_t thread);

/*
 * Where the kernel has a directory in its tree of names, which can be another place than where it is, after another node
 * has moved it. A look-up at the new place makes the kernel move it there, unless the look-up is made for a rename between
 * two directories: the kernel holds the lock then that it would need, gives up with ESTALE, and does the same again on
 * the second attempt. So that one is answered with another number for the directory: the kernel takes it for one that it
 * has never seen. (d_splice_alias(), __d_unalias() in fs/dcache.c.)
 */
#define WALK_NUMBERS 128
struct walk_place {
	uint64_t dir, name; /* number of the parent as the kernel has it, hash; 0: nowhere yet */
	uint32_t moved_by;  /* the thread whose look-up was the first at the new place, and nothing came after it; or 0 */
	uint64_t moved_ms;
	uint8_t number; /* which of the numbers for the directory the kernel is to use */
};

/*
 * The kernel takes the directory for removed, but another one went that had its name by then: it goes on under another
 * number.
 */
void walk_place_lives(struct walk_place *p);
/* The kernel has put it there itself: mkdir, rename. */
void walk_place_set(struct walk_place *p, uint64_t dir, const char *name);
/* THREAD looks it up there. */
void walk_place_found(struct walk_place *p, uint64_t dir, const char *name, uint32_t thread, uint64_t now_ms);

#endif
