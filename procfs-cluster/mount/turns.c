/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A user's clock runs ahead of the time by what was made for him; while it is ahead he waits. */
#include "procfs-cluster/mount/turns.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "common/hash.h"

struct turn_user {
	uint32_t uid;
	unsigned nr_files, nr_making;
	uint64_t paid_until;
	struct turn *waiting; /* who asked first is first */
	UT_hash_handle hh;
};

int turn_join(struct turns *s, struct turn *f, uint32_t uid)
{
	struct turn_user *u = HASH_LOOKUP_OR_ADD(s->users, uid, uid);

	if (!u)
		return -ENOMEM;
	u->nr_files++;
	*f = (struct turn){ .user = u };
	return 0;
}

void turn_stop(struct turn *f)
{
	if (f->state == TURN_WAITS)
		DL_DELETE(f->user->waiting, f);
	else if (f->state == TURN_MAKES)
		f->user->nr_making--;
	f->state = TURN_IDLE;
}

void turn_leave(struct turn *f)
{
	if (!f->user)
		return;
	turn_stop(f);
	/* The user stays until his clock is right again: turns_next(). */
	f->user->nr_files--;
	f->user = NULL;
}

void turn_ask(struct turn *f)
{
	turn_stop(f);
	f->state = TURN_WAITS;
	DL_APPEND(f->user->waiting, f);
}

static void wait_until(uint64_t then, uint64_t now, uint64_t *wait_ms)
{
	if (!*wait_ms || then - now < *wait_ms)
		*wait_ms = then - now;
}

/* Of one user, see turns_next(). */
static struct turn *next_of(struct turn_user *u, uint64_t now, uint64_t *wait_ms)
{
	/* Contents that are made at once may all arrive in one turn of the loop. */
	uint64_t has_time = u->paid_until + TURN_AHEAD_MS / 2;
	struct turn *f = u->waiting;

	if (!f || u->nr_making >= TURN_AT_ONCE)
		return NULL;
	if (u->paid_until > now || (u->nr_making && has_time > now)) {
		wait_until(u->nr_making ? has_time : u->paid_until, now, wait_ms);
		return NULL;
	}
	turn_stop(f);
	f->state = TURN_MAKES;
	u->nr_making++;
	return f;
}

struct turn *turns_next(struct turns *s, uint64_t now, uint64_t *ret_wait_ms)
{
	struct turn_user *u, *next;
	struct turn *f = NULL;

	*ret_wait_ms = 0;
	HASH_ITER(hh, s->users, u, next) {
		f = next_of(u, now, ret_wait_ms);
		if (f)
			return f;
		if (!u->nr_files && u->paid_until <= now) {
			HASH_DEL(s->users, u);
			free(u);
		}
	}
	return NULL;
}

void turn_made(struct turn *f, size_t bytes, uint64_t now)
{
	struct turn_user *u = f->user;

	turn_stop(f);
	if (u->paid_until + TURN_AHEAD_MS < now)
		u->paid_until = now - TURN_AHEAD_MS;
	u->paid_until += bytes / TURN_BYTES_PER_MS;
}

void turns_release(struct turns *s)
{
	HASH_FREE_ALL(s->users);
}
