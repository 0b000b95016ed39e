/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See scrub.h. A step is a page of keys, a range of blocks, or some files; one runs at a time. */
#include "cfsd/replica/scrub.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cfsd/core/pace.h"
#include "cfsd/core/scrub_vote.h"
#include "cfsd/repair/census.h"
#include "cfsd/replica/scrub_files.h"
#include "cfsd/replica/scrub_objects.h"
#include "cfsd/replica/scrub_read.h"
#include "cfsd/replica/scrub_state.h"
#include "cfsd/replica/sources.h"
#include "cfsd/replica/sync.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/conflicts.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/handover.h"
#include "cfsd/volume/reply.h"
#include "common/bytes.h"
#include "common/log.h"
#include "common/nsec.h"
#include "fs/inode/inode.h"
#include "fs/objects/map.h"

enum {
	CALL_MS = 30000,
	SAVE_MS = 10000, /* a failover repeats at most so much of a scrub */
	STEP_BYTES_MIN = 32 << 10, /* what a step counts for at least, since it costs a seek */
	INODES_PER_STEP = 512,
	REPAIR_PAUSE_MS = 50,
	REPAIR_PASSES = 60, /* over a range, before its damage counts as unrepaired */
};

/* What one replica has answered. The server comes first. */
struct scrub_answer {
	uint32_t node;
	bool is_valid;
	struct block_check checks[SCRUB_BLOCKS];
};

struct scrub_step {
	size_t nr_pending, nr_answers;
	struct block_range range; /* ino 0: a page of keys, or files */
	uint64_t most_bytes; /* of files, that one replica has read */
	uint64_t digest;
	struct scrub_answer answers[CONFIG_MEMBERS_MAX + 1];
};

/* How far one replica has checked its own files. */
struct files_check {
	uint32_t node; /* 0: it has finished or failed */
	struct ldb_scrub place;
};

struct scrub {
	uint64_t generation; /* of the serving that has loaded `state` */
	uint64_t serving_ms, saved_ms, due_us;
	uint64_t step_id; /* answers to an earlier step are ignored */
	struct scrub_state state;
	struct meta_key after; /* the last key that was compared */
	bool is_save_due;
	bool was_unreadable; /* until a scrub has read everything again */
	bool knew_lost_blocks; /* The last scrub has reported some, and this replica had them as
				  damaged. */
	unsigned nr_passes; /* over the current range */
	uint64_t nr_damaged; /* blocks of that range, in the last pass */
	struct scrub_step *step; /* under way, or NULL */
	struct files_check files[CONFIG_MEMBERS_MAX];
	size_t nr_files; /* 0: this server has not begun with the files */
	struct scrub_objects *objects; /* NULL before that phase */
	struct scrub_objects *objects_alone; /* for SCRUB_CHECK_OBJECTS, while that runs */
	bool has_checked_alone;
	uint64_t fill_ticket; /* of a shard volume (cfsd/objects/shard_fill.h) */
};

static bool is_running(const struct scrub *sc)
{
	return sc->state.running.started_s;
}

/* NULL: this node does not serve, or the state cannot be loaded. */
static struct scrub *scrub_of(struct volume *v)
{
	struct scrub *sc = v->scrub;

	if (!v->serves)
		return NULL;
	if (sc && sc->generation == v->generation)
		return sc;
	scrub_forget(v);
	v->scrub = sc = calloc(1, sizeof(*sc));
	if (!sc)
		return NULL;
	sc->generation = v->generation;
	sc->serving_ms = sc->saved_ms = volume_now_ms(v);
	sc->step_id = v->generation << 32;
	if (scrub_state_load(store_view(v->store), &sc->state) < 0)
		log_warn("scrub", "%s: the record of earlier scrubs cannot be read", v->name);
	return sc;
}

static int save(struct volume *v, struct scrub *sc)
{
	sc->saved_ms = volume_now_ms(v);
	sc->is_save_due = false;
	return commit_txn(v, scrub_state_put(&sc->state, &v->txn.meta));
}

static void count_bytes(struct volume *v, struct scrub *sc, uint64_t len)
{
	sc->due_us = pace_next_us(sc->due_us, volume_now_ms(v), MAX(len, STEP_BYTES_MIN),
				  sc->state.rate);
}

/* ---- the beginning and the end ---- */

static void forget_step(struct scrub *sc)
{
	sc->step_id++;
	sc->nr_passes = 0;
	sc->nr_files = 0;
	sc->nr_damaged = sc->due_us = sc->fill_ticket = 0;
	free(sc->step);
	sc->step = NULL;
	scrub_objects_free(TAKE_PTR(sc->objects));
}

static void begin(struct volume *v, struct scrub *sc, bool is_automatic)
{
	sc->state.running = (struct scrub_report){ .started_s = MAX(nsec_now() / NSEC_PER_SEC, 1),
						   .is_automatic = is_automatic,
						   .loss_lsn = store_loss(v->store).lsn };
	sc->state.rate = SCRUB_RATE_AUTOMATIC;
	v->removal.is_scrubbing = sc->knew_lost_blocks = false;
	sc->state.ino = sc->state.block = sc->after.len = sc->nr_files = 0;
	/* No resync will replace the only replica, so this scrub tells whether the error has
	 * passed. */
	if (repl_config(v->repl)->nr_members == 1 && store_is_unreadable(v->store) &&
	    !v->checking.is_running) {
		sc->was_unreadable = true;
		v->checking.is_second = false;
		store_forget_read_errors(v->store);
	}
	log_info("scrub", "%s: starting %s scrub", v->name, is_automatic ? "an automatic" : "a");
}

static void finish(struct volume *v, struct scrub *sc)
{
	struct scrub_report *last = &sc->state.last;

	sc->was_unreadable = false;
	*last = sc->state.running;
	last->ended_s = MAX(nsec_now() / NSEC_PER_SEC, last->started_s);
	sc->state.files_checked_s = last->ended_s;
	sc->state.running = (struct scrub_report){ 0 };
	log_info("scrub", "%s: finished: %" PRIu64 " MiB read, %" PRIu64 " blocks repaired",
		 v->name, last->bytes >> 20, last->blocks_repaired);
	if (last->blocks_unrepaired || last->blocks_lost || last->blocks_in_conflict ||
	    last->metadata_differences)
		log_error("scrub", "%s: some damage remains: run 'cfs scrub --status'", v->name);
	save(v, sc);
}

/* ---- asking the replicas ---- */

/* A replica that is being built, or has just gone, while the filesystem has all that it should. */
static bool is_surplus(const struct volume *v, uint32_t node)
{
	const struct config_fs *fs = repl_config(v->repl);

	return fs->copies && fs->nr_in_sync >= fs->copies && !config_fs_in_sync(fs, node);
}

/* NULL: the step that ID names is over. */
static struct scrub_step *step_of(struct volume *v, uint64_t id)
{
	const struct scrub *sc = v->scrub;

	return sc && sc->generation == v->generation && sc->step_id == id ? sc->step : NULL;
}

static void note_answer(struct volume *v, struct scrub_answer *a, int status)
{
	struct scrub *sc = v->scrub;
	const struct block_range *range = &sc->step->range;

	sc->step->nr_pending--;
	a->is_valid = !status;
	if (status != -EIO && status != -EBADMSG)
		return;
	sc->state.running.read_errors++;
	/* No resync will replace a shard on a bad sector, so the other slots must. */
	if (repl_config(v->repl)->stripe && range->nr) {
		damage_note(store_damage(v->store), range->ino, range->first, BLOCK_BAD);
		scrub_report_add_inode(&sc->state.running, range->ino);
	}
}

/* Errands: `ino` is the step's id, `number` the position at the question. */
static void member_answered(struct volume *v, const struct errand *e, int status, const void *rep)
{
	struct scrub_step *step = step_of(v, e->ino);
	struct scrub_answer *a;

	if (!step)
		return;
	for (a = step->answers + 1; a->node != e->node; a++)
		;
	if (!status && step->range.ino) {
		const struct msg_scrub_blocks_rep *m = rep;

		if (!v->store || !source_is_current(v, e, m->pos) ||
		    !scrub_decode_checks(m->checks, step->range.nr, a->checks))
			status = -ESTALE;
	} else if (!status) {
		const struct msg_scrub_keys_rep *m = rep;

		status = m->pos.lsn == e->number ? 0 : -ESTALE;
		if (!status && m->digest != step->digest &&
		    !v->scrub->state.running.metadata_differences++)
			log_error("scrub",
				  "%s: the metadata on %s differs from this server's: find out "
				  "which is "
				  "right with 'cfs export', and replace the other with 'cfs fs "
				  "copies'",
				  v->name, file_service_node(v->svc, e->node));
	}
	note_answer(v, a, status);
}

static void ask_members(struct volume *v, struct scrub *sc, enum msg_type type, const void *req)
{
	const struct config_fs *fs = repl_config(v->repl);
	struct scrub_step *step = sc->step;
	struct errand e = { .done = member_answered,
			    .timeout_ms = CALL_MS,
			    .ino = sc->step_id,
			    .number = store_position(v->store).lsn };

	for (size_t i = 0; i < fs->nr_members; i++) {
		e.node = fs->members[i];
		e.conn = source_conn(v, e.node);
		if (!e.conn || errand_call(v, type, req, e) < 0)
			continue;
		step->answers[step->nr_answers++].node = e.node;
		step->nr_pending++;
	}
}

static int begin_step(struct volume *v, struct scrub *sc, struct block_range range)
{
	sc->step = calloc(1, sizeof(*sc->step));
	if (!sc->step)
		return -ENOMEM;
	sc->step_id++;
	sc->step->range = range;
	sc->step->answers[0].node = v->svc->conf.self;
	sc->step->nr_answers = sc->step->nr_pending = 1;
	return 0;
}

static int ask_for_keys(struct volume *v, struct scrub *sc)
{
	struct msg_scrub_keys_req req = { .fs = v->fs, .epoch = repl_epoch(v->repl) };
	struct meta_key last;
	size_t bytes;
	int r = begin_step(v, sc, (struct block_range){ 0 });

	if (r < 0)
		return r;
	r = scrub_read_page(v->store, &sc->after, &last, &sc->step->digest, &bytes);
	req.after = (struct wire_blob){ sc->after.b, (uint32_t)sc->after.len };
	req.last = (struct wire_blob){ last.b, (uint32_t)last.len };
	if (!r)
		ask_members(v, sc, MSG_scrub_keys, &req);
	note_answer(v, &sc->step->answers[0], r);
	count_bytes(v, sc, bytes);
	sc->after = last;
	/* This replica is about to be given up. The next server reads the metadata again. */
	if (r < 0)
		save(v, sc);
	if (!last.len)
		sc->state.ino = INODE_ROOT;
	/* With one replica nothing else would end this turn of the loop. */
	if (!sc->step->nr_pending)
		sc->due_us = MAX(sc->due_us, (volume_now_ms(v) + 1) * 1000);
	return 0;
}

static void server_answered(struct volume *v, void *ctx, int status,
			    const struct block_check *checks)
{
	_cleanup_free_ uint64_t *id = ctx;
	struct scrub_step *step = step_of(v, *id);

	if (!step)
		return;
	if (!status)
		memcpy(step->answers[0].checks, checks, step->range.nr * sizeof(*checks));
	note_answer(v, &step->answers[0], status);
}

static int ask_for_blocks(struct volume *v, struct scrub *sc, struct block_range range)
{
	struct msg_scrub_blocks_req req = { v->fs, repl_epoch(v->repl), range.ino, range.first,
					    range.nr };
	uint64_t *id = malloc(sizeof(*id));
	int r = id ? begin_step(v, sc, range) : -ENOMEM;

	if (!r) {
		*id = sc->step_id;
		r = scrub_read_blocks(v, range, server_answered, id);
	}
	if (r < 0) {
		free(id);
		forget_step(sc);
		return r;
	}
	ask_members(v, sc, MSG_scrub_blocks, &req);
	count_bytes(v, sc, (uint64_t)range.nr * BLOCK_SIZE);
	return 0;
}

/* The next blocks of the file that are neither a hole nor only reserved; nr 0: it has none. */
static struct block_range range_of(const struct fs_view *view, const struct inode *in,
				   uint64_t block)
{
	uint64_t off = block * BLOCK_SIZE, end = in->size;

	if (!S_ISREG(in->mode) || in->layout == INODE_INLINE || off >= in->size)
		return (struct block_range){ 0 };
	if (in->nr_holes && blocks_seek(view, in, off, false, &off) == -ENXIO)
		return (struct block_range){ 0 };
	/* The data volumes check what is in objects. */
	off += map_absent_bytes(view, in->ino, off);
	if (off < in->size)
		off = map_blank_end(view, in->ino, off, in->size);
	if (off >= in->size)
		return (struct block_range){ 0 };
	block = off / BLOCK_SIZE;
	return (struct block_range){ in->ino, block,
				     (uint32_t)MIN(blocks_of(end) - block, SCRUB_BLOCKS) };
}

/* A repair of the metadata marks the inline bytes that no replica had. */
static void check_inline_part(struct volume *v, struct scrub *sc, const struct inode *in)
{
	if (census_lacks_content(store_view(v->store), in) <= 0)
		return;
	sc->state.running.blocks_lost++;
	scrub_report_add_inode(&sc->state.running, in->ino);
	log_error("scrub", "%s: inode %" PRIu64 ": the first block is lost", v->name, in->ino);
}

static int ask_for_next_blocks(struct volume *v, struct scrub *sc)
{
	struct scrub_state *st = &sc->state;
	VIEW_SCAN(s, store_view(v->store), KEY_INODE(st->ino), VIEW_SAME_KIND);

	for (int i = 0; i < INODES_PER_STEP; i++) {
		struct block_range range = { 0 };
		struct inode in;

		if (!view_next(&s)) {
			st->running.read_errors += s.err < 0;
			st->ino = SCRUB_INO_FILES;
			return 0;
		}
		if (s.number != st->ino)
			st->block = sc->nr_damaged = sc->nr_passes = 0;
		if (inode_decode(s.number, s.at.val, s.at.vlen, &in) == 0) {
			range = range_of(store_view(v->store), &in, st->block);
			if (!range.nr)
				check_inline_part(v, sc, &in);
		}
		st->ino = range.nr ? s.number : s.number + 1;
		st->block = range.first;
		if (range.nr)
			return ask_for_blocks(v, sc, range);
		sc->nr_damaged = sc->nr_passes = 0;
	}
	count_bytes(v, sc, (uint64_t)INODES_PER_STEP * s.at.vlen);
	/* The pump must not run through a million small files in one turn of the loop. */
	sc->due_us = MAX(sc->due_us, (volume_now_ms(v) + 1) * 1000);
	return 0;
}

/* ---- the replicas' other files ---- */

static void note_files(struct volume *v, uint64_t step_id, uint32_t node, int status,
		       const struct ldb_scrub *place)
{
	struct scrub_step *step = step_of(v, step_id);
	struct scrub *sc = v->scrub;
	struct files_check *f;

	if (!step)
		return;
	for (f = sc->files; f->node != node; f++)
		;
	step->nr_pending--;
	/* A replica that does not advance would keep the scrub from ending. */
	if (!status && place->next_table <= f->place.next_table)
		status = -EPROTO;
	if (!status) {
		f->place = *place;
		step->most_bytes = MAX(step->most_bytes, MIN(place->bytes, UINT32_MAX));
	} else if (status == -EIO || status == -EBADMSG) {
		sc->state.running.read_errors++;
	} else if (!is_surplus(v, node)) {
		sc->state.running.incomplete_steps++;
	}
	if (status < 0 || ldb_scrub_is_done(place))
		f->node = 0;
	/* This replica may be given up now, and the next server must not report a clean scrub. */
	sc->is_save_due |= status < 0;
}

static void member_checked_files(struct volume *v, const struct errand *e, int status,
				 const void *rep)
{
	const struct msg_scrub_files_rep *m = rep;
	struct ldb_scrub place = { 0 };

	if (!status)
		place = (struct ldb_scrub){ m->next_table, m->last_table, m->bytes, 0 };
	note_files(v, e->ino, e->node, status, &place);
}

static void server_checked_files(struct volume *v, void *ctx, int status,
				 const struct ldb_scrub *place)
{
	_cleanup_free_ uint64_t *id = ctx;

	note_files(v, *id, v->svc->conf.self, status, place);
}

static int ask_replica_for_files(struct volume *v, struct scrub *sc, const struct files_check *f)
{
	struct msg_scrub_files_req req = { v->fs, repl_epoch(v->repl), f->place.next_table,
					   f->place.last_table };
	struct errand e = { .done = member_checked_files,
			    .conn = source_conn(v, f->node),
			    .timeout_ms = CALL_MS,
			    .ino = sc->step_id,
			    .node = f->node };
	uint64_t *id;
	int r;

	if (f->node != v->svc->conf.self)
		return e.conn ? errand_call(v, MSG_scrub_files, &req, e) : -ENOTCONN;
	id = malloc(sizeof(*id));
	if (!id)
		return -ENOMEM;
	*id = sc->step_id;
	r = scrub_files_step(v, f->place, server_checked_files, id);
	if (r < 0)
		free(id);
	return r;
}

static bool has_checked_files(const struct scrub *sc)
{
	for (size_t i = 0; i < sc->nr_files; i++)
		if (sc->files[i].node)
			return false;
	return sc->nr_files;
}

/* The places are only in memory, so a new server starts with the first file again. */
static int ask_for_files(struct volume *v, struct scrub *sc)
{
	const struct config_fs *fs = repl_config(v->repl);
	int r = begin_step(v, sc, (struct block_range){ 0 });

	if (r < 0)
		return r;
	if (!sc->nr_files)
		for (; sc->nr_files < fs->nr_members; sc->nr_files++)
			sc->files[sc->nr_files] =
				(struct files_check){ .node = fs->members[sc->nr_files] };
	sc->step->nr_pending = sc->step->nr_answers = 0;
	for (const struct files_check *f = sc->files; f < sc->files + sc->nr_files; f++) {
		if (!f->node)
			continue;
		sc->step->nr_pending++;
		r = ask_replica_for_files(v, sc, f);
		if (r < 0)
			note_files(v, sc->step_id, f->node, r, NULL);
	}
	return 0;
}

/* ---- objects ---- */

/* A damaged shard is repaired when a new file has replaced it. False: the scrub goes on. */
static bool check_shards(struct volume *v, struct scrub *sc)
{
	struct scrub_report *report = &sc->state.running;
	const int r = shard_fill_await(&v->serving->objects.fill, &sc->fill_ticket,
				       volume_now_ms(v));
	size_t nr = 0, nr_gone = 0;
	struct inode in;

	if (!r)
		return false;
	sc->fill_ticket = 0;
	report->incomplete_steps += r < 0;
	for (; nr < SCRUB_INODES_MAX && report->inodes[nr]; nr++)
		nr_gone += inode_load(store_view(v->store), report->inodes[nr], &in) == -ESTALE;
	if (!nr || nr_gone < nr)
		return true;
	report->blocks_repaired += report->blocks_lost + report->blocks_unrepaired;
	report->blocks_lost = report->blocks_unrepaired = 0;
	memset(report->inodes, 0, sizeof(report->inodes));
	if (nr < SCRUB_INODES_MAX && !report->read_errors)
		return true;
	/* The report has not named all damaged files, so only reading again tells what is left. */
	report->read_errors = report->incomplete_steps = 0;
	sc->state.ino = sc->state.block = sc->after.len = sc->nr_files = 0;
	return false;
}

static bool check_objects(struct volume *v, struct scrub *sc)
{
	v->removal.has_read_all |= v->removal.is_scrubbing;
	if (repl_config(v->repl)->stripe && !check_shards(v, sc))
		return false;
	if (v->serving->objects.has_maps) {
		sc->objects = sc->objects ?: scrub_objects_new(v);
		if (!sc->objects || !scrub_objects_step(sc->objects, &sc->state.running))
			return false;
		scrub_objects_free(TAKE_PTR(sc->objects));
	}
	finish(v, sc);
	return true;
}

/* ---- comparing ---- */

/* What the votes on the blocks of one range have given. */
struct findings {
	uint64_t nr_added, nr_uncertain, nr_damaged, nr_lost, nr_in_conflict;
	uint32_t assigned; /* a bit for each valid answer that has sums below */
	uint8_t sums[CONFIG_MEMBERS_MAX + 1][SCRUB_BLOCKS * sizeof(uint64_t)];
};

/* Moves the valid answers to the front. True: every replica has given one. */
static bool keep_valid_answers(struct volume *v, struct scrub_step *step)
{
	size_t nr = 0;

	for (size_t i = 0; i < step->nr_answers; i++)
		if (step->answers[i].is_valid && nr++ != i)
			step->answers[nr - 1] = step->answers[i];
	step->nr_answers = nr;
	return nr == repl_config(v->repl)->nr_members;
}

static void vote_on_block(const struct scrub_step *step, size_t index, bool is_complete,
			  struct findings *f)
{
	struct block_check checks[CONFIG_MEMBERS_MAX + 1];
	struct scrub_decision d;

	for (size_t i = 0; i < step->nr_answers; i++)
		checks[i] = step->answers[i].checks[index];
	d = scrub_vote(checks, step->nr_answers, is_complete);
	f->nr_added += d.adds_checksum;
	f->nr_uncertain += d.is_uncertain;
	f->nr_damaged += (uint64_t)__builtin_popcount(d.damaged);
	f->nr_lost += d.verdict == SCRUB_LOST;
	f->nr_in_conflict += d.verdict == SCRUB_CONFLICT;
	f->assigned |= d.assigned;
	for (size_t i = 0; i < step->nr_answers; i++)
		if (d.assigned >> i & 1)
			put_le64(f->sums[i] + index * sizeof(uint64_t), d.sum);
}

static void assign_sums(struct volume *v, const struct scrub_step *step, const struct findings *f)
{
	struct msg_scrub_assign_req req = { .fs = v->fs,
					    .epoch = repl_epoch(v->repl),
					    .pos = store_position(v->store),
					    .ino = step->range.ino,
					    .first = step->range.first };

	for (size_t i = 0; i < step->nr_answers; i++) {
		struct rpc_conn *conn = source_conn(v, step->answers[i].node);

		req.sums = (struct wire_blob){ f->sums[i], step->range.nr * sizeof(uint64_t) };
		if (!(f->assigned >> i & 1))
			continue;
		if (step->answers[i].node == v->svc->conf.self)
			scrub_assign(v, req.ino, req.first, req.sums);
		else if (conn)
			rpc_send(conn, MSG_scrub_assign, &req);
	}
}

static void leave_range(struct volume *v, struct scrub *sc, const struct findings *f)
{
	struct scrub_report *report = &sc->state.running;
	struct block_range range = sc->step->range;

	report->bytes += (uint64_t)range.nr * BLOCK_SIZE;
	report->blocks_unrepaired += f->nr_damaged;
	report->blocks_lost += f->nr_lost;
	report->blocks_in_conflict += f->nr_in_conflict;
	if (f->nr_damaged || f->nr_lost || f->nr_in_conflict) {
		scrub_report_add_inode(report, range.ino);
		log_error("scrub",
			  "%s: inode %" PRIu64 ", from byte %" PRIu64 " on: %" PRIu64
			  " blocks are lost, %" PRIu64 " differ between the replicas, %" PRIu64
			  " are not repaired yet",
			  v->name, range.ino, range.first * BLOCK_SIZE, f->nr_lost,
			  f->nr_in_conflict, f->nr_damaged);
	}
	sc->state.block = range.first + range.nr;
	sc->nr_damaged = sc->nr_passes = 0;
}

/* Once these blocks have new checksums, only this note tells that they were in doubt. */
static void note_uncertain(struct volume *v, struct scrub *sc, uint64_t nr_blocks)
{
	struct block_range range = sc->step->range;

	sc->state.running.blocks_uncertain += nr_blocks;
	scrub_report_add_inode(&sc->state.running, range.ino);
	log_warn("scrub",
		 "%s: inode %" PRIu64 ", from byte %" PRIu64 " on: %" PRIu64
		 " blocks differ from their checksums since writes were lost. They are damaged, "
		 "unless "
		 "the file was being written then: check it",
		 v->name, range.ino, range.first * BLOCK_SIZE, nr_blocks);
	save(v, sc);
}

/* A range with damage is read again and again, until its replicas have repaired it. */
static void compare_blocks(struct volume *v, struct scrub *sc, bool is_complete)
{
	const struct block_watch *w = &store_damage(v->store)->watches[WATCH_SCRUB];
	const struct scrub_step *step = sc->step;
	struct findings f = { 0 };

	/* A block that a record has changed meanwhile was checked by that record. */
	for (size_t i = 0; step->nr_answers && i < step->range.nr; i++)
		if (!w->is_changed[i])
			vote_on_block(step, i, is_complete, &f);
	assign_sums(v, step, &f);
	sc->state.running.checksums_added += f.nr_added;
	if (f.nr_uncertain && !sc->nr_passes)
		note_uncertain(v, sc, f.nr_uncertain);
	if (is_complete && f.nr_damaged < sc->nr_damaged)
		sc->state.running.blocks_repaired += sc->nr_damaged - f.nr_damaged;
	sc->nr_damaged = f.nr_damaged;
	if (f.nr_damaged && ++sc->nr_passes < REPAIR_PASSES)
		sc->due_us = MAX(sc->due_us, (volume_now_ms(v) + REPAIR_PAUSE_MS) * 1000);
	else
		leave_range(v, sc, &f);
}

static bool lacks_needed_answer(const struct volume *v, const struct scrub_step *step)
{
	const struct config_fs *fs = repl_config(v->repl);

	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++) {
		size_t i = 0;

		while (i < step->nr_answers && step->answers[i].node != *id)
			i++;
		if (i == step->nr_answers && !is_surplus(v, *id))
			return true;
	}
	return false;
}

static void end_step(struct volume *v, struct scrub *sc)
{
	bool is_complete = keep_valid_answers(v, sc->step);

	if (sc->nr_files)
		count_bytes(v, sc, sc->step->most_bytes);
	else
		sc->state.running.incomplete_steps += lacks_needed_answer(v, sc->step);
	if (sc->step->range.ino)
		compare_blocks(v, sc, is_complete);
	free(sc->step);
	sc->step = NULL;
	if (volume_now_ms(v) >= sc->saved_ms + SAVE_MS)
		save(v, sc);
}

/* A new server's members attach within moments, or leave the in-sync set. */
static bool awaits_member(const struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);

	for (size_t i = 0; i < fs->nr_in_sync; i++)
		if (fs->in_sync[i] != v->svc->conf.self && !source_conn(v, fs->in_sync[i]))
			return true;
	return false;
}

bool scrub_step(struct volume *v)
{
	struct scrub *sc = v->scrub;

	if (!scrub_is_running(v) || !v->serves || sc->generation != v->generation ||
	    !source_is_trusted(v) || handover_is_under_way(v))
		return false;
	if (sc->objects_alone && scrub_objects_step(sc->objects_alone, NULL)) {
		scrub_objects_free(TAKE_PTR(sc->objects_alone));
		sc->has_checked_alone = true;
		return true;
	}
	if (!is_running(sc))
		return false;
	if (sc->is_save_due)
		return save(v, sc) == 0;
	/* Another server can finish what a replica with read errors cannot. */
	if (store_is_unreadable(v->store) && repl_config(v->repl)->nr_in_sync > 1)
		return false;
	if (sc->step && !sc->step->nr_pending) {
		end_step(v, sc);
		return true;
	}
	if (sc->step || sc->due_us / 1000 > volume_now_ms(v) || awaits_member(v))
		return false;
	if (sc->state.ino == SCRUB_INO_FILES)
		return has_checked_files(sc) ? check_objects(v, sc) : ask_for_files(v, sc) == 0;
	return (sc->state.ino ? ask_for_next_blocks(v, sc) : ask_for_keys(v, sc)) == 0;
}

/* ---- who starts a scrub ---- */

/* A replica that was away may have had those blocks, or their files are removed. */
static bool is_report_outdated(const struct volume *v, struct scrub *sc)
{
	const bool is_damaged = damage_is_known(v->store);

	sc->knew_lost_blocks |= is_damaged && sc->state.last.blocks_lost;
	return sc->knew_lost_blocks && !is_damaged;
}

void scrub_tick(struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);
	struct scrub *sc = scrub_of(v);
	struct scrub_moment now;
	bool is_outdated;

	if (!sc || is_running(sc))
		return;
	now = (struct scrub_moment){ .now_s = nsec_now() / NSEC_PER_SEC,
				     .serving_s = (volume_now_ms(v) - sc->serving_ms) / 1000,
				     .loss_lsn = store_loss(v->store).lsn,
				     .are_all_in_sync = fs->nr_in_sync == fs->nr_members };
	is_outdated = is_report_outdated(v, sc) && now.are_all_in_sync;
	if (!is_outdated && !scrub_is_due(&sc->state, &now))
		return;
	begin(v, sc, true);
	if (is_outdated)
		sc->state.rate = SCRUB_RATE_MANUAL;
	save(v, sc);
}

void scrub_before_removal(struct volume *v)
{
	struct scrub *sc = scrub_of(v);

	if (sc && !is_running(sc)) {
		begin(v, sc, true);
		v->removal.is_scrubbing = true;
	}
	if (!sc || !sc->state.running.is_automatic || sc->state.rate != SCRUB_RATE_AUTOMATIC)
		return;
	sc->state.rate = SCRUB_RATE_MANUAL;
	save(v, sc);
}

bool scrub_is_running(const struct volume *v)
{
	return v->scrub && (is_running(v->scrub) || v->scrub->objects_alone);
}

static int carry_out(struct volume *v, struct scrub *sc, const struct msg_scrub_control_req *m)
{
	switch ((enum scrub_action)m->action) {
	case SCRUB_QUERY:
		return 0;
	case SCRUB_START:
		if (!is_running(sc))
			begin(v, sc, false);
		sc->state.rate = m->value ? m->value : SCRUB_RATE_MANUAL;
		sc->due_us = 0;
		return save(v, sc);
	case SCRUB_STOP:
		if (is_running(sc))
			log_info("scrub", "%s: stopped by an administrator", v->name);
		forget_step(sc);
		sc->state.running = (struct scrub_report){ 0 };
		/* An automatic scrub that is due must not begin again at once. */
		sc->serving_ms = volume_now_ms(v);
		return save(v, sc);
	case SCRUB_SET_INTERVAL:
		sc->state.interval_s = m->value;
		return save(v, sc);
	case SCRUB_ACKNOWLEDGE_LOSS:
		return data_loss_acknowledge(v, m->value);
	case SCRUB_CHECK_OBJECTS:
		scrub_objects_free(sc->objects_alone);
		sc->objects_alone = scrub_objects_new(v);
		return sc->objects_alone ? 0 : -ENOMEM;
	}
	return -EINVAL;
}

static json_t *snapshots_json(const struct snapshot_service *state, const char *problem)
{
	const struct snapshot_table *t = state->table;
	const struct snapshot *newest = NULL;
	json_int_t count = 0;

	for (const struct snapshot *s = t->all; s < t->all + t->nr; s++) {
		if (snapshot_is_listed(s)) {
			count++;
			newest = s;
		}
	}
	return json_pack("{sI sI si sb ss?}", "count", count, "newest",
			 (json_int_t)(newest ? newest->time_s : 0), "mode", t->mode, "interrupted",
			 t->mode == SNAPSHOT_RESTORING && !state->restorer, "problem", problem);
}

/* The reply of wire/scrub.h, to be freed; NULL: there is no memory. */
static char *describe(struct volume *v, const struct scrub *sc, const char *schedule_problem,
		      json_t *more)
{
	json_t *object = scrub_state_json(&sc->state, v->bytes);
	char *text;

	json_object_set_new(object, "loss", data_loss_json(v));
	json_object_set_new(object, "conflicts", conflicts_json(v));
	json_object_set_new(object, "unreadable",
			    json_boolean(store_is_unreadable(v->store) || sc->was_unreadable));
	json_object_set_new(object, "sync_failed", json_boolean(v->sync_failed));
	if (shard_fill_is_unchecked(v))
		json_object_set_new(object, "shards_unchecked", json_true());
	if (sc->objects_alone || sc->has_checked_alone)
		json_object_set_new(object, "objects_checked", json_boolean(!sc->objects_alone));
	if (v->serving->snapshots.table)
		json_object_set_new(object, "snapshots",
				    snapshots_json(&v->serving->snapshots, schedule_problem));
	json_object_update(object, more);
	text = json_dumps(object, JSON_COMPACT);
	json_decref(object);
	return text;
}

void scrub_control(struct request *r, const char *schedule_problem, json_t *more)
{
	const struct msg_scrub_control_req *m = r->msg;
	struct msg_scrub_control_rep *rep = r->rep;
	struct scrub *sc = scrub_of(r->v);
	int status = !sc ? -ENOMEM : m->value > INT64_MAX ? -EINVAL : carry_out(r->v, sc, m);

	if (!status) {
		r->text = describe(r->v, sc, schedule_problem, more);
		status = r->text ? 0 : -ENOMEM;
	}
	if (!status)
		rep->state = (struct wire_blob){ r->text, (uint32_t)strlen(r->text) };
	/* A power loss must not bring back a loss that was acknowledged. */
	if (!status && m->action == SCRUB_ACKNOWLEDGE_LOSS) {
		r->needs.syncs = INODE_ROOT;
		sync_start(r);
		return;
	}
	reply_when_committed(r, status);
}

void scrub_forget(struct volume *v)
{
	v->removal.is_scrubbing = false;
	if (!v->scrub)
		return;
	forget_step(v->scrub);
	scrub_objects_free(v->scrub->objects_alone);
	free(v->scrub);
	v->scrub = NULL;
}
