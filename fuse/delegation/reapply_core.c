/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/delegation/reapply_core.h"

#include <errno.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/array.h"
#include "common/bytes.h"
#include "fs/inode/inode.h"

/* A read error may pass, or lead to a repair. */
enum { EIO_TRIES = 50 };

struct change {
	struct journal_item item;
	uint64_t ship;
	unsigned index;
	bool has_lost_name; /* A later change has taken its conflict name away. */
};

struct reapply_core {
	struct reapply_host host;
	void *ctx;
	char node[WIRE_NAME_MAX + 1];
	uint64_t tenure;
	struct change *changes;
	size_t nr, at;
	size_t *missed,
		nr_missed; /* indexes of those before `at` that have not taken their place */
	size_t counts[REAPPLY_LOST + 1];

	/* Of the present stage. */
	unsigned nr_eio;
	bool is_located; /* or known to have no path */
	uint64_t located_parent;
	char path[WIRE_STR_MAX + 1];
	char name[WIRE_NAME_MAX + 1], old_name[WIRE_NAME_MAX + 1];
	bool is_locating;
	struct wire_writer guard, data, proof;
};

/* ---- changes ---- */

/* The inode that gets the new name. */
static uint64_t named_inode(const struct journal_entry *e)
{
	return e->made ?: e->named;
}

/* BASE.conflict-NODE-ID, with no more of BASE than fits and no half of a UTF-8 character. */
static void conflict_name(const struct reapply_core *c, const struct change *ch, const char *base,
			  char ret_name[WIRE_NAME_MAX + 1])
{
	const uint64_t place[] = { c->tenure, ch->ship, ch->index };
	char suffix[WIRE_NAME_MAX + 1];
	size_t len = strlen(base);
	const size_t room = WIRE_NAME_MAX -
			    (size_t)snprintf(suffix, sizeof(suffix), "%sconflict-%.63s-%08x",
					     len ? "." : "", c->node,
					     inode_part_hash("", 0, place, sizeof(place)));

	if (len > room)
		for (len = room; len && (base[len] & 0xc0) == 0x80;)
			len--;
	memmove(ret_name, base, len);
	strcpy(ret_name + len, suffix);
}

/* ---- what earlier conflicts mean for later changes ---- */

/* R6 */
static bool has_missed(const struct reapply_core *c, uint64_t ino)
{
	for (size_t i = 0; i < c->nr_missed; i++) {
		const struct journal_entry *e = c->changes[c->missed[i]].item.entry;

		if (e->subject == ino ||
		    (e->stage != REAPPLY_KEPT && (e->named == ino || e->new_named == ino)))
			return true;
	}
	return false;
}

static bool is_new(const struct reapply_core *c, uint64_t ino)
{
	for (size_t i = c->at; i-- > 0;)
		if (c->changes[i].item.entry->made == ino)
			return true;
	return false;
}

/* The conflict file that has this user's bytes of the subject of E; 0: none yet. */
static uint64_t file_for(const struct reapply_core *c, const struct journal_entry *e)
{
	for (size_t i = 0; i < c->nr_missed; i++) {
		const struct journal_entry *m = c->changes[c->missed[i]].item.entry;

		if (m->stage == REAPPLY_KEPT && m->conflict_file && m->subject == e->subject &&
		    m->uid == e->uid)
			return m->conflict_file;
	}
	return 0;
}

/* The same for the user's directory of R4. */
static uint64_t dir_for(const struct reapply_core *c, const struct journal_entry *e)
{
	for (size_t i = 0; i < c->nr_missed; i++) {
		const struct journal_entry *m = c->changes[c->missed[i]].item.entry;

		if (m->conflict_dir && m->uid == e->uid)
			return m->conflict_dir;
	}
	return 0;
}

/* The change that was to give INO the name WANTED, and has given it a conflict name instead. */
static struct change *diverted_from(const struct reapply_core *c, uint64_t ino,
				    struct op_name_field wanted)
{
	for (size_t i = c->nr_missed; wanted.dir && i-- > 0;) {
		struct change *m = &c->changes[c->missed[i]];
		union op_request q;
		struct op_name_field f;

		if (m->item.entry->stage != REAPPLY_KEPT || m->has_lost_name ||
		    named_inode(m->item.entry) != ino)
			continue;
		f = journal_decode(&m->item, &q).new_name;
		if (f.dir && *f.dir == *wanted.dir && !strcmp(*f.entry, *wanted.entry))
			return m;
	}
	return NULL;
}

/* ---- stages ---- */

static struct change *present(const struct reapply_core *c)
{
	return &c->changes[c->at];
}

static void enter(struct reapply_core *c, enum reapply_stage stage)
{
	__atomic_store_n(&present(c)->item.entry->stage, (uint8_t)stage, __ATOMIC_RELEASE);
	c->nr_eio = 0;
	c->is_located = false;
}

/* The host hears of it first, so a daemon that is killed here tells it twice. */
static void miss(struct reapply_core *c, enum reapply_stage outcome, int status)
{
	const struct journal_entry *e = present(c)->item.entry;
	union op_request q;
	const struct op_reapply row = journal_decode(&present(c)->item, &q);
	const struct op_name_field names[] = { row.old_name, row.new_name };

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (names[i].dir)
			c->host.missed(c->ctx, outcome, *names[i].dir, *names[i].entry, status);
	if (named_inode(e))
		c->host.missed(c->ctx, outcome, named_inode(e), NULL, status);
	if (e->subject && e->subject != named_inode(e))
		c->host.missed(c->ctx, outcome, e->subject, NULL, status);
	enter(c, outcome);
}

/* The present change has its outcome, from this daemon or an earlier one. */
static void go_on(struct reapply_core *c)
{
	const struct journal_entry *e = present(c)->item.entry;
	union op_request q;

	if (e->type && c->nr_missed && (e->stage == REAPPLY_PLACED || e->stage == REAPPLY_KEPT)) {
		struct change *m = diverted_from(c, e->named,
						 journal_decode(&present(c)->item, &q).old_name);

		if (m)
			m->has_lost_name = true;
	}
	if (e->stage != REAPPLY_PLACED)
		c->missed[c->nr_missed++] = c->at;
	c->counts[e->stage] += !!e->type;
	c->at++;
}

/* The change cannot take its place. */
static void leave_place(struct reapply_core *c, enum op_reapply_kind kind, int status)
{
	struct journal_entry *e = present(c)->item.entry;
	const bool is_gone = status == -ENOENT || status == -ESTALE;

	if (is_gone && (kind == OP_REMOVES ||
			(e->flags & JOURNAL_NAMELESS && !c->host.is_open(c->ctx, e->subject)))) {
		enter(c, REAPPLY_MOOT);
	} else if (kind == OP_REMOVES || kind == OP_CHANGES_ATTR || kind == OP_EXCHANGES) {
		miss(c, REAPPLY_LEFT_OUT, status);
	} else if (kind == OP_CHANGES_DATA && (e->conflict_file = file_for(c, e))) {
		enter(c, REAPPLY_TO_FILE);
	} else {
		enter(c, REAPPLY_BESIDE);
	}
}

/* R2, as far as the server cannot know. Of what is new, a lock can only have guarded the name. */
static bool may_try_place(const struct reapply_core *c, const struct op_reapply *row)
{
	const struct journal_entry *e = present(c)->item.entry;

	if (e->subject && !row->goes_by_rights && has_missed(c, e->subject))
		return false;
	if (!(e->flags & JOURNAL_LOCK_LOST) || row->is_nameless)
		return true;
	return is_new(c, row->new_name.dir ? *row->new_name.dir : e->named ?: e->subject);
}

/* R4 */
static void leave_dir(struct reapply_core *c)
{
	struct journal_entry *e = present(c)->item.entry;

	e->conflict_dir = dir_for(c, e);
	enter(c, e->conflict_dir ? REAPPLY_IN_DIR : REAPPLY_MAKE_DIR);
}

/* ---- requests ---- */

static void set_guard(struct reapply_core *c, struct reapply_step *step,
		      struct wire_reapply_guard guard)
{
	struct wire_blob *field = (struct wire_blob *)op_needs(step->type, &step->req).reapply;

	c->guard.len = 0;
	if (wire_put_reapply_guard(&c->guard, &guard) < 0)
		abort(); /* out of memory: the next daemon goes on */
	*field = wire_blob_of(&c->guard);
}

static void add_bytes(struct reapply_core *c, struct msg_write_req *q)
{
	const struct journal_item *item = &present(c)->item;

	q->data = (struct wire_blob){ item->rest, item->entry->rest_len };
	if (!item->entry->head_len)
		return;
	c->data.len = 0;
	wire_put_bytes(&c->data, item->head + q->off, item->entry->head_len);
	if (wire_put_bytes(&c->data, item->rest, item->entry->rest_len) < 0)
		abort(); /* as above */
	q->data = wire_blob_of(&c->data);
}

/* The name F that it takes away may be a conflict name by now. */
static void follow_old_name(struct reapply_core *c, struct op_name_field f)
{
	const struct change *m = diverted_from(c, present(c)->item.entry->named, f);

	if (!m)
		return;
	conflict_name(c, m, *f.entry, c->old_name);
	*f.entry = c->old_name;
	*f.dir = m->item.entry->conflict_dir ?: *f.dir;
}

static void ask_in_place(struct reapply_core *c, struct reapply_step *step,
			 const struct op_reapply *row)
{
	const struct journal_entry *e = present(c)->item.entry;
	struct wire_reapply_guard g = { e->made, e->named, e->new_named, e->subject, e->change, 0 };

	if (row->goes_by_rights)
		g = (struct wire_reapply_guard){ .subject = e->subject, .rights = e->rights };
	follow_old_name(c, row->old_name);
	set_guard(c, step, g);
}

static void ask_conflict_name(struct reapply_core *c, struct reapply_step *step,
			      const struct op_reapply *row)
{
	const struct journal_entry *e = present(c)->item.entry;

	follow_old_name(c, row->old_name);
	conflict_name(c, present(c), *row->new_name.entry, c->name);
	*row->new_name.entry = c->name;
	*row->new_name.dir = e->conflict_dir ?: *row->new_name.dir;
	set_guard(c, step, (struct wire_reapply_guard){ .made = e->made, .named = e->named });
}

static void ask_mknod(struct reapply_core *c, struct reapply_step *step, struct wire_cred cred,
		      uint64_t dir, uint32_t mode)
{
	step->type = MSG_mknod;
	step->req.mknod = (struct msg_mknod_req){
		.cred = cred, .parent = dir, .entry = c->name, .mode = mode
	};
	set_guard(c, step, (struct wire_reapply_guard){ 0 });
}

static const char *last_part(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? slash + 1 : path;
}

/* A subject that has lost its name is named by its number. */
static void ask_conflict_file(struct reapply_core *c, struct reapply_step *step,
			      const struct op_reapply *row)
{
	const struct journal_entry *e = present(c)->item.entry;

	if (!*c->path)
		snprintf(c->path, sizeof(c->path), "inode-%llu", (unsigned long long)e->subject);
	conflict_name(c, present(c), last_part(c->path), c->name);
	ask_mknod(c, step, *row->cred,
		  e->conflict_dir	    ?:
			  c->located_parent ?:
					      e->parent,
		  S_IFREG | 0600);
}

/* The user need not be allowed to write the top directory. */
static void ask_conflict_dir(struct reapply_core *c, struct reapply_step *step,
			     struct wire_cred cred)
{
	/* As wire/fileop.h packs a proof: the capabilities, no groups, all users, all groups. */
	static const uint32_t words[] = {
		1u << CAP_DAC_OVERRIDE, 0, 2, 0, UINT32_MAX, 2, 0, UINT32_MAX
	};

	c->proof.len = 0;
	for (size_t i = 0; i < ARRAY_LEN(words); i++)
		wire_put_u32(&c->proof, &words[i]);
	cred.proof = wire_blob_of(&c->proof);
	conflict_name(c, present(c), "", c->name);
	ask_mknod(c, step, cred, INODE_ROOT, S_IFDIR | 0700);
}

static void ask_note(struct reapply_core *c, struct reapply_step *step, uint64_t dir, uint64_t ino)
{
	step->type = MSG_conflict_note;
	step->req.conflict_note.conflict = (struct wire_conflict){
		dir, c->name, ino, present(c)->item.entry->uid, c->node, c->path
	};
}

/* `path` is that of the conflict file, or of the directory that has the conflict name. */
static void ask_note_of_name(struct reapply_core *c, struct reapply_step *step,
			     struct op_name_field f)
{
	const struct journal_entry *e = present(c)->item.entry;

	if (f.dir) {
		ask_note(c, step, *f.dir, named_inode(e));
		return;
	}
	snprintf(c->name, sizeof(c->name), "%.255s", last_part(c->path));
	ask_note(c, step, c->located_parent, e->conflict_file);
}

static void ask_to_file(struct reapply_core *c, struct reapply_step *step,
			const struct op_reapply *row)
{
	*row->ino = present(c)->item.entry->conflict_file;
	if (row->flags)
		*row->flags &= row->data_flags;
	set_guard(c, step, (struct wire_reapply_guard){ 0 });
}

/* The inode whose path the stage needs first; 0: none. F is the change's new name. */
static uint64_t to_locate(const struct reapply_core *c, struct op_name_field f)
{
	const struct journal_entry *e = present(c)->item.entry;

	if (c->is_located)
		return 0;
	if (e->stage == REAPPLY_NOTE_NAME)
		return f.dir ? *f.dir : e->conflict_file;
	return !f.dir && (e->stage == REAPPLY_BESIDE || e->stage == REAPPLY_IN_DIR) ? e->subject :
										      0;
}

static void ask(struct reapply_core *c, struct reapply_step *step, const struct op_reapply *row)
{
	const struct journal_entry *e = present(c)->item.entry;
	const uint64_t unlocated = to_locate(c, row->new_name);

	c->is_locating = unlocated;
	if (row->write)
		add_bytes(c, row->write);
	if (unlocated) {
		step->type = MSG_locate;
		step->req.locate.ino = unlocated;
	} else if (e->stage == REAPPLY_IN_PLACE) {
		ask_in_place(c, step, row);
	} else if (e->stage == REAPPLY_BESIDE || e->stage == REAPPLY_IN_DIR) {
		(row->new_name.dir ? ask_conflict_name : ask_conflict_file)(c, step, row);
	} else if (e->stage == REAPPLY_NOTE_NAME) {
		ask_note_of_name(c, step, row->new_name);
	} else if (e->stage == REAPPLY_MAKE_DIR) {
		ask_conflict_dir(c, step, *row->cred);
	} else if (e->stage == REAPPLY_NOTE_DIR) {
		conflict_name(c, present(c), "", c->name);
		snprintf(c->path, sizeof(c->path), "%s", c->name);
		ask_note(c, step, INODE_ROOT, e->conflict_dir);
	} else {
		ask_to_file(c, step, row);
	}
}

bool reapply_core_next(struct reapply_core *c, struct reapply_step *ret_step)
{
	while (c->at < c->nr) {
		const struct change *ch = present(c);
		const struct journal_entry *e = ch->item.entry;
		struct op_reapply row;

		if (!e->type && !reapply_is_over(e))
			enter(c, REAPPLY_PLACED);
		if (reapply_is_over(e)) {
			go_on(c);
			continue;
		}
		*ret_step = (struct reapply_step){ e->type, .ship = ch->ship, .index = ch->index,
						   .stage = e->stage };
		ret_step->ident = UINT64_C(1) << 63 | ch->ship << 24 | ch->index << 4 | e->stage;
		row = journal_decode(&ch->item, &ret_step->req);
		if (e->stage == REAPPLY_IN_PLACE && !may_try_place(c, &row)) {
			leave_place(c, row.kind, -ENOTUNIQ);
			continue;
		}
		ask(c, ret_step, &row);
		return true;
	}
	return false;
}

/* ---- answers ---- */

static void take_path(struct reapply_core *c, const struct msg_locate_rep *rep,
		      struct op_name_field wanted)
{
	const bool is_top = rep && !strcmp(rep->path, ".");

	c->is_located = true;
	c->located_parent = rep ? rep->parent : 0;
	snprintf(c->path, sizeof(c->path), "%s", rep ? rep->path : "");
	if (!wanted.dir)
		return;
	conflict_name(c, present(c), *wanted.entry, c->name);
	snprintf(c->path, sizeof(c->path), "%.*s%s%s", (int)(WIRE_STR_MAX - WIRE_NAME_MAX - 1),
		 rep && !is_top ? rep->path : "", rep && !is_top ? "/" : "", c->name);
}

/* The conflict name is made, and people know of it. */
static void use_name(struct reapply_core *c, const struct op_reapply *row)
{
	if (row->is_nameless)
		enter(c, REAPPLY_PLACED);
	else if (row->kind == OP_CHANGES_DATA)
		enter(c, REAPPLY_TO_FILE);
	else
		miss(c, REAPPLY_KEPT, 0);
}

/* A name that the status lacks is no reason to leave a change out, so the outcome of a note does
 * not count. */
static void end_note(struct reapply_core *c, const struct op_reapply *row)
{
	c->host.made(c->ctx, c->path);
	if (present(c)->item.entry->stage == REAPPLY_NOTE_DIR)
		enter(c, REAPPLY_IN_DIR);
	else
		use_name(c, row);
}

static void succeed(struct reapply_core *c, const struct op_reapply *row, const union op_reply *rep)
{
	struct journal_entry *e = present(c)->item.entry;

	if (e->stage == REAPPLY_IN_PLACE) {
		enter(c, REAPPLY_PLACED);
	} else if (e->stage == REAPPLY_MAKE_DIR) {
		e->conflict_dir = rep->mknod.attr.ino;
		enter(c, REAPPLY_NOTE_DIR);
	} else if (e->stage == REAPPLY_TO_FILE) {
		miss(c, REAPPLY_KEPT, 0);
	} else {
		if (row->kind == OP_CHANGES_DATA)
			e->conflict_file = rep->mknod.attr.ino;
		if (e->stage == REAPPLY_BESIDE && !row->is_nameless)
			enter(c, REAPPLY_NOTE_NAME);
		else
			use_name(c, row);
	}
}

/* What a rename was to move still has a name, or another node has removed it. So has the file of a
 * link that finds none. After ESTALE, the directory of the new name has gone. */
static void fail(struct reapply_core *c, const struct op_reapply *row, int status)
{
	const struct journal_entry *e = present(c)->item.entry;

	if (e->stage == REAPPLY_IN_PLACE)
		leave_place(c, row->kind, status);
	else if (e->stage == REAPPLY_BESIDE && (row->kind != OP_RENAMES || status == -ESTALE))
		leave_dir(c);
	else if (row->kind == OP_RENAMES || (e->named && status == -ENOENT))
		miss(c, REAPPLY_LEFT_OUT, status);
	else
		miss(c, REAPPLY_LOST, status);
}

bool reapply_core_answer(struct reapply_core *c, int status, const void *rep)
{
	const enum reapply_stage stage = present(c)->item.entry->stage;
	union op_request q;
	const struct op_reapply row = journal_decode(&present(c)->item, &q);

	if (status == -ENOSPC || status == -ENOMEM || status == -EAGAIN ||
	    (status == -EIO && ++c->nr_eio < EIO_TRIES))
		return true;
	if (c->is_locating)
		take_path(c, status ? NULL : rep, row.new_name);
	else if (stage == REAPPLY_NOTE_NAME || stage == REAPPLY_NOTE_DIR)
		end_note(c, &row);
	else if (status == -EALREADY) /* Its ship had arrived, but the server has forgotten that. */
		enter(c, REAPPLY_PLACED);
	else if (status)
		fail(c, &row, status);
	else
		succeed(c, &row, rep);
	return false;
}

size_t reapply_core_count(const struct reapply_core *c, enum reapply_stage outcome)
{
	return c->counts[outcome];
}

/* ---- life ---- */

int reapply_core_add_item(struct reapply_core *c, const struct journal_item *item, uint64_t ship,
			  unsigned index)
{
	if (ARRAY_RESERVE(c->changes, c->nr + 1) || ARRAY_RESERVE(c->missed, c->nr + 1))
		return -ENOMEM;
	c->changes[c->nr++] = (struct change){ *item, ship, index };
	return 0;
}

int reapply_core_add(struct reapply_core *c, struct cargo *cargo)
{
	struct journal_item item;
	unsigned index = 0;
	int r = 0;

	for (size_t at = 0; !r && journal_next(cargo, &at, &item);)
		r = reapply_core_add_item(c, &item, cargo->number, index++);
	return r;
}

struct reapply_core *reapply_core_new(const struct reapply_host *host, void *ctx, const char *node,
				      uint64_t tenure)
{
	struct reapply_core *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->host = *host;
	c->ctx = ctx;
	c->tenure = tenure;
	snprintf(c->node, sizeof(c->node), "%s", node);
	return c;
}

void reapply_core_free(struct reapply_core *c)
{
	if (!c)
		return;
	wire_writer_release(&c->guard);
	wire_writer_release(&c->data);
	wire_writer_release(&c->proof);
	free(c->changes);
	free(c->missed);
	free(c);
}
