/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/share.h"

#include <stdlib.h>

#include "common/hash.h"

struct share {
	uint32_t uid, nr;
	UT_hash_handle hh;
};

bool share_may_take(const struct shares *s, uint32_t uid, uint32_t nr)
{
	const struct share *u = HASH_LOOKUP(s->users, uid, uid);
	uint32_t left = s->max > s->nr ? s->max - s->nr : 0;

	if (s->whole && !share_may_take(s->whole, uid, nr))
		return false;
	if (!s->max || !uid)
		return !s->max || nr <= left;
	return left > s->max / 16 && nr <= left && (u ? u->nr : 0) <= left - nr;
}

void share_take(struct shares *s, uint32_t uid, uint32_t nr)
{
	struct share *u = HASH_LOOKUP_OR_ADD(s->users, uid, uid);

	if (s->whole)
		share_take(s->whole, uid, nr);
	s->nr += nr;
	/* Without memory it is counted in the sum only. */
	if (u)
		u->nr += nr;
}

void share_give_back(struct shares *s, uint32_t uid, uint32_t nr)
{
	struct share *u = HASH_LOOKUP(s->users, uid, uid);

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
	HASH_FREE_ALL(s->users);
}
