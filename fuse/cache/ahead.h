/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When to fetch the next entries of a directory for a program that looks them up one after the other without having listed it, as git
 * status and make do; Lustre calls it statahead. Pure.
 *
 * The stretch grows while it is used. One that was fetched in vain costs the server time, and other mounts a revoke, so a long pause follows.
 *
 * Mounts that change a directory by turns fetch its attributes ahead, too: the kernel asks for them before each change. They
 * also fetch the listing of a short directory, which they can then keep up to date (cache.h).
 */
#ifndef CFS_FUSE_AHEAD_H
#define CFS_FUSE_AHEAD_H

#include <stdbool.h>
#include <stdint.h>

/* Of one directory; all zero at first. */
struct ahead {
	int16_t misses;	  /* since the last stretch; less than 0 in a pause */
	uint16_t hits;	  /* since then */
	uint16_t entries; /* that it was to have; 0: there was none */
	bool under_way;
	bool overtaken; /* by a change of this mount */
	struct ahead_turn {
		bool has_changed;  /* This mount has changed a name, */
		uint32_t since_ms; /* since another one did at this time. It wraps around. */
		int16_t nr_turns;  /* since the last listing; less than 0 in a pause */
	} turn;
};

/* A name was found in memory. */
void ahead_hit(struct ahead *a);
/* The server had to be asked for a name, and had it. Returns how many entries behind it are to be fetched now, or 0. */
unsigned ahead_miss(struct ahead *a);
/*
 * A name has been changed from here. The kernel keeps that apart from its own listings, but knows nothing of a stretch, which may be
 * answered from a state without it.
 */
void ahead_changed(struct ahead *a);
/* The stretch has come. GRANTED: with the tokens to keep it. Returns whether it may be kept. */
bool ahead_done(struct ahead *a, bool granted);
/* Another mount changes the directory or something in it. */
void ahead_revoked(struct ahead *a);
/* Another mount changes a name. True: the two take turns, so the attributes are to be fetched behind that change. */
bool ahead_takes_turns(struct ahead *a, uint64_t now_ms);
/* A name is not in memory. True: the whole listing is to be fetched for it. */
bool ahead_wants_listing(struct ahead *a);
/* It was too long, or did not come. */
void ahead_listing_failed(struct ahead *a);

#endif
