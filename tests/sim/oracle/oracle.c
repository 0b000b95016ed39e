/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/oracle.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "cfsd/repair/block_transfer.h"
#include "cfsd/replica/undecided.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/volume.h"
#include "common/bytes.h"
#include "fs/kv/batch.h"
#include "fs/kv/meta_key.h"
#include "fs/kv/store_keys.h"
#include "fuse/state/request.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/oracle/decisions.h"
#include "tests/sim/oracle/owners.h"
#include "tests/sim/oracle/repeats.h"
#include "tests/sim/oracle/snapshots.h"
#include "tests/sim/oracle/survey.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

/* A reply record: le64 seq, le16 message number, the reply (docs/design/disk.md). */
enum { REPLY_TYPE_AT = 8, REPLY_AT = 10 };

static struct history *history;
static enum losses losses;
static struct call *calling[PROGRAMS_MAX];
static struct sent {
	uint64_t session, seq;
	uint32_t slot;
	struct call *call;
} sent[HISTORY_MAX];
static size_t nr_sent;
/* By node. */
static struct wire_logpos survived[SIM_NODES + 1];
static struct state *recovering[SIM_NODES + 1];

static struct call *call_of(const struct request *rq);

void oracle_start(struct sim *s, struct excuses excuses)
{
	history = history_new(s);
	history->disks_fail = excuses.disks_fail;
	history->disks_fill = excuses.disks_fill;
	history->mounts_stray = excuses.mounts_stray;
	history->is_old = excuses.is_old;
	losses = excuses.losses;
	owners_start(history, call_of);
	repeats_start(history);
	snapshots_start(history);
}

/* ---- programs ---- */

struct call *oracle_call(struct call c)
{
	c.uid = task_user();
	return calling[task_tag() - PROGRAM_FIRST_PID] = history_call(history, &c);
}

void oracle_answer(struct call *c, int result)
{
	calling[task_tag() - PROGRAM_FIRST_PID] = NULL;
	history_answer(history, c, result < 0 ? result : 0);
}

size_t oracle_nr_calls(void)
{
	return history->nr_calls;
}

bool oracle_has_synced_since(size_t nr_calls)
{
	for (size_t i = nr_calls; i < history->nr_calls; i++) {
		const struct call *c = history->calls[i];

		if (c->kind == CALL_FSYNC && !c->status && c->answered != UINT64_MAX)
			return true;
	}
	return false;
}

void oracle_also(const struct call *c, struct call told)
{
	told.machine = c->machine;
	told.called = c->called;
	told.part_of = c;
	history_answer(history, history_call(history, &told), 0);
}

/* ---- mounts ---- */

static bool is_modelled(enum msg_type type)
{
	return type == MSG_create || type == MSG_mknod || type == MSG_link || type == MSG_unlink || type == MSG_rmdir ||
	       type == MSG_rename || type == MSG_write || type == MSG_setattr;
}

static struct call *call_of(const struct request *rq)
{
	uint32_t program = request_thread(rq) - PROGRAM_FIRST_PID;

	if (!is_modelled(rq->op.type))
		return NULL;
	assert(program < PROGRAMS_MAX);
	return calling[program];
}

WRAPS(rpc_call);
int __wrap_rpc_call(struct rpc_conn *conn, enum msg_type type, const void *req, uint32_t timeout_ms, rpc_done done, void *ctx)
{
	if (history && is_modelled(type)) {
		const struct client_op *op = ctx;
		const struct request *rq = op->core.is_reapply ? NULL : (const void *)((const char *)op - offsetof(struct request, op));
		const struct wire_ophdr *h = req;

		assert(nr_sent < HISTORY_MAX);
		sent[nr_sent++] = (struct sent){ h->session, h->seq, h->slot, rq ? call_of(rq) : h->fs == SIM_FS ? repeats_call() : NULL };
	}
	return __real_rpc_call(conn, type, req, timeout_ms, done, ctx);
}

/* ---- servers ---- */

/* Only the root filesystem is, and only after oracle_start(). */
static bool is_judged(const struct store *s)
{
	return history && os_self && s == ((struct node *)os_self)->replicas[replica_index(SIM_FS)].store;
}

static uint64_t inode_made(const uint8_t *record, size_t len)
{
	struct wire_reader rd = { record + REPLY_AT, record + len };
	uint16_t type = get_le16(record + REPLY_TYPE_AT);
	struct msg_create_rep file;
	struct msg_mknod_rep dir;

	if (type == MSG_create && !msg_info(type)->decode_rep(&rd, &file))
		return file.attr.ino;
	return type == MSG_mknod && !msg_info(type)->decode_rep(&rd, &dir) ? dir.attr.ino : 0;
}

/* The reply record of a change is in the change's batch, under the session and slot that asked for it. */
static void note_reply(struct state *s, const struct batch_item *it)
{
	uint64_t session;
	uint32_t slot;

	if (!meta_key_number(it->key, it->klen, META_REPLY, &session) || !meta_key_slot(it->key, it->klen, &slot) ||
	    !is_modelled(get_le16((const uint8_t *)it->val + REPLY_TYPE_AT)))
		return;
	for (size_t i = nr_sent; i-- > 0;) {
		if (sent[i].session != session || sent[i].slot != slot || sent[i].seq != get_le64(it->val))
			continue;
		if (sent[i].call)
			history_execute(history, s, sent[i].call, inode_made(it->val, it->vlen));
		return;
	}
	sim_fail(history->sim, "a change was carried out that nobody asked for");
}

/* When an inode without a name goes is the server's choice. If that is too early, a program gets ESTALE. */
static void note_removal(struct state *s, const struct batch_item *it)
{
	uint64_t ino;

	if (!meta_key_number(it->key, it->klen, META_INODE, &ino) || !model_find(s->model, ino))
		return;
	/* A snapshot has kept it as a hidden inode. */
	if (s->snapshots && model_find(s->model, ino)->freed)
		return;
	world_log(os_self->w, os_self->proc, "inode %" PRIu64 " is freed", ino);
	s->model = model_without_charge(s->model, ino);
}

/* It is a directory in the root, under a name that the model does not have. */
static void note_junction(struct state *s)
{
	struct model *m = model_copy(s->model);

	model_edit(m, FUSE_ROOT_ID)->nlink++;
	s->model = m;
}

/* No record leads to the position of a store that was just formatted. */
static struct state *state_at(struct wire_logpos pos)
{
	struct state *s = history_find(history, pos);

	if (!s && pos.lsn > 1)
		sim_fail(history->sim, "a store is at %" PRIu64 ".%" PRIu64 ", which nobody made", pos.epoch, pos.lsn);
	return s ? s : history->states[0];
}

void oracle_check_snapshots(struct store *s)
{
	if (!is_judged(s))
		return;
	os_self->is_watched = true;
	snapshots_survey(os_self->node_id, s, state_at(store_position(s)), rot_strikes((struct node *)os_self) ? SURVEY_KEYS : SURVEY_BYTES);
	os_self->is_watched = false;
}

static struct state *note_record(const struct record *rec)
{
	struct state *s = history_add(history, state_at(rec->prev), rec->pos);
	struct batch_item it;

	world_log(os_self->w, os_self->proc, "record %" PRIu64 ".%" PRIu64, rec->pos.epoch, rec->pos.lsn);
	for (size_t at = 0; batch_next(rec->batch, rec->batch_len, &at, &it) > 0;)
		if (*(const char *)it.key == META_TENURE)
			s = owners_note_key(s, &it);
		else if (meta_key_is_system(it.key, it.klen, STORE_KEY_LOSS))
			s->notes_loss = true;
		else if (meta_key_is_system(it.key, it.klen, "snapshots"))
			snapshots_note_table(s, &it);
	s->maker = os_self->node_id;
	/* What a ship does is known from its mount. Its keys are judged by what is read later, and by the surveys. */
	for (size_t at = 0; !s->is_shipped && batch_next(rec->batch, rec->batch_len, &at, &it) > 0;)
		if (*(const char *)it.key == META_JUNCTION)
			note_junction(s);
		else if (it.val)
			note_reply(s, &it);
		else
			note_removal(s, &it);
	return s;
}

WRAPS(store_apply);

static int apply_and_watch(struct store *s, const struct record *rec)
{
	int r = __real_store_apply(s, rec);

	if (!r)
		watch_applied(s, rec);
	return r;
}

/*
 * The first who applies a record has made it. It is noted beforehand, because a server that is killed in the middle may have
 * it afterwards. If it has not, it may make another one at that position.
 */
int __wrap_store_apply(struct store *s, const struct record *rec)
{
	struct state *known;

	catch_ups_compare_keys(s);
	if (!is_judged(s))
		return apply_and_watch(s, rec);
	known = history_find(history, rec->pos);
	if (known && known->maker != os_self->node_id) {
		known->maker = 0;
		return __real_store_apply(s, rec);
	}
	known = note_record(rec);
	/* This may be the last chance to see a snapshot. */
	if (known->snapshots != known->parent->snapshots)
		oracle_check_snapshots(s);
	return apply_and_watch(s, rec);
}

WRAPS(volume_apply_soon);
/* A standby's records may reach its store joined, and then do not pass store_apply(). */
int __wrap_volume_apply_soon(struct volume *v, const struct record *rec)
{
	struct state *known = is_judged(v->store) ? history_find(history, rec->pos) : NULL;

	if (known)
		known->maker = 0;
	return __real_volume_apply_soon(v, rec);
}

void oracle_survived(struct wire_logpos pos)
{
	survived[os_self->node_id] = pos;
}

static void check_choice(uint32_t node, struct wire_logpos pos)
{
	if (losses == LOSSES_NONE)
		sim_fail(history->sim, "node%u goes on with a copy that lost writes, and there is a whole one", node);
	for (uint32_t i = 1; i <= SIM_NODES && losses == LOSSES_LEAST; i++)
		if (position_is_later(survived[i], pos))
			sim_fail(history->sim, "node%u goes on with its copy, and that of node%u is longer", node, i);
}

WRAPS(store_recover);
int __wrap_store_recover(struct store *s, uint64_t epoch)
{
	struct wire_logpos pos = store_position(s);
	uint32_t node = os_self->node_id;
	struct state *left;
	int r;

	((struct node *)os_self)->run->has_lost = true;
	if (!is_judged(s)) {
		r = __real_store_recover(s, epoch);
		if (r >= 0)
			watch_recovered(s);
		return r;
	}
	check_choice(node, pos);
	/* A recovery that was killed may have moved the position on already. */
	if (!recovering[node] || history_find(history, pos))
		recovering[node] = state_at(pos);
	r = __real_store_recover(s, epoch);
	if (r < 0)
		return r;
	world_log(os_self->w, os_self->proc, "recovered from %" PRIu64 ".%" PRIu64, pos.epoch, pos.lsn);
	left = history_add(history, recovering[node], store_position(s));
	left->recovered = true;
	os_self->is_watched = true;
	left->model = survey_recovered(history->sim, node, s, left->model, rot_strikes((struct node *)os_self));
	damage_release(store_damage(s)); /* the server must find it by itself */
	rot_after_recovery((struct node *)os_self, survived);
	os_self->is_watched = false;
	recovering[node] = NULL;
	return r;
}

/* Rows hide their part of the new block. */
static void note_decision(struct store *s, uint64_t ino, uint64_t block, const void *bytes, bool is_new)
{
	const struct fs_view view = objects_view(s);
	const uint64_t off = block * BLOCK_SIZE;
	uint8_t seen[BLOCK_SIZE];
	MAP_ROWS(rows);
	int r;

	memcpy(seen, bytes, sizeof(seen));
	os_self->is_watched = true;
	r = objects_run() ? map_list(&view, ino, off, off + BLOCK_SIZE, SIZE_MAX, &rows) : 0;
	for (size_t i = 0; !r && i < rows.nr; i++) {
		const struct map_row row = map_row_clip(rows.v[i], off, off + BLOCK_SIZE);

		r = map_read(&view, ino, seen + (row.off - off), row.end - row.off, row.off);
	}
	os_self->is_watched = false;
	if (r < 0)
		sim_fail(history->sim, "the rows of inode %" PRIu64 " cannot be read", ino);
	history_decide(history, state_at(store_position(s)), ino, block, seen, is_new);
}

WRAPS(transfer_replace_block);
int __wrap_transfer_replace_block(struct store *s, uint64_t ino, uint64_t block, const void *bytes, size_t len, uint64_t sum)
{
	const struct damaged_chunk *c = damage_find(store_damage(s), (struct chunk_id){ ino, block / CHUNK_BLOCKS });
	bool is_undecided = c->undecided >> block % CHUNK_BLOCKS & 1;
	uint64_t old = CHECKSUM_NONE;

	/* If it was changed while damaged before a recovery, nobody has read it since, and it may get an older version. */
	os_self->is_watched = true;
	checksums_get_stored(store_checksums(s), ino, block, 1, &old);
	os_self->is_watched = false;
	is_undecided |= old == CHECKSUM_BAD && node_server(((struct node *)os_self)->run)->p.node_id == os_self->node_id;
	if (is_undecided)
		durable_note_change(s, ino);
	if (is_undecided && is_judged(s))
		note_decision(s, ino, block, bytes, old == CHECKSUM_BAD);
	return __real_transfer_replace_block(s, ino, block, bytes, len, sum);
}

WRAPS(transfer_doubt_block);
int __wrap_transfer_doubt_block(struct store *s, uint64_t ino, uint64_t block, const void *bytes, size_t len)
{
	durable_note_change(s, ino);
	if (is_judged(s))
		note_decision(s, ino, block, bytes, true);
	return __real_transfer_doubt_block(s, ino, block, bytes, len);
}

WRAPS(undecided_keep);
int __wrap_undecided_keep(struct volume *v, const struct damaged_chunk *c, const struct source_round *round)
{
	const int r = __real_undecided_keep(v, c, round);
	uint8_t bytes[BLOCK_SIZE];

	for (uint64_t i = 0; r > 0 && is_judged(v->store) && i < CHUNK_BLOCKS; i++) {
		const uint64_t block = c->id.chunk * CHUNK_BLOCKS + i;
		bool is_kept;

		os_self->is_watched = true;
		is_kept = c->undecided >> i & 1 && checksums_read_raw(store_checksums(v->store), c->id.ino, block, 1, bytes) >= 0;
		os_self->is_watched = false;
		if (is_kept)
			note_decision(v->store, c->id.ino, block, bytes, false);
	}
	return r;
}

/* ---- the end ---- */

bool oracle_awaits_ships(struct wire_logpos last)
{
	return owners_have_more(state_at(last));
}

void oracle_check(struct wire_logpos last)
{
	history_draw_line(history, state_at(last));
	if (!history->sim->failed)
		history_draw_moments(history);
	if (!history->sim->failed)
		repeats_check(history);
	if (!history->sim->failed)
		history_check_answers(history);
	if (!history->sim->failed)
		history_check_losses(history);
	if (!history->sim->failed)
		snapshots_check_history();
}

void oracle_check_copy(uint32_t node, struct store *s)
{
	const struct state *at = state_at(store_position(s));

	survey_whole(history->sim, node, s, at->model);
	snapshots_survey(node, s, at, SURVEY_CHECKSUMS);
	/* The replicas have the same keys, so one of them shows what their streams do. */
	if (!history->sim->failed && node == history->sim->conf.seed % SIM_NODES + 1)
		snapshots_survey_streams(s, at);
}
