/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A database on a hung disk does not keep the others from compacting. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/store/meta.h"
#include "common/leveldb/ldb_env.h"
#include "common/text_file.h"
#include "tests/lib/tmpdir.h"

static struct meta *open_with_a_key(const char *path)
{
	struct meta *m;
	BATCH_SCOPE(b);

	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	batch_put_key(&b, KEY_INODE(1), "x", 1);
	cr_assert_eq(meta_commit(m, &b, false), 0);
	return m;
}

static void *merge(void *m)
{
	((struct meta *)m)->ops->merge(m);
	return NULL;
}

/* The first table is a FIFO, whose open(2) waits for a reader. */
Test(hung_compaction, holds_up_no_other_disk, .timeout = 60)
{
	struct meta *healthy, *hung;
	struct tmpdir dir;
	pthread_t thread;
	int reader;

	tmpdir_make(&dir);
	healthy = open_with_a_key(PATH_JOIN(dir.path, "healthy"));
	ldb_env_compact_apart();
	hung = open_with_a_key(PATH_JOIN(dir.path, "hung"));
	cr_assert_eq(mkfifo(PATH_JOIN(dir.path, "hung/000005.ldb"), 0600), 0);
	cr_assert_eq(pthread_create(&thread, NULL, merge, hung), 0);
	usleep(500000);
	cr_assert_eq(healthy->ops->merge(healthy), 0);
	cr_assert_neq(pthread_tryjoin_np(thread, NULL), 0, "the compaction did not hang");

	reader = open(PATH_JOIN(dir.path, "hung/000005.ldb"), O_RDONLY | O_CLOEXEC);
	pthread_join(thread, NULL);
	close(reader);
	hung->ops->close(hung);
	healthy->ops->close(healthy);
	tmpdir_remove(&dir);
}
