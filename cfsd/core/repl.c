/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which role this node has in a filesystem, and the passage from one role to another. */
#include "cfsd/core/repl.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "cfsd/core/repl_internal.h"

int repl_new(const struct repl_conf *conf, const struct repl_log *log, uint32_t flags, struct repl **ret_r)
{
	struct repl *r = calloc(1, sizeof(*r));

	if (!r)
		return -ENOMEM;
	r->conf = *conf;
	r->log = log;
	r->flags = flags;
	r->last = repl_log_last(log);
	*ret_r = r;
	return 0;
}

void repl_free(struct repl *r)
{
	free(r);
}

struct repl_action *repl_emit(struct repl_actions *out, enum repl_action_type type)
{
	struct repl_action *a = &out->v[out->n];

	assert(out->n < REPL_ACTIONS_MAX);
	out->n++;
	*a = (struct repl_action){ .type = type };
	return a;
}

bool repl_same_pos(struct wire_logpos a, struct wire_logpos b)
{
	return a.epoch == b.epoch && a.lsn == b.lsn;
}

static enum repl_role role_now(const struct repl *r)
{
	if (r->fs.epoch == 0 || !config_fs_is_member(&r->fs, r->conf.self))
		return REPL_NONE;
	if (r->fs.server == r->conf.self) {
		bool fit = r->lease && repl_copy(r) == LEASE_COPY_WHOLE && !r->yields;

		return fit && r->fence_epoch <= r->fs.epoch ? REPL_SERVER : REPL_FENCED;
	}
	return config_fs_in_sync(&r->fs, r->conf.self) ? REPL_STANDBY : REPL_OUT;
}

/* SAME_EPOCH: members may have been added, which needs no compare-and-swap. */
enum config_news { CONFIG_NO_NEWS, CONFIG_SAME_EPOCH, CONFIG_NEW_EPOCH };

static void start_serving(struct repl *r, uint64_t now_ms, bool from_server, struct repl_actions *out)
{
	/* One epoch further we were the server before and after: nobody served in between. */
	bool fresh = !(r->served && (from_server || r->fs.epoch <= r->served_epoch + 1));
	struct repl_action *a = repl_emit(out, REPL_ACT_START);

	a->epoch = r->fs.epoch;
	a->fresh = fresh;
	a->pos = r->last;
	r->served = true;
	r->served_epoch = r->fs.epoch;
	r->unconfirmed = false;
	if (fresh)
		r->began_lsn = r->last.lsn;
	if (fresh)
		repl_server_stop(r, out);
	else if (!from_server)
		repl_server_resume(r, now_ms);
	repl_server_adopt(r, now_ms, out);
}

/* The recorded server lost writes: alone in sync it goes on with what is left. The lease says that the record is new. */
static void recover(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	if (!r->lease || r->fence_epoch > r->fs.epoch || r->fs.nr_in_sync > 1 || repl_copy(r) != LEASE_COPY_SURVIVED)
		return;
	if (r->recovering || now_ms < r->recover_at_ms || now_ms < r->change_at_ms)
		return;
	r->recovering = true;
	repl_emit(out, REPL_ACT_RECOVER)->epoch = r->fs.epoch;
}

static void on_recovered(struct repl *r, const struct repl_event *ev)
{
	r->recovering = false;
	/* A worker that still has the store is done soon; a disk that fails is not well soon. */
	r->recover_at_ms = ev->now_ms + (ev->status == -EBUSY ? 1 : 100) * r->conf.retry_ms;
	if (ev->status < 0 || r->role != REPL_FENCED || ev->epoch != r->fs.epoch)
		return;
	r->flags = 0;
	r->restored = false;
	r->last = ev->pos;
	/* Sessions begin anew, also if this process has served them: only so do their mounts hear of the loss. */
	r->served = false;
	r->committed = 0;
}

/* With no other in sync, what is left of a broken copy when it is opened again has to do: recover(). It may have broken while
   it was being named. */
static void make_do(struct repl *r)
{
	if (!r->left_over || r->fs.server != r->conf.self || r->fs.nr_in_sync != 1)
		return;
	r->left_over = r->broken = false;
	r->flags = REPL_ATTACH_LOST | REPL_ATTACH_SURVIVED;
}

/* A copy that was named though it was not in sync has lost writes, as after a loss of power; recover() gives it a later position. */
static void own_up_to_staleness(struct repl *r)
{
	if (r->fs.server == r->conf.self && r->last.epoch < r->fs.stale_epoch && repl_copy(r) == LEASE_COPY_WHOLE)
		r->flags = REPL_ATTACH_LOST | REPL_ATTACH_SURVIVED;
}

/* Brings role, peers and source in line with configuration, lease and fences. */
static void settle(struct repl *r, uint64_t now_ms, enum config_news news, struct repl_actions *out)
{
	enum repl_role was = r->role, is;
	bool recorded;

	make_do(r);
	own_up_to_staleness(r);
	is = r->role = role_now(r);
	recorded = is == REPL_SERVER || is == REPL_FENCED;
	if (was == REPL_SERVER && is != REPL_SERVER)
		repl_emit(out, REPL_ACT_STOP);
	if (!recorded) {
		repl_server_stop(r, out);
		r->served = false;
	}
	if (news == CONFIG_NEW_EPOCH)
		repl_member_news(r, now_ms);
	repl_member_source(r, is == REPL_STANDBY || is == REPL_OUT ? r->fs.server : 0, now_ms, out);
	if (is == REPL_SERVER && (was != REPL_SERVER || news == CONFIG_NEW_EPOCH))
		start_serving(r, now_ms, was == REPL_SERVER, out);
	else if (recorded && news == CONFIG_SAME_EPOCH)
		repl_server_adopt(r, now_ms, out);
	if (is == REPL_SERVER)
		repl_server_settle(r, now_ms, out);
	else if (recorded && (r->broken || r->yields))
		repl_server_hand_over(r, now_ms, out);
	else if (recorded)
		recover(r, now_ms, out);
	else
		repl_member_settle(r, now_ms, out);
}

static enum config_news take_config(struct repl *r, const struct config_fs *fs)
{
	bool newer = fs->epoch > r->fs.epoch;

	if (fs->epoch < r->fs.epoch)
		return CONFIG_NO_NEWS;
	r->fs = *fs;
	if (newer)
		r->yields = false;
	if (newer && fs->server != r->conf.self)
		r->lease = false;
	return newer ? CONFIG_NEW_EPOCH : CONFIG_SAME_EPOCH;
}

static void break_store(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	/* Mounts may still answer from memory what they were told by us. */
	if (r->role == REPL_SERVER)
		r->change_at_ms = now_ms + r->conf.fresh_ms;
	r->left_over |= repl_copy(r) != LEASE_COPY_NONE;
	r->broken = true;
	r->flags = REPL_ATTACH_LOST;
	repl_member_leave(r, now_ms, out);
}

static void on_restored(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	r->restored = repl_copy(r) != LEASE_COPY_NONE;
	if (repl_copy(r) != LEASE_COPY_WHOLE)
		return;
	if (r->role == REPL_SERVER)
		r->change_at_ms = now_ms + r->conf.fresh_ms;
	r->flags = REPL_ATTACH_LOST | REPL_ATTACH_SURVIVED;
	repl_member_leave(r, now_ms, out);
}

void repl_note_committed(struct repl *r, uint64_t lsn)
{
	const struct record *rec = repl_log_get(r->log, lsn);
	struct wire_logpos pos = lsn == r->last.lsn ? r->last : rec ? rec->pos : (struct wire_logpos){ 0 };

	r->committed = lsn;
	if (logpos_is_before(r->known, pos))
		r->known = pos;
}

void repl_step(struct repl *r, const struct repl_event *ev, struct repl_actions *out)
{
	enum config_news news = CONFIG_NO_NEWS;

	out->n = 0;
	switch (ev->type) {
	case REPL_EV_TICK:
		if (r->role == REPL_SERVER)
			repl_server_event(r, ev, out);
		break;
	case REPL_EV_CONFIG:
		news = take_config(r, ev->fs);
		break;
	case REPL_EV_LEASE:
		r->lease = ev->valid;
		break;
	case REPL_EV_BROKEN:
		break_store(r, ev->now_ms, out);
		break;
	case REPL_EV_RECOVERED:
		on_recovered(r, ev);
		break;
	case REPL_EV_OPENED:
		r->unconfirmed = true;
		r->known = ev->pos;
		break;
	case REPL_EV_RESTORED:
		on_restored(r, ev->now_ms, out);
		break;
	case REPL_EV_SALVAGED:
		r->left_over = r->broken = true;
		r->last = ev->pos;
		break;
	case REPL_EV_REFUSED:
		if (ev->epoch > r->fs.epoch && ev->epoch > r->fence_epoch)
			r->fence_epoch = ev->epoch;
		break;
	case REPL_EV_MADE:
	case REPL_EV_ATTACH:
	case REPL_EV_ACK:
	case REPL_EV_LOST:
	case REPL_EV_HEARD:
	case REPL_EV_CHANGED:
	case REPL_EV_SYNCED:
	case REPL_EV_FULL:
	case REPL_EV_YIELD:
		repl_server_event(r, ev, out);
		break;
	case REPL_EV_ATTACHED:
	case REPL_EV_DETACHED:
	case REPL_EV_RECORD:
	case REPL_EV_COPIED:
		repl_member_event(r, ev, out);
		break;
	}
	settle(r, ev->now_ms, news, out);
}

bool repl_needs_tick(const struct repl *r)
{
	if (r->role != REPL_SERVER)
		return r->role != REPL_STANDBY || r->source_state != SOURCE_FOLLOWING;
	for (size_t i = 0; i < r->nr_peers; i++)
		if (r->peers[i].deadline_ms)
			return true;
	return r->changing || r->committed != r->last.lsn;
}

enum repl_role repl_role(const struct repl *r)
{
	return r->role;
}

const char *repl_role_name(enum repl_role role)
{
	static const char *const names[] = { "none", "out of sync", "standby", "serving", "fenced" };

	return (size_t)role < sizeof(names) / sizeof(names[0]) ? names[role] : "?";
}

uint64_t repl_epoch(const struct repl *r)
{
	return r->fs.epoch;
}

const struct config_fs *repl_config(const struct repl *r)
{
	return &r->fs;
}

struct wire_logpos repl_position(const struct repl *r)
{
	return r->last;
}

uint64_t repl_committed(const struct repl *r)
{
	return r->committed;
}

struct wire_logpos repl_known_committed(const struct repl *r)
{
	return r->known;
}

bool repl_is_unconfirmed(const struct repl *r)
{
	return r->unconfirmed;
}

bool repl_is_restored(const struct repl *r)
{
	return r->restored;
}

bool repl_is_ahead_of(const struct repl *r, struct wire_logpos pos)
{
	return repl_copy(r) != LEASE_COPY_NONE && logpos_is_before(pos, r->known);
}

enum lease_copy repl_copy(const struct repl *r)
{
	if (r->broken || r->copying)
		return r->left_over ? LEASE_COPY_BROKEN : LEASE_COPY_NONE;
	if (!(r->flags & REPL_ATTACH_LOST))
		return LEASE_COPY_WHOLE;
	return r->flags & REPL_ATTACH_SURVIVED ? LEASE_COPY_SURVIVED : LEASE_COPY_NONE;
}
