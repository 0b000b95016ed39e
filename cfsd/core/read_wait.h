/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which record must be committed before a read of a file's contents is answered: the last one that
 * changed the file, or anything else on which the read's tokens may rest. Pure.
 */
#ifndef CFS_CFSD_READ_WAIT_H
#define CFS_CFSD_READ_WAIT_H

#include "fs/kv/txn.h"

enum { READ_WAIT_SLOTS = 256 }; /* Inodes that share one wait for each other. */

struct read_wait {
	uint64_t all_lsn; /* every read waits for it */
	uint64_t changed_lsn[READ_WAIT_SLOTS];
};

void read_wait_note(struct read_wait *w, const struct txn *txn, uint64_t lsn);
uint64_t read_wait_lsn(const struct read_wait *w, uint64_t ino);

#endif
