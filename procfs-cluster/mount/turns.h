/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whose content is made next. Content of files of /cluster/proc may be megabytes, and it is made on the thread that serves
 * everybody's files: so each user has a share of that thread's time. Who has used his waits, others do not notice. Pure; times
 * are in ms.
 */
#ifndef CFS_PROCFS_TURNS_H
#define CFS_PROCFS_TURNS_H

#include <stddef.h>
#include <stdint.h>

enum {
	TURN_AT_ONCE = 4,	      /* contents of one user in the making; one, while he takes all he can */
	TURN_BYTES_PER_MS = 16 << 10, /* made for him in the long run: a tenth of the thread's time */
	TURN_AHEAD_MS = 250,	      /* what he did not use lately and may use at once */
};

struct turn_user;

/* The part of one open file. */
struct turn {
	struct turn_user *user; /* NULL: none */
	enum { TURN_IDLE, TURN_WAITS, TURN_MAKES } state;
	struct turn *prev, *next; /* that wait, of the same user */
};

struct turns {
	struct turn_user *users; /* uthash by uid */
};

/* 0 or -ENOMEM. */
int turn_join(struct turns *s, struct turn *f, uint32_t uid);
/* At any time; fine for one that has not joined. */
void turn_leave(struct turn *f);
/* F wants content: turns_next() says when. */
void turn_ask(struct turn *f);
/* It does not any more, or there is none. */
void turn_stop(struct turn *f);
/* The next whose content shall be made now. NULL: none, and RET_WAIT_MS says when to ask again, 0: when something ended. */
struct turn *turns_next(struct turns *s, uint64_t now, uint64_t *ret_wait_ms);
/* Of F so many bytes were made. */
void turn_made(struct turn *f, size_t bytes, uint64_t now);
void turns_release(struct turns *s);

#endif
