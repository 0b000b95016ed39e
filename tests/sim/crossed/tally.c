/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/crossed/tally.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/store/dirty.h"
#include "cfsd/volume/background_sync.h"
#include "common/bytes.h"

enum { ALL_NODES = NODE_BIT(SIM_NODES + 1) - NODE_BIT(1) };

static const struct copies unwritten = { ALL_NODES, ALL_NODES, UINT64_MAX };

unsigned tally_set_of(const uint32_t *ids, size_t nr)
{
	unsigned set = 0;

	for (size_t i = 0; i < nr; i++)
		set |= NODE_BIT(ids[i]);
	return set;
}

static uint64_t now_us(const struct tally *t)
{
	return t->run->sim.world.now;
}

struct tally *tally_new(struct run *r)
{
	const struct config_fs *fs = &r->config->fs[0];
	struct tally *t = calloc(1, sizeof(*t));

	assert(t);
	t->run = r;
	t->lacks_marks = r->config->level < MARKS_LEVEL;
	t->first_members = tally_set_of(fs->members, fs->nr_members);
	tally_follow(t);
	return t;
}

/* ---- copies ---- */

/* Calls FN for each name, and for each piece that was written. DAMAGED is that of its block. */
static void each_copies(struct tally *t, const void *arg,
			void (*fn)(struct tally *t, struct copies *c, unsigned damaged,
				   const void *arg))
{
	TALLY_EACH(t, f) {
		fn(t, &f->copies, 0, arg);
		for (unsigned i = 0; i < FILE_PIECES; i++)
			if (f->pieces[i].written)
				fn(t, &f->pieces[i].copies, f->damaged[i / BLOCK_PIECES], arg);
	}
}

static void keep_only(struct tally *t, struct copies *c, unsigned meta, unsigned data)
{
	c->meta &= meta;
	c->data &= data;
	t->has_lost_last_copy |= !c->meta || !c->data;
}

/* A change reaches only the replicas that are in sync. The others have an older version. */
static void note_change(struct tally *t, struct copies *c, unsigned damaged)
{
	c->synced_us = UINT64_MAX;
	keep_only(t, c, t->in_sync & ~t->bad_meta, t->in_sync & ~t->bad_data & ~damaged);
}

static void note_sync(struct tally *t, struct copies *c, unsigned damaged)
{
	*c = unwritten;
	note_change(t, c, damaged);
	c->synced_us = now_us(t);
}

/* The holders after the configuration has changed. BAD: nodes that cannot become one. */
static unsigned follow_holders(const struct tally *t, unsigned holders, unsigned was_in_sync,
			       unsigned bad)
{
	if (holders & was_in_sync)
		holders |= t->in_sync & ~was_in_sync & ~bad;
	/* A replica that was dropped with the last good copy still owes it. */
	return holders & t->members || t->has_hit_newcomer ? holders & t->members : holders;
}

static void follow_copies(struct tally *t, struct copies *c, unsigned damaged, const void *arg)
{
	unsigned was_in_sync = *(const unsigned *)arg;

	c->meta = follow_holders(t, c->meta, was_in_sync, t->bad_meta);
	c->data = follow_holders(t, c->data, was_in_sync, t->bad_data | damaged);
	if (c->synced_us == UINT64_MAX)
		keep_only(t, c, t->in_sync, t->in_sync);
	else
		keep_only(t, c, ALL_NODES, ALL_NODES);
}

void tally_follow(struct tally *t)
{
	const struct config_fs *fs = &t->run->config->fs[0];
	unsigned was_in_sync = t->in_sync, were_members = t->members;

	t->in_sync = tally_set_of(fs->in_sync, fs->nr_in_sync);
	t->members = tally_set_of(fs->members, fs->nr_members);
	if (t->in_sync == was_in_sync && t->members == were_members)
		return;
	for (uint32_t node = 1; node <= SIM_NODES; node++)
		if (t->in_sync & ~was_in_sync & NODE_BIT(node))
			t->joined_us[node] = now_us(t);
	each_copies(t, &was_in_sync, follow_copies);
}

/* ---- contents ---- */

/* The version comes first. The rest does not compress, so that tables fill. */
static void fill_piece(const struct tally_file *f, unsigned piece, uint32_t version, uint8_t *buf)
{
	uint64_t x = (uint64_t)f->id << 48 | (uint64_t)piece << 32 | version;

	for (size_t at = 0; at < PIECE_BYTES; at += sizeof(x)) {
		put_le64(buf + at, version ? x : 0);
		x = (x ^ x >> 29) * UINT64_C(0x9e3779b97f4a7c15) + 1;
	}
}

int64_t tally_version(const struct tally_file *f, unsigned piece, const uint8_t *bytes)
{
	uint32_t version = get_le32(bytes);
	uint8_t expected[PIECE_BYTES];

	fill_piece(f, piece, version, expected);
	if (version > f->pieces[piece].written || memcmp(bytes, expected, PIECE_BYTES))
		return -1;
	return version;
}

void tally_write(struct tally *t, struct tally_file *f, unsigned first, unsigned count,
		 uint8_t *buf)
{
	tally_follow(t);
	for (unsigned i = 0; i < first; i++)
		f->pieces[i].may_be_hole |= !f->pieces[i].copies.meta;
	for (unsigned i = first; i < first + count; i++, buf += PIECE_BYTES) {
		struct piece *p = &f->pieces[i];

		if (!p->written)
			p->copies = unwritten;
		fill_piece(f, i, ++p->written, buf);
		note_change(t, &p->copies, f->damaged[i / BLOCK_PIECES]);
	}
	if (tally_length(f) > BLOCK_PIECES && !f->is_marked) {
		f->is_marked = true;
		t->nr_marked++;
	}
}

void tally_confirm_syncfs(struct tally *t)
{
	TALLY_EACH(t, f)
		f->is_marked = false;
}

bool tally_may_be_marked(const struct tally *t, const struct tally_file *f)
{
	return f->is_marked || t->lacks_marks || t->nr_marked > DIRTY_SYNCS_MAX;
}

void tally_confirm_write(struct tally *t, struct tally_file *f, unsigned first, unsigned count)
{
	tally_follow(t);
	for (unsigned i = first; i < first + count; i++) {
		f->pieces[i].synced = f->pieces[i].written;
		note_sync(t, &f->pieces[i].copies, f->damaged[i / BLOCK_PIECES]);
	}
}

void tally_move(struct tally *t, struct tally_file *f, unsigned first, unsigned count)
{
	tally_follow(t);
	for (struct piece *p = f->pieces + first; p < f->pieces + first + count; p++) {
		if (!p->written)
			continue;
		keep_only(t, &p->copies, t->in_sync & ~t->bad_meta, t->in_sync & ~t->bad_data);
		p->was_moved = true;
		if (p->copies.synced_us < now_us(t))
			p->copies.synced_us = now_us(t);
	}
}

unsigned tally_length(const struct tally_file *f)
{
	unsigned length = FILE_PIECES;

	while (length && !f->pieces[length - 1].written)
		length--;
	return length;
}

/* ---- names ---- */

struct tally_file *tally_create(struct tally *t, unsigned slot)
{
	struct tally_file *f = &t->files[t->nr_files];

	assert(t->nr_files < TALLY_FILES_MAX);
	tally_follow(t);
	f->id = ++t->nr_files;
	f->names = f->former_names = SLOT_BIT(slot);
	f->may_be_absent = true;
	f->copies = unwritten;
	note_change(t, &f->copies, 0);
	return f;
}

void tally_confirm_create(struct tally *t, struct tally_file *f)
{
	tally_follow(t);
	f->may_be_absent = false;
	note_sync(t, &f->copies, 0);
}

struct tally_file *tally_find(struct tally *t, uint64_t ino)
{
	for (unsigned i = t->nr_files; i-- > 0;)
		if (t->files[i].ino == ino)
			return &t->files[i];
	return NULL;
}

/* A loss may have taken F back to a former name. */
static bool may_be_at(const struct tally_file *f, unsigned slot)
{
	return (f->copies.meta ? f->names : f->former_names) & SLOT_BIT(slot);
}

void tally_unlink(struct tally *t, unsigned slot)
{
	tally_follow(t);
	TALLY_EACH(t, f) {
		if (!may_be_at(f, slot))
			continue;
		f->may_be_absent = true;
		note_change(t, &f->copies, 0);
	}
}

void tally_confirm_unlink(struct tally *t, unsigned slot)
{
	tally_follow(t);
	TALLY_EACH(t, f) {
		if (!(f->names & SLOT_BIT(slot)))
			continue;
		f->names &= ~SLOT_BIT(slot);
		if (f->copies.meta)
			note_sync(t, &f->copies, 0);
	}
}

void tally_rename(struct tally *t, unsigned from, unsigned to)
{
	tally_unlink(t, to);
	TALLY_EACH(t, f) {
		if (!may_be_at(f, from))
			continue;
		f->names |= SLOT_BIT(to);
		f->former_names |= SLOT_BIT(to);
		note_change(t, &f->copies, 0);
	}
}

void tally_confirm_rename(struct tally *t, unsigned from, unsigned to)
{
	tally_follow(t);
	TALLY_EACH(t, f) {
		if (!(f->names & SLOT_BIT(to)))
			continue;
		f->names &= ~SLOT_BIT(may_be_at(f, from) ? from : to);
		if (f->copies.meta)
			note_sync(t, &f->copies, 0);
	}
}

/* ---- faults ---- */

struct blow {
	unsigned meta, data; /* the nodes that are left */
	uint64_t since_us;
};

static void harm_copies(struct tally *t, struct copies *c, unsigned damaged, const void *arg)
{
	const struct blow *b = arg;

	(void)damaged;
	if (c->synced_us >= b->since_us)
		keep_only(t, c, b->meta, b->data);
}

void tally_harm(struct tally *t, uint32_t node, unsigned harm, uint64_t since_us)
{
	tally_follow(t);
	t->has_hit_newcomer |= !(t->first_members & NODE_BIT(node));
	t->bad_meta |= harm & HARM_META ? NODE_BIT(node) : 0;
	t->bad_data |= harm & HARM_DATA ? NODE_BIT(node) : 0;
	each_copies(t,
		    &(struct blow){ harm & HARM_META ? ~NODE_BIT(node) : ALL_NODES,
				    harm & HARM_DATA ? ~NODE_BIT(node) : ALL_NODES, since_us },
		    harm_copies);
}

void tally_harm_block(struct tally *t, uint32_t node, struct tally_file *f, unsigned block)
{
	tally_follow(t);
	t->has_hit_newcomer |= !(t->first_members & NODE_BIT(node));
	f->damaged[block] |= NODE_BIT(node);
	for (unsigned i = block * BLOCK_PIECES; i < (block + 1) * BLOCK_PIECES; i++) {
		struct piece *p = &f->pieces[i];

		if (!p->written)
			continue;
		keep_only(t, &p->copies, ALL_NODES, ~NODE_BIT(node));
		/* A resync passes a lost block on, and a write to a part of it does not mend it. */
		if (!p->copies.data)
			f->damaged[block] = ALL_NODES;
	}
}

void tally_lose_object_piece(struct tally *t, const uint8_t *bytes)
{
	const unsigned piece = get_le16(bytes + 4), id = get_le16(bytes + 6);

	if (id && id <= t->nr_files && piece < FILE_PIECES)
		t->files[id - 1].was_in_lost_object[piece / BLOCK_PIECES] = true;
}

void tally_wipe(struct tally *t, uint32_t node)
{
	tally_follow(t);
	each_copies(t, &(struct blow){ ~NODE_BIT(node), ~NODE_BIT(node), 0 }, harm_copies);
}
