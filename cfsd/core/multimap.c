/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/multimap.h"

#include <stdbool.h>
#include <utlist.h>

/* Adding this to a key can be undone, so a record needs no second field for its key. */
static uint64_t offset_of(uint64_t owner)
{
	return owner * UINT64_C(0xd6e8feb86659fd93);
}

static bool is_first(const struct multimap_link *l)
{
	return !l->prev->next;
}

uint64_t multimap_key(const struct multimap_link *l, uint64_t owner)
{
	return is_first(l) ? l->link.key : l->link.key - offset_of(owner);
}

void *multimap_first(const struct multimap *m, uint64_t key)
{
	return table_find(&m->firsts, key);
}

void *multimap_next_candidate(const struct multimap *m, const struct multimap_link *l,
			      uint64_t owner)
{
	if (!is_first(l))
		return table_next(&l->link);
	return l->next ? table_find(&m->others, l->link.key + offset_of(owner)) : NULL;
}

void multimap_add(struct multimap *m, struct multimap_link *l, uint64_t key, uint64_t owner)
{
	struct multimap_link *first = multimap_first(m, key);

	if (first)
		table_add(&m->others, &l->link, key + offset_of(owner));
	else
		table_add(&m->firsts, &l->link, key);
	DL_APPEND(first, l);
}

static void promote(struct multimap *m, struct multimap_link *l, uint64_t key)
{
	table_remove(&m->others, &l->link);
	table_add(&m->firsts, &l->link, key);
}

void multimap_remove(struct multimap *m, struct multimap_link *l, uint64_t owner)
{
	uint64_t key = multimap_key(l, owner);
	struct multimap_link *first = is_first(l) ? l : multimap_first(m, key);

	table_remove(l == first ? &m->firsts : &m->others, &l->link);
	if (l == first && !l->next)
		return;
	if (l == first)
		promote(m, l->next, key);
	DL_DELETE(first, l);
}

void multimap_move_to_front(struct multimap *m, struct multimap_link *l, uint64_t owner,
			    uint64_t first_owner)
{
	uint64_t key = multimap_key(l, owner);
	struct multimap_link *first = multimap_first(m, key);

	if (l == first)
		return;
	table_remove(&m->firsts, &first->link);
	table_add(&m->others, &first->link, key + offset_of(first_owner));
	promote(m, l, key);
	DL_DELETE(first, l);
	DL_PREPEND(first, l);
}

size_t multimap_count(const struct multimap *m)
{
	return m->firsts.nr + m->others.nr;
}

void multimap_release(struct multimap *m)
{
	table_release(&m->firsts);
	table_release(&m->others);
}

void multimap_drain(struct multimap *m, void (*fn)(void *record))
{
	table_drain(&m->firsts, fn);
	table_drain(&m->others, fn);
}
