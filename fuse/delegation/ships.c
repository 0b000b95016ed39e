/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/delegation/ships.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cluster/client/confwatch.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "fuse/delegation/journal.h"
#include "fuse/delegation/reapply.h"
#include "fuse/delegation/window.h"
#include "fuse/objects/upload.h"
#include "fuse/restart/cargo.h"

/*
 * So long a change waits for company, and so many times that if the company keeps coming. A ship costs three machines as much as a
 * dozen changes cost this one.
 */
enum { GATHER_MS = 4, GATHERS_MAX = 3, COMPANY = 8 };
/* Bulk writes wait longer, so that they fill an object. A ship waits at most UPLOAD_MS for that to be stored. */
enum { BULK_GATHERS_MAX = 25, BULK_BYTES = 8 << 10, UPLOAD_MS = 15000, NOTICE_MS = 300 };

struct ship {
	struct client_op op; /* first */
	struct fstree *t;
	struct msg_ship_req msg;
	struct cargo *cargo; /* NULL: it has only handovers */
	struct cargo_packed packed;
	struct upload *upload;
	uint64_t launched_ms;
	bool has_come_back; /* The server has refused it, so the client has it no longer. */
	bool is_stranded; /* Its tenure has ended, and its changes are repeated. */
	struct wire_writer handovers;
	struct ship *prev, *next;
};

struct ships {
	struct fstree *t;
	void (*arrived)(struct fstree *t);
	uv_timer_t timer;
	struct cargo *loading;	      /* of the next ship; NULL: none yet */
	struct wire_writer handovers; /* the same */
	unsigned nr_gathers;	      /* So often the next ship has waited GATHER_MS, */
	unsigned nr_loaded;	      /* and so many changes have come in the current wait. */
	size_t bulk_bytes;	      /* of the next ship */
	uv_timer_t notice_timer;      /* runs while a ship waits for its object */
	struct client_op notice;      /* under way while it has a request */
	struct msg_ship_req notice_msg;
	struct ship *under_way;	      /* by their numbers */
	struct window window;
	struct reapply *reapply;		/* NULL: no ship is stranded */
	bool any_back;			/* one has come back */
	uint64_t lost_first, lost_last; /* numbers of the ships that were lost last; 0: none */
};

/* Programs were answered, and the next daemon may have the memory: the cargo outlives this one. */
static void *or_abort(void *p)
{
	if (!p)
		abort();
	return p;
}

/* ---- losses ---- */

static void note_lost_inode(void *ctx, uint64_t ino)
{
	struct fstree *t = ctx;

	if (vnode_lost(t->vnodes, ino))
		log_warn("mount", "inode %" PRIu64 " has lost changes; find %s -inum %" PRIu64 " shows its path",
			 fstree_st_ino(t, ino),
			 t->m->conf.dir, fstree_st_ino(t, ino));
}

static void lose(struct ship *sh, const char *why)
{
	struct ships *s = sh->t->ships;

	if (!sh->cargo || !journal_each_changed(sh->cargo, note_lost_inode, sh->t))
		return;
	for (struct ship *later = sh; later; later = later->next)
		if (later->cargo)
			reapply_rule_out(later->cargo);
	if (s->loading)
		reapply_rule_out(s->loading);
	if (s->lost_last != UINT64_MAX)
		log_warn("mount", "changes below %s in filesystem %u were not written back and are lost: %s", sh->t->m->conf.dir, sh->t->fs, why);
	mount_note_loss(sh->t->m);
	sh->t->kept->nr_lost_ships++;
	if (sh->msg.number > s->lost_last)
		s->lost_first = sh->msg.number;
	s->lost_last = UINT64_MAX; /* until the session opens again */
}

int ships_refuse(struct fstree *t, const struct client_op *op)
{
	const struct op_needs needs = op_needs(op->type, op->req);
	struct vnode *in = needs.bytes.len || needs.resizes ? vnode_find(t->vnodes, needs.bytes.ino) : NULL;
	const struct ships *s = t->ships;

	if (op->core.change && s->lost_first && op->after >= s->lost_first && op->after <= s->lost_last)
		return -EIO;
	/* Others may have written where those pages would go. */
	if (in && needs.pages && in->void_pages) {
		vnode_lost(t->vnodes, in->ino);
		return -EIO;
	}
	return in && !needs.pages ? vnode_tell_loss(in) : 0;
}

/* ---- sending ---- */

static const enum kept_kind cargo_kinds[] = { KEPT_CARGO, KEPT_LARGE_CARGO }; /* by `is_large` */

static void drop_cargo(struct ships *s, struct cargo *c)
{
	window_remove(&s->window, c->is_large);
	kept_drop(s->t->m->kept, cargo_kinds[c->is_large], c);
}

static void ship_free(struct ships *s, struct ship *sh)
{
	DL_DELETE(s->under_way, sh);
	upload_free(sh->upload);
	txn_release(&sh->packed.own);
	wire_writer_release(&sh->handovers);
	free(sh);
}

static void note_uploaders(struct fstree *t, const struct msg_ship_rep *rep)
{
	if (rep && rep->nr_uploaders)
		t->nr_uploaders = rep->nr_uploaders;
}

static void finish(struct ship *sh)
{
	struct fstree *t = sh->t;

	if (sh->cargo)
		drop_cargo(t->ships, sh->cargo);
	if (sh->msg.flags & SHIP_LAST) {
		t->kept->tenure = 0;
		kept_shrink(t->m->kept, KEPT_CARGO);
		kept_shrink(t->m->kept, KEPT_LARGE_CARGO);
	}
	ship_free(t->ships, sh);
	t->ships->arrived(t);
}

/* A server that refuses a ship ends the tenure and fences the session. The next session stores what it can of the changes. */
static bool comes_back(struct ship *sh)
{
	struct client *client = sh->t->client;
	const bool follows_one = sh->t->ships->any_back;

	if (!follows_one && !(sh->cargo && reapply_is_possible(sh->cargo)))
		return false;
	sh->has_come_back = sh->t->ships->any_back = true;
	if (!follows_one) {
		client_pause(client, true);
		client_reopen(client);
	}
	return true;
}

static void on_arrival(struct client_op *op, int status, const void *rep)
{
	struct ship *sh = (struct ship *)op;
	struct fstree *t = sh->t;
	const bool is_refused = status < 0 && !op->refusal && !client_is_gone(t->client);

	note_uploaders(t, rep);
	if (sh->cargo && sh->cargo->is_large)
		window_adapt(&t->ships->window, !status && sh->msg.parts.len, sh->launched_ms, uv_now(t->loop));
	if (is_refused && comes_back(sh))
		return;
	if (is_refused)
		lose(sh, strerror(-status));
	finish(sh);
}

static void on_uploaded(void *ctx)
{
	struct ship *sh = ctx;

	client_release(sh->t->client, &sh->op);
}

static void on_noticed(struct client_op *op, int status, const void *rep)
{
	(void)status;
	note_uploaders(((struct ships *)((char *)op - offsetof(struct ships, notice)))->t, rep);
	op->req = NULL;
}

/* A server that has recalled the tenure would take a mount without ships for a dead one. */
static void watch_uploads(uv_timer_t *timer)
{
	struct ships *s = timer->data;
	struct ship *sh = s->under_way;

	while (sh && !sh->op.core.is_held)
		sh = sh->next;
	if (!sh) {
		uv_timer_stop(timer);
	} else if (sh->op.refusal || uv_now(timer->loop) >= sh->launched_ms + UPLOAD_MS) {
		upload_free(TAKE_PTR(sh->upload));
		on_uploaded(sh);
	} else if (!s->notice.req) {
		s->notice_msg = (struct msg_ship_req){ .tenure = sh->msg.tenure, .flags = SHIP_COMING };
		s->notice = (struct client_op){ .type = MSG_ship, .req = &s->notice_msg, .done = on_noticed, .core.overtakes = true };
		client_submit(s->t->client, &s->notice);
	}
}

/* Only a cargo that IS_NEW may become an object, because an earlier daemon may have used its name. */
static void launch(struct ships *s, struct cargo *cargo, uint8_t flags, bool is_new)
{
	struct ship *sh = or_abort(calloc(1, sizeof(*sh)));
	struct fstree *t = s->t;

	if (s->handovers.err || (cargo && cargo_pack(cargo, &sh->packed) < 0))
		or_abort(NULL);
	sh->t = t;
	sh->cargo = cargo;
	sh->handovers = s->handovers;
	wire_writer_init(&s->handovers);
	sh->msg = (struct msg_ship_req){ .tenure = t->kept->tenure,
					 .number = cargo ? cargo->number : ++t->kept->last_ship,
					 .flags = flags,
					 .batch = sh->packed.keys,
					 .extents = sh->packed.extents,
					 .handovers = { sh->handovers.buf, (uint32_t)sh->handovers.len } };
	/* Its programs were answered, so it is never given up. */
	sh->op = (struct client_op){ .type = MSG_ship, .req = &sh->msg, .done = on_arrival, .core.soft_ms = CLIENT_NEVER_MS };
	sh->upload = is_new ? upload_begin(t, &sh->msg, on_uploaded, sh) : NULL;
	sh->op.core.is_held = sh->upload;
	sh->launched_ms = uv_now(t->loop);
	if (sh->upload && !uv_is_active((uv_handle_t *)&s->notice_timer))
		uv_timer_start(&s->notice_timer, watch_uploads, NOTICE_MS, NOTICE_MS);
	DL_APPEND(s->under_way, sh);
	client_submit_ship(t->client, &sh->op, sh->msg.number);
}

void ships_send(struct fstree *t)
{
	struct ships *s = t->ships;
	struct cargo *cargo = s->loading;

	if (!cargo && !s->handovers.len)
		return;
	s->loading = NULL;
	uv_timer_stop(&s->timer);
	launch(s, cargo, 0, cargo);
}

void ships_send_last(struct fstree *t, void (*add)(struct fstree *t))
{
	assert(!t->ships->loading);
	if (add)
		add(t);
	launch(t->ships, NULL, SHIP_LAST, false);
}

bool ships_owe(const struct fstree *t, uint64_t number)
{
	const struct ships *s = t->ships;

	for (const struct ship *sh = s->under_way; sh && sh->msg.number <= number; sh = sh->next)
		if (sh->cargo)
			return true;
	return s->loading && s->loading->number <= number;
}

/* ---- loading ---- */

static void on_timer(uv_timer_t *timer)
{
	struct ships *s = timer->data;
	bool busy = s->nr_loaded >= COMPANY;

	s->nr_loaded = 0;
	s->nr_gathers++;
	if (s->nr_gathers < BULK_GATHERS_MAX && s->bulk_bytes > s->nr_gathers * (size_t)BULK_BYTES)
		return;
	if (!busy || s->nr_gathers >= GATHERS_MAX)
		ships_send(s->t);
}

/* NULL: too many are under way. */
static struct cargo *add_cargo(struct ships *s, const struct txn *first)
{
	const struct mount *m = s->t->m;
	const bool is_large = confwatch_config(m->watch)->level >= LARGE_CARGO_LEVEL && upload_is_bulk(s->t, first);
	struct cargo *c;

	if (!window_has_room(&s->window, is_large, uv_now(m->loop)))
		return NULL;
	c = is_large ? kept_add(m->kept, KEPT_LARGE_CARGO, s->t->fs) : NULL;
	if (c)
		c->is_large = true;
	else
		c = kept_add(m->kept, KEPT_CARGO, s->t->fs);
	if (c)
		window_add(&s->window, c->is_large);
	__atomic_signal_fence(__ATOMIC_SEQ_CST); /* It counts once it has a number. */
	return c;
}

int ships_make_room(struct fstree *t, const struct txn *txn, uint64_t first_ino, uint64_t end_ino)
{
	struct ships *s = t->ships;

	if (s->loading && s->loading->end_ino == end_ino && cargo_with(s->loading, txn))
		return 1;
	if (!cargo_with(NULL, txn))
		return -ENOBUFS;
	if (s->loading) {
		ships_send(t);
		return -EAGAIN;
	}
	s->loading = add_cargo(s, txn);
	if (!s->loading)
		return s->window.used ? 0 : -ENOBUFS;
	s->loading->number = ++t->kept->last_ship;
	s->loading->first_ino = first_ino;
	s->loading->end_ino = end_ino;
	s->nr_gathers = s->nr_loaded = 0;
	s->bulk_bytes = 0;
	uv_timer_start(&s->timer, on_timer, GATHER_MS, GATHER_MS);
	return 1;
}

/* The answer comes first, and says by the cargo's lengths whether its change followed. */
uint64_t ships_load(struct fstree *t, const struct txn *txn, const struct kept_answer *answer)
{
	struct cargo *c = t->ships->loading;

	if (answer) {
		struct kept_answer *k = &t->kept->answers[t->kept->nr_answers++ % KEPT_ANSWERS];

		__atomic_store_n(&k->unique, 0, __ATOMIC_RELEASE);
		__atomic_signal_fence(__ATOMIC_SEQ_CST);
		k->ship = c->number;
		k->lengths = cargo_with(c, txn);
		k->rep = answer->rep;
		__atomic_store_n(&k->unique, answer->unique, __ATOMIC_RELEASE);
	}
	cargo_add(c, txn);
	t->ships->nr_loaded++;
	t->ships->bulk_bytes += upload_is_bulk(t, txn) ? txn->extents.len : 0;
	return c->number;
}

void ships_send_if_full(struct fstree *t)
{
	if (t->ships->loading && cargo_is_full(t->ships->loading))
		ships_send(t);
}

void ships_send_soon(struct fstree *t)
{
	struct ships *s = t->ships;

	if (uv_is_active((uv_handle_t *)&s->timer))
		return;
	s->nr_gathers = s->nr_loaded = 0;
	s->bulk_bytes = 0;
	uv_timer_start(&s->timer, on_timer, GATHER_MS, GATHER_MS);
}

const struct kept_answer *ships_answered(const struct fstree *t, uint64_t unique)
{
	for (const struct kept_answer *k = t->kept->answers; k < t->kept->answers + KEPT_ANSWERS; k++)
		if (k->unique == unique)
			return k;
	return NULL;
}

void ships_hand_over(struct fstree *t, const struct wire_handover *h)
{
	wire_put_handover(&t->ships->handovers, h);
}

/* ---- a new session ---- */

static void guess_stores(void *ctx, uint64_t ino)
{
	struct ship *sh = ctx;

	if (vnode_find(sh->t->vnodes, ino)->nr_mappable)
		wire_put_handover(&sh->handovers, &(struct wire_handover){ .ino = ino, .tokens = TOKEN_DATA | TOKEN_STORE });
}

/*
 * Tokens are void, and the session has just said what it holds. But the kernel may have pages that were stored into, and the server
 * must know before the tenure ends.
 */
static void renew_handovers(struct ship *sh)
{
	sh->handovers.len = 0;
	if (sh->msg.flags & SHIP_LAST) {
		sh->msg.flags |= SHIP_GUESSED;
		vnodes_for_each_open(sh->t->vnodes, guess_stores, sh);
	}
	sh->msg.handovers = (struct wire_blob){ sh->handovers.buf, (uint32_t)sh->handovers.len };
}

/* Those are being written back since the session was lost, and the server has not kept track of what others wrote (cfsd/core/late.h). */
static void void_stores(struct ship *sh)
{
	struct wire_blob left = sh->msg.handovers;
	struct wire_handover h;

	while (own_next_handover(&left, &h) > 0) {
		struct vnode *in = vnode_find(sh->t->vnodes, h.ino);

		if (in && h.tokens & TOKEN_STORE)
			in->void_pages = in->dropping;
	}
}

static void finish_those_back(struct ships *s)
{
	s->any_back = false;
	for (struct ship *sh = s->under_way, *next; sh; sh = next) {
		next = sh->next;
		if (sh->has_come_back)
			finish(sh);
	}
}

static void on_reapplied(struct fstree *t)
{
	for (struct ship *sh = t->ships->under_way; sh; sh = sh->next)
		sh->is_stranded = false;
	reapply_free(TAKE_PTR(t->ships->reapply));
	finish_those_back(t->ships);
}

/* It stays in the client's queue, which is paused, and ends there when its changes are stored. */
static void strand(struct ship *sh)
{
	struct ships *s = sh->t->ships;

	if (!s->reapply)
		s->reapply = or_abort(reapply_new(sh->t, on_reapplied));
	if (reapply_add(s->reapply, sh->cargo) < 0)
		or_abort(NULL);
	sh->is_stranded = true;
}

void ships_opened(struct fstree *t, const struct msg_session_open_rep *rep, bool servers_have_lost)
{
	static const char after_loss[] = "the servers lost changes that came before them";
	struct ships *s = t->ships;

	if (s->reapply && servers_have_lost)
		reapply_abandon(s->reapply);
	for (struct ship *sh = s->under_way; sh; sh = sh->next) {
		if (sh->is_stranded && servers_have_lost)
			lose(sh, after_loss);
		if (sh->op.refusal)
			continue;
		if (rep->tenure == sh->msg.tenure && !s->any_back) {
			renew_handovers(sh);
			continue;
		}
		sh->op.refusal = -ESTALE;
		if (sh->msg.number <= rep->shipped)
			continue;
		if (sh->cargo && !servers_have_lost && reapply_is_possible(sh->cargo))
			strand(sh);
		else
			lose(sh, servers_have_lost ? after_loss : "this mount was unreachable while another mount needed the files");
		void_stores(sh);
	}
	for (struct ship *sh = s->under_way; sh; sh = sh->next)
		if (sh->is_stranded)
			reapply_note_ended_jobs(sh->cargo);
	if (s->lost_last == UINT64_MAX) {
		s->lost_last = t->kept->last_ship;
		client_follow_ship(t->client, ++t->kept->last_ship);
	}
	if (!s->reapply && s->any_back) {
		finish_those_back(s);
		client_pause(t->client, false);
	}
}

void ships_encode_holds(struct fstree *t, struct wire_writer *opens)
{
	const size_t len = opens->len;
	size_t nr_left = 0;

	for (struct ship *sh = t->ships->under_way; sh; sh = sh->next)
		nr_left += sh->cargo && reapply_is_possible(sh->cargo) ? reapply_encode_holds(sh->cargo, opens) : 0;
	if (!nr_left)
		opens->len = len;
}

void ships_note_lost_lock(struct fstree *t, uint32_t uid, uint64_t ino)
{
	for (struct ship *sh = t->ships->under_way; sh; sh = sh->next)
		if (sh->cargo)
			reapply_note_lost_lock(sh->cargo, uid, ino);
}

/* ---- life ---- */

/* Of those that an earlier daemon has left the first behind NUMBER. */
static struct cargo *left_behind(struct fstree *t, uint64_t number)
{
	struct cargo *first = NULL;

	for (size_t i = 0; i < ARRAY_LEN(cargo_kinds); i++)
		for (struct cargo *c = NULL; (c = kept_next(t->m->kept, cargo_kinds[i], t->fs, c));)
			if (c->number > number && (!first || c->number < first->number))
				first = c;
	return first;
}

bool ships_are_kept(const struct fstree *t)
{
	return kept_next(t->m->kept, KEPT_CARGO, t->fs, NULL) || kept_next(t->m->kept, KEPT_LARGE_CARGO, t->fs, NULL);
}

static void forget_unloaded(struct fstree *t, const struct cargo *c)
{
	for (struct kept_answer *k = t->kept->answers; k < t->kept->answers + KEPT_ANSWERS; k++)
		if (k->ship == c->number && k->lengths > c->lengths)
			k->unique = 0;
}

static void inherit(struct ships *s)
{
	struct fstree *t = s->t;

	for (size_t i = 0; i < ARRAY_LEN(cargo_kinds); i++)
		for (struct cargo *c = NULL; (c = kept_next(t->m->kept, cargo_kinds[i], t->fs, c));)
			if (!c->number)
				kept_drop(t->m->kept, cargo_kinds[i], c);
	for (struct cargo *c = left_behind(t, 0); c; c = left_behind(t, c->number)) {
		forget_unloaded(t, c);
		cargo_recover(c);
		window_add(&s->window, c->is_large);
		launch(s, c, 0, false);
	}
	if (t->kept->tenure)
		ships_send_last(t, NULL);
	else
		client_follow_ship(t->client, t->kept->last_ship);
}

int ships_start(struct fstree *t, void (*arrived)(struct fstree *t))
{
	struct ships *s = calloc(1, sizeof(*s));

	if (!s)
		return -ENOMEM;
	s->t = t;
	s->arrived = arrived;
	uv_timer_init(t->loop, &s->timer);
	uv_timer_init(t->loop, &s->notice_timer);
	s->notice_timer.data = s->timer.data = t->ships = s;
	inherit(s);
	return 0;
}

static void timer_closed(uv_handle_t *h)
{
	struct ships *s = h->data;

	while (s->under_way)
		ship_free(s, s->under_way);
	wire_writer_release(&s->handovers);
	free(s);
}

static void notice_timer_closed(uv_handle_t *h)
{
	uv_close((uv_handle_t *)&((struct ships *)h->data)->timer, timer_closed);
}

void ships_stop(struct fstree *t)
{
	if (!t->ships)
		return;
	for (struct ship *sh = t->ships->under_way; sh; sh = sh->next)
		upload_free(TAKE_PTR(sh->upload));
	reapply_free(TAKE_PTR(t->ships->reapply));
	uv_timer_stop(&t->ships->timer);
	uv_close((uv_handle_t *)&t->ships->notice_timer, notice_timer_closed);
}
