/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An orphan waits in the heap, is in the round, or is in the list of the unused. */
#include "cfsd/core/orphans.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/table.h"
#include "wire/rpc/deadline.h"

/* A kernel that still has a file after so many rounds does not merely cache it. */
enum { CACHED_ROUNDS = 5 };
enum { AWAIT_MS = 250 };

struct orphan {
	struct table_link link; /* by inode */
	struct deadline due;
	enum { WAITING, ASKED, UNUSED } state;
	enum orphan_outlook outlook;
	struct orphan *prev, *next; /* while it is ORPHAN_LEAVING, the oldest first */
	struct orphan *prev_unused, *next_unused;
	uint64_t parent, added_ms;
	uint64_t referrer; /* Only this session is asked until it lets go; 0: all are. */
	bool has_others; /* Other sessions may refer to it too. */
	bool is_referred; /* in this round */
	bool is_renewed; /* It was added again during this round. */
	unsigned nr_rounds; /* in which it was referred to */
};

struct orphans {
	struct sessions *sessions;
	uint32_t silence_ms;
	orphans_ask ask;
	void *ctx;
	uint64_t now_ms;
	struct table by_ino;
	struct deadlines waiting;
	struct orphan *leaving, *unused;
	size_t nr_awaiting;
	struct round {
		uint64_t number, until_ms;
		uint64_t awaited_below; /* A mount that cannot be asked may know lower inodes. */
		size_t nr, nr_owed;
		bool is_void;
		struct orphan *asked[ORPHANS_ROUND_MAX];
	} round;
};

int orphans_new(struct sessions *sessions, uint32_t silence_ms, orphans_ask ask, void *ctx,
		struct orphans **ret_o)
{
	struct orphans *o = malloc(sizeof(*o));

	if (!o)
		return -ENOMEM;
	*o = (struct orphans){
		.sessions = sessions, .silence_ms = silence_ms, .ask = ask, .ctx = ctx
	};
	*ret_o = o;
	return 0;
}

void orphans_free(struct orphans *o)
{
	if (!o)
		return;
	deadlines_release(&o->waiting);
	table_drain(&o->by_ino, free);
	free(o);
}

static void set_outlook(struct orphans *o, struct orphan *f, enum orphan_outlook outlook)
{
	if (f->outlook == outlook)
		return;
	if (f->outlook == ORPHAN_LEAVING)
		DL_DELETE(o->leaving, f);
	o->nr_awaiting -= f->outlook == ORPHAN_AWAITS_MOUNT;
	f->outlook = outlook;
	o->nr_awaiting += outlook == ORPHAN_AWAITS_MOUNT;
	if (outlook != ORPHAN_LEAVING)
		return;
	f->added_ms = o->now_ms;
	DL_APPEND(o->leaving, f);
}

static void remove_orphan(struct orphans *o, struct orphan *f)
{
	set_outlook(o, f, ORPHAN_STAYS);
	table_remove(&o->by_ino, &f->link);
	free(f);
}

static void ask_in(struct orphans *o, struct orphan *f, uint64_t ms)
{
	f->state = WAITING;
	deadline_remove(&o->waiting, &f->due);
	if (deadline_add(&o->waiting, &f->due, o->now_ms + ms) < 0)
		abort(); /* out of memory: the file would stay for ever */
}

int orphans_add(struct orphans *o, struct orphan_id id, uint64_t now_ms)
{
	struct orphan *f = table_find(&o->by_ino, id.ino);

	o->now_ms = now_ms;
	if (!f) {
		f = calloc(1, sizeof(*f));
		if (!f)
			return -ENOMEM;
		table_add(&o->by_ino, &f->link, id.ino);
		set_outlook(o, f, ORPHAN_LEAVING);
	}
	f->parent = id.parent;
	f->has_others = true;
	f->is_renewed = f->state == ASKED;
	if (f->state == UNUSED)
		DL_DELETE2(o->unused, f, prev_unused, next_unused);
	if (f->state != ASKED)
		ask_in(o, f, ORPHANS_FIRST_MS);
	return 0;
}

/* ---- a round ---- */

static void note_awaited(void *ctx, uint64_t session, bool is_attached, struct session_kernel *k)
{
	struct orphans *o = ctx;

	(void)session;
	if (!is_attached || (k->round && o->now_ms < k->asked_ms + o->silence_ms))
		o->round.awaited_below = MAX(o->round.awaited_below, k->known_below);
}

/* An open file is added again at its last close. */
static void admit(struct orphans *o, struct orphan *f)
{
	deadline_remove(&o->waiting, &f->due);
	if (session_is_open(o->sessions, f->link.key)) {
		remove_orphan(o, f);
	} else if (f->link.key < o->round.awaited_below) {
		if (f->outlook == ORPHAN_LEAVING)
			set_outlook(o, f, ORPHAN_AWAITS_MOUNT);
		ask_in(o, f, AWAIT_MS);
	} else {
		if (f->outlook == ORPHAN_AWAITS_MOUNT)
			set_outlook(o, f, ORPHAN_LEAVING);
		f->state = ASKED;
		f->is_referred = f->is_renewed = false;
		if (!f->referrer)
			f->has_others = false;
		o->round.asked[o->round.nr++] = f;
	}
}

static void ask_mount(void *ctx, uint64_t session, bool is_attached, struct session_kernel *k)
{
	struct orphans *o = ctx;
	struct round *r = &o->round;
	struct orphan_id ids[ORPHANS_ROUND_MAX];
	size_t nr = 0;

	for (size_t i = 0; is_attached && !k->round && i < r->nr; i++) {
		const struct orphan *f = r->asked[i];

		if (f->link.key < k->known_below && (!f->referrer || f->referrer == session))
			ids[nr++] = (struct orphan_id){ f->link.key, f->parent };
	}
	if (!nr)
		return;
	if (o->ask(o->ctx, session, r->number, ids, nr) < 0) {
		r->is_void = true;
		return;
	}
	k->round = r->number;
	k->asked_ms = o->now_ms;
	r->nr_owed++;
}

static void conclude(struct orphans *o, struct orphan *f)
{
	if (o->round.is_void || f->is_renewed) {
		f->has_others = true;
		ask_in(o, f, ORPHANS_FIRST_MS);
	} else if (f->is_referred) {
		if (++f->nr_rounds >= CACHED_ROUNDS)
			set_outlook(o, f, ORPHAN_STAYS);
		ask_in(o, f,
		       MIN((uint64_t)ORPHANS_FIRST_MS << MIN(f->nr_rounds, 8),
			   ORPHANS_PAUSE_MAX_MS));
	} else if (f->has_others) {
		f->referrer = 0;
		ask_in(o, f, 0);
	} else {
		f->state = UNUSED;
		DL_APPEND2(o->unused, f, prev_unused, next_unused);
	}
}

static void end_round(struct orphans *o)
{
	for (size_t i = 0; i < o->round.nr; i++)
		conclude(o, o->round.asked[i]);
	o->round.nr = o->round.nr_owed = 0;
}

static struct orphan *next_due(const struct orphans *o)
{
	struct deadline *d = deadline_first(&o->waiting);

	return d && d->due <= o->now_ms ?
		       (struct orphan *)((char *)d - offsetof(struct orphan, due)) :
		       NULL;
}

static void begin_round(struct orphans *o)
{
	struct round *r = &o->round;
	struct orphan *f;

	if (!next_due(o))
		return;
	r->number++;
	r->until_ms = o->now_ms + ORPHANS_ROUND_MS;
	r->awaited_below = 0;
	r->is_void = false;
	sessions_each_kernel(o->sessions, note_awaited, o);
	for (size_t i = 0; i < ORPHANS_ROUND_MAX && (f = next_due(o)); i++)
		admit(o, f);
	sessions_each_kernel(o->sessions, ask_mount, o);
	if (!r->nr_owed)
		end_round(o);
}

void orphans_tick(struct orphans *o, uint64_t now_ms)
{
	o->now_ms = now_ms;
	if (o->round.nr_owed && now_ms >= o->round.until_ms) {
		o->round.is_void = true;
		end_round(o);
	}
	if (!o->round.nr_owed)
		begin_round(o);
}

bool orphans_need_tick(const struct orphans *o)
{
	return o->by_ino.nr;
}

/* ---- answers ---- */

static bool is_awaited(const struct orphans *o, uint64_t session, uint64_t round)
{
	const struct session_kernel *k = session_kernel(o->sessions, session);

	return k && k->round == round && round == o->round.number && o->round.nr_owed;
}

void orphans_referred(struct orphans *o, uint64_t session, uint64_t round, uint64_t ino)
{
	struct orphan *f = table_find(&o->by_ino, ino);

	if (!f || f->state != ASKED || !is_awaited(o, session, round))
		return;
	f->has_others |= f->referrer && f->referrer != session;
	f->referrer = session;
	f->is_referred = true;
}

void orphans_answered(struct orphans *o, uint64_t session, uint64_t round, bool is_valid,
		      uint64_t now_ms)
{
	struct session_kernel *k = session_kernel(o->sessions, session);
	bool counts = is_awaited(o, session, round), was_full = o->round.nr == ORPHANS_ROUND_MAX;

	o->now_ms = now_ms;
	if (k && k->round == round)
		k->round = 0;
	if (round != o->round.number || !o->round.nr_owed)
		return;
	o->round.is_void |= !counts || !is_valid;
	if (--o->round.nr_owed)
		return;
	end_round(o);
	if (was_full)
		begin_round(o);
}

uint64_t orphans_take_unused(struct orphans *o)
{
	struct orphan *f = o->unused;
	uint64_t ino = f ? f->link.key : 0;

	if (f) {
		DL_DELETE2(o->unused, f, prev_unused, next_unused);
		remove_orphan(o, f);
	}
	return ino;
}

/* ---- for those who need the space ---- */

enum orphan_outlook orphans_outlook(const struct orphans *o, uint64_t ino)
{
	const struct orphan *f = table_find(&o->by_ino, ino);

	return f ? f->outlook : ORPHAN_STAYS;
}

bool orphans_are_leaving(const struct orphans *o, uint64_t by_ms)
{
	return o->leaving && o->leaving->added_ms <= by_ms;
}

bool orphans_await_mount(const struct orphans *o)
{
	return o->nr_awaiting;
}
