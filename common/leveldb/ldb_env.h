/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A LevelDB environment that reads tables with pread(2). The default one maps them, and the
 * kernel reports an unreadable sector of a mapped file by SIGBUS, which ends the process.
 */
#ifndef CFS_COMMON_LDB_ENV_H
#define CFS_COMMON_LDB_ENV_H

#include <leveldb/c.h>
#include <stdint.h>

#ifdef __cplusplus
#include <leveldb/env.h>

/* leveldb/c.h leaves this type incomplete. ldb_env_new() checks the layout that is assumed here. */
struct leveldb_env_t {
	leveldb::Env *rep;
	bool is_default;
};

extern "C" {
#endif

/* Part of the error text when a read failed. LevelDB reports a failed compaction to writers. */
#define LDB_ENV_READ_FAILED "read failed"

/* 0, -ENOMEM, or -ENOTSUP with a line in the log. Free it after the database is closed. */
int ldb_env_new(leveldb_env_t **ret_env);
void ldb_env_free(leveldb_env_t *env);
/*
 * LevelDB has one thread for the compactions of all databases, which a hung disk would stop. Those
 * that the calling thread opens from now on take turns only with each other.
 */
void ldb_env_compact_apart(void);

/* LevelDB's default order of keys, under its name. It counts the comparisons of each thread. */
leveldb_comparator_t *ldb_counting_comparator(void);
uint64_t ldb_nr_comparisons(void);

#ifdef __cplusplus
}
#endif

#endif
