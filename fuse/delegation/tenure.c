/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Requests that wait are looked at again from the timer only, so no caller of this file finds another request answered meanwhile. */
#include "fuse/delegation/tenure.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/client/confwatch.h"
#include "cluster/config/times.h"
#include "common/nsec.h"
#include "fs/ops/own.h"
#include "fuse/delegation/journal.h"
#include "fuse/delegation/leased_jobs.h"
#include "fuse/delegation/owned.h"
#include "fuse/delegation/ships.h"
#include "fuse/objects/upload.h"

/* A tenure that is not used ends: others need not ask for it then, nor wait when this node dies. */
enum { IDLE_MS = 2000, LOOK_MS = 250 };
/* O7: an inode is asked for when its streak of changes at the server is so long, and these set the streak back. */
enum { STREAK_DIR = 2, STREAK_FILE = 4, STREAK_MS = 1000 };
enum { AFTER_REVOKE = -4, AFTER_GIVING = -32, AFTER_REFUSAL = -64, AFTER_RECALL = -256 };
/* Only an owner's writes bypass the primary. So a bulk write needs no streak, and counts as a change for each so many bytes. */
enum { BULK_STREAK_BYTES = 32 << 10 };
/* When so many tenures in a row were refused, it is hardly because of the inodes: the disks may be short of room. The mount pauses then. */
enum { REFUSALS_MAX = 4, REFUSED_MS = 250 };
/* A rename may need two directories, two names, numbers and quota. */
enum { TAKES_MAX = 8, FIRST_INODES = 32 };
/* To free all that a full tenure had would keep the loop for tens of milliseconds, and the next malloc() for as long again. */
enum { SWEPT_INODES = 256, SWEEP_MS = 1 };

struct settler {
	mailbox_fn done;
	void *ctx;
	uint64_t tenure;
	struct settler *next;
};

struct tenure {
	struct fstree *t;
	struct owned *owned; /* NULL: there is no tenure, or its last ship is under way */
	struct owned *ended; /* what is not freed yet of the last one */
	bool begun;	     /* the server has said that it knows it */
	/* Below that level, entries are of no use, and an older daemon that takes over would send them. */
	bool has_journal;
	unsigned nr_refusals; /* of tenures, in a row */
	uint64_t begin_at_ms;
	uint64_t used_ms;
	uint64_t freed_in; /* the ship that tells the server of the inode that was freed or given up last */
	bool has_orphans;
	uint64_t reaped_ms; /* when they were looked at last */
	uint64_t next_ino, end_ino; /* numbers that the last tenure has left */
	struct txn txn;
	struct wire_writer entry_buffer;
	struct leased_jobs leased_jobs;
	struct request *waiting, **last_waiting;
	struct settler *settlers;
	uv_timer_t timer;

	struct client_op take; /* under way while it has a request */
	struct msg_take_req question;
	char entry[WIRE_NAME_MAX + 1];
	struct batch quotas;
};

static void on_timer(uv_timer_t *timer);

static void wake(struct fstree *t)
{
	struct tenure *te = t->tenure;

	if (te->waiting || te->settlers)
		uv_timer_start(&te->timer, on_timer, 0, 0);
}

static struct owned_inode *find(const struct tenure *te, uint64_t ino)
{
	return te->owned ? owned_find(te->owned, ino) : NULL;
}

bool tenure_owns(const struct fstree *t, uint64_t ino)
{
	return find(t->tenure, ino);
}

bool tenure_is_ahead(const struct fstree *t, uint64_t ino)
{
	const struct owned_inode *in = find(t->tenure, ino);

	return in && ships_owe(t, in->ship);
}

/* ---- what is worth owning (O7) ---- */

static void set_back(struct vnode *in, int streak)
{
	if (in && in->streak > streak)
		in->streak = streak;
}

void tenure_note_revoke(struct vnode *in)
{
	set_back(in, AFTER_REVOKE);
}

/* The inodes that a change names: its directories first. Returns how many. */
static size_t subjects_of(const struct op_needs *needs, uint64_t ret[OP_NAMES_MAX + OP_INODES_MAX])
{
	size_t n = 0;

	for (size_t i = 0; i < OP_NAMES_MAX && needs->names[i].parent; i++)
		ret[n++] = needs->names[i].parent;
	for (size_t i = 0; i < OP_INODES_MAX && needs->inodes[i].ino; i++)
		ret[n++] = needs->inodes[i].ino;
	return n;
}

static int streak_of(const struct fstree *t, const struct vnode *in)
{
	return in->streak > 0 && uv_now(t->loop) > in->streak_ms + STREAK_MS ? 0 : in->streak;
}

/*
 * Who has a tenure already is at work in a tree, and the next directory is likely to be his as well. BESIDE_OWNED: the change names an
 * owned inode, too, which would have to be given back for it.
 */
static bool is_worth_taking(const struct tenure *te, uint64_t ino, bool beside_owned, bool is_bulk)
{
	const struct vnode *in = vnode_find(te->t->vnodes, ino);

	if (!in || ino == INODE_ROOT)
		return false;
	return streak_of(te->t, in) >= (beside_owned ? AFTER_GIVING : is_bulk ? 0 : !in->attr ? STREAK_FILE : te->begun ? 0 : STREAK_DIR);
}

/* The first subject that is not owned, if all such are worth it; else 0. */
static uint64_t subject_to_take(const struct tenure *te, const struct op_needs *needs)
{
	uint64_t subjects[OP_NAMES_MAX + OP_INODES_MAX], first = 0;
	size_t n = subjects_of(needs, subjects);
	bool any_owned = false;

	for (size_t i = 0; i < n; i++)
		any_owned |= tenure_owns(te->t, subjects[i]);
	for (size_t i = n; i-- > 0;) {
		if (find(te, subjects[i]))
			continue;
		if (!is_worth_taking(te, subjects[i], any_owned, upload_bytes(te->t, needs)))
			return 0;
		first = subjects[i];
	}
	return first;
}

/* ---- beginning and end ---- */

bool tenure_is_allowed(const struct fstree *t)
{
	const struct config_fs *fs = config_fs_by_id(confwatch_config(t->m->watch), t->fs);

	return !t->m->conf.ack_copies && fs && !fs->ack_copies;
}

static bool may_begin(const struct fstree *t)
{
	if (!tenure_is_allowed(t) || uv_now(t->loop) < t->tenure->begin_at_ms)
		return false;
	return !t->kept->tenure && !t->m->nr_closing && client_is_open(t->client);
}

/* No inode may bear its number from an earlier one. The session's is random, and the count is spread over all bits. */
static int begin(struct tenure *te)
{
	struct kept_tree *k = te->t->kept;
	uint64_t id = (k->session + ++k->nr_tenures * UINT64_C(0x9e3779b97f4a7c16)) | 1;
	int r = owned_new(id, &te->owned);

	if (r < 0)
		return r;
	k->tenure = id;
	te->has_journal = confwatch_config(te->t->m->watch)->level >= FILEOP_LEVEL_REAPPLY;
	owned_use_numbers(te->owned, te->next_ino, te->end_ino);
	te->used_ms = uv_now(te->t->loop);
	uv_timer_start(&te->timer, on_timer, te->waiting ? 0 : LOOK_MS, 0);
	return 0;
}

static void forget(struct tenure *te)
{
	te->next_ino = owned_next_ino(te->owned);
	te->end_ino = te->next_ino + owned_numbers_left(te->owned);
	owned_free(te->ended);
	te->ended = owned_free_some(te->owned, SWEPT_INODES);
	te->owned = NULL;
	leased_jobs_release(&te->leased_jobs);
	te->begun = te->has_orphans = false;
	te->take.refusal = -ESTALE; /* It must not begin the tenure anew. */
	wake(te->t);
}

/* O5 */
static void hand_over(struct fstree *t, struct owned_inode *in, uint32_t tokens, uint8_t flags)
{
	flags |= (in->held ? HANDOVER_HELD : 0) | (in->linger_ms > uv_now(t->loop) ? HANDOVER_LINGERS : 0);
	if (tokens || flags)
		ships_hand_over(t, &(struct wire_handover){ in->ino, (uint8_t)tokens, flags });
	in->held = false;
}

static void hand_over_all(struct fstree *t)
{
	for (struct owned_inode *in = NULL; (in = owned_next(t->tenure->owned, in));)
		hand_over(t, in, in->granted, 0);
	forget(t->tenure);
}

void tenure_give_up(struct fstree *t)
{
	struct tenure *te = t->tenure;

	/* To send can lose the session, which ends the tenure as well. */
	if (te->owned)
		ships_send(t);
	if (te->owned)
		ships_send_last(t, hand_over_all);
}

int tenure_recalled(struct fstree *t, uint64_t id, uint64_t ino)
{
	if (id != t->kept->tenure)
		return -ENOENT;
	set_back(vnode_find(t->vnodes, ino), AFTER_RECALL);
	tenure_give_up(t);
	return 0;
}

int tenure_settle(struct fstree *t, mailbox_fn done, void *ctx)
{
	struct settler *s = malloc(sizeof(*s));

	if (!s)
		return -ENOMEM;
	*s = (struct settler){ done, ctx, t->kept->tenure, NULL };
	LL_APPEND(t->tenure->settlers, s);
	tenure_give_up(t);
	wake(t);
	return 0;
}

/* ---- at the server ---- */

static void give_back(struct tenure *te, uint64_t ino)
{
	struct owned_inode *in = find(te, ino);

	if (!in)
		return;
	hand_over(te->t, in, in->granted, HANDOVER_GIVEN);
	owned_give_back(te->owned, in);
	set_back(vnode_find(te->t->vnodes, ino), AFTER_GIVING);
}

/* O4. What a name of another's directory leads to is known by the look-up that the kernel has made first. */
static void prepare_change(struct tenure *te, const struct request *rq, const struct op_needs *needs)
{
	uint64_t subjects[OP_NAMES_MAX + OP_INODES_MAX], children[OP_NAMES_MAX] = { 0 };
	struct fstree *t = te->t;

	for (size_t i = 0; te->owned && i < OP_NAMES_MAX && needs->names[i].parent; i++) {
		const struct op_name *name = &needs->names[i];

		children[i] = owned_child(te->owned, name->parent, name->entry);
		if (!children[i])
			children[i] = walk_seen(t->walks, request_thread(rq), name->parent, name->entry);
	}
	for (size_t i = 0; i < OP_NAMES_MAX; i++)
		give_back(te, children[i]);
	for (size_t i = subjects_of(needs, subjects); i-- > 0;) {
		struct vnode *in = vnode_find(t->vnodes, subjects[i]);

		give_back(te, subjects[i]);
		if (in) {
			in->streak = MIN(streak_of(t, in) + 1 + (int)(upload_bytes(t, needs) / BULK_STREAK_BYTES), STREAK_FILE);
			in->streak_ms = uv_now(t->loop);
		}
	}
}

/* The server ends locks and TOKEN_STORE with the last hold, so it has to know of that one. True: the next ship may tell it. */
static bool prepare_read(struct tenure *te, const struct op_needs *needs)
{
	struct owned_inode *in = find(te, needs->inodes[0].ino);
	bool tells = in && (needs->by == OP_BY_LOCKS || needs->inodes[0].wants & TOKEN_STORE);

	if (tells)
		hand_over(te->t, in, 0, 0);
	return tells;
}

/* True: no change that is still here concerns the inode that the server is needed for. Freed inodes are covered by `freed_in`. */
static bool is_apart(const struct tenure *te, struct owned_lack lack)
{
	const struct owned_inode *in = lack.what == LACKS_SERVER ? find(te, lack.ino) : NULL;

	return lack.what == LACKS_INODE || (in && in->ship <= client_last_ship(te->t->client));
}

/* APART: if it changes nothing, the changes that have not left do not concern it. */
static void ask_server(struct tenure *te, struct request *rq, const struct op_needs *needs, bool apart)
{
	struct fstree *t = te->t;

	if (rq->op.core.change)
		prepare_change(te, rq, needs);
	else if (prepare_read(te, needs))
		apart = false;
	if (!apart || rq->op.core.change || needs->lists || te->freed_in > client_last_ship(t->client))
		ships_send(t); /* O3 */
	client_submit(t->client, &rq->op);
}

/* ---- taking ---- */

static void on_taken(struct client_op *op, int status, const void *rep)
{
	struct tenure *te = (struct tenure *)((char *)op - offsetof(struct tenure, take));

	op->req = NULL;
	wake(te->t);
	if (op->refusal)
		return;
	if (!status) {
		te->begun = true;
		te->nr_refusals = 0;
		if (owned_take(te->owned, &te->question, rep) < 0)
			tenure_give_up(te->t);
	} else if (status == -EBUSY && !te->begun) {
		forget(te);
		te->t->kept->tenure = 0;
		if (++te->nr_refusals >= REFUSALS_MAX)
			te->begin_at_ms = uv_now(te->t->loop) + REFUSED_MS;
	} else if (!te->begun) {
		tenure_give_up(te->t);
	}
}

/* Twice as many inodes as were changed since the last time: who goes through a directory in order gets more and more of them. */
static uint32_t inodes_wanted(const struct tenure *te, const struct request *rq, uint64_t dir)
{
	const struct owned_inode *in = find(te, dir);

	return !rq->op.core.change ? 0 : in ? MIN(2 * in->nr_changes + 1, OWN_NAMES_MAX) : FIRST_INODES;
}

static void take(struct tenure *te, const struct request *rq, uint64_t ino, const char *entry)
{
	snprintf(te->entry, sizeof(te->entry), "%s", entry);
	te->question = (struct msg_take_req){ .tenure = te->t->kept->tenure,
					      .ino = ino,
					      .entry = te->entry,
					      .inodes = inodes_wanted(te, rq, ino),
					      .numbers = !owned_numbers_left(te->owned) && op_needs(rq->op.type, &rq->msg).names[0].parent,
					      .quotas = { te->quotas.buf, (uint32_t)te->quotas.len } };
	te->take = (struct client_op){ .type = MSG_take, .req = &te->question, .done = on_taken, .core.overtakes = !ino && te->begun };
	client_submit(te->t->client, &te->take);
}

static void wait_here(struct tenure *te, struct request *rq)
{
	rq->next = NULL;
	*te->last_waiting = rq;
	te->last_waiting = &rq->next;
}

/* The name of the request that is in the directory, or leads to the inode, that is lacking. False: there is none. */
static bool find_name(struct tenure *te, const struct request *rq, const struct op_needs *needs, struct owned_lack lack, struct op_name *ret)
{
	for (size_t i = 0; i < OP_NAMES_MAX && needs->names[i].parent; i++) {
		*ret = needs->names[i];
		if (lack.what == LACKS_NAME ? ret->parent == lack.ino && !owned_knows(te->owned, ret->parent, ret->entry) :
					      ret->parent == lack.ino || owned_child(te->owned, ret->parent, ret->entry) == lack.ino)
			return true;
	}
	*ret = (struct op_name){ .parent = lack.ino, .entry = lack.what == LACKS_NAME ? rq->name : "" };
	return lack.what != LACKS_INODE || lack.ino == needs->inodes[0].ino || lack.ino == needs->inodes[1].ino;
}

/* Asks for what RQ lacks, unless it has done so in vain. True: RQ waits. */
static bool asks_for(struct tenure *te, struct request *rq, const struct op_needs *needs, struct owned_lack lack)
{
	struct op_name name;
	uint64_t question;

	if (lack.what == LACKS_SERVER || !find_name(te, rq, needs, lack, &name))
		return false;
	question = walk_hash(name.parent, name.entry) + lack.what;
	/* Every ship that arrives wakes those who wait, so the answer may just not be here yet. */
	if (!te->take.req && (rq->asked == question || rq->nr_takes == TAKES_MAX))
		return false;
	wait_here(te, rq);
	if (te->take.req)
		return true;
	rq->asked = question;
	rq->nr_takes++;
	te->quotas.len = 0;
	owned_needed_quota(te->owned, &te->txn, &te->quotas);
	take(te, rq, name.parent, name.entry);
	return true;
}

/* O1. The answer to any take shows that the tenure was alive when the change came, however long it is on the way. */
static bool waits_until_fresh(struct tenure *te, struct request *rq)
{
	if (client_heard_within(te->t->client, uv_now(te->t->loop) - rq->came_ms + TIME_FRESH_MS))
		return false;
	wait_here(te, rq);
	te->quotas.len = 0;
	if (!te->take.req)
		take(te, rq, 0, "");
	return true;
}

/* ---- here ---- */

static bool is_in_use(const struct tenure *te, const struct owned_inode *in)
{
	const struct vnode *vn = vnode_find(te->t->vnodes, in->ino);

	return in->linger_ms > uv_now(te->t->loop) || (vn && (vn->nr_holds || vn->nr_opens));
}

static bool keeps_removed(const struct tenure *te)
{
	return confwatch_config(te->t->m->watch)->level >= FILEOP_LEVEL_REFERRED;
}

static bool kernel_may_refer(const struct tenure *te, uint64_t ino)
{
	const struct vnode *vn = vnode_find(te->t->vnodes, ino);

	return (vn && vn->nr_lookups) || !vnodes_are_sure_of(te->t->vnodes, ino);
}

/* INO loses its last name: does it have to stay for somebody? */
static bool is_wanted(void *ctx, uint64_t ino)
{
	const struct request *rq = ctx;
	struct tenure *te = rq->t->tenure;
	struct owned_inode *in = find(te, ino);

	if (op_needs(rq->op.type, &rq->msg).shared)
		in->linger_ms = uv_now(te->t->loop) + TIME_WALK_MS;
	te->has_orphans |= keeps_removed(te) || is_in_use(te, in);
	return is_in_use(te, in);
}

/* O2. 1: te->txn has happened; else as ships_make_room(), or -ESTALE: the tenure has ended meanwhile. */
static int commit(struct tenure *te, const struct kept_answer *answer)
{
	uint64_t next = owned_next_ino(te->owned), end = next + owned_numbers_left(te->owned), ship;
	int r = ships_make_room(te->t, &te->txn, next, end);

	if (r == -EAGAIN)
		r = te->owned ? ships_make_room(te->t, &te->txn, next, end) : -ESTALE;
	if (r <= 0)
		return r;
	ship = ships_load(te->t, &te->txn, answer);
	r = owned_apply(te->owned, &te->txn, ship);
	if (r < 0)
		abort(); /* out of memory: the next daemon ships it, and answers the kernel */
	if (r)
		te->freed_in = ship;
	return 1;
}

/* Only the server can ask all kernels whether they refer to it (cfsd/core/orphans.h). */
static void give_orphan(struct tenure *te, struct owned_inode *in)
{
	if (!kernel_may_refer(te, in->ino)) {
		cache_revoke(te->t->cache, in->ino, in->granted);
		in->granted = 0;
	}
	give_back(te, in->ino);
	te->freed_in = client_last_ship(te->t->client) + 1;
	ships_send_soon(te->t);
}

/* True: it is one that has to stay. MAY_WAIT: for the kernel to forget it, which it mostly does at once. */
static bool reap(struct tenure *te, struct owned_inode *in, bool may_wait)
{
	bool is_referred;

	if (!owned_is_orphan(in))
		return false;
	is_referred = keeps_removed(te) && kernel_may_refer(te, in->ino);
	if (is_in_use(te, in) || (is_referred && may_wait))
		return true;
	if (is_referred || (keeps_removed(te) && !in->is_made)) {
		give_orphan(te, in);
		return false;
	}
	txn_clear(&te->txn);
	if (owned_reap(te->owned, in->ino, &te->txn) < 0)
		return true;
	return (te->has_journal && journal_add_blank(&te->txn) < 0) || commit(te, NULL) <= 0;
}

void tenure_note_forget(struct fstree *t, uint64_t ino)
{
	struct owned_inode *in = t->tenure->has_orphans ? find(t->tenure, ino) : NULL;

	if (in)
		reap(t->tenure, in, true);
}

/* True: the server has never heard of this hold. */
static bool release(struct tenure *te, uint64_t ino)
{
	struct owned_inode *in = find(te, ino);
	bool held = in && in->held;

	if (!in)
		return false;
	in->held = false;
	in->granted &= ~(uint32_t)TOKEN_STORE;
	/* A file of O_TMPFILE is an orphan that is_wanted() has never seen. */
	if (reap(te, in, true) && te->owned)
		te->has_orphans = true;
	return held;
}

/* While a revoke of its contents is not answered, the server would take the answer for the end of new tokens, too. */
static void grant(struct tenure *te, const struct request *rq, const void *rep)
{
	const struct op_outcome out = op_outcome(rq->op.type, &rq->msg, rep);
	struct owned_inode *in = find(te, out.opens);

	if (in)
		in->held = true;
	for (const struct op_grant *g = out.grants; g < out.grants + OP_GRANTS_MAX && g->tokens; g++) {
		const struct vnode *vn = g->want & TOKEN_DATA ? vnode_find(te->t->vnodes, g->ino) : NULL;

		in = find(te, g->ino);
		*g->tokens = !in ? 0 : vn && vn->revoke ? g->want & TOKEN_ATTR : g->want;
		if (in)
			in->granted |= *g->tokens;
	}
}

static void answer(struct request *rq, int status, const void *rep)
{
	rq->op.done(&rq->op, status, status < 0 ? NULL : rep);
}

static int add_entry(struct tenure *te, const struct request *rq, const struct fs_view *view, const union op_reply *rep)
{
	const uint32_t job = leased_job_of(&te->leased_jobs, te->t->m->conf.state_dir, request_thread(rq));

	return journal_add(&te->txn, view, &(struct journal_call){ rq->op.type, &rq->msg, rep, job }, &te->entry_buffer);
}

/* False: the server has to do it, and *ret_lack says why. */
static bool run(struct tenure *te, struct request *rq, const struct op_needs *needs, struct owned_lack *ret_lack)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer scratch = { 0 };
	struct op_env env = { .level = confwatch_config(te->t->m->watch)->level, .now_ns = nsec_now(),
			      .is_open = is_wanted, .is_open_ctx = rq, .keeps_removed = keeps_removed(te), .scratch = &scratch };
	struct kept_answer a = { .unique = rq->op.core.ident };
	int status, done;

	txn_clear(&te->txn);
	status = owned_run(te->owned, &env, rq->op.type, &rq->msg, &a.rep, &te->txn, ret_lack);
	if (ret_lack->what)
		return (rq->op.core.change || ret_lack->what == LACKS_NAME) && asks_for(te, rq, needs, *ret_lack);
	if (rq->op.core.change && waits_until_fresh(te, rq))
		return true;
	if (!status)
		status = client_check(te->t->client, &rq->op);
	if (!status && te->has_journal && !txn_is_empty(&te->txn))
		status = add_entry(te, rq, env.view, &a.rep);
	done = status || txn_is_empty(&te->txn) ? 1 : commit(te, a.unique ? &a : NULL);
	if (!done)
		wait_here(te, rq);
	if (done <= 0)
		return !done;
	if (!status)
		grant(te, rq, &a.rep);
	te->used_ms = uv_now(te->t->loop);
	rq->stamp = cache_stamp(te->t->cache);
	if (owned_is_full(te->owned))
		tenure_give_up(te->t);
	else
		ships_send_if_full(te->t);
	answer(rq, status, &a.rep);
	return true;
}

/* ---- what an earlier daemon has done ---- */

struct reopening {
	struct client_op op; /* first */
	struct msg_open_req msg;
	struct request *rq;
	union op_reply rep;
};

static void on_reopened(struct client_op *op, int status, const void *rep)
{
	struct reopening *re = (struct reopening *)op;

	if (!status)
		re->rep.create.attr = ((const struct msg_open_rep *)rep)->attr;
	answer(re->rq, status, &re->rep);
	free(re);
}

/* The noted reply has no tokens. The hold of a file that it made has died with that daemon; no other change opens. */
static void answer_again(struct request *rq, const union op_reply *rep)
{
	uint64_t ino = op_outcome(rq->op.type, &rq->msg, rep).opens;
	struct reopening *re = ino ? malloc(sizeof(*re)) : NULL;

	if (!re) {
		answer(rq, ino ? -ENOMEM : 0, rep);
		return;
	}
	*re = (struct reopening){ { .type = MSG_open, .req = &re->msg, .done = on_reopened }, { .ino = ino }, rq, *rep };
	client_submit(rq->t->client, &re->op);
}

/* ---- who answers ---- */

static bool may_run(struct tenure *te, const struct request *rq, const struct op_needs *needs)
{
	uint64_t subjects[OP_NAMES_MAX + OP_INODES_MAX];
	size_t n = subjects_of(needs, subjects);

	if (needs->remote || needs->by != OP_BY_VIEW || rq->undo_log)
		return false;
	if (!rq->op.core.change)
		return te->owned && client_is_fresh(te->t->client);
	/* Without a journal, its loss would count as that of a program's change. */
	if (needs->expendable && !te->has_journal)
		return false;
	/* An earlier daemon may have sent it, and only the server knows. */
	if (rq->op.core.again)
		return false;
	/* Its answer comes late, and only a slot remembers for so long that it was done. */
	if (rq->durable)
		return false;
	while (n && find(te, subjects[n - 1]))
		n--;
	return !n || (subject_to_take(te, needs) && (te->owned || (!rq->nr_takes && may_begin(te->t) && !begin(te))));
}

static void route(struct tenure *te, struct request *rq)
{
	const struct op_needs needs = op_needs(rq->op.type, &rq->msg);
	uint64_t subjects[OP_NAMES_MAX + OP_INODES_MAX];
	struct owned_lack lack = { 0 };

	if (needs.closes && release(te, needs.closes)) {
		answer(rq, 0, NULL);
		return;
	}
	if (!needs.closes && may_run(te, rq, &needs) && run(te, rq, &needs, &lack))
		return;
	for (size_t i = rq->nr_takes ? subjects_of(&needs, subjects) : 0; i-- > 0;)
		set_back(vnode_find(te->t->vnodes, subjects[i]), AFTER_REFUSAL);
	ask_server(te, rq, &needs, needs.closes || is_apart(te, lack));
}

void tenure_submit(struct request *rq)
{
	struct fstree *t = rq->t;
	const struct kept_answer *before = rq->op.core.again && rq->op.core.change ? ships_answered(t, rq->op.core.ident) : NULL;

	if (before) {
		rq->op.sent_losses = t->kept->nr_losses + 1;
		answer_again(rq, &before->rep);
		return;
	}
	uv_update_time(t->loop);
	rq->came_ms = uv_now(t->loop);
	rq->asked = rq->nr_takes = 0;
	route(t->tenure, rq);
}

/* ---- the timer ---- */

static void route_waiting(struct tenure *te)
{
	struct request *rq = te->waiting, *next;

	te->waiting = NULL;
	te->last_waiting = &te->waiting;
	for (; rq; rq = next) {
		next = rq->next;
		if (rq->op.core.given_up)
			answer(rq, -EINTR, NULL);
		else
			route(te, rq);
	}
}

static void reap_all(struct tenure *te)
{
	bool left = false;

	for (struct owned_inode *in = owned_next(te->owned, NULL), *next; in; in = te->owned ? next : NULL) {
		next = owned_next(te->owned, in);
		left |= reap(te, in, false);
	}
	te->has_orphans = left && te->owned;
}

static void on_timer(uv_timer_t *timer)
{
	struct tenure *te = timer->data;
	struct fstree *t = te->t;
	uint64_t now = uv_now(t->loop);

	route_waiting(te);
	for (struct settler *s; (s = te->settlers) && (!s->tenure || s->tenure != t->kept->tenure); free(s)) {
		te->settlers = s->next;
		s->done(s->ctx);
	}
	if (te->has_orphans && now >= te->reaped_ms + LOOK_MS) {
		te->reaped_ms = now;
		reap_all(te);
	}
	if (!te->waiting && now >= te->used_ms + IDLE_MS)
		tenure_give_up(t);
	te->ended = owned_free_some(te->ended, SWEPT_INODES);
	if ((te->owned || te->ended) && !uv_is_active((uv_handle_t *)timer))
		uv_timer_start(timer, on_timer, te->ended ? SWEEP_MS : LOOK_MS, 0);
}

/* ---- life ---- */

int tenure_start(struct fstree *t)
{
	struct tenure *te = calloc(1, sizeof(*te));

	if (!te)
		return -ENOMEM;
	te->t = t;
	te->last_waiting = &te->waiting;
	uv_timer_init(t->loop, &te->timer);
	te->timer.data = t->tenure = te;
	return ships_start(t, wake);
}

static void timer_closed(uv_handle_t *h)
{
	struct tenure *te = h->data;

	for (struct settler *s; (s = te->settlers); free(s))
		te->settlers = s->next;
	owned_free(te->owned);
	owned_free(te->ended);
	txn_release(&te->txn);
	wire_writer_release(&te->entry_buffer);
	leased_jobs_release(&te->leased_jobs);
	batch_release(&te->quotas);
	free(te);
}

void tenure_stop(struct fstree *t)
{
	ships_stop(t);
	if (t->tenure)
		uv_close((uv_handle_t *)&t->tenure->timer, timer_closed);
}
