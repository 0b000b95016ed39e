/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The oracle's eye on tenures: what mounts change of their own, and what records say of ships. For oracle.c. */
#ifndef CFS_TESTS_SIM_ORACLE_OWNERS_H
#define CFS_TESTS_SIM_ORACLE_OWNERS_H

#include "fs/kv/batch.h"
#include "fuse/state/request.h"
#include "tests/sim/oracle/history.h"

/* CALL_OF says which call a request is for; NULL: none that the model knows of. */
void owners_start(struct history *h, struct call *(*call_of)(const struct request *rq));
/*
 * The new state S is that of a record with the key IT of a tenure. Returns the state that the record ends in: each change in a ship
 * has one of its own.
 */
struct state *owners_note_key(struct state *s, const struct batch_item *it);
/* Does a mount have changes that S lacks, under a tenure that is alive there? */
bool owners_have_more(const struct state *s);
/* Does the mount that has made L still exist? */
bool owners_is_alive(const struct local_change *l);

#endif
