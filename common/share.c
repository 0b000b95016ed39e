/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/share.h"

#include <stdlib.h>
#include <uthash.h>

struct share {
	uint32_t uid, nr;
	UT_hash_handle hh;
};

static struct share *find(const struct shares *s, uint32_t uid)
{
	struct share *u;

	HASH_FIND(hh, s->users, &uid, sizeof(uid), u);
	return u;
}

bool share_may_take(const struct shares *s, uint32_t uid, uint32_t nr)
{
	const struct share *u = find(s, uid);
	uint32_t left = s->max > s->nr ? s->max - s->nr : 0;

	if (s->whole && !share_may_take(s->whole, uid, nr))
		return false;
	if (!s->max || !uid)
		return !s->max || nr <= left;
	return left > s->max / 16 && nr <= left && (u ? u->nr : 0) <= left - nr;
}

void share_take(struct shares *s, uint32_t uid, uint32_t nr)
{
	struct share *u = find(s, uid);

	if (s->whole)
		share_take(s->whole, uid, nr);
	s->nr += nr;
	if (!u) {
		u = calloc(1, sizeof(*u));
		if (!u)
			return; /* counted in the sum only */
		u->uid = uid;
		HASH_ADD(hh, s->users, uid, sizeof(u->uid), u);
	}
	u->nr += nr;
}

void share_give_back(struct shares *s, uint32_t uid, uint32_t nr)
{
	struct share *u = find(s, uid);

	if (s->whole)
		share_give_back(s->whole, uid, nr);
	s->nr -= nr;
	if (!u || (u->nr -= nr))
		return;
	HASH_DEL(s->users, u);
	free(u);
}

void shares_release(struct shares *s)
{
	struct share *u, *next;

	HASH_ITER(hh, s->users, u, next) {
		HASH_DEL(s->users, u);
		free(u);
	}
}
