/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The one way in. Whatever a request has to wait for before it can run, it waits for here, in this order:
 *
 *   a server, while the filesystem moves -> its slot -> a lock, or: tokens -> a reader -> owners, room, quota and caps -> snapshots
 *
 * A request that has waited asks for its tokens again, since its names may stand for other inodes by then. Each step returns
 * whether the request goes on.
 */
#include "cfsd/service/acquire.h"

#include <errno.h>
#include <string.h>

#include "cfsd/objects/fetch.h"
#include "cfsd/objects/mover.h"
#include "cfsd/objects/reservations.h"
#include "cfsd/objects/spreading.h"
#include "cfsd/quota/cap_io.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/free.h"
#include "cfsd/volume/handover.h"
#include "cfsd/volume/loss.h"
#include "cfsd/replica/heal.h"
#include "cfsd/replica/repair.h"
#include "cfsd/clients/lock_io.h"
#include "cfsd/clients/orphan_io.h"
#include "cfsd/quota/quota_io.h"
#include "cfsd/service/reading_io.h"
#include "cfsd/clients/replay.h"
#include "cfsd/volume/reply.h"
#include "cfsd/volume/room_io.h"
#include "cfsd/clients/tenure_io.h"
#include "cfsd/clients/token_io.h"
#include "cfsd/snapshot/full_disk.h"
#include "cfsd/snapshot/saving.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/times.h"

enum {
	REQUESTS_MAX = 100000,
	EARLY_MS = 150, /* a request waits so long for this node's lease */
};

static bool waits(struct request *r, enum request_wait wait)
{
	request_wait(r, wait);
	return false;
}

static bool refused(struct request *r, int status)
{
	request_refuse(r, status);
	return false;
}

/* ---- a server ---- */

/* Every request begins with the filesystem and the epoch, as an ophdr does. */
static uint64_t epoch_of(const struct request *r)
{
	uint64_t epoch;

	memcpy(&epoch, (const char *)r->msg + offsetof(struct wire_ophdr, epoch), sizeof(epoch));
	return epoch;
}

/* Is the server just changing? A sender who is refused now could only ask again until he has the next configuration. */
static bool is_between_servers(const struct request *r)
{
	const struct volume *v = r->v;

	if (v->serves || r->kind->needs >= NEEDS_SESSION)
		return r->kind->needs >= NEEDS_ADMISSION && move_keeps(v->move.core);
	/* This node is named and has no lease yet, or the sender has heard before us that it is named. */
	return !v->store_broken && !v->svc->stopping && (volume_is_ours(v) || epoch_of(r) > repl_epoch(v->repl));
}

/* A command may read, and the one that restores a snapshot may change files. Neither holds anything. */
static bool admit_without_session(struct request *r, const struct rpc_conn *conn)
{
	/* The leader removes the empty volumes to which no filesystem spreads. A stripe set may have to be rebuilt until then. */
	if (r->needs.of_data_volume)
		return !r->needs.room || repl_config(r->v->repl)->stripe || config_pool_is_used(r->v->svc->config, config_fs_pool(repl_config(r->v->repl))) || refused(r, -EROFS);
	if (r->kind->needs != NEEDS_ROW || r->needs.restated || r->needs.by == OP_BY_LOCKS)
		return refused(r, -EREMCHG);
	return !op_is_change(r->kind->type) || snapshots_admit_restorer(&r->v->serving->snapshots, conn) || refused(r, -EREMCHG);
}

/*
 * A ship waits until snapshots have the blocks that it overwrites, and its session's later requests wait behind it. They are admitted
 * anew afterwards, as if they had just come.
 */
static bool acquire_order(struct request *r)
{
	bool overtakes = tenure_io_overtakes(r);
	uint64_t bytes;
	int s;

	if (overtakes && !tenure_io_is_held_back(r->v, r->session))
		return refused(r, -EREMCHG);
	s = r->needs.extents ? saving_prepare(r, *r->needs.extents, &bytes) : 0;
	if (!s && !overtakes)
		return true;
	if (s && s != -EINPROGRESS) {
		loss_hand_over(r->v);
		return refused(r, -EREMCHG);
	}
	r->admitted = false;
	return waits(r, WAIT_SNAPSHOT);
}

static bool admit(struct request *r)
{
	const struct rpc_conn *conn = rpc_req_conn(r->rq);
	struct volume *v = r->v;

	if (is_between_servers(r)) {
		request_keep(r, handover_is_under_way(v) ? REQUEST_KEEP_MS : EARLY_MS);
		return false;
	}
	/* A sender whose epoch is ahead of ours may know of another server. */
	if (!conn || !v->serves || epoch_of(r) > v->serving->epoch)
		return refused(r, -EREMCHG);
	r->admitted = true;
	if (r->kind->needs < NEEDS_SESSION)
		return true;
	r->session = ((const struct wire_ophdr *)r->msg)->session;
	if (r->needs.of_data_volume && (r->session || !repl_config(v->repl)->is_data))
		return refused(r, -EINVAL);
	if (!r->session)
		return admit_without_session(r, conn);
	/* Epochs of ours that only changed the in-sync set are all the same to a client. */
	if (epoch_of(r) < v->serving->first_epoch || !session_speaks(v->serving->sessions, r->session, conn))
		return refused(r, -EREMCHG);
	if (!acquire_order(r))
		return false;
	/* The client asks again later. Locks are exempt, since it may take one of those to let the others go on. */
	if (r->kind->needs == NEEDS_ROW && v->nr_requests > REQUESTS_MAX)
		return refused(r, -ETIMEDOUT);
	/* It is true of the moment of sending, so it must not wait with the request. */
	if (r->needs.renewed)
		token_io_not_late(v, r->session, r->needs.bytes.ino);
	return !op_is_change(r->kind->type) || replay_is_new(r);
}

/* ---- locks and tokens ---- */

static bool acquire_lock(struct request *r)
{
	int s = lock_io_ask(r);

	return s < 0 ? refused(r, s) : waits(r, WAIT_LOCK);
}

static bool acquire_tokens(struct request *r, struct op_env *env)
{
	struct op_conflict c[OP_CONFLICTS_MAX];
	size_t n = op_conflicts(env, r->kind->type, r->msg, c);

	return token_acquire(r->v->serving->tokens, r->needs.reverts ? 0 : r->session, c, n, r, volume_now_ms(r->v)) || waits(r, WAIT_TOKENS);
}

/* ---- a reader ---- */

static bool acquire_reader(struct request *r)
{
	return !reading_io_begin(r) || waits(r, WAIT_READER);
}

/* ---- room and quota ---- */

/* INO loses its last name: does it have to stay for somebody? */
static bool is_wanted(void *ctx, uint64_t ino)
{
	struct request *r = ctx;
	struct serving *s = r->v->serving;
	uint64_t now = volume_now_ms(r->v), since = now > TIME_WALK_MS ? now - TIME_WALK_MS : 0;

	if (r->needs.of_data_volume)
		return false;
	s->unnamed_ms = now;
	orphan_io_note(s, ino);
	if (r->needs.shared || recent_others(s->told, ino, r->session, since))
		session_linger(s->sessions, ino, volume_patience_ms(r->v));
	return commit_is_open(r->v, ino);
}

/* Who owns inodes may have used or freed room and quota that the server does not know of. */
static bool needs_owners(struct request *r, const struct op_env *env, int status)
{
	if (tenure_io_recall_met(r->v))
		return true;
	return status == -EDQUOT ? tenure_io_recall_all(r, true) : status >= 0 && tenure_io_recall_for_room(r, env->room.taken);
}

/* -EINPROGRESS: it goes beyond a cap, and the root may have more. */
static int execute(struct request *r, struct op_env *env)
{
	int s;

	heal_begin_request(r);
	env->is_late = late_conflicts(r->v->serving->late_pages, r->session, &r->needs);
	s = env->is_late && !r->needs.merges ? -EIO : reading_io_execute(r, env);
	if (s >= 0 && repair_holds_back(r))
		return -EIO;
	if (s != -EINPROGRESS || !cap_io_refuses(r, &env->lack))
		return s;
	env->refused = env->lack.id;
	return -EDQUOT;
}

/* What an operation takes and meets is known when its txn is made. That changes nothing yet, so it can be made again after a wait. */
static bool acquire_room(struct request *r, struct op_env *env)
{
	struct volume *v = r->v;
	enum msg_type type = r->kind->type;
	int s = execute(r, env), way;
	bool owned = needs_owners(r, env, s);
	bool crowds = !owned && (s == -ENOSPC || (!s && env->room.taken)) && (mover_holds_back(r, s) || (!s && reservations_hold_back(v, env)));
	int saving = s >= 0 && !owned && !crowds ? saving_prepare(r, wire_blob_of(&v->txn.extents), &env->room.taken) : 0;

	if (s >= 0 && !owned && !crowds && !saving) {
		reservations_note(r, env);
		return true;
	}
	txn_clear(&v->txn);
	memset(r->rep, 0, msg_info((uint16_t)type)->rep_size);
	r->scratch.len = 0;
	if (owned)
		return waits(r, WAIT_OWNERS);
	if (saving == -EINPROGRESS)
		return waits(r, WAIT_SNAPSHOT);
	s = saving ? saving : s;
	if (crowds || (saving == -ENOSPC && mover_holds_back(r, s)))
		return waits(r, WAIT_ROOM);
	if (s == -EREMOTE && fetch_may_wait(r))
		return waits(r, WAIT_OBJECTS);
	/* The writer has other data volumes, so no replica has to make way. */
	if (s == -ENOSPC && r->needs.of_data_volume)
		return refused(r, s);
	if (s == -ENOSPC && orphans_are_leaving(v->serving->orphans, UINT64_MAX) && request_is_patient(r))
		return waits(r, WAIT_ROOM);
	if (s == -ENOSPC && (reservations_may_admit(r, env) || snapshot_makes_room(r, env->room.taken + env->owed)))
		return waits(r, WAIT_ROOM);
	way = s == -ENOSPC ? room_io_make_way(v, env->room.taken) : 0;
	if (s == -EIO && heal_is_coming(r))
		return waits(r, WAIT_ROOM);
	if (way > 0)
		return waits(r, WAIT_TURN);
	/* It needs a count that is under way. One that is stuck must not keep it for ever. */
	if (s == -ERESTART && !v->serving->walker.error)
		return waits(r, WAIT_USAGE);
	if (s == -ERESTART)
		s = -EIO;
	if (s == -ENOSPC && !way && quota_io_awaits_absent(r, NULL))
		return waits(r, WAIT_USAGE);
	if (s == -EDQUOT && quota_io_awaits_absent(r, &env->refused))
		return waits(r, WAIT_USAGE);
	if (s == -ENOSPC && !way && request_is_patient(r) && free_is_coming(v))
		return waits(r, WAIT_ROOM);
	if (s == -EDQUOT && request_is_patient(r) && quota_io_is_coming(v, &env->refused, r->no_room_ms))
		return waits(r, WAIT_ROOM);
	if (s == -EINPROGRESS) {
		cap_io_ask(v, &env->lack);
		return waits(r, WAIT_CAP);
	}
	if (s == -EDQUOT)
		quota_io_refused(v, &env->refused);
	reply_when_committed(r, way < 0 ? way : s);
	return false;
}

bool acquire(struct request *r)
{
	struct op_env env;

	if (!r->admitted && !admit(r))
		return false;
	if (r->needs.by == OP_BY_LOCKS)
		return acquire_lock(r);
	if (r->kind->needs != NEEDS_ROW)
		return true;
	if (r->session && op_is_change(r->kind->type) && !r->needs.whole && snapshots_are_read_only(&r->v->serving->snapshots)) {
		reply_when_committed(r, -EROFS);
		return false;
	}
	/* A pending block may have wrong bytes until it is settled. */
	if (r->needs.reads_saved_blocks && r->v->serving->snapshots.repair_until_ms)
		return waits(r, WAIT_SNAPSHOT);
	if (r->needs.whole && tenure_io_recall_all(r, false))
		return waits(r, WAIT_OWNERS);
	if (r->needs.whole && quota_io_awaits_removed(r))
		return waits(r, WAIT_ROOM);
	env = commit_env(r->v);
	/* A mount ships before it asks about what it owns. But it would not know of a change that was made here. */
	r->v->serving->reader = op_is_change(r->kind->type) ? 0 : r->session;
	env.level = r->v->svc->config->level;
	env.ignores_quota = !r->session;
	env.scratch = &r->scratch;
	env.is_open = is_wanted;
	env.is_open_ctx = r;
	spreading_prepare(r, &env);
	return acquire_tokens(r, &env) && (r->needs.by == OP_BY_WORKER || (acquire_reader(r) && acquire_room(r, &env)));
}
