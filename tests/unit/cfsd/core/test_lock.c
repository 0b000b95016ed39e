/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who decides about a file, over all that can happen to mounts and servers; and random histories in which mounts behave. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/core/lock.h"

enum { KEEP = 5000, QUIET = 16, FILE_INO = 7 };

static struct locks *new_table(void)
{
	struct lock_conf conf = { .recall_ms = 1000, .keep_ms = KEEP, .quiet = QUIET };
	struct locks *t;

	cr_assert_eq(locks_new(&conf, &t), 0);
	return t;
}

static int ops[16]; /* only their addresses */

static struct wire_filelock lock_of(uint64_t session, int type)
{
	return (struct wire_filelock){ .ino = FILE_INO, .session = session, .owner = 1, .type = (uint8_t)type, .end = 9 };
}

static void ask(struct locks *t, uint64_t session, int type, bool wait, int op, uint64_t now)
{
	lock_ask(t, &(struct lock_request){ .lock = lock_of(session, type), .wait = wait, .op = &ops[op] }, now);
}

static struct lock_action next(struct locks *t, enum lock_action_kind kind)
{
	const struct lock_action *a = lock_next_action(t);
	struct lock_action got;

	cr_assert_not_null(a);
	cr_assert_eq(a->kind, kind, "%d instead of %d", a->kind, kind);
	got = *a;
	lock_action_done(t);
	return got;
}

static void none(struct locks *t)
{
	cr_assert_null(lock_next_action(t));
}

static void noted(struct locks *t, uint64_t session, bool may_hold)
{
	struct lock_action a = next(t, LOCK_NOTE);

	cr_assert_eq(a.session, session);
	cr_assert_eq(a.ino, FILE_INO);
	cr_assert_eq(a.may_hold, may_hold);
}

static void answered(struct locks *t, int op, int status)
{
	struct lock_action a = next(t, LOCK_ANSWER);

	cr_assert_eq(a.op, &ops[op]);
	cr_assert_eq(a.status, status, "%d instead of %d", a.status, status);
	cr_assert_eq(a.yours, 0);
}

static uint64_t given(struct locks *t, int op)
{
	struct lock_action a = next(t, LOCK_ANSWER);

	cr_assert_eq(a.op, &ops[op]);
	cr_assert_eq(a.status, 0);
	cr_assert_neq(a.yours, 0);
	return a.yours;
}

static void no_loss(void *ctx, uint64_t ino)
{
	(void)ctx;
	cr_assert(false, "locks of %d are lost", (int)ino);
}

static void count_loss(void *ctx, uint64_t ino)
{
	cr_assert_eq(ino, FILE_INO);
	++*(int *)ctx;
}

/* One and two ask in turn: both are known here. */
static void share(struct locks *t)
{
	uint64_t yours;

	ask(t, 1, FILELOCK_NONE, false, 1, 0);
	noted(t, 1, true);
	yours = given(t, 1);
	ask(t, 2, FILELOCK_NONE, false, 2, 0);
	next(t, LOCK_RECALL);
	lock_returned(t, 1, FILE_INO, yours, NULL, 0, 0);
	noted(t, 2, true);
	answered(t, 2, 0);
	none(t);
}

Test(lock, its_only_user_decides_alone_until_another_asks)
{
	struct wire_filelock held = lock_of(1, FILELOCK_EXCLUSIVE);
	struct locks *t = new_table();
	uint64_t yours;

	ask(t, 1, FILELOCK_EXCLUSIVE, false, 1, 0);
	noted(t, 1, true);
	yours = given(t, 1);
	none(t);
	ask(t, 2, FILELOCK_SHARED, true, 2, 0);
	cr_assert_eq(next(t, LOCK_RECALL).yours, yours);
	none(t);
	/* What it says about another time does not count. */
	lock_returned(t, 1, FILE_INO, yours + 1, NULL, 0, 0);
	none(t);
	lock_returned(t, 1, FILE_INO, yours, &held, 1, 0);
	noted(t, 2, true);
	none(t);
	ask(t, 1, FILELOCK_NONE, false, 1, 0);
	answered(t, 1, 0);
	answered(t, 2, 0);
	none(t);
	locks_free(t);
}

Test(lock, a_file_is_ones_own_again_when_the_others_are_quiet)
{
	struct locks *t = new_table();

	share(t);
	for (int i = 1; i < QUIET; i++) {
		ask(t, 1, i % 2 ? FILELOCK_SHARED : FILELOCK_NONE, false, 1, 0);
		answered(t, 1, 0);
	}
	ask(t, 1, FILELOCK_NONE, false, 1, 0);
	noted(t, 2, false);
	given(t, 1);
	none(t);
	locks_free(t);
}

Test(lock, who_closes_the_file_gives_up_all)
{
	struct locks *t = new_table();

	share(t);
	ask(t, 1, FILELOCK_EXCLUSIVE, false, 1, 0);
	answered(t, 1, 0);
	ask(t, 2, FILELOCK_EXCLUSIVE, true, 2, 0);
	none(t);
	lock_released(t, 1, FILE_INO, 0);
	noted(t, 1, false);
	answered(t, 2, 0);
	none(t);
	locks_free(t);
}

Test(lock, who_waits_comes_before_one_who_changes_his)
{
	struct wire_filelock l = lock_of(1, FILELOCK_SHARED);
	struct locks *t = new_table();

	share(t);
	l.kind = FILELOCK_WHOLE;
	l.end = FILELOCK_MAX_END;
	for (int i = 1; i <= 4; i++) {
		l.session = i % 2 ? 1 : 2;
		l.type = i < 3 ? FILELOCK_SHARED : FILELOCK_EXCLUSIVE;
		lock_ask(t, &(struct lock_request){ .lock = l, .wait = true, .op = &ops[i] }, 0);
		if (i < 3)
			answered(t, i, 0);
	}
	answered(t, 3, 0);
	none(t);
	locks_free(t);
}

Test(lock, a_new_server_waits_for_those_who_may_hold_locks)
{
	struct wire_filelock held = lock_of(1, FILELOCK_EXCLUSIVE);
	struct locks *t = new_table();

	lock_restore(t, 1, FILE_INO, 0);
	lock_restore(t, 2, FILE_INO, 0);
	lock_attach(t, 2, NULL, 0, no_loss, NULL, 10);
	noted(t, 2, false);
	ask(t, 2, FILELOCK_EXCLUSIVE, false, 2, 10);
	none(t);
	lock_attach(t, 1, &held, 1, no_loss, NULL, 20);
	noted(t, 2, true);
	answered(t, 2, -EAGAIN);
	none(t);
	locks_free(t);
}

Test(lock, who_is_away_keeps_his_locks_until_somebody_wants_them)
{
	struct wire_filelock held = lock_of(1, FILELOCK_EXCLUSIVE);
	struct locks *t = new_table();
	int lost = 0;

	share(t);
	ask(t, 1, FILELOCK_EXCLUSIVE, false, 1, 0);
	answered(t, 1, 0);
	lock_detach(t, 1, 0);
	lock_tick(t, KEEP * 2);
	none(t);
	lock_attach(t, 1, &held, 1, no_loss, NULL, KEEP * 2);
	none(t);

	lock_detach(t, 1, KEEP * 2);
	ask(t, 2, FILELOCK_EXCLUSIVE, true, 2, KEEP * 2);
	lock_tick(t, KEEP * 3 - 1);
	none(t);
	lock_tick(t, KEEP * 3);
	noted(t, 1, false);
	answered(t, 2, 0);
	none(t);
	/* Also when it is free again: what he believes to know of the file is old. */
	ask(t, 2, FILELOCK_NONE, false, 2, KEEP * 3);
	given(t, 2);
	lock_attach(t, 1, &held, 1, count_loss, &lost, KEEP * 3);
	cr_assert_eq(lost, 1);
	none(t);
	locks_free(t);
}

Test(lock, a_request_that_does_not_wait_outlasts_a_holder_that_is_away)
{
	struct wire_filelock held = lock_of(1, FILELOCK_EXCLUSIVE);
	struct locks *t = new_table();

	share(t);
	ask(t, 1, FILELOCK_EXCLUSIVE, false, 1, 0);
	answered(t, 1, 0);
	lock_detach(t, 1, 0);
	ask(t, 2, FILELOCK_EXCLUSIVE, false, 2, 0);
	none(t);
	lock_attach(t, 1, &held, 1, no_loss, NULL, 1);
	lock_tick(t, 1);
	answered(t, 2, -EAGAIN);

	lock_detach(t, 1, 1);
	ask(t, 2, FILELOCK_EXCLUSIVE, false, 2, 1);
	lock_tick(t, KEEP);
	none(t);
	lock_tick(t, KEEP + 1);
	noted(t, 1, false);
	given(t, 2);
	locks_free(t);
}

Test(lock, who_does_not_say_what_he_holds_is_fenced)
{
	struct locks *t = new_table();

	ask(t, 1, FILELOCK_EXCLUSIVE, false, 1, 0);
	noted(t, 1, true);
	given(t, 1);
	ask(t, 2, FILELOCK_EXCLUSIVE, true, 2, 100);
	next(t, LOCK_RECALL);
	lock_tick(t, 1099);
	none(t);
	lock_tick(t, 1100);
	cr_assert_eq(next(t, LOCK_FENCE).session, 1);
	lock_detach(t, 1, 1100);
	lock_tick(t, 1100 + KEEP - 1);
	none(t);
	lock_tick(t, 1100 + KEEP);
	noted(t, 1, false);
	noted(t, 2, true);
	given(t, 2);
	none(t);
	locks_free(t);
}

Test(lock, notes_of_a_session_go_with_it)
{
	struct locks *t = new_table();

	lock_restore(t, 1, FILE_INO, 0);
	lock_tick(t, KEEP * 100);
	none(t);
	lock_end(t, 1, KEEP * 100);
	noted(t, 1, false);
	none(t);
	locks_free(t);
}

Test(lock, a_request_can_be_taken_back_wherever_it_waits)
{
	struct locks *t = new_table();

	ask(t, 1, FILELOCK_EXCLUSIVE, false, 1, 0);
	noted(t, 1, true);
	cr_assert_not(lock_cancel(t, &ops[1], 0), "it has its answer");
	const uint64_t yours = given(t, 1);
	const struct wire_filelock held = lock_of(1, FILELOCK_EXCLUSIVE);

	ask(t, 2, FILELOCK_EXCLUSIVE, true, 2, 0);
	ask(t, 3, FILELOCK_EXCLUSIVE, true, 3, 0);
	next(t, LOCK_RECALL);
	cr_assert(lock_cancel(t, &ops[2], 0));
	lock_returned(t, 1, FILE_INO, yours, &held, 1, 0);
	noted(t, 3, true);
	none(t);
	cr_assert(lock_cancel(t, &ops[3], 0));
	cr_assert_not(lock_cancel(t, &ops[3], 0));
	locks_free(t);
}

/* ---- locks of files that may be closed ---- */

static void ask_flock(struct locks *t, uint64_t session, int type, int op)
{
	struct wire_filelock l = lock_of(session, type);

	l.kind = FILELOCK_WHOLE;
	l.owner = (uint64_t)op;
	l.end = FILELOCK_MAX_END;
	lock_ask(t, &(struct lock_request){ .lock = l, .op = &ops[op] }, 0);
}

static uint64_t asked_to_confirm(struct locks *t, uint64_t session)
{
	struct lock_action a = next(t, LOCK_CONFIRM);

	cr_assert(a.session == session && a.ino == FILE_INO);
	none(t);
	return a.number;
}

/* Session 1 holds an flock, and request 2 of session 2 waits for the confirmation with the number returned. */
static uint64_t contend(struct locks *t)
{
	share(t);
	ask_flock(t, 1, FILELOCK_EXCLUSIVE, 1);
	answered(t, 1, 0);
	ask_flock(t, 2, FILELOCK_EXCLUSIVE, 2);
	return asked_to_confirm(t, 1);
}

Test(lock, a_late_unlock_gets_past_the_request_that_it_would_refuse)
{
	struct locks *t = new_table();
	uint64_t number = contend(t);

	ask_flock(t, 1, FILELOCK_NONE, 1);
	answered(t, 1, 0);
	answered(t, 2, 0);
	lock_confirmed(t, 1, FILE_INO, number, 0);
	none(t);
	locks_free(t);
}

Test(lock, a_confirmation_refuses_only_the_requests_that_came_before_it)
{
	struct locks *t = new_table();
	uint64_t first = contend(t), second;

	ask_flock(t, 2, FILELOCK_SHARED, 3);
	ask_flock(t, 2, FILELOCK_SHARED, 4);
	none(t);
	lock_confirmed(t, 1, FILE_INO, first, 0);
	second = next(t, LOCK_CONFIRM).number;
	answered(t, 2, -EAGAIN);
	lock_confirmed(t, 1, FILE_INO, first, 0);
	none(t);
	lock_confirmed(t, 1, FILE_INO, second, 0);
	answered(t, 3, -EAGAIN);
	answered(t, 4, -EAGAIN);
	none(t);
	locks_free(t);
}

Test(lock, each_holder_of_a_shared_flock_is_asked_in_turn)
{
	struct locks *t = new_table();
	struct lock_action a;

	share(t);
	for (int i = 1; i <= 2; i++) {
		ask_flock(t, (uint64_t)i, FILELOCK_SHARED, i);
		answered(t, i, 0);
	}
	ask_flock(t, 3, FILELOCK_EXCLUSIVE, 3);
	a = next(t, LOCK_CONFIRM);
	lock_released(t, a.session, FILE_INO, 0);
	noted(t, a.session, false);
	lock_confirmed(t, 3 - a.session, FILE_INO, asked_to_confirm(t, 3 - a.session), 0);
	noted(t, 3, true);
	answered(t, 3, -EAGAIN);
	locks_free(t);
}

Test(lock, a_request_that_waits_for_a_confirmation_can_be_cancelled)
{
	struct locks *t = new_table();
	uint64_t number = contend(t);

	cr_assert(lock_cancel(t, &ops[2], 0));
	lock_confirmed(t, 1, FILE_INO, number, 0);
	none(t);
	locks_free(t);
}

/* ---- random histories: mounts that do as fuse/ops/op_lock.c does ---- */

enum { MOUNTS = 3 };

struct side {
	uint64_t yours;	      /* what it was last told */
	struct filelocks *own; /* what it knows to hold: one process each */
	struct wire_filelock wanted;
	uint64_t recall; /* not answered yet */
	bool asked, away;
};

struct world {
	struct locks *server;
	struct side side[MOUNTS + 1];
	bool noted[MOUNTS + 1];
	unsigned seed;
};

static void collect(void *ctx, const struct wire_filelock *l)
{
	struct wire_filelock *held = ctx;

	held[held[0].owner++ + 1] = *l;
}

/* HELD[0].owner: how many there are behind it. */
static void list(const struct side *s, struct wire_filelock held[64])
{
	held[0].owner = 0;
	filelocks_each(s->own, FILE_INO, collect, held);
}

/* Nobody may hold what stands against what another holds; this is what all is for. */
static void check(const struct world *w)
{
	struct wire_filelock held[64];

	for (int i = 1; i <= MOUNTS; i++) {
		list(&w->side[i], held);
		for (int o = 1; o <= MOUNTS; o++)
			for (uint64_t k = 1; o != i && k <= held[0].owner; k++)
				cr_assert_null(filelocks_conflict(w->side[o].own, &held[k]), "seed %u: %d and %d", w->seed, i, o);
	}
}

static void put(struct world *w, struct side *s)
{
	cr_assert_eq(filelocks_put(s->own, &s->wanted, 0), 0);
	s->asked = false;
	check(w);
}

static void go(struct world *w, int i, uint64_t now)
{
	struct side *s = &w->side[i];

	if (s->yours && filelocks_set(s->own, &s->wanted, 0) == 0) {
		s->asked = false;
		check(w);
		return;
	}
	if (s->yours) {
		struct wire_filelock held[64];

		list(s, held);
		lock_returned(w->server, (uint64_t)i, FILE_INO, s->yours, held + 1, held[0].owner, now);
		s->yours = 0;
	}
	if (s->wanted.type == FILELOCK_NONE)
		cr_assert_eq(filelocks_put(s->own, &s->wanted, 0), 0);
	lock_ask(w->server, &(struct lock_request){ .lock = s->wanted, .wait = s->wanted.pid, .op = &ops[i] }, now);
}

static void act(struct world *w, uint64_t now)
{
	const struct lock_action *next;

	while ((next = lock_next_action(w->server))) {
		struct lock_action a = *next;
		int i = a.kind == LOCK_ANSWER ? (int)((int *)a.op - ops) : (int)a.session;
		struct side *s = &w->side[i];

		lock_action_done(w->server);
		if (a.kind == LOCK_NOTE) {
			w->noted[i] = a.may_hold;
		} else if (a.kind == LOCK_RECALL) {
			s->recall = a.yours;
		} else if (a.kind == LOCK_ANSWER && a.yours) {
			s->yours = a.yours;
			go(w, i, now);
		} else if (a.kind == LOCK_ANSWER && !a.status) {
			put(w, s);
		} else if (a.kind == LOCK_ANSWER) {
			s->asked = false;
		}
	}
}

static void answer_recall(struct world *w, int i, uint64_t now)
{
	struct side *s = &w->side[i];
	struct wire_filelock held[64];

	list(s, held);
	lock_returned(w->server, (uint64_t)i, FILE_INO, s->recall, held + 1, held[0].owner, now);
	s->recall = s->yours = 0;
}

static void leave(struct world *w, int i, uint64_t now)
{
	if (w->side[i].asked)
		lock_cancel(w->server, &ops[i], now);
	lock_detach(w->server, (uint64_t)i, now);
	w->side[i].away = true;
	w->side[i].recall = w->side[i].yours = 0;
}

static void come_back(struct world *w, int i, uint64_t now)
{
	struct wire_filelock held[64];

	list(&w->side[i], held);
	lock_attach(w->server, (uint64_t)i, held + 1, held[0].owner, no_loss, NULL, now);
	w->side[i].away = false;
	if (w->side[i].asked)
		go(w, i, now);
}

/* All lose their connection; the new server knows what was noted. */
static void fail_over(struct world *w, uint64_t now)
{
	for (int i = 1; i <= MOUNTS; i++)
		if (!w->side[i].away)
			leave(w, i, now);
	locks_free(w->server);
	w->server = new_table();
	for (int i = 1; i <= MOUNTS; i++)
		if (w->noted[i])
			lock_restore(w->server, (uint64_t)i, FILE_INO, now);
}

static void random_step(struct world *w, uint64_t now)
{
	int i = 1 + rand() % MOUNTS, what = rand() % 20;
	struct side *s = &w->side[i];

	if (!what && rand() % 4 == 0) {
		fail_over(w, now);
	} else if (s->away) {
		come_back(w, i, now);
	} else if (what < 2) {
		leave(w, i, now);
	} else if (s->recall) {
		answer_recall(w, i, now);
	} else if (s->asked) {
		if (what < 4 && lock_cancel(w->server, &ops[i], now))
			s->asked = false;
	} else {
		uint64_t start = (uint64_t)rand() % 8;

		s->wanted = lock_of((uint64_t)i, rand() % 3);
		s->wanted.owner = 1 + (uint64_t)rand() % 2;
		s->wanted.start = start;
		s->wanted.end = start + (uint64_t)rand() % 4;
		s->wanted.pid = (uint32_t)rand() % 2;
		s->asked = true;
		go(w, i, now);
	}
	act(w, now);
}

Test(lock, random_histories_never_give_two_what_one_may_have)
{
	for (unsigned seed = 1; seed <= 2000; seed++) {
		struct world w = { .server = new_table(), .seed = seed };

		srand(seed);
		for (int i = 1; i <= MOUNTS; i++)
			cr_assert_eq(filelocks_new(&w.side[i].own), 0);
		for (uint64_t now = 0; now < 300; now++)
			random_step(&w, now);
		locks_free(w.server);
		for (int i = 1; i <= MOUNTS; i++)
			filelocks_free(w.side[i].own);
	}
}
