/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A table by thread number; who shares a place with another forgets. Names are kept as hashes: no decision needs more. */
#include "fuse/kernel/walk.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/hash.h"


/* The second walk follows at once. But it asks the server for each directory on the way, and that may be busy. */
enum { AGAIN_MS = 1000, FOUND_MS = 10000 };

struct entry {
	uint64_t dir, name;
};

struct told {
	struct entry at;
	uint64_t ino;
	uint64_t order;
};

struct walk {
	uint32_t thread;
	/* A rename looks two names up before it asks. */
	struct told told[2];
	bool has_had_stale; /* since its last open */
};

struct walks {
	struct walk places[WALK_PLACES];
	struct told to_all[WALK_PLACES]; /* by walk_hash() */
	uint64_t order;
	struct walk_refusals *refusals;
	uint32_t fs;
};

int walks_new(struct walk_refusals *refusals, uint32_t fs, struct walks **ret_w)
{
	struct walks *w = calloc(1, sizeof(*w));

	if (!w)
		return -ENOMEM;
	w->refusals = refusals;
	w->fs = fs;
	*ret_w = w;
	return 0;
}

void walks_free(struct walks *w)
{
	free(w);
}

static struct entry entry_of(uint64_t dir, const char *name)
{
	return (struct entry){ dir, fnv_add_text(FNV_START, name) };
}

uint64_t walk_hash(uint64_t dir, const char *name)
{
	return entry_of(dir, name).name + dir;
}

static bool is_same(struct entry a, struct entry b)
{
	return a.dir == b.dir && a.name == b.name;
}

static const struct walk *find(const struct walks *w, uint32_t thread)
{
	const struct walk *k = &w->places[thread % WALK_PLACES];

	return thread && k->thread == thread ? k : NULL;
}

static struct walk *find_or_take(struct walks *w, uint32_t thread)
{
	struct walk *k = &w->places[thread % WALK_PLACES];

	if (!thread)
		return NULL;
	if (k->thread != thread)
		*k = (struct walk){ .thread = thread };
	return k;
}

void walk_told(struct walks *w, uint32_t thread, uint64_t dir, const char *name, uint64_t ino)
{
	struct walk *k = find_or_take(w, thread);
	struct entry at = entry_of(dir, name);

	if (!k)
		return;
	if (!is_same(k->told[0].at, at))
		k->told[1] = k->told[0];
	k->told[0] = (struct told){ at, ino, ++w->order };
}

void walk_told_all(struct walks *w, uint64_t dir, const char *name, uint64_t ino)
{
	w->to_all[walk_hash(dir, name) % WALK_PLACES] = (struct told){ entry_of(dir, name), ino, ++w->order };
}

bool walk_all_know(const struct walks *w, uint64_t dir, const char *name)
{
	return is_same(w->to_all[walk_hash(dir, name) % WALK_PLACES].at, entry_of(dir, name));
}

uint64_t walk_seen(const struct walks *w, uint32_t thread, uint64_t dir, const char *name)
{
	const struct told *last = walk_all_know(w, dir, name) ? &w->to_all[walk_hash(dir, name) % WALK_PLACES] : NULL;
	const struct walk *k = find(w, thread);
	struct entry at = entry_of(dir, name);

	for (size_t i = 0; k && i < 2; i++)
		if (is_same(k->told[i].at, at) && (!last || k->told[i].order > last->order))
			last = &k->told[i];
	return last ? last->ino : 0;
}

uint64_t walk_seen_by(const struct walks *w, uint32_t thread, uint64_t dir, const char *name)
{
	const struct walk *k = find(w, thread);

	for (size_t i = 0; k && i < 2; i++)
		if (is_same(k->told[i].at, entry_of(dir, name)))
			return k->told[i].ino;
	return 0;
}

void walk_refused(struct walks *w, uint32_t thread, uint64_t dir, const char *name, const struct wire_attr *found,
		  uint64_t now_ms)
{
	const struct walk *k = find(w, thread);

	/* No third attempt follows, and the thread's next system call must not be taken for one. */
	if (k && k->has_had_stale)
		walk_opens(w, thread);
	else if (thread)
		w->refusals->places[thread % WALK_PLACES] = (struct walk_refusal){ thread, w->fs, dir, entry_of(dir, name).name, now_ms, *found };
}

static struct walk_refusal *refusal_of(struct walks *w, uint32_t thread)
{
	struct walk_refusal *k = &w->refusals->places[thread % WALK_PLACES];

	return k->found.ino && k->thread == thread && k->fs == w->fs ? k : NULL;
}

bool walk_found(struct walks *w, uint32_t thread, uint64_t dir, const char *name, uint64_t now_ms,
		struct wire_attr *ret_found)
{
	const struct walk_refusal *k = refusal_of(w, thread);

	if (!k || now_ms >= k->at_ms + FOUND_MS || !is_same((struct entry){ k->dir, k->name }, entry_of(dir, name)))
		return false;
	*ret_found = k->found;
	/* Of a directory the kernel asks nothing more before it refuses it. */
	if (!S_ISREG(ret_found->mode))
		walk_opens(w, thread);
	return true;
}

size_t walks_awaited(const struct walks *w, uint64_t now_ms, uint64_t ret_inos[static WALK_PLACES])
{
	size_t nr = 0;

	for (size_t i = 0; i < WALK_PLACES; i++) {
		const struct walk_refusal *k = &w->refusals->places[i];

		if (k->found.ino && k->fs == w->fs && now_ms < k->at_ms + FOUND_MS)
			ret_inos[nr++] = k->found.ino;
	}
	return nr;
}

void walk_arrived(struct walks *w, uint32_t thread, uint64_t ino)
{
	const struct walk_refusal *k = refusal_of(w, thread);

	if (k && k->found.ino == ino)
		walk_opens(w, thread);
}

void walk_found_is_gone(struct walks *w, uint32_t thread)
{
	struct walk_refusal *k = refusal_of(w, thread);

	if (k)
		k->found.ino = 0;
}

void walk_stale(struct walks *w, uint32_t thread)
{
	struct walk *k = find_or_take(w, thread);

	if (k)
		k->has_had_stale = true;
}

void walk_opens(struct walks *w, uint32_t thread)
{
	struct walk_refusal *refusal = refusal_of(w, thread);

	if (refusal)
		refusal->found.ino = 0;
	if (find(w, thread))
		find_or_take(w, thread)->has_had_stale = false;
}

static void renumber(struct walk_place *p)
{
	p->number = (uint8_t)((p->number + 1) % WALK_NUMBERS);
}

void walk_place_lives(struct walk_place *p)
{
	renumber(p);
}

void walk_place_set(struct walk_place *p, uint64_t dir, const char *name)
{
	struct entry at = entry_of(dir, name);

	p->dir = at.dir;
	p->name = at.name;
	p->moved_by = 0;
}

void walk_place_found(struct walk_place *p, uint64_t dir, const char *name, uint32_t thread, uint64_t now_ms)
{
	struct entry at = entry_of(dir, name), before = { p->dir, p->name };
	uint32_t moved_by = p->moved_by;

	if (is_same(at, before)) {
		p->moved_by = 0;
		if (moved_by && moved_by == thread && now_ms < p->moved_ms + AGAIN_MS)
			renumber(p);
		return;
	}
	walk_place_set(p, dir, name);
	if (before.dir) {
		p->moved_by = thread;
		p->moved_ms = now_ms;
	}
}
