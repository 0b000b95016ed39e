/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/resync_prepare.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/store/copy_state.h"
#include "cfsd/store/salvage.h"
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

static bool begins_with_nothing(struct volume *v)
{
	/* The database itself may be inconsistent. */
	if (store_is_unreadable(v->store) || copy_state_is_repaired(v->store) ||
	    (v->distrust && v->rollback.is_copied))
		return true;
	/* To open what is there takes room; to begin with nothing makes some. */
	return were_writes_lost(v) && v->store_broken && room_io_is_full(v);
}

int resync_prepare_store(struct volume *v)
{
	bool anew = begins_with_nothing(v);
	int r = 0;

	if (v->store_broken && !anew && room_io_is_full(v))
		return -ENOSPC;
	if (anew || v->store_broken || v->sync_failed)
		r = volume_reopen(v, anew ? STORE_ANEW : STORE_AS_IS, STORE_ANEW);
	if (!r)
		r = copy_state_mark_copying(v->store);
	if (!r && anew)
		r = salvage_finish(v->store, v->following.loss);
	if (!r && anew)
		v->distrust = false;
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

	if (r > 0) {
		r = errand_work(v, salvage_some, salvage, p);
		if (!r)
			return;
	}
	if (!r)
		r = salvage_finish(v->store, v->following.loss);
	if (!r)
		v->distrust = false;
	free_removed_data(p, r);
}

void resync_prepare_data(struct volume *v, const bool *is_over, void (*done)(void *ctx, int status),
			 void *ctx)
{
	struct preparation *p = malloc(sizeof(*p));

	if (!p) {
		done(ctx, -ENOMEM);
		return;
	}
	*p = (struct preparation){ .v = v, .is_over = is_over, .done = done, .ctx = ctx };
	if (were_writes_lost(v))
		salvage(p, 1);
	else
		free_removed_data(p, 0);
}
