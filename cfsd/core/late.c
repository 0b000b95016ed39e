/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The bytes that others have changed are ranges that join and split as locks do, so they are kept as the locks of one owner. */
#include "cfsd/core/late.h"

#include <stdlib.h>
#include <utlist.h>

#include "common/hash.h"
#include "fs/lock/filelock.h"

enum { OTHERS = 1, LATECOMER = 2 };

struct latecomer {
	uint64_t session;
	struct filelocks *changed;
	struct latecomer *next;
};

struct late {
	uint64_t ino;
	struct latecomer *who;
	UT_hash_handle hh;
};

/* INO 0: none. */
static struct wire_filelock range(uint64_t ino, uint64_t off, uint64_t len)
{
	return (struct wire_filelock){ .ino = len && off <= FILELOCK_MAX_END ? ino : 0, .session = OTHERS, .type = FILELOCK_EXCLUSIVE, .start = off,
				       .end = len > FILELOCK_MAX_END - off ? FILELOCK_MAX_END : off + len - 1 };
}

static struct late *file_of(struct late *table, uint64_t ino)
{
	return HASH_LOOKUP(table, ino, ino);
}

bool late_any(struct late *table, uint64_t ino)
{
	return file_of(table, ino);
}

static struct latecomer *find(const struct late *f, uint64_t session)
{
	struct latecomer *l = NULL;

	if (f)
		LL_SEARCH_SCALAR(f->who, l, session, session);
	return l;
}

bool late_has(struct late *table, uint64_t session, uint64_t ino)
{
	return find(file_of(table, ino), session);
}

void late_begin(struct late **table, uint64_t session, uint64_t ino, bool long_ago)
{
	const struct wire_filelock all = range(ino, 0, UINT64_MAX);
	struct late *f = HASH_LOOKUP_OR_ADD(*table, ino, ino);
	struct latecomer *l;

	if (find(f, session))
		return;
	l = malloc(sizeof(*l));
	if (!f || !l || filelocks_new(&l->changed) < 0 || (long_ago && filelocks_put(l->changed, &all, 0) < 0))
		abort(); /* out of memory: what was synced could be written over */
	l->session = session;
	LL_PREPEND(f->who, l);
}

void late_released(struct late **table, uint64_t session, uint64_t ino)
{
	struct late *f = file_of(*table, ino);
	struct latecomer *l;

	while (f && (l = session ? find(f, session) : f->who)) {
		LL_DELETE(f->who, l);
		filelocks_free(l->changed);
		free(l);
	}
	if (f && !f->who) {
		HASH_DEL(*table, f);
		free(f);
	}
}

void late_end(struct late **table, uint64_t session)
{
	struct late *f, *next;

	HASH_ITER(hh, *table, f, next)
		late_released(table, session, f->ino);
}

void late_each(struct late *table, uint64_t session, void (*fn)(void *ctx, uint64_t session, uint64_t ino), void *ctx)
{
	struct late *f, *next;

	HASH_ITER(hh, table, f, next)
		if (find(f, session))
			fn(ctx, session, f->ino);
}

bool late_conflicts(struct late *table, uint64_t session, const struct op_needs *needs)
{
	const struct latecomer *l = needs->pages ? find(file_of(table, needs->bytes.ino), session) : NULL;
	struct wire_filelock pages = range(needs->bytes.ino, needs->bytes.off, needs->bytes.len);

	pages.session = LATECOMER;
	return l && filelocks_conflict(l->changed, &pages);
}

/* What the latecomer reads or changes itself, its kernel has as it is now. */
void late_note(struct late *table, uint64_t session, const struct op_bytes *b, bool changed)
{
	struct wire_filelock bytes = range(b->ino, b->off, b->len);
	const struct late *f = file_of(table, bytes.ino);

	for (struct latecomer *l = f ? f->who : NULL; l; l = l->next) {
		if (l->session != session && !changed)
			continue;
		bytes.type = l->session == session ? FILELOCK_NONE : FILELOCK_EXCLUSIVE;
		if (filelocks_put(l->changed, &bytes, 0) < 0)
			abort(); /* out of memory, as above */
	}
}
