/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/resync_prepare.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/store/copy_state.h"
#include "cfsd/volume/errand.h"
#include "cfsd/volume/free.h"
#include "cfsd/volume/room_io.h"

struct preparation {
	struct volume *v;
	const bool *is_over;
	void (*done)(void *ctx, int status);
	void *ctx;
	struct salvage salvage;
};

/* Here or at the server. */
static bool were_writes_lost(const struct volume *v)
{
	struct wire_logpos loss = store_loss(v->store);

	return v->distrust || v->following.loss.epoch != loss.epoch ||
	       v->following.loss.lsn != loss.lsn;
}

/* The backing files stay wherever that is possible: one may have the last good copy of a block. */
static enum store_how what_to_keep(struct volume *v)
{
	/* To open what is there takes room; to begin with nothing makes some. */
	if (v->may_discard &&
	    (v->is_unusable || (were_writes_lost(v) && v->store_broken && room_io_is_full(v))))
		return STORE_ANEW;
	/* The database itself may be inconsistent. */
	if (store_meta(v->store)->unreadable || copy_state_is_repaired(v->store) ||
	    (v->distrust && v->rollback.is_copied))
		return STORE_NEW_META;
	return STORE_AS_IS;
}

int resync_prepare_store(struct volume *v)
{
	enum store_how how = what_to_keep(v);
	bool is_unreadable = store_is_unreadable(v->store);
	int r = 0;

	if (v->store_broken && how == STORE_AS_IS && room_io_is_full(v))
		return -ENOSPC;
	if (how != STORE_AS_IS || v->store_broken || v->sync_failed || is_unreadable)
		r = volume_reopen(v, how, STORE_NEW_META);
	if (!r) {
		v->is_unusable = false;
		v->distrust |= is_unreadable || !store_is_formatted(v->store);
		v->has_only_some_inodes = !store_is_formatted(v->store) ||
					  copy_state_is_copying(v->store);
		r = copy_state_mark_copying(v->store);
	}
	/* After a failed write, LevelDB takes nothing more until it is opened again. */
	if (r < 0 && r != -EBUSY)
		v->store_broken = true;
	return r;
}

static void finish(struct preparation *p, int status)
{
	p->done(p->ctx, status);
	salvage_release(&p->salvage);
	free(p);
}

/* It must be gone before any data comes, because the server may still have those inodes. */
static void free_removed_data(void *ctx, int status)
{
	struct preparation *p = ctx;
	int r = *p->is_over ? -ECANCELED : status < 0 ? status : 0;

	while (!r && store_has_removed(p->v->store))
		r = free_step(p->v, free_removed_data, p);
	if (r <= 0)
		finish(p, r);
}

static int salvage_some(struct store *s, void *ctx)
{
	return salvage_step(&((struct preparation *)ctx)->salvage, s);
}

/* STATUS 1: there is more to do. */
static void salvage(void *ctx, int status)
{
	struct preparation *p = ctx;
	struct volume *v = p->v;
	int r = *p->is_over ? -ECANCELED : status;

	v->is_unusable |= p->salvage.has_failed;
	if (r > 0) {
		r = errand_work(v, salvage_some, salvage, p);
		if (!r)
			return;
	}
	if (!r)
		r = salvage_finish(&p->salvage, v->store, v->following.loss);
	if (!r)
		v->distrust = false;
	free_removed_data(p, r);
}

void resync_prepare_data(struct volume *v, struct doubted_files *only, const bool *is_over,
			 void (*done)(void *ctx, int status), void *ctx)
{
	struct preparation *p = malloc(sizeof(*p));

	if (!p) {
		done(ctx, -ENOMEM);
		return;
	}
	*p = (struct preparation){ .v = v, .is_over = is_over, .done = done, .ctx = ctx };
	p->salvage.keeps_files = v->has_only_some_inodes;
	p->salvage.only = only;
	if (were_writes_lost(v) || (only && only->nr))
		salvage(p, 1);
	else
		free_removed_data(p, 0);
}
