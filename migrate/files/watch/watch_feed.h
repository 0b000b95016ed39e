/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The home node's side of a job's inotify watches. A feed watches the same files with the rights of
 * the calling thread, and keeps the events until cfs-home has confirmed them. It is known by a key,
 * and outlives a connection. Any thread may use one. Results are 0 or -errno unless they say more.
 */
#ifndef CFS_MIGRATE_WATCH_FEED_H
#define CFS_MIGRATE_WATCH_FEED_H

#include "migrate/files/watch/watches.h"
#include "wire/codec.h"

#define WATCH_FEED_PIECE (256u << 10) /* bytes of one watch_feed_read(), and one event more */

struct watch_feed;

/* As struct inotify_event. */
struct watch_event {
	uint32_t id, mask, cookie;
	const char *name; /* "": the watched file itself */
};

/* The mask of an event with the id 0: the job's kernel has reported one before those so far. */
#define WATCH_OVERTAKEN 0

void watch_event_put(struct wire_writer *w, const struct watch_event *e);
bool watch_event_get(struct wire_reader *r, struct watch_event *ret_event);

/* -ESRCH: the caller's user has no such feed. */
int watch_feed_open(uint64_t key, struct watch_feed **ret_feed);
int watch_feed_new(uint64_t key, struct watch_feed **ret_feed);
/* FEED may be NULL. Unless it IS_OVER, it waits some minutes to be opened again. */
void watch_feed_close(struct watch_feed *feed, bool is_over);
/* Frees the feeds that nobody has opened in that time. */
void watch_feeds_expire(void);

/* Adds MASK to the watch of the file FD. Returns the watch's id, which is positive. */
int watch_feed_add(struct watch_feed *feed, int fd, uint32_t mask);
/* The id of the watch of that file, or -ENOENT. */
int watch_feed_find(struct watch_feed *feed, uint64_t dev, uint64_t ino);
void watch_feed_remove(struct watch_feed *feed, uint32_t id);
/* Forgets the events before byte OFF of all that it ever had, and appends later ones to OUT. */
int watch_feed_read(struct watch_feed *feed, uint64_t off, struct wire_writer *out);
/* Has the file FD, or an entry of it, a change time between these two? */
bool watch_has_changed(int fd, uint64_t from_ns, uint64_t to_ns);
/* Appends to OUT the events that the watch ID, just added for DIR, has missed since FROM_NS. */
int watch_feed_catch_up(struct watch_feed *feed, uint32_t id, int dir, uint32_t mask,
			uint64_t from_ns, struct wire_writer *out);

/* ---- the job's own operations, which its kernel reports already ---- */

/* Initialise with the events that the operation can cause, and zeros. */
struct watch_own {
	uint32_t mask;
	struct watch_own_file {
		uint64_t dev, dir, ino;
		char name[NAME_MAX + 1];
	} files[3];
	size_t nr;
};

/* Before the operation. False: FEED, which may be NULL, cannot see it. */
bool watch_own_begin(struct watch_feed *feed, const struct watch_own *own);
void watch_own_add_entry(struct watch_own *own, int dir, const char *name);
void watch_own_add_file(struct watch_own *own, int fd);
/* After it: leaves its events out. */
void watch_own_end(struct watch_feed *feed, const struct watch_own *own);

/* ---- in a move ---- */

/* How far a feed has got. */
struct watch_position {
	uint64_t bytes; /* of all its events */
	uint64_t nr_own; /* the events that it has left out */
};

/* Zeros if FEED is NULL. */
struct watch_position watch_feed_position(struct watch_feed *feed);
/* Forgets all events so far, as if the feed were new. */
void watch_feed_restart(struct watch_feed *feed);
/* Appends W to a list for watch_feed_prepare(). */
void watch_put(struct wire_writer *list, const struct watch *w);
/*
 * Makes the feed with the key MOVE for the watches in LIST, whose paths are below ROOT. If the job
 * RETURNS, the feed only holds inotify instances that equal the job's, for watch_feed_instance().
 */
int watch_feed_prepare(uint64_t move, int root, struct wire_reader list, bool returns,
		       struct watch_feed **ret_feed);
/* For root: a duplicate of that instance of the feed of MOVE, or -errno. */
int watch_feed_instance(uint64_t move, uint32_t instance);
/* For root: the job has its instances, so the feed ends when it is closed. */
void watch_feed_forget(uint64_t move);

#endif
