/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * All that happened in a run: the calls of programs, and the states that servers brought the filesystem into.
 *
 * Each record leads from one state to another. So states form a tree, whose dead branches are what a server did and could
 * not commit. A recovery after a loss of power is a state, too: its parent is the last one that the disk had kept.
 *
 * The line is the states that were in force, one after the other: the branch that was served, up to a loss of power; then
 * the recovery, and the branch that grew from it.
 *
 * What a mount changes of its own is in force at once, and becomes a state only when its ship does. So answers are judged by the
 * moments: the line with each such change where it really happened (moments.c).
 */
#ifndef CFS_TESTS_SIM_ORACLE_HISTORY_H
#define CFS_TESTS_SIM_ORACLE_HISTORY_H

#include "tests/sim/oracle/model.h"
#include "tests/sim/sim.h"
#include "wire/message.h"

enum { HISTORY_MAX = CELL_GARBAGE - 1 }; /* calls, and states */

/* What a store says of a machine's session. */
struct stored_tenure {
	uint64_t id; /* 0: it has none */
	uint64_t shipped;
};

struct state {
	struct state *parent;
	const struct model *model;
	struct call *call;    /* that led to it; NULL: none that the model knows of */
	uint64_t made_ino;    /* by that call, or 0 */
	struct state *before; /* what was made of the same call earlier */
	bool recovered;
	bool notes_loss; /* a server cannot rule out that records are missing, which ends all tenures as a recovery does */
	bool is_shipped; /* a mount has made this change earlier */
	bool voids;	 /* a tenure ends here, and not by its last ship */
	struct stored_tenure tenures[SIM_MACHINES_MAX];
	const struct state_snapshots *snapshots; /* NULL: there has never been one */
	struct wire_logpos pos;
	uint32_t maker;	 /* the node, until another one has the record, too */
	uint64_t made;	 /* tick */
	size_t index;	 /* in states */
	size_t place;	 /* in the line; 0: the beginning, or not in it */
	size_t moment;	 /* at which it became the servers' */
};

/* What a mount has done to inodes that it owns. */
struct local_change {
	struct call *call;    /* NULL: none that the model knows of */
	uint64_t made, freed; /* inodes, or 0 */
	unsigned machine;     /* from 0 on */
	uint64_t tenure, ship;
	uint64_t tick;
	uint64_t session;
	bool has_journal, has_lost_lock;
	uint64_t settled; /* the first tick afterwards at which its mount had no more changes to repeat; 0: none */

	/* These are known when the moments are. */
	size_t moment;
	uint64_t touched[MODEL_TOUCHED_MAX];
	size_t nr_touched;
	const struct state *stored; /* the first of the line that has its ship */
	const struct state *lost;   /* the one with which it was taken back */
	size_t repeated;	    /* the moment at which its mount stored it after that; 0: none */
	enum { FATE_LOST, FATE_PLACED, FATE_ELSEWHERE, FATE_MOOT } fate; /* ELSEWHERE: in a conflict file, or left out */
};

struct moment {
	const struct model *model;
	const struct call *call; /* that led to it, or NULL */
	uint64_t made_ino;	 /* by that call, or 0 */
	uint64_t made;		 /* tick */
	bool takes_back;	 /* changes are lost here */
	size_t stored;		 /* where the servers are in the line */
};

/* A mount has opened its session, and has heard what became of its tenure. */
struct opening {
	uint32_t machine; /* as in a call */
	uint64_t tick;
};

struct history {
	struct sim *sim;
	uint64_t ticks;	 /* count calls, answers and states, so that no two are at the same time */
	bool disks_fail; /* then a call may, too */
	bool disks_fill; /* then any change may be refused */
	bool mounts_stray; /* then one may be away for so long that its tenure is voided */
	bool is_old; /* The cluster begins below the newest level. */
	size_t nr_calls, nr_answers, nr_states, nr_line, nr_locals, nr_moments, nr_openings;
	struct call *calls[HISTORY_MAX], *answers[HISTORY_MAX]; /* in the order of calling, and of answering */
	struct state *states[HISTORY_MAX], *line[HISTORY_MAX];
	struct local_change locals[HISTORY_MAX]; /* in the order of their ticks */
	struct moment moments[HISTORY_MAX];
	struct opening openings[HISTORY_MAX];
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
void history_draw_moments(struct history *h);  /* moments.c */
void history_check_answers(struct history *h); /* answers.c */
void history_check_losses(struct history *h);  /* losses.c */
/* Has the machine of C lost changes of its own for which C may fail with EIO? (losses.c) */
bool history_explains_eio(const struct history *h, const struct call *c);

#endif
