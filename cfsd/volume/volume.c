/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A volume's life, its lease, its clocks and its queue of events. */
#include "cfsd/volume/volume.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <utlist.h>

#include "cfsd/disks/disks.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/store_repair.h"
#include "cfsd/volume/budget.h"
#include "cluster/config/times.h"
#include "cluster/identity/made_marks.h"
#include "common/log.h"
#include "common/nsec.h"

/* Beyond so many bytes of records, one write more or less does not show. */
enum { JOINED_MAX = 64 << 10 };
/* A tick that comes later than this finds messages waiting which the mounts have sent in time. */
enum { TICK_MAX_MS = 50 };

struct volume *volume_find(struct file_service *svc, uint32_t fs)
{
	struct volume *v;

	DL_FOREACH(svc->volumes, v)
		if (v->fs == fs)
			return v;
	return NULL;
}

uint32_t volume_locate(const struct volume *v, char ret_dir[PATH_MAX])
{
	const struct file_service_conf *conf = &v->svc->conf;

	if (conf->disks)
		return disks_find_replica(conf->disks, v->fs, ret_dir);
	if (!conf->state_dir || snprintf(ret_dir, PATH_MAX, "%s/fs/%u", conf->state_dir, v->fs) >= PATH_MAX)
		*ret_dir = '\0';
	return DISK_OF_STATE;
}

const char *file_service_node(const struct file_service *svc, uint32_t node)
{
	const struct config_node *n = config_node_by_id(svc->config, node);

	return n ? n->name : "?";
}

uint64_t volume_now_ms(const struct volume *v)
{
	return uv_now(v->tick.loop);
}

uint64_t volume_clock_ms(const struct volume *v)
{
	return v->serving->clock_ms + (v->serves ? volume_now_ms(v) - v->serving->clock_since_ms : 0);
}

uint64_t volume_patience_ms(const struct volume *v)
{
	return v->serving->patience_ms + MIN(volume_now_ms(v) - v->serving->ticked_ms, TICK_MAX_MS);
}

/* ---- events ---- */

/* A timer that is due fires after all that one reading of the sockets has brought, and before anything is sent. */
void volume_wake(struct volume *v)
{
	if (!v->closed && !uv_is_active((uv_handle_t *)&v->turn))
		uv_timer_start(&v->turn, v->on_turn, 0, 0);
}

static struct volume_event *queue_event(struct volume *v, struct repl_event ev)
{
	struct volume_event *e = malloc(sizeof(*e));

	if (!e)
		abort(); /* out of memory: the core may not miss what has happened */
	*e = (struct volume_event){ .ev = ev };
	DL_APPEND(v->events, e);
	volume_wake(v);
	return e;
}

struct volume_event *volume_post(struct volume *v, struct repl_event ev)
{
	/* The core takes what it was given for applied. Should that fail, it hears so before it decides anything else. */
	if (ev.type != REPL_EV_RECORD)
		volume_catch_up(v);
	return queue_event(v, ev);
}

/* ---- records ---- */

void volume_give_up(struct volume *v)
{
	v->store_broken = true;
	volume_post(v, (struct repl_event){ .type = REPL_EV_BROKEN });
}

static int apply_failed(struct volume *v, int err)
{
	log_error("fs", "%s: this copy is broken: a change cannot be applied: %s", v->name, strerror(-err));
	v->store_broken = true;
	queue_event(v, (struct repl_event){ .type = REPL_EV_BROKEN });
	return err;
}

int volume_apply(struct volume *v, const struct record *rec)
{
	int r = store_apply(v->store, rec);

	if (v->era)
		reading_tables_note(v->svc->tables, v->era, rec);
	if (r < 0)
		return apply_failed(v, r);
	/* Without memory the log is empty: members will be found missing something, and copy. */
	repl_log_append(v->log, rec);
	return 0;
}

int volume_catch_up(struct volume *v)
{
	struct joined *j = &v->joined;
	int r = j->nr ? store_apply_joined(v->store, j) : 0;

	j->nr = j->batch.len = 0;
	j->batch.err = 0;
	if (!r)
		return 0;
	v->following.ack_pos = j->prev;
	repl_log_reset(v->log, j->prev);
	return apply_failed(v, r);
}

/* What a record does to files has its order with its batch, and a redo slot of its own. So only those without are joined. */
int volume_apply_soon(struct volume *v, const struct record *rec)
{
	struct joined *j = &v->joined;

	if (rec->extents_len || j->batch.len + rec->batch_len > JOINED_MAX) {
		int r = volume_catch_up(v);

		return r < 0 ? r : volume_apply(v, rec);
	}
	if (!j->nr++)
		j->prev = rec->prev;
	j->pos = rec->pos;
	batch_append(&j->batch, rec->batch, rec->batch_len);
	repl_log_append(v->log, rec);
	return 0;
}

/* ---- the lease ---- */

static bool has_lease(const struct volume *v)
{
	const struct file_service_host *h = &v->svc->host;

	return !v->svc->stopping && h->lease_valid(h->ctx, v->fs, repl_epoch(v->repl));
}

bool volume_is_ours(const struct volume *v)
{
	return repl_config(v->repl)->server == v->svc->conf.self;
}

void volume_check_lease(struct volume *v)
{
	bool was = repl_role(v->repl) == REPL_SERVER;

	if (volume_is_ours(v) && has_lease(v) != was)
		volume_post(v, (struct repl_event){ .type = REPL_EV_LEASE, .valid = !was });
}

bool volume_may_answer(const struct volume *v)
{
	return v->serves && !v->store_broken && has_lease(v);
}

/* ---- opening the copy ---- */

void volume_update_journal(struct volume *v)
{
	/* A worker reads it while it recovers the store. */
	if (!v->recovering && !v->resync && v->svc->conf.journal_bytes && v->svc->config->level >= KEY_JOURNAL_LEVEL)
		store_journal(v->store)->is_on = true;
}

/* Of the very first epoch, alone, and empty: the filesystem is to be made. */
static bool is_to_be_made(const struct volume *v, const struct config_fs *fs)
{
	return fs->epoch == 1 && fs->server == v->svc->conf.self && fs->nr_in_sync == 1 &&
	       !store_is_formatted(v->store) && !copy_state_is_copying(v->store) &&
	       !made_mark_exists(v->svc->conf.state_dir, v->svc->config, v->fs);
}

static bool is_damage(int status)
{
	return status == -EIO || status == -EBADMSG;
}

/* *ret_damaged: it was, and is what can be read of it; or IF_DAMAGED is another way, and it is empty. */
static int open_copy(struct volume *v, enum store_how how, enum store_how if_damaged, bool *ret_damaged)
{
	struct file_service_host *h = &v->svc->host;
	int r = h->open_store(h->ctx, v->fs, how, &v->store);

	*ret_damaged = is_damage(r);
	if (!*ret_damaged)
		return r;
	log_error("fs", "%s: this node's copy is damaged%s", v->name,
		  if_damaged != STORE_REPAIRED ? "" : ": trying to recover the readable parts");
	return h->open_store(h->ctx, v->fs, if_damaged, &v->store);
}

/*
 * R: what became of the repair. A copy of which nothing is left is marked, or it could be taken for a filesystem yet to be made.
 * A configuration from before this process may name others in sync where this copy is the last by now: then it is tried again later.
 */
static int settle_damage(struct volume *v, const struct config_fs *fs, int r)
{
	struct file_service_host *h = &v->svc->host;
	bool alone = fs->server == v->svc->conf.self && fs->nr_in_sync == 1;

	if (is_damage(r) && h->is_current && !h->is_current(h->ctx, v->svc->config->version))
		return -EIO;
	/* Reads of its objects would wait for ever. They must fail, and the loss must be reported. */
	if (!r && fs->is_data && !store_is_formatted(v->store))
		return store_repair_empty(v->store);
	if (is_damage(r) && !alone)
		r = h->open_store(h->ctx, v->fs, STORE_NEW_META, &v->store);
	return r < 0 || store_is_formatted(v->store) ? r : copy_state_mark_copying(v->store);
}

static int open_store(struct volume *v, const struct config_fs *fs, uint32_t *ret_flags)
{
	bool lost, damaged;
	int r = open_copy(v, STORE_AS_IS, STORE_REPAIRED, &damaged);

	if (damaged)
		r = settle_damage(v, fs, r);
	if (r < 0)
		return r;
	volume_update_journal(v);
	r = copy_state_power_lost(v->store, &lost);
	if (!r && is_to_be_made(v, fs)) {
		log_info("fs", "%s: making the filesystem", v->name);
		r = store_format(v->store, fs->epoch, nsec_now());
		if (!r)
			r = store_sync(v->store, 0);
	}
	if (r < 0)
		return r;
	/* A data volume that starts empty is noticed by the filesystems whose objects it lacks. */
	if (fs->epoch == 1 && !fs->is_data && store_is_formatted(v->store))
		made_mark_set(v->svc->conf.state_dir, v->svc->config, v->fs);
	v->distrust = lost;
	*ret_flags = 0;
	if (!lost)
		r = copy_state_note_opened(v->store);
	if (copy_state_is_copying(v->store) || !store_is_formatted(v->store))
		*ret_flags = REPL_ATTACH_LOST;
	else if (lost)
		*ret_flags = REPL_ATTACH_LOST | REPL_ATTACH_SURVIVED;
	if (*ret_flags & REPL_ATTACH_SURVIVED)
		log_warn("fs", "%s: this node's copy may have lost unsynced changes", v->name);
	else if (*ret_flags && fs->server == v->svc->conf.self)
		log_error("fs", "%s: this node is the server, but its copy is %s", v->name,
			  store_is_formatted(v->store) ? "incomplete" : "gone");
	return r;
}

int volume_reopen(struct volume *v, enum store_how how, enum store_how if_damaged)
{
	bool damaged, lost = false;
	int r;

	if (v->nr_workers)
		return -EBUSY;
	store_close(v->store);
	v->store = NULL;
	r = open_copy(v, how, if_damaged, &damaged);
	if (r < 0) {
		v->reopen_error = r;
		return r;
	}
	volume_update_journal(v);
	v->distrust |= copy_state_power_lost(v->store, &lost) < 0 || lost;
	v->store_broken = v->sync_failed = v->loss_noted = false;
	v->checking = (struct checking){ 0 };
	v->donations = (struct donations){ 0 };
	return 0;
}

/* ---- beginning and end ---- */

static void timer_closed(uv_handle_t *timer)
{
	struct volume *v = timer->data;

	if (timer == (uv_handle_t *)&v->tick)
		uv_close((uv_handle_t *)&v->turn, timer_closed);
	else if (timer == (uv_handle_t *)&v->turn)
		uv_close((uv_handle_t *)&v->walk, timer_closed);
	else
		free(v);
}

void volume_unref(struct volume *v)
{
	struct volume_event *e, *next;

	if (--v->refs)
		return;
	DL_FOREACH_SAFE(v->events, e, next)
		free(e);
	repl_free(v->repl);
	repl_log_free(v->log);
	move_free(v->move.core);
	store_close(v->store);
	txn_release(&v->txn);
	batch_release(&v->joined.batch);
	uv_close((uv_handle_t *)&v->tick, timer_closed);
}

int volume_new(struct file_service *svc, const struct config_fs *fs, uv_timer_cb on_turn, struct volume **ret_v)
{
	struct move_conf mc = { .prepare_ms = 500, .recall_ms = TIME_REVOKE_MS, .fresh_ms = TIME_STALE_MS + TIME_LATE_MS, .drain_ms = 100 };
	struct repl_conf rc = { .self = svc->conf.self, .ack_ms = TIME_MEMBER_ANSWER_MS, .slow_ms = TIME_MEMBER_SLOW_MS,
				.bulk_slow_ms = TIME_BULK_SLOW_MS, .attach_ms = TIME_ATTACH_MS, .retry_ms = 50,
				.fresh_ms = TIME_STALE_MS, .join_lag = 256 };
	struct volume *v = calloc(1, sizeof(*v));
	uint32_t flags;
	int r = v ? 0 : -ENOMEM;

	if (r < 0)
		return r;
	*v = (struct volume){ .svc = svc, .fs = fs->id, .refs = 1, .on_turn = on_turn };
	uv_timer_init(svc->conf.loop, &v->tick);
	uv_timer_init(svc->conf.loop, &v->turn);
	uv_timer_init(svc->conf.loop, &v->walk);
	v->tick.data = v->turn.data = v->walk.data = v;
	snprintf(v->name, sizeof(v->name), "%s", fs->name);
	txn_init(&v->txn);
	r = open_store(v, fs, &flags);
	if (!r)
		r = move_new(&mc, &v->move.core);
	if (!r)
		r = repl_log_new(svc->conf.log_records, svc->conf.log_bytes, &v->log);
	if (!r) {
		/* A repaired copy is the last choice of all. Whether there is another, the configuration on file may not know. */
		if (copy_state_is_repaired(v->store)) {
			v->repaired_pos = store_position(v->store);
			volume_give_up(v);
		} else {
			repl_log_reset(v->log, store_position(v->store));
		}
		r = repl_new(&rc, v->log, flags, &v->repl);
	}
	if (r < 0) {
		volume_unref(v);
		return r;
	}
	DL_APPEND(svc->volumes, v);
	*ret_v = v;
	return 0;
}

void volume_halt(struct volume *v)
{
	v->closed = true;
	if (v->svc->conf.budget) {
		budget_note(&v->svc->conf.budget->logs, &v->tidying.log_bytes, 0);
		budget_note(&v->svc->conf.budget->buffers, &v->tidying.buffer_bytes, 0);
	}
	uv_timer_stop(&v->tick);
	uv_timer_stop(&v->turn);
	uv_timer_stop(&v->walk);
}

void volume_close(struct volume *v)
{
	volume_halt(v);
	/* Whatever workers still do, the store may be closed as synced: they only sync, too. */
	if (v->store && repl_copy(v->repl) == LEASE_COPY_WHOLE && !v->store_broken && !v->distrust) {
		if (store_sync(v->store, 0) == 0)
			copy_state_note_closed(v->store);
		else
			copy_state_note_lost(v->store);
	}
	DL_DELETE(v->svc->volumes, v);
	volume_unref(v);
}
