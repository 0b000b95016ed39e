/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See rollback.h. */
#include "cfsd/volume/rollback.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/volume/commit.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/disk/witness.h"
#include "cluster/identity/origin.h"
#include "common/bytes.h"
#include "common/file.h"
#include "common/log.h"
#include "fs/kv/meta_key.h"

/* The key `S committed` (docs/design/disk.md). Older versions replicate it without reading it. */
#define NOTE_KEY "committed"
enum { NOTE_VERSION = 1, NOTE_HEAD = 17 };

enum { NOTE_EVERY_MS = 1000, TELL_WAITING_MS = 3000 };

/* The configuration shows within this time whether a node lives. */
enum { NODE_STATE_LAG_MS = 2000 };

/*
 * The flags of repl_attach have a number from this bit on: 1 + how many of the backup's last
 * records it does not know to be committed. 0: it does not say. Older versions ignore these bits.
 */
enum { UNCOMMITTED_SHIFT = 8 };

/* ---- the note of what is committed ---- */

static bool has_news(const struct volume *v)
{
	return logpos_is_before(v->rollback.noted, repl_known_committed(v->repl));
}

int rollback_note_committed(struct volume *v)
{
	struct wire_logpos committed = repl_known_committed(v->repl);
	const struct config_fs *fs = repl_config(v->repl);
	uint8_t val[NOTE_HEAD + 4 * CONFIG_MEMBERS_MAX] = { NOTE_VERSION };
	size_t len = NOTE_HEAD + 4 * fs->nr_in_sync;
	int r;

	if (!has_news(v))
		return 0;
	put_le64(val + 1, committed.epoch);
	put_le64(val + 9, committed.lsn);
	for (size_t i = 0; i < fs->nr_in_sync; i++)
		put_le32(val + NOTE_HEAD + 4 * i, fs->in_sync[i]);
	r = commit_txn(v, batch_put_key(&v->txn.meta, KEY_SYSTEM(NOTE_KEY), val, len));
	if (r < 0)
		return r;
	if (committed.lsn > v->rollback.joined_lsn)
		v->rollback.recent_until_ms = volume_now_ms(v) + NOTE_EVERY_MS;
	/* The commit of the note itself is no news, or an idle filesystem would go on writing. */
	if (store_position(v->store).lsn == committed.lsn + 1)
		committed = store_position(v->store);
	v->rollback.noted = committed;
	v->rollback.note_at_ms = volume_now_ms(v) + NOTE_EVERY_MS;
	return 0;
}

void rollback_note_joined(struct volume *v)
{
	v->rollback.joined_lsn = store_position(v->store).lsn;
	v->rollback.recent_until_ms = 0;
}

bool rollback_note_is_recent(const struct volume *v)
{
	return volume_now_ms(v) < v->rollback.recent_until_ms;
}

/* Zeros if there is no note that this version can read. */
static struct wire_logpos load_note(struct volume *v, bool *ret_was_in_sync)
{
	struct wire_logpos noted;
	VIEW_VALUE(val);
	const uint8_t *p;

	*ret_was_in_sync = false;
	if (view_get(store_view(v->store), KEY_SYSTEM(NOTE_KEY), &val) < 0 || val.len < NOTE_HEAD)
		return (struct wire_logpos){ 0 };
	p = val.p;
	if (p[0] != NOTE_VERSION)
		return (struct wire_logpos){ 0 };
	noted = (struct wire_logpos){ get_le64(p + 1), get_le64(p + 9) };
	/*
	 * The note is a record behind the position that it names. One that points beyond the copy's
	 * end has come through a repair with a flipped bit, and would discredit the good copies.
	 */
	if (logpos_is_before(store_position(v->store), noted))
		return (struct wire_logpos){ 0 };
	for (size_t at = NOTE_HEAD; at + 4 <= val.len; at += 4)
		*ret_was_in_sync |= get_le32(p + at) == v->svc->conf.self;
	return noted;
}

/* ---- a copy that went back ---- */

/* Its files may be of different moments, so its data stamps prove nothing either. */
static void distrust(struct volume *v)
{
	int r = copy_state_note_lost(v->store);

	if (r < 0)
		log_error("fs", "%s: cannot record on disk that this copy went back in time: %s",
			  v->name, strerror(-r));
	v->distrust = true;
	volume_post(v, (struct repl_event){ .type = REPL_EV_RESTORED });
}

static bool dir_of(const struct volume *v, char dir[PATH_MAX])
{
	volume_locate(v, dir);
	return *dir;
}

void rollback_open(struct volume *v)
{
	struct rollback *rb = &v->rollback;
	char dir[PATH_MAX];

	rb->opened_ms = volume_now_ms(v);
	rb->noted = load_note(v, &rb->was_in_sync);
	volume_post(v, (struct repl_event){ .type = REPL_EV_OPENED, .pos = rb->noted });
	rb->is_copied = dir_of(v, dir) && origin_is_elsewhere(dir);
	if (!rb->is_copied)
		return;
	log_warn("fs",
		 "%s: %s was restored or copied. This replica is used only if no other replica is "
		 "newer",
		 v->name, dir);
	distrust(v);
}

static void check_floor(struct volume *v)
{
	const struct file_service_host *h = &v->svc->host;
	struct wire_logpos own = repl_position(v->repl), floor;

	if (!h->floor || repl_copy(v->repl) != LEASE_COPY_WHOLE)
		return;
	floor = h->floor(h->ctx, v->fs, repl_epoch(v->repl));
	if (!logpos_is_before(own, floor))
		return;
	log_warn("fs",
		 "%s: this node's copy went back in time: it ends at %" PRIu64 ".%" PRIu64
		 ", but %" PRIu64 ".%" PRIu64
		 " was committed. It is used only if no other replica is newer",
		 v->name, own.epoch, own.lsn, floor.epoch, floor.lsn);
	distrust(v);
}

/* ---- what the administrator is told ---- */

void rollback_note_role(struct volume *v)
{
	if (!v->store || witness_is_continuous(store_witness(v->store)))
		return;
	if (v->serves ? repl_can_hand_over(v->repl, 0) :
			v->following.conn && v->following.told_free != UINT64_MAX)
		witness_note_replicating(store_witness(v->store));
}

void rollback_confirm(struct volume *v, struct wire_logpos pos)
{
	if (logpos_is_before(pos, v->rollback.confirmed))
		return;
	v->rollback.confirmed = pos;
	v->rollback.node_ahead = 0;
	v->rollback.ahead_committed_lsn = 0;
}

uint32_t rollback_attach_flags(const struct volume *v)
{
	uint64_t nr = repl_position(v->repl).lsn - repl_known_committed(v->repl).lsn;

	return nr < UINT32_MAX >> UNCOMMITTED_SHIFT ? (uint32_t)(nr + 1) << UNCOMMITTED_SHIFT : 0;
}

/* 0: unknown. */
static uint64_t committed_lsn_of(const struct msg_repl_attach_req *m)
{
	uint64_t number = m->flags >> UNCOMMITTED_SHIFT;

	return number && number <= m->pos.lsn ? m->pos.lsn - (number - 1) : 0;
}

/*
 * A replica that has just started knows only from its stored note what is committed. If one record
 * follows that position, it is the note itself, which changes no file.
 */
static bool is_ahead_only_by_note(const struct rollback *rb, const struct msg_repl_attach_req *m)
{
	uint64_t committed = committed_lsn_of(m);

	return m->flags & REPL_ATTACH_UNCONFIRMED && committed && m->pos.lsn == committed + 1 &&
	       committed == rb->confirmed.lsn;
}

void rollback_check_member(struct volume *v, uint32_t node, const struct msg_repl_attach_req *m)
{
	struct rollback *rb = &v->rollback;

	if (!v->serving || node == rb->node_ahead || m->pos.epoch > repl_epoch(v->repl))
		return;
	/* An intact replica would have been chosen instead if it had more. */
	if (!(m->flags & REPL_ATTACH_LOST) && config_fs_in_sync(repl_config(v->repl), node))
		rollback_confirm(v, (struct wire_logpos){ .epoch = repl_epoch(v->repl) });
	if (!(m->flags & REPL_ATTACH_SURVIVED) || !logpos_is_before(rb->confirmed, m->pos) ||
	    repl_log_has(v->log, m->pos) || is_ahead_only_by_note(rb, m))
		return;
	log_warn("fs",
		 "%s: %s has lost power, and has changes that this replica lacks; they are "
		 "discarded. If this machine was restored from a snapshot, they may have been "
		 "synced: check the latest changes",
		 v->name, file_service_node(v->svc, node));
	rb->ahead_committed_lsn = MAX(rb->ahead_committed_lsn, committed_lsn_of(m));
	if (rb->node_ahead) {
		if (rb->ahead_committed_lsn > rb->confirmed.lsn ||
		    !witness_is_continuous(store_witness(v->store)))
			data_loss_note(v, LOSS_RESTORED);
		rollback_confirm(v, m->pos);
	} else {
		rb->node_ahead = node;
	}
}

static void tell_waiting(struct volume *v)
{
	enum repl_role role = repl_role(v->repl);

	if (v->rollback.told_waiting || (role != REPL_FENCED && role != REPL_STANDBY) ||
	    v->recovering || volume_now_ms(v) < v->rollback.opened_ms + TELL_WAITING_MS)
		return;
	v->rollback.told_waiting = true;
	log_warn("fs",
		 "%s: this copy is not served before it has been compared with the others, which "
		 "may be newer. Start the nodes that are down, or see BACKUPS in cfsd(8)",
		 v->name);
}

static bool is_another_member_up(const struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);

	for (size_t i = 0; i < fs->nr_members; i++) {
		const struct config_node *n = config_node_by_id(v->svc->config, fs->members[i]);

		if (n && n->id != v->svc->conf.self &&
		    (n->state == NODE_UP || n->state == NODE_COMINGUP))
			return true;
	}
	return false;
}

/* The leader compares a copy with those of all living members before it lets it serve alone. */
static void tell_uncompared(struct volume *v)
{
	v->rollback.tell_at_ms = 0;
	if (v->serves && !is_another_member_up(v))
		log_info("fs",
			 "%s: the other replicas are down, so nothing confirms that this copy is "
			 "the newest. If it comes from a backup or a snapshot, later changes are "
			 "lost",
			 v->name);
}

/* The copy is whole, and serves or follows. */
static void settle(struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);
	char dir[PATH_MAX];

	v->rollback.has_settled = true;
	/* A power loss must not bring the old file back, or the replica would count as restored
	 * again. */
	if (v->rollback.is_copied && dir_of(v, dir)) {
		origin_claim(dir);
		file_sync_dir(dir);
	}
	v->rollback.is_copied = false;
	if (v->serves && fs->nr_in_sync == 1 && fs->nr_members > 1 && v->rollback.was_in_sync)
		v->rollback.tell_at_ms = volume_now_ms(v) + NODE_STATE_LAG_MS;
}

void rollback_tick(struct volume *v)
{
	struct rollback *rb = &v->rollback;

	if (!rb->has_settled && !repl_is_unconfirmed(v->repl) &&
	    repl_copy(v->repl) == LEASE_COPY_WHOLE)
		settle(v);
	if (repl_is_unconfirmed(v->repl))
		tell_waiting(v);
	if (rb->tell_at_ms && repl_config(v->repl)->nr_in_sync > 1)
		rb->tell_at_ms = 0;
	if (rb->tell_at_ms && volume_now_ms(v) >= rb->tell_at_ms)
		tell_uncompared(v);
	if (!v->serves || !has_news(v))
		rb->note_at_ms = volume_now_ms(v) + NOTE_EVERY_MS;
	else if (volume_now_ms(v) >= rb->note_at_ms && move_state(v->move.core) == MOVE_NONE)
		rollback_note_committed(v);
	check_floor(v);
}
