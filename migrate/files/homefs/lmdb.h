/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What homefs does for a job that uses an LMDB database at home. */
#ifndef CFS_MIGRATE_FILES_HOMEFS_LMDB_H
#define CFS_MIGRATE_FILES_HOMEFS_LMDB_H

#include "migrate/files/homefs/fs.h"

/* Sets `is_lmdb` if the request L shows that N is such a file. */
void lmdb_recognise(struct homefs *fs, struct node *n, const struct file_lock *l);
/* Is L the lock that each user of the environment holds? */
bool lmdb_is_use(const struct node *n, const struct file_lock *l);
/* Does the job hold any lock on that byte? */
bool lmdb_is_locked(const struct node *n);
/*
 * Does a user ask with L whether it is the last? LMDB 0.9.31 then destroys the mutexes, which a
 * process that waits at home would go on to use. So the answer is always no.
 */
bool lmdb_asks_if_last(const struct node *n, const struct file_lock *l);
/* The job has got that lock. WAS_LOCKED: lmdb_is_locked() before. */
void lmdb_begin_use(struct homefs *fs, struct node *n, bool was_locked);
/* Makes home's file agree with `is_masked`. */
void lmdb_write_magic(struct homefs *fs, struct node *n);
/* An allocated copy of DATA with MAGIC, if it is the start of a masked file. Else NULL. */
void *lmdb_translate(const struct node *n, uint64_t off, const void *data, size_t len,
		     uint32_t magic);
/* The environment's data file, or NULL. */
struct node *lmdb_data_of(const struct homefs *fs, const struct node *n);

#endif
