/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The scenario `crossed`: one or two disk faults meet one event. It has its own workload and
 * oracle, because the usual oracle cannot judge a repair that loses something.
 */
#ifndef CFS_TESTS_SIM_CROSSED_CROSSED_H
#define CFS_TESTS_SIM_CROSSED_CROSSED_H

#include "tests/sim/os/run.h"

/* Gives the first configuration the replicas and the level that the plan needs. */
void crossed_configure(struct run *r, struct config *c);
/* The nodes have started. Runs the whole seed. */
void crossed_run(struct run *r);
void crossed_mounted(struct machine *m);

struct known_object;
/* The put of O has just been acknowledged. */
void crossed_note_object(struct known_object *o);
/* The primary has changed where these bytes of a file are. */
void crossed_note_move(uint64_t ino, uint64_t off, uint64_t end);

#endif
