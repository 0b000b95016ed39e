/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * All that happened in a run: the calls of programs, and the states that servers brought the filesystem into.
 *
 * Each record leads from one state to another. So states form a tree, whose dead branches are what a server did and could
 * not commit. A recovery after a loss of power is a state, too: its parent is the last one that the disk had kept.
 *
 * The line is the states that were in force, one after the other: the branch that was served, up to a loss of power; then
 * the recovery, and the branch that grew from it. Answers are judged by the line.
 */
#ifndef CFS_TESTS_SIM_ORACLE_HISTORY_H
#define CFS_TESTS_SIM_ORACLE_HISTORY_H

#include "tests/sim/oracle/model.h"
#include "tests/sim/sim.h"
#include "wire/message.h"

enum { HISTORY_MAX = CELL_GARBAGE - 1 }; /* calls, and states */

struct state {
	struct state *parent;
	const struct model *model;
	struct call *call;    /* that led to it; NULL: none that the model knows of */
	struct state *before; /* what was made of the same call earlier */
	bool recovered;
	struct wire_logpos pos;
	uint32_t maker;	 /* the node, until another one has the record, too */
	uint64_t made;	 /* tick */
	size_t index;	 /* in states */
	size_t place;	 /* in the line; 0: the beginning, or not in it */
};

struct history {
	struct sim *sim;
	uint64_t ticks;	 /* count calls, answers and states, so that no two are at the same time */
	bool disks_fail; /* then a call may, too */
	bool disks_fill; /* then any change may be refused */
	size_t nr_calls, nr_answers, nr_states, nr_line;
	struct call *calls[HISTORY_MAX], *answers[HISTORY_MAX]; /* in the order of calling, and of answering */
	struct state *states[HISTORY_MAX], *line[HISTORY_MAX];
};

struct history *history_new(struct sim *s);
/* The history keeps a copy of C. It is called now, unless it says when. */
struct call *history_call(struct history *h, const struct call *c);
void history_answer(struct history *h, struct call *c, int status);
/* A new state with the model of PARENT. */
struct state *history_add(struct history *h, struct state *parent, struct wire_logpos pos);
/* The new state S came about by C, which may have made the inode MADE. */
void history_execute(struct history *h, struct state *s, struct call *c, uint64_t made);
/* The newest at POS, or NULL. */
struct state *history_find(const struct history *h, struct wire_logpos pos);
/* Is S the state OLDER, or has it grown from that? */
bool state_follows(const struct state *s, const struct state *older);
bool position_is_later(struct wire_logpos a, struct wire_logpos b);

/* At the end, in this order. LAST is the state that is served then. */
void history_draw_line(struct history *h, struct state *last);
void history_check_answers(struct history *h); /* answers.c */
void history_check_losses(struct history *h);  /* losses.c */

#endif
