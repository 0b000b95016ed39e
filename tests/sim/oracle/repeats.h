/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Changes that a mount repeats after a fence (fuse/delegation/reapply_core.h). Each request for one
 * is a call of its own, which no program waits for.
 *
 * - If the machine stayed up and the servers lost nothing, every new file and every written byte is
 *   stored, in place or in a conflict file. A change is in its place unless another machine has
 *   changed the same name or inode.
 * - No repetition destroys bytes that its mount had not seen.
 * - The machine's programs see nothing between the fence and the last repetition.
 */
#ifndef CFS_TESTS_SIM_ORACLE_REPEATS_H
#define CFS_TESTS_SIM_ORACLE_REPEATS_H

#include "tests/sim/oracle/history.h"

void repeats_start(struct history *h);
/* The call for the request that the running mount has last made for a repetition. */
struct call *repeats_call(void);

/* At the end, after the moments are drawn. It sets `fate` and `repeated` of the local changes. */
void repeats_check(struct history *h);
/* The first moment from PLACE on at which the machine of C may look. */
size_t repeats_skip(const struct history *h, const struct call *c, size_t place);

#endif
