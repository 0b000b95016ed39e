/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A disk that fails and is mounted again loses its page cache within one boot, perhaps while cfsd
 * is not running. What is on the disk may then be consistent, and old. So each open replica has a
 * witness: a mapped file in /run that outlives the process and does not depend on that disk.
 *
 * All functions accept NULL, which witnesses nothing.
 */
#ifndef CFS_CFSD_WITNESS_H
#define CFS_CFSD_WITNESS_H

#include "cfsd/disk/witness_file.h"

/* The witness of the replica in DIR. NULL: PATH is NULL, or cannot be used. */
struct witness *witness_open(const char *path, const char *dir, uint64_t boot);
void witness_close(struct witness *w);
/* Puts a witness of a loss at PATH. Whoever has the old one open cannot change that. */
void witness_replace(const char *path);

/* Were writes lost since witness_begin()? LSN: the replica's position; UINT64_MAX: not known. */
bool witness_saw_loss(const struct witness *w, uint64_t lsn);
/* Was the record at LSN applied to its end? */
bool witness_saw_applied(const struct witness *w, uint64_t lsn);
/* The replica is open, and any earlier loss is recorded on its disk. */
void witness_begin(struct witness *w, uint64_t lsn);
void witness_note_position(struct witness *w, uint64_t lsn);
/* The replica replicates with another one, so it has not gone back in time. */
void witness_note_replicating(struct witness *w);
/* It has done so in this boot, and each process since has found it where the last one left it. */
bool witness_is_continuous(const struct witness *w);
/* Any thread. */
void witness_note_loss(struct witness *w);
/* Everything is durable, so nothing can be lost before the next witness_begin(). */
void witness_end(struct witness *w);

#endif
