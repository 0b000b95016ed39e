/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/reservations.h"

#include <errno.h>
#include <sys/param.h>

#include "cfsd/objects/job.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/reserved_room.h"
#include "cluster/config/config_storage.h"
#include "fs/objects/reserved.h"

enum {
	FILES_PER_STEP = 64,
	PAUSE_MS = 200,
	UNCHANGED_PAUSE_MS = 1000, /* The disk frees blocks some time after their record. */
	WANTED_MS = 1000,
	LOWER_MS = 2000, /* Each change of the sum costs a configuration. */
	IDLE_SPACE_MS = 10000,
};

static struct reservations *state_of(const struct volume *v)
{
	return &v->serving->objects.reservations;
}

void reservations_start(struct volume *v)
{
	const struct config_fs *fs = job_settings(v);
	uint64_t ino;

	state_of(v)->owed = fs ? config_fs_reserved(fs) : 0;
	state_of(v)->has_listed = fs && !fs->is_data &&
				  !reserved_next(store_view(v->store), 0, &ino);
}

/* ---- the configuration ---- */

/* Returns whether it has at least BYTES. */
static bool publish(struct volume *v, uint64_t bytes)
{
	const uint32_t mib = (uint32_t)MIN(howmany(bytes, 1 << 20), UINT32_MAX);
	const uint32_t known = job_settings(v)->storage[STORAGE_RESERVED];
	struct reservations *s = state_of(v);
	const uint64_t now = volume_now_ms(v);

	if (v->svc->config->level < CONFIG_RESERVED_LEVEL)
		return true;
	if (mib > known && mib > s->ordered_mib)
		s->order_at_ms = 0;
	if (mib != known && now >= s->order_at_ms) {
		s->ordered_mib = mib;
		s->order_at_ms = now + (mib > known ? JOB_RETRY_MS : LOWER_MS);
		job_order(v, CMD_fs_set_storage,
			  &(struct cmd_fs_set_storage){ v->fs, STORAGE_RESERVED, mib });
	}
	/* An order that lowers it may be under way. */
	return known >= mib && (s->ordered_mib >= mib || now >= s->order_at_ms);
}

static uint64_t sum_to_publish(const struct volume *v)
{
	const struct reservations *s = state_of(v);

	return MAX(s->owed, volume_now_ms(v) < s->wanted_ms + WANTED_MS ? s->wanted : 0);
}

/* ---- operations ---- */

bool reservations_hold_back(struct volume *v, const struct op_env *env)
{
	struct reservations *s = state_of(v);

	if (!env->owed || !job_settings(v))
		return false;
	if (s->owed + env->owed >= sum_to_publish(v)) {
		s->wanted = s->owed + env->owed;
		s->wanted_ms = volume_now_ms(v);
	}
	return !publish(v, sum_to_publish(v));
}

void reservations_note(struct request *r, const struct op_env *env)
{
	struct reservations *s = state_of(r->v);

	if (env->room.debt.exists && !env->room.debt.is_paid)
		reserved_room_note(r->v, env->room.taken - MIN(env->room.taken, ROOM_META));
	if (env->reserves_nothing) {
		const struct meta_key key =
			reserved_key(((const struct msg_fallocate_req *)r->msg)->ino);

		batch_put_key(&r->v->txn.meta, &key, "", 0);
		s->has_listed = true;
		s->owed += env->owed;
		s->sum += env->owed;
	}
}

bool reservations_may_admit(struct request *r, const struct op_env *env)
{
	return (env->room.debt.exists || env->owed) && request_is_patient(r) &&
	       volume_now_ms(r->v) < r->no_room_ms + RESERVED_SETTLE_MS;
}

/* ---- the sum ---- */

/* A file stays listed while its backing file may have blocks that are about to be freed. */
static int add_file(struct volume *v, uint64_t ino)
{
	const struct meta_key key = reserved_key(ino);
	struct data *d = store_data(v->store);
	uint64_t bytes = 0;
	const int r = reserved_owed(store_view(v->store), ino, d->ops->blocks(d, ino) * 512,
				    &bytes);

	state_of(v)->sum += bytes;
	if (r > 0 && !bytes && !store_has_removed(v->store))
		return batch_del_key(&v->txn.meta, &key);
	return MIN(r, 0);
}

static void continue_pass(struct volume *v, struct reservations *s)
{
	const struct fs_view *view = store_view(v->store);
	uint64_t first;
	int r = 0;

	for (unsigned i = 0; !r && i < FILES_PER_STEP; i++)
		r = reserved_next(view, s->after, &s->after) ?: add_file(v, s->after);
	job_commit_txn(v, 0);
	if (!r)
		return;
	if (r == -ENOENT) {
		s->owed = s->sum;
		s->has_listed = s->after && !reserved_next(view, 0, &first);
	}
	s->after = 0;
	s->ended_ms = volume_now_ms(v);
}

void reservations_tick(struct volume *v)
{
	const uint64_t lsn = store_position(v->store).lsn;
	struct reservations *s = state_of(v);
	const bool has_changed = lsn != s->lsn;

	if (s->after) {
		continue_pass(v, s);
	} else if ((has_changed || s->has_listed || s->owed) &&
		   volume_now_ms(v) >=
			   s->ended_ms + (has_changed ? PAUSE_MS : UNCHANGED_PAUSE_MS)) {
		s->lsn = lsn;
		s->sum = 0;
		continue_pass(v, s);
	}
	publish(v, sum_to_publish(v));
	reserved_room(v, IDLE_SPACE_MS);
}
