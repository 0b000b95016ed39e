/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/owners.h"

#include <assert.h>
#include <inttypes.h>

#include "cluster/client/confwatch.h"
#include "common/bytes.h"
#include "fuse/delegation/journal.h"
#include "fuse/delegation/owned.h"
#include "fuse/delegation/ships.h"
#include "tests/sim/os/os.h"
#include "tests/sim/os/wraps.h"
#include "wire/level.h"

static struct history *history;
static struct call *(*call_of)(const struct request *rq);
static unsigned first_level; /* of the cluster, as the first mount has found it */
static uint64_t sessions[SIM_MACHINES_MAX];
static const struct request *running; /* what a mount has run last on what it owns */

void owners_start(struct history *h, struct call *(*fn)(const struct request *rq))
{
	history = h;
	call_of = fn;
}

/* ---- mounts ---- */

static unsigned own_machine(void)
{
	return os_self->proc - SIM_CLIENT(0);
}

WRAPS(ships_opened);
void __wrap_ships_opened(struct fstree *t, const struct msg_session_open_rep *rep, bool servers_have_lost)
{
	if (history && t->fs == SIM_FS) {
		assert(history->nr_openings < HISTORY_MAX);
		history->openings[history->nr_openings++] = (struct opening){ os_self->proc, ++history->ticks };
		sessions[own_machine()] = t->kept->session;
		first_level = first_level ?: confwatch_config(t->m->watch)->level ?: LEVEL_FIRST;
	}
	__real_ships_opened(t, rep, servers_have_lost);
}

WRAPS(owned_run);
int __wrap_owned_run(struct owned *o, struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn,
		     struct owned_lack *ret_lack)
{
	running = (const void *)((const char *)req - offsetof(struct request, msg));
	return __real_owned_run(o, env, type, req, rep, txn, ret_lack);
}

static uint64_t inode_freed(const struct txn *txn)
{
	struct batch_item it;
	uint64_t ino;

	for (size_t at = 0; batch_next(txn->meta.buf, txn->meta.len, &at, &it) > 0;)
		if (!it.val && meta_key_number(it.key, it.klen, META_INODE, &ino))
			return ino;
	return 0;
}

static void note_call(struct local_change *l, const struct kept_answer *answer)
{
	enum msg_type type = running->op.type;

	assert(running->op.core.ident == answer->unique);
	l->call = call_of(running);
	if (!l->call)
		return;
	l->made = type == MSG_create ? answer->rep.create.attr.ino : type == MSG_mknod ? answer->rep.mknod.attr.ino : 0;
	if (l->call->local)
		sim_fail(history->sim, "%s happened twice in its mount", call_text(l->call));
	l->call->local = l;
	if (os_self->w->trace)
		world_log(os_self->w, os_self->proc, "%s is carried out here, for ship %" PRIu64, call_text(l->call), l->ship);
}

/* A tenure that began below the level has none. */
static bool has_journal(const struct fstree *t, const struct txn *txn)
{
	struct batch_item it = { 0 };

	for (size_t at = 0; batch_next(txn->meta.buf, txn->meta.len, &at, &it) > 0;) {
		if (*(const char *)it.key != META_JOURNAL)
			continue;
		if (confwatch_config(t->m->watch)->level < FILEOP_LEVEL_REAPPLY)
			sim_fail(history->sim, "a daemon of the last release could take over a journal entry, and would send it");
		return true;
	}
	if (first_level >= FILEOP_LEVEL_REAPPLY)
		sim_fail(history->sim, "a change of ship %" PRIu64 " has no journal entry", t->kept->last_ship);
	return false;
}

WRAPS(ships_note_lost_lock);
void __wrap_ships_note_lost_lock(struct fstree *t, uint32_t uid, uint64_t ino)
{
	for (size_t i = 0; history && i < history->nr_locals; i++)
		history->locals[i].has_lost_lock |= history->locals[i].machine == own_machine() && !history->locals[i].settled;
	__real_ships_note_lost_lock(t, uid, ino);
}

bool owners_is_alive(const struct local_change *l)
{
	return sessions[l->machine] == l->session;
}

WRAPS(ships_load);
uint64_t __wrap_ships_load(struct fstree *t, const struct txn *txn, const struct kept_answer *answer)
{
	uint64_t ship = __real_ships_load(t, txn, answer);
	struct local_change *l;

	if (!history || t->fs != SIM_FS)
		return ship;
	assert(history->nr_locals < HISTORY_MAX);
	l = &history->locals[history->nr_locals++];
	*l = (struct local_change){ .freed = inode_freed(txn),
				    .machine = own_machine(),
				    .tenure = t->kept->tenure,
				    .ship = t->kept->last_ship,
				    .tick = ++history->ticks,
				    .session = t->kept->session,
				    .has_journal = has_journal(t, txn) };
	if (answer)
		note_call(l, answer);
	return ship;
}

/* ---- servers ---- */

static struct state *unload(struct state *s, unsigned machine, struct stored_tenure now)
{
	uint64_t before = s->tenures[machine].shipped;

	if (now.shipped <= before)
		sim_fail(history->sim, "ship %" PRIu64 " of mount%u is applied after ship %" PRIu64, now.shipped, machine + 1, before);
	for (const struct local_change *l = history->locals; l < history->locals + history->nr_locals; l++) {
		if (l->tenure != now.id || l->ship <= before || l->ship > now.shipped)
			continue;
		if (l->ship < now.shipped)
			sim_fail(history->sim, "ship %" PRIu64 " of mount%u has overtaken ship %" PRIu64, now.shipped, machine + 1, l->ship);
		s->is_shipped = true;
		if (l->call)
			history_execute(history, s, l->call, l->made);
		s->model = model_without_charge(s->model, l->freed);
		s = history_add(history, s, s->pos);
	}
	s->is_shipped = true;
	return s;
}

/* Each has a number of its own, and a mount changes nothing before the first take is answered. */
static void check_beginning(const struct state *s, unsigned machine, uint64_t id)
{
	if (s->tenures[machine].id)
		sim_fail(history->sim, "mount%u gets a tenure, and has one", machine + 1);
	for (const struct local_change *l = history->locals; l < history->locals + history->nr_locals; l++)
		if (l->tenure == id)
			sim_fail(history->sim, "a tenure of mount%u that has ended goes on", machine + 1);
}

/* Its value begins with le64 tenure and le64 last ship (cfsd/clients/tenure_io.c). */
struct state *owners_note_key(struct state *s, const struct batch_item *it)
{
	struct stored_tenure was, now;
	unsigned machine = 0;
	uint64_t session = 0;

	meta_key_number(it->key, it->klen, META_TENURE, &session);
	while (machine < SIM_MACHINES_MAX && sessions[machine] != session)
		machine++;
	if (machine == SIM_MACHINES_MAX)
		return s;
	was = s->tenures[machine];
	now = it->val ? (struct stored_tenure){ get_le64(it->val), get_le64((const uint8_t *)it->val + 8) } :
			(struct stored_tenure){ 0, was.shipped };
	world_log(os_self->w, os_self->proc, "mount%u has tenure %" PRIx64 ", ship %" PRIu64, machine + 1, now.id, now.shipped);
	if (!now.id)
		s->voids = was.id && now.shipped == was.shipped;
	else if (now.id == was.id)
		s = unload(s, machine, now);
	else
		check_beginning(s, machine, now.id);
	s->tenures[machine] = now;
	return s;
}

bool owners_have_more(const struct state *s)
{
	for (const struct local_change *l = history->locals; l < history->locals + history->nr_locals; l++)
		if (l->tenure == s->tenures[l->machine].id && l->ship > s->tenures[l->machine].shipped)
			return true;
	return false;
}
