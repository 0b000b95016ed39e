/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/unsynced.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cfsd/store/dirty.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/hash.h"

/* With more files than this to make durable, one syncfs(2) is cheaper than a sync of each. */
enum { SYNC_SINGLE_MAX = 64 };

struct unsynced_file {
	uint64_t ino;
	uint64_t first, last; /* changes; first > last: all are synced */
	uint64_t rewrite_lsn;
	uint64_t relies_on; /* the first change of an intent log; 0: none */
	UT_hash_handle hh;
};

void unsynced_init(struct unsynced *u, struct data *data, struct dirty *dirty)
{
	*u = (struct unsynced){
		.data = data, .dirty = dirty, .next_change = 1, .has_unlisted = true
	};
	pthread_mutex_init(&u->lock, NULL);
}

void unsynced_release(struct unsynced *u)
{
	HASH_FREE_ALL(u->files);
	pthread_mutex_destroy(&u->lock);
}

static struct unsynced_file *find(const struct unsynced *u, uint64_t ino)
{
	return HASH_LOOKUP(u->files, ino, ino);
}

int unsynced_note(struct unsynced *u, uint64_t ino, uint64_t rewrite_lsn)
{
	LOCK_SCOPE(&u->lock);
	struct unsynced_file *f = find(u, ino);

	if (!f) {
		f = calloc(1, sizeof(*f));
		if (!f)
			return -ENOMEM;
		f->ino = ino;
		f->first = u->next_change;
		HASH_ADD(hh, u->files, ino, sizeof(f->ino), f);
	}
	f->last = u->next_change++;
	f->rewrite_lsn = MAX(f->rewrite_lsn, rewrite_lsn);
	return 0;
}

uint64_t unsynced_next_change(struct unsynced *u)
{
	LOCK_SCOPE(&u->lock);

	return u->next_change;
}

bool unsynced_has_unlisted(struct unsynced *u)
{
	LOCK_SCOPE(&u->lock);

	return u->has_unlisted;
}

/* The changes before NEXT_CHANGE and the notes up to LSN are done with. */
static void forget_file(struct unsynced *u, struct unsynced_file *f, uint64_t next_change,
			uint64_t lsn)
{
	f->first = MAX(f->first, next_change);
	if (f->rewrite_lsn <= lsn)
		f->rewrite_lsn = 0;
	if (f->first <= f->last || f->rewrite_lsn)
		return;
	HASH_DEL(u->files, f);
	free(f);
}

static void forget(struct unsynced *u, uint64_t ino, uint64_t next_change, uint64_t lsn)
{
	LOCK_SCOPE(&u->lock);
	struct unsynced_file *f = ino ? find(u, ino) : u->files, *next;

	u->has_unlisted &= ino || !next_change;
	for (; f; f = next) {
		next = ino ? NULL : f->hh.next;
		forget_file(u, f, next_change, lsn);
	}
}

void unsynced_note_removal(struct unsynced *u, uint64_t ino)
{
	forget(u, ino, unsynced_next_change(u), 0);
}

void unsynced_forget_rewrites(struct unsynced *u, uint64_t ino, uint64_t lsn)
{
	forget(u, ino, 0, lsn);
}

static int sync_file(struct unsynced *u, uint64_t ino)
{
	uint64_t next_change = unsynced_next_change(u), number = dirty_sync_begin(u->dirty, ino);
	int r = u->data->ops->sync(u->data, ino);

	if (r < 0)
		return r;
	forget(u, ino, next_change, 0);
	return dirty_sync_end(u->dirty, ino, number);
}

/* Lists the files whose changes begin at FROM or later, or that rely on the log LOG. */
static int list_files(struct unsynced *u, uint64_t from, uint64_t log, uint64_t **inodes,
		      size_t *nr)
{
	LOCK_SCOPE(&u->lock);
	int r = 0;

	for (const struct unsynced_file *f = u->files; !r && f && *nr <= SYNC_SINGLE_MAX;
	     f = f->hh.next)
		if (f->first <= f->last && (f->first >= from || (log && f->relies_on == log)))
			r = ARRAY_ADD(*inodes, *nr, f->ino);
	return r;
}

static int sync_files(struct unsynced *u, uint64_t from, uint64_t log)
{
	_cleanup_free_ uint64_t *inodes = NULL;
	size_t nr = 0;
	int r = list_files(u, from, log, &inodes, &nr);

	if (!r && nr > SYNC_SINGLE_MAX)
		r = sync_file(u, 0);
	for (size_t i = 0; !r && nr <= SYNC_SINGLE_MAX && i < nr; i++)
		r = sync_file(u, inodes[i]);
	return r;
}

int unsynced_sync(struct unsynced *u, uint64_t ino)
{
	return ino || unsynced_has_unlisted(u) ? sync_file(u, ino) : sync_files(u, 0, 0);
}

bool unsynced_rely_on_log(struct unsynced *u, uint64_t ino, uint64_t first)
{
	LOCK_SCOPE(&u->lock);
	struct unsynced_file *f = find(u, ino);

	if (u->has_unlisted || (f && (f->first < first || f->rewrite_lsn)))
		return false;
	if (f)
		f->relies_on = first;
	return true;
}

int unsynced_sync_logged(struct unsynced *u, uint64_t first, bool all_logged)
{
	return sync_files(u, all_logged ? first : UINT64_MAX, first);
}
