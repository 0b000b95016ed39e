/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/repeats.h"

#include <assert.h>
#include <string.h>
#include <sys/stat.h>

#include "fuse/delegation/reapply_core.h"
#include "tests/sim/oracle/owners.h"
#include "tests/sim/os/os.h"
#include "tests/sim/os/wraps.h"

static struct history *history;
/* By machine. A step that is sent again, also by the next daemon, is the same call. */
static struct {
	struct reapply_step step;
	struct call *call;
	uint64_t ident; /* of that call */
} latest[SIM_MACHINES_MAX];

void repeats_start(struct history *h)
{
	history = h;
}

/* ---- mounts ---- */

static unsigned own_machine(void)
{
	return os_self->proc - SIM_CLIENT(0);
}

static struct local_change *change_of(const struct reapply_step *step)
{
	unsigned index = 0;

	for (struct local_change *l = history->locals; l < history->locals + history->nr_locals;
	     l++)
		if (l->machine == own_machine() && owners_is_alive(l) && l->ship == step->ship &&
		    index++ == step->index)
			return l;
	return NULL;
}

static struct call call_for(const struct reapply_step *step)
{
	const union op_request *q = &step->req;

	switch ((int)step->type) {
	case MSG_create:
		return (struct call){ CALL_CREATE, .uid = q->create.cred.uid,
				      .ino = q->create.parent, .name = name_add(q->create.entry),
				      .mode = q->create.mode & 07777 };
	case MSG_mknod:
		return (struct call){ S_ISDIR(q->mknod.mode) ? CALL_MKDIR : CALL_CREATE,
				      .uid = q->mknod.cred.uid, .ino = q->mknod.parent,
				      .name = name_add(q->mknod.entry),
				      .mode = q->mknod.mode & 07777 };
	case MSG_link:
		return (struct call){ CALL_LINK, .ino = q->link.parent,
				      .name = name_add(q->link.entry), .other = q->link.ino };
	case MSG_unlink:
		return (struct call){ CALL_UNLINK, .ino = q->unlink.parent,
				      .name = name_add(q->unlink.entry) };
	case MSG_rmdir:
		return (struct call){ CALL_RMDIR, .ino = q->rmdir.parent,
				      .name = name_add(q->rmdir.entry) };
	case MSG_rename:
		return (struct call){ CALL_RENAME, .ino = q->rename.parent,
				      .name = name_add(q->rename.entry),
				      .other = q->rename.new_parent,
				      .to = name_add(q->rename.new_entry) };
	case MSG_write:
		return (struct call){ CALL_WRITE, .ino = q->write.ino,
				      .first = (unsigned)(q->write.off / CELL_BYTES),
				      .count = q->write.data.len / CELL_BYTES };
	default:
		assert(step->type == MSG_setattr);
		if (q->setattr.valid & SETATTR_SIZE)
			return (struct call){ CALL_TRUNCATE, .ino = q->setattr.ino,
					      .count = (unsigned)(q->setattr.size / CELL_BYTES) };
		return (struct call){ CALL_CHMOD, .ino = q->setattr.ino,
				      .mode = q->setattr.mode & 07777 };
	}
}

struct call *repeats_call(void)
{
	typeof(*latest) *m = &latest[own_machine()];
	struct local_change *l = change_of(&m->step);
	struct call c;

	if (m->call && m->ident == m->step.ident)
		return m->call;
	if (l && !l->call)
		return NULL; /* The model does not follow the programs that test quotas. */
	if (!l) {
		sim_fail(history->sim, "mount%u repeats a change that no program has made",
			 own_machine() + 1);
		return NULL;
	}
	c = call_for(&m->step);
	c.repeats = l;
	c.is_in_place = m->step.stage == REAPPLY_IN_PLACE;
	m->ident = m->step.ident;
	return m->call = history_call(history, &c);
}

WRAPS(reapply_core_next);
bool __wrap_reapply_core_next(struct reapply_core *c, struct reapply_step *ret_step)
{
	const bool has_step = __real_reapply_core_next(c, ret_step);

	if (has_step)
		latest[own_machine()].step = *ret_step;
	for (size_t i = 0; history && !has_step && i < history->nr_locals; i++)
		if (history->locals[i].machine == own_machine() && !history->locals[i].settled)
			history->locals[i].settled = ++history->ticks;
	return has_step;
}

/* ---- the end ---- */

static bool is_same_file(const struct model_inode *a, const struct model_inode *b)
{
	return a && b && a->size == b->size && !memcmp(a->cells, b->cells, sizeof(a->cells));
}

/* The file whose bytes C changes, or takes a name from, in M; 0: none. */
static uint64_t file_at_stake(const struct model *m, const struct call *c)
{
	uint64_t ino = 0;

	if (call_writes(c) || c->kind == CALL_TRUNCATE)
		return c->ino;
	if (c->kind == CALL_UNLINK)
		ino = model_find(m, c->ino)->entries[c->name];
	else if (c->kind == CALL_RENAME)
		ino = model_find(m, c->other)->entries[c->to];
	return ino && !model_find(m, ino)->is_dir ? ino : 0;
}

/* The moment AT is that of a repetition. */
static void check_harmless(struct history *h, size_t at)
{
	const struct call *c = h->moments[at].call, *first = c->repeats->call;
	const struct model *seen = h->moments[c->repeats->moment - 1].model,
			   *found = h->moments[at - 1].model;
	const uint64_t ino = file_at_stake(found, c);

	if (c->is_in_place && ino && !is_same_file(model_find(seen, ino), model_find(found, ino)))
		sim_fail(h->sim, "%s destroys what its mount has not seen", call_text(c));
	if (call_writes(c) &&
	    (c->count != first->count ||
	     c->first != (first->kind == CALL_APPEND ? model_find(seen, first->ino)->size :
						       first->first)))
		sim_fail(h->sim, "%s writes other cells than call %u", call_text(c), first->number);
}

/* Does C store the change itself, and not only prepare a place for it? */
static bool stores_change(const struct call *c, uint64_t made)
{
	const struct local_change *l = c->repeats;

	return l->made ? made == l->made : !made;
}

static bool changes_name(const struct model *before, const struct model *after, uint64_t dir,
			 unsigned name)
{
	const struct model_inode *a = model_find(before, dir), *b = model_find(after, dir);

	return a != b && (!a || !b || !b->nlink || a->entries[name] != b->entries[name]);
}

/* Is the moment AT in the way of L? Another name in the same directory is not. */
static bool is_in_the_way(const struct history *h, size_t at, const struct local_change *l)
{
	const struct model *before = h->moments[at - 1].model, *after = h->moments[at].model;
	const struct call *c = l->call, *other = h->moments[at].call;
	const bool has_name = c->kind <= CALL_RENAME;

	if (c->kind == CALL_RENAME && other && other->kind == CALL_RENAME &&
	    other->name >= FILE_NAMES)
		return true; /* That may make a loop of it. */
	if (has_name && (changes_name(before, after, c->ino, c->name) ||
			 (c->kind == CALL_RENAME && changes_name(before, after, c->other, c->to))))
		return true;
	for (const uint64_t *ino = l->touched; ino < l->touched + l->nr_touched; ino++)
		if (!(has_name &&
		      (*ino == c->ino || (c->kind == CALL_RENAME && *ino == c->other))) &&
		    model_find(before, *ino) != model_find(after, *ino))
			return true;
	return false;
}

static bool has_rival(const struct history *h, const struct local_change *l)
{
	for (size_t at = l->lost->moment + 1;
	     at < h->nr_moments && h->moments[at].made < l->settled; at++) {
		const struct call *c = h->moments[at].call;

		if (!(c && c->repeats && c->repeats->tenure == l->tenure) &&
		    is_in_the_way(h, at, l))
			return true;
	}
	return false;
}

static bool servers_lost_since(const struct history *h, const struct local_change *l)
{
	for (size_t at = 0; at < h->nr_line; at++)
		if ((h->line[at]->recovered || h->line[at]->notes_loss) &&
		    h->line[at]->made > l->tick && (!l->settled || h->line[at]->made < l->settled))
			return true;
	return l->lost->recovered;
}

static bool is_nameless_then(const struct history *h, const struct local_change *l)
{
	const struct model_inode *in = model_find(h->moments[l->moment].model, l->call->ino);

	return !in || !in->nlink;
}

/* FOLLOWS_MISS: an earlier change of its tenure has not taken its place. */
static void check_stored(struct history *h, const struct local_change *l, bool follows_miss)
{
	const struct call *c = l->call;
	const bool brings_data = l->made || ((call_writes(c) || c->kind == CALL_TRUNCATE) &&
					     !is_nameless_then(h, l));

	if (!l->has_journal || !owners_is_alive(l) || servers_lost_since(h, l))
		return;
	if (!l->repeated && brings_data)
		sim_fail(h->sim, "%s is nowhere, and its machine has stayed up", call_text(c));
	if (l->fate != FATE_PLACED && !follows_miss && !has_rival(h, l) &&
	    !is_nameless_then(h, l) && !l->has_lost_lock)
		sim_fail(h->sim, "%s is not in its place, and nobody else has changed that",
			 call_text(c));
}

/* What it was to remove has gone, or nobody can see the file that it was to change. */
static bool is_moot(const struct history *h, const struct local_change *l)
{
	const struct call *c = l->call;

	if (c->kind != CALL_UNLINK && c->kind != CALL_RMDIR)
		return c->kind > CALL_RENAME && is_nameless_then(h, l);
	for (size_t at = l->lost->moment; at < h->nr_moments && h->moments[at].made < l->settled;
	     at++) {
		const struct model_inode *dir = model_find(h->moments[at].model, c->ino);

		if (!dir || !dir->entries[c->name])
			return true;
	}
	return false;
}

void repeats_check(struct history *h)
{
	uint64_t missed_in[SIM_MACHINES_MAX] = { 0 }; /* tenures */

	for (size_t at = 1; at < h->nr_moments; at++) {
		const struct call *c = h->moments[at].call;

		if (!c || !c->repeats)
			continue;
		if (!c->repeats->lost ||
		    (c->repeats->repeated && stores_change(c, h->moments[at].made_ino))) {
			sim_fail(h->sim, "%s repeats call %u, which is stored already",
				 call_text(c), c->repeats->call->number);
			return;
		}
		check_harmless(h, at);
		if (!stores_change(c, h->moments[at].made_ino))
			continue;
		c->repeats->repeated = at;
		c->repeats->fate = c->is_in_place ? FATE_PLACED : FATE_ELSEWHERE;
		h->sim->changes.placed += c->is_in_place;
		h->sim->changes.in_conflict += !c->is_in_place;
	}
	for (struct local_change *l = h->locals; l < h->locals + h->nr_locals; l++) {
		if (!l->lost || l->stored || !l->call)
			continue;
		if (!l->repeated && l->settled && !servers_lost_since(h, l))
			l->fate = is_moot(h, l) ? FATE_MOOT : FATE_ELSEWHERE;
		check_stored(h, l, missed_in[l->machine] == l->tenure);
		if (l->fate != FATE_PLACED)
			missed_in[l->machine] = l->tenure;
	}
}

size_t repeats_skip(const struct history *h, const struct call *c, size_t place)
{
	for (const struct local_change *l = h->locals;
	     h->sim->changes.placed && l < h->locals + h->nr_locals; l++)
		if (l->repeated > place && SIM_CLIENT(l->machine) == c->machine &&
		    place >= l->lost->moment && c->called > l->lost->made)
			place = l->repeated;
	return place;
}
