/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/quota/cap.h"

#include <sys/param.h>

#include "common/hash.h"

void caps_release(struct caps *cs)
{
	HASH_FREE_ALL(cs->all);
}

struct cap *cap_find(const struct caps *cs, struct quota_id id)
{
	return HASH_LOOKUP(cs->all, id, id);
}

uint64_t cap_of(const struct caps *cs, struct quota_id id, enum quota_kind kind, bool forced)
{
	const struct cap *c;

	if (!cs || !id.id || id.type == QUOTA_TREE)
		return QUOTA_UNLIMITED;
	c = cap_find(cs, id);
	return !c || !c->is_known ? 0 : forced ? c->grant.forced[kind] : c->grant.cap[kind];
}

static int check_charge(const struct caps *cs, const struct fs_view *view, const struct quota_charge *c, bool forced, struct cap_lack *ret_lack)
{
	struct cap_lack lack = { { c->type, c->id }, { .more = { (uint64_t)MAX(c->blocks, 0), (uint64_t)MAX(c->inodes, 0) }, .forced = forced } };

	for (enum quota_kind kind = 0; kind < QUOTA_AMOUNTS; kind++) {
		uint64_t cap = lack.ask.more[kind] ? cap_of(cs, lack.id, kind, forced) : QUOTA_UNLIMITED;
		int r = cap == QUOTA_UNLIMITED ? 0 : quota_load_taken(view, lack.id, lack.ask.taken);

		if (r < 0)
			return r;
		if (lack.ask.taken[kind] + lack.ask.more[kind] > cap) {
			*ret_lack = lack;
			return 1;
		}
	}
	return 0;
}

int cap_check(const struct caps *cs, const struct fs_view *view, const struct quota_charges *charges, bool forced, struct cap_lack *ret_lack)
{
	int r = 0;

	for (size_t i = 0; cs && !r && i < charges->nr; i++)
		r = check_charge(cs, view, &charges->of[i], forced, ret_lack);
	return r;
}

uint64_t cap_ask(struct caps *cs, struct quota_id id)
{
	struct cap *c = HASH_LOOKUP_OR_ADD(cs->all, id, id);

	if (!c || c->ticket)
		return 0;
	c->is_overtaken = false;
	return c->ticket = ++cs->last_ticket;
}

void cap_answered(struct caps *cs, struct quota_id id, const struct pool_grant *grant)
{
	struct cap *c = cap_find(cs, id);

	if (grant) {
		c->grant = *grant;
		c->answered = c->ticket;
		c->is_known = !c->is_overtaken;
	}
	c->ticket = 0;
}

void cap_recall(struct caps *cs, struct quota_id id, uint64_t waiting)
{
	struct cap *c = cap_find(cs, id);

	if (!c)
		return;
	c->is_known = false;
	c->is_overtaken |= c->ticket != waiting;
}

bool cap_refuses(const struct caps *cs, const struct cap_lack *lack, uint64_t since)
{
	const struct cap *c = cap_find(cs, lack->id);
	const struct pool_ask *ask = &lack->ask;

	for (enum quota_kind kind = 0; c && c->answered > since && !ask->forced && kind < QUOTA_AMOUNTS; kind++)
		if (c->grant.is_all[kind] && ask->more[kind] && ask->taken[kind] + ask->more[kind] > c->grant.cap[kind])
			return true;
	return false;
}
