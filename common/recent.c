/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A place remembers its last two users: one of them is always another than who asks. */
#include "common/recent.h"

#include <errno.h>
#include <stdlib.h>

enum { PLACES_LOG2 = 12 };

struct use {
	uint64_t who, at_ms; /* at_ms 0: none */
};

struct recent {
	struct place {
		struct use last, other;
	} places[1 << PLACES_LOG2];
};

int recent_new(struct recent **ret_r)
{
	struct recent *r = calloc(1, sizeof(*r));

	if (!r)
		return -ENOMEM;
	*ret_r = r;
	return 0;
}

void recent_free(struct recent *r)
{
	free(r);
}

static unsigned int place_of(uint64_t thing)
{
	return (unsigned int)(thing * 0x9e3779b97f4a7c15u >> (64 - PLACES_LOG2));
}

static void note(struct place *p, uint64_t who, uint64_t now_ms)
{
	if (p->last.who != who)
		p->other = p->last;
	p->last = (struct use){ who, now_ms };
}

void recent_note(struct recent *r, uint64_t thing, uint64_t who, uint64_t now_ms)
{
	note(&r->places[place_of(thing)], who, now_ms);
}

void recent_note_all(struct recent *r, uint64_t who, uint64_t now_ms)
{
	for (size_t i = 0; i < 1 << PLACES_LOG2; i++)
		note(&r->places[i], who, now_ms);
}

bool recent_others(const struct recent *r, uint64_t thing, uint64_t who, uint64_t since_ms)
{
	const struct place *p = &r->places[place_of(thing)];
	const struct use *u = p->last.who != who ? &p->last : &p->other;

	return u->at_ms && u->at_ms >= since_ms;
}
