/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which sessions own inodes (fs/ops/own.h), and how long who needs one of those waits for them. Pure core.
 *
 * Life of a tenure: begun by a take -> held -> recalled -> ended by its last ship. Only one that is recalled can be taken away,
 * and what it has not shipped is lost then. That happens when its mount does not answer and is fenced, or does not come back.
 *
 * The clock of these waits stands still while the server could not have answered the mount: its own trouble must cost no data.
 */
#ifndef CFS_CFSD_TENURE_H
#define CFS_CFSD_TENURE_H

#include <stdbool.h>
#include <stdint.h>
#include <uthash.h>

/* A mount has far fewer ships under way when it is recalled. One that sends more does not keep others waiting by that. */
enum { TENURE_RENEWALS_MAX = 64 };

/* Of a session that has ever had one. */
struct tenure {
	uint64_t session;
	uint64_t id;	  /* 0: it has none now */
	uint64_t shipped; /* the number of its last ship that was applied */
	uint32_t node;	  /* of its mount */
	bool limited;	  /* it may hold, or have freed, quota that has a limit */
	bool recalled;
	enum tenure_mount {
		TENURE_HERE,
		TENURE_AWAY,
		TENURE_FENCED,
		TENURE_OUTLIVED, /* records were lost since it began, so its ships fit no more */
	} mount;
	uint64_t since_ms; /* it was recalled, was heard of after that, or went away */
	uint64_t waiting_ms; /* since when its next ship has been refused because of damage; 0: it has not */
	uint64_t upload_period; /* in which it has last shipped parts of objects */
	unsigned nr_renewals; /* So often that time has begun anew since the recall. */
	UT_hash_handle by_session, by_id;
	struct tenure *prev, *next; /* in `ending` */
};

/* All zero at first. */
struct tenures {
	struct tenure *all, *alive;
	struct tenure *ending; /* those alive that are recalled or outlived: only they need tenure_judge() */
	uint64_t clock_ms;
	uint64_t upload_period;
	uint32_t nr_uploaders, nr_uploaders_before; /* in that period, and in the one before */
};

enum tenure_verdict { TENURE_WAIT, TENURE_FENCE, TENURE_VOID };

void tenures_release(struct tenures *ts);
/* NULL: there is none. */
struct tenure *tenure_of(const struct tenures *ts, uint64_t session);
struct tenure *tenure_alive(const struct tenures *ts, uint64_t id);
/* The first one that is alive, or the next after T. */
struct tenure *tenure_next(const struct tenures *ts, const struct tenure *t);
unsigned tenures_count(const struct tenures *ts);
/* The last result of tenure_note_upload(), until that is too old. */
uint32_t tenures_count_uploaders(const struct tenures *ts);

/* NULL: no memory. */
struct tenure *tenure_find_or_add(struct tenures *ts, uint64_t session);
void tenure_begin(struct tenures *ts, struct tenure *t, uint64_t id);
void tenure_end(struct tenures *ts, struct tenure *t);
/* The session has ended. */
void tenure_forget(struct tenures *ts, uint64_t session);

/* True: the mount has to be told. */
bool tenure_recall(struct tenures *ts, struct tenure *t);
/* The mount of SESSION has come or sent a ship, has gone, or was fenced. */
void tenure_note(struct tenures *ts, uint64_t session, enum tenure_mount mount);
/* T has shipped parts of objects. Returns how many have done so in the last seconds. */
uint32_t tenure_note_upload(struct tenures *ts, struct tenure *t);
/* MS have passed in which mounts were served. */
void tenures_tick(struct tenures *ts, uint64_t ms);
enum tenure_verdict tenure_judge(const struct tenures *ts, const struct tenure *t, bool node_is_up);

#endif
