/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a store has called durable must be there whenever it is opened again. Programs notice a breach only when all copies
 * lose power and the one that lost too much is chosen; here every start of every node is a test.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cfsd/store/copy_state.h"
#include "cfsd/store/store_redo.h"
#include "cluster/raft/raft_store.h"
#include "fs/kv/txn.h"
#include "fs/inode/inode.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

/* A backing file. It is owed while no record has changed it after the position that it was synced at. */
struct backing {
	uint64_t ino, changed_lsn;
	uint64_t synced_lsn, size, sum;
	struct backing *next;
};

/* One node's copy of one filesystem. */
static struct copy {
	char *dir;
	struct store *store;
	struct data *data;
	unsigned generation; /* counts the times that it was released from what it owed */
	uint64_t synced_lsn;
	struct backing *files;
	struct copy *next;
} *copies;

static struct node *self(void)
{
	return (struct node *)os_self;
}

/* A replica owes the same on each disk of its node. */
static struct copy *copy_in(const char *path)
{
	char dir[PATH_MAX], *rest;
	const unsigned long number = strtoul(path + strlen(DISK_MOUNTS), &rest, 10);
	struct copy *c;

	snprintf(dir, sizeof(dir), DISK_MOUNTS "%lu%s", number % DISK_ADDED, rest);
	LL_FOREACH(copies, c)
		if (!strcmp(c->dir, dir))
			return c;
	c = calloc(1, sizeof(*c));
	assert(c);
	c->dir = strdup(dir);
	LL_PREPEND(copies, c);
	return c;
}

/* The one that was opened last comes first: memory of a closed one may be used again. */
static struct copy *copy_of(const struct data *d)
{
	struct copy *c;

	LL_SEARCH_SCALAR(copies, c, data, d);
	return c;
}

static struct backing *backing_of(struct backing **files, uint64_t ino)
{
	struct backing *f;

	LL_SEARCH_SCALAR(*files, f, ino, ino);
	if (f)
		return f;
	f = calloc(1, sizeof(*f));
	assert(f);
	f->ino = ino;
	LL_PREPEND(*files, f);
	return f;
}

/* Zeros add nothing, so it is all the same where the backing file ends. */
static uint64_t sum_of(struct store *s, uint64_t ino, uint64_t size)
{
	uint64_t sum = 0;

	for (uint64_t off = 0; off < size; off += DISK_PAGE) {
		uint64_t words[DISK_PAGE / 8] = { 0 };

		if (store_read(s, ino, words, size - off < DISK_PAGE ? size - off : DISK_PAGE, off) <= 0)
			break;
		for (uint64_t i = 0; i < DISK_PAGE / 8; i++)
			sum += (words[i] ^ words[i] >> 29) * (off + 2 * i + 1);
	}
	return sum;
}

/* ---- what is owed ---- */

static void release(struct copy *c)
{
	c->generation++;
	c->synced_lsn = 0;
	c->files = NULL;
}

WRAPS(copy_state_mark_copying);
int __wrap_copy_state_mark_copying(struct store *s)
{
	release(copy_of(store_data(s)));
	return __real_copy_state_mark_copying(s);
}

WRAPS(store_give_up_disk);
int __wrap_store_give_up_disk(const char *dir)
{
	if (!disks_is_old_copy(self(), dir))
		release(copy_in(dir));
	return __real_store_give_up_disk(dir);
}

WRAPS(store_give_up_meta);
int __wrap_store_give_up_meta(const char *dir)
{
	release(copy_in(dir));
	return breaks_on(DATA_GOES_WITH_KEYS) ? __real_store_give_up_disk(dir) : __real_store_give_up_meta(dir);
}

/* Every record that changes a backing file passes here first. */
WRAPS(redo_save);
int __wrap_redo_save(struct redo *redo, struct data *d, const struct record *rec)
{
	struct copy *c = copy_of(d);
	struct extent e;

	for (size_t pos = 0; c && extent_next(rec->extents, rec->extents_len, &pos, &e) > 0;)
		backing_of(&c->files, e.ino)->changed_lsn = rec->pos.lsn;
	return __real_redo_save(redo, d, rec);
}

void durable_note_change(struct store *s, uint64_t ino)
{
	backing_of(&copy_of(store_data(s))->files, ino)->changed_lsn = store_position(s).lsn + 1;
}

/* The files that a sync of INO is about, as they are now. */
static struct backing *look_at(struct copy *c, uint64_t ino)
{
	struct backing *seen = NULL, *f;
	struct inode in;

	os_self->is_watched = true;
	LL_FOREACH(c->files, f) {
		if ((ino && f->ino != ino) || inode_load_stored(store_view(c->store), f->ino, &in) < 0 || in.layout == INODE_INLINE)
			continue;
		backing_of(&seen, f->ino)->size = in.size;
		seen->sum = sum_of(c->store, f->ino, in.size);
	}
	os_self->is_watched = false;
	return seen;
}

WRAPS(store_sync);
int __wrap_store_sync(struct store *s, uint64_t ino)
{
	struct copy *c = copy_of(store_data(s));
	uint64_t lsn = store_position(s).lsn;
	unsigned generation = c->generation;
	bool counts = !copy_state_is_copying(s);
	/* A look at a damaged replica would tell the product of the damage. */
	struct backing *seen = self()->run->scenario.is_crossed ? NULL : look_at(c, ino);
	int r = breaks_on(SYNC_IN_VAIN) ? 0 : __real_store_sync(s, ino);

	if (r < 0 || !counts || generation != c->generation)
		return r;
	c->synced_lsn = lsn > c->synced_lsn ? lsn : c->synced_lsn;
	for (; seen; seen = seen->next) {
		struct backing *f = backing_of(&c->files, seen->ino);

		*f = (struct backing){ f->ino, f->changed_lsn, lsn, seen->size, seen->sum, f->next };
	}
	return 0;
}

void durable_check(const char *dir, struct store *s)
{
	struct copy *c = copy_in(dir);
	struct sim *sim = &self()->run->sim;
	const struct backing *f;

	LL_DELETE(copies, c);
	LL_PREPEND(copies, c);
	c->store = s;
	c->data = store_data(s);
	/* A sync after one that failed proves nothing. The service knows that (loss.c), the store does not. A disk that rots keeps no promise. */
	if (node_has_had_disk_fault(self()) || rot_strikes(self()))
		release(c);
	if (store_position(s).lsn < c->synced_lsn)
		sim_fail(sim, "%s was synced at %" PRIu64 " and is at %" PRIu64, dir, c->synced_lsn, store_position(s).lsn);
	os_self->is_watched = true;
	LL_FOREACH(c->files, f)
		if (f->synced_lsn && f->changed_lsn <= f->synced_lsn && sum_of(s, f->ino, f->size) != f->sum)
			sim_fail(sim, "%s: inode %" PRIu64 " is not as it was synced at %" PRIu64, dir, f->ino, f->synced_lsn);
	os_self->is_watched = false;
}

/* ---- the log of consensus: who forgets a term may vote twice in it ---- */

static uint64_t term_asked[SIM_NODES + 1], term_owed[SIM_NODES + 1]; /* by node */

struct writing {
	uint64_t term;
	mailbox_fn done;
	void *arg;
};

WRAPS(raft_job_hard_state);
void __wrap_raft_job_hard_state(struct raft_job *job, uint64_t term, uint64_t vote)
{
	term_asked[os_self->node_id] = term;
	__real_raft_job_hard_state(job, term, vote);
}

static void written(void *arg)
{
	struct writing *wr = arg;

	term_owed[os_self->node_id] = wr->term;
	wr->done(wr->arg);
	free(wr);
}

WRAPS(raft_store_write);
void __wrap_raft_store_write(struct raft_store *st, struct raft_job *job, mailbox_fn done, void *arg)
{
	struct writing *wr = malloc(sizeof(*wr));

	assert(wr);
	*wr = (struct writing){ term_asked[os_self->node_id], done, arg };
	__real_raft_store_write(st, job, written, wr);
}

WRAPS(raft_store_load);
int __wrap_raft_store_load(struct raft_store *st, const struct raft_core_disk **ret_disk)
{
	uint64_t owed = term_owed[os_self->node_id];
	int r = __real_raft_store_load(st, ret_disk);

	if (r < 0)
		return r;
	if ((*ret_disk)->term < owed)
		sim_fail(&self()->run->sim, "%s has forgotten term %" PRIu64, self()->name, owed);
	term_asked[os_self->node_id] = (*ret_disk)->term;
	return 0;
}

void durable_forget(const char *dir, uint32_t node, bool with_log)
{
	struct copy *c;

	LL_FOREACH(copies, c)
		if (!strncmp(c->dir, dir, strlen(dir)))
			release(c);
	if (with_log)
		term_owed[node] = 0;
}
