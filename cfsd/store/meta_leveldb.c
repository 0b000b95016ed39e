/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The metadata store on disk. The only file that speaks LevelDB; its error strings become errnos here, and are logged
 * because nobody above will see them.
 *
 * Threads: LevelDB's own calls may come from any thread, so get, apply and iterators may too.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <leveldb/c.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cfsd/store/meta.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/leveldb/ldb_env.h"
#include "common/leveldb/ldb_log.h"
#include "common/leveldb/ldb_scrub.h"
#include "common/leveldb/ldb_synced.h"
#include "common/leveldb/ldb_waste.h"
#include "common/leveldb/ldb_written.h"
#include "common/log.h"
#include "common/rounds.h"
#include "fs/kv/batch.h"
#include "fs/kv/meta_key.h"

/*
 * Caches are small on purpose: an idle server should take little memory, and the kernel caches the tables anyway. The
 * write buffer is taken as it is filled; most of what is written (reply records, directories, files soon removed) is
 * replaced in it before it gets into a table: 16 MiB instead of 4 save a quarter to a half of the CPU time of a change.
 */
enum { WRITE_BUFFER = 16 << 20, BLOOM_BITS = 10 };
/* All stores share one cache of blocks. An idle store keeps a write buffer only up to IDLE_BUFFER. */
enum { BLOCK_CACHE = 32 << 20, IDLE_BUFFER = 256 << 10 };
/*
 * Ten million files are some hundred tables, and a read that has to open one first takes three times as long. Open tables keep
 * at most a fifth of the process's descriptors (common/leveldb/ldb_env.cc).
 */
enum { OPEN_FILES = 1000 };
/*
 * On a small disk, logs and the merging of tables must do with less room: a write buffer is a 1024th of it. LevelDB stops
 * whoever writes when 12 tables of that size wait to be merged; with the logs it stays well below the 20th part of the
 * disk that data_file.c keeps free.
 */
enum { WRITE_BUFFER_MIN = 1 << 20, DISK_PER_BUFFER = 1024, WAITING_TABLES = 12 };
/* What is merged at once below that: 25 tables of 2 MiB, and one level that is behind. */
#define MERGED_MAX ((uint64_t)64 << 20)
enum { MARK_BYTES = 2048 };

struct meta_leveldb {
	struct meta meta;
	leveldb_t *db;
	leveldb_env_t *env;
	leveldb_options_t *options;
	leveldb_filterpolicy_t *bloom;
	leveldb_readoptions_t *read;
	leveldb_writeoptions_t *write;
	char *path;
	int dir;
	DIR *listing; /* of `dir`, which it closes. Only rounds of `syncs` read it. */
	int synced_fd; /* ldb_synced.h */
	size_t write_buffer;
	uint64_t boot;
	atomic_int failed;     /* -errno of the first write that did */
	atomic_size_t deleted; /* keys, since all was merged */
	struct rounds syncs;
	pthread_mutex_t lock;	  /* is held while a batch is written, and guards what follows */
	struct ldb_place durable; /* what is before it in the logs */
	size_t unmarked;	  /* bytes since the last mark */
	atomic_size_t untidied;	  /* bytes since the last tidy(); is also read without the lock */
	struct ldb_waste waste;
};

struct meta_iter {
	struct meta_leveldb *m;
	leveldb_iterator_t *it;
	bool started;
	struct ldb_waste_key at;
};

/* LevelDB tells nothing but a string. What is not the machine's state is the disk's: -EIO. */
static int error_number(const char *err)
{
	static const int known[] = { ENOSPC, EDQUOT, EMFILE, ENFILE, ENOMEM, EACCES };

	for (size_t i = 0; i < ARRAY_LEN(known); i++)
		if (strstr(err, strerror(known[i])))
			return -known[i];
	return strstr(err, "/LOCK") ? -EBUSY : -EIO;
}

/* Damage is one line: the same would be said again with every read. */
static int error_take(struct meta_leveldb *m, const char *what, char *err)
{
	int r = err ? error_number(err) : 0;
	bool refused;

	if (!err)
		return 0;
	/* A write that the disk refused has damaged nothing: a repair for that could only lose something. */
	refused = !strcmp(what, "writing") && strstr(err, strerror(EIO)) && !strstr(err, LDB_ENV_READ_FAILED);
	if (r != -EIO || refused || !atomic_exchange(&m->meta.unreadable, true))
		log_error("meta", "%s: %s: %s", m->path, what, err);
	leveldb_free(err);
	return r;
}

static int ldb_get(struct meta *meta, const void *key, size_t klen, void **ret_val, size_t *ret_vlen)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	char *err = NULL;
	size_t vlen;
	char *val = leveldb_get(m->db, m->read, key, klen, &vlen, &err);

	if (err)
		return error_take(m, "reading", err);
	if (!val)
		return -ENOENT;
	*ret_val = val;
	*ret_vlen = vlen;
	return 0;
}

/* A mark that pointed into a batch would make the loss of that batch look like damage. */
static int size_between_batches(struct meta_leveldb *m, int fd, uint64_t *ret_size)
{
	LOCK_SCOPE(&m->lock);
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -errno;
	*ret_size = (uint64_t)st.st_size;
	return 0;
}

/* Makes LOG->log durable, and says in LOG->at how far. One that is gone has become a table, which is durable. */
static int sync_log(struct meta_leveldb *m, struct ldb_place *log)
{
	char name[32];
	int r;

	snprintf(name, sizeof(name), "%06" PRIu64 ".log", log->log);
	_cleanup_close_ int fd = openat(m->dir, name, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return errno == ENOENT ? 0 : -errno;
	r = size_between_batches(m, fd, &log->at);
	if (r < 0 || fdatasync(fd) == 0)
		return r;
	/* The kernel tells only once of pages that it has lost, and nothing can be read behind them. */
	r = error_number(strerror(errno));
	atomic_store(&m->failed, r);
	return r;
}

/* Those that LevelDB has finished with matter until they have become tables. */
static int sync_logs_before(struct meta_leveldb *m, uint64_t from, uint64_t newest)
{
	const struct dirent *e;
	int r = 0;

	rewinddir(m->listing);
	while (!r && (e = readdir(m->listing))) {
		struct ldb_place older = { .log = ldb_log_number(e->d_name) };

		if (older.log && older.log < newest && older.log >= from)
			r = sync_log(m, &older);
	}
	/* LevelDB does not sync the name of a new log. */
	return !r && fsync(m->dir) < 0 ? -errno : r;
}

/* Moves *DURABLE on to the end of the newest log. */
static int sync_to_end(struct meta_leveldb *m, struct ldb_place *durable)
{
	uint64_t from = durable->log;
	const struct dirent *e;
	int r;

	rewinddir(m->listing);
	while ((e = readdir(m->listing)))
		if (ldb_log_number(e->d_name) > durable->log)
			*durable = (struct ldb_place){ .log = ldb_log_number(e->d_name) };
	r = durable->log > from ? sync_logs_before(m, from, durable->log) : 0;
	return r < 0 ? r : sync_log(m, durable);
}

/*
 * Makes all that was written durable. LevelDB hands every batch to the kernel at once, so its own synced write is not needed. That
 * would sync the newest log only, and stop all other writes meanwhile, which are those of the loop.
 *
 * This is a round of `syncs`, so nobody else changes `durable`.
 */
static int sync_logs(void *ctx)
{
	struct meta_leveldb *m = ctx;
	struct ldb_place durable = m->durable;
	int r = atomic_load(&m->failed);

	if (r < 0)
		return r;
	r = sync_to_end(m, &durable);
	if (r < 0) {
		log_error("meta", "%s: cannot sync the database logs: %s", m->path, strerror(-r));
		return r;
	}
	if (durable.log != m->durable.log || durable.at != m->durable.at)
		ldb_synced_write(m->synced_fd, durable);
	LOCK_SCOPE(&m->lock);
	m->durable = durable;
	return 0;
}

/* Every page of the log shall say how far it was durable: which one is lost, nobody knows. */
static void put_mark(struct meta_leveldb *m, leveldb_writebatch_t *wb, size_t len)
{
	char mark[LDB_MARK_LEN];

	m->unmarked += len;
	if (m->unmarked < MARK_BYTES)
		return;
	m->unmarked = 0;
	ldb_mark(m->durable, m->boot, mark);
	leveldb_writebatch_delete(wb, mark, sizeof(mark));
}

static int write_batch(struct meta_leveldb *m, const void *batch, size_t len)
{
	LOCK_SCOPE(&m->lock);
	leveldb_writebatch_t *wb = leveldb_writebatch_create();
	struct batch_item b;
	char *err = NULL;
	size_t pos = 0;
	size_t deleted = 0;
	int r;

	put_mark(m, wb, len);
	m->untidied += len;
	while ((r = batch_next(batch, len, &pos, &b)) > 0) {
		if (b.val)
			leveldb_writebatch_put(wb, b.key, b.klen, b.val, b.vlen);
		else
			leveldb_writebatch_delete(wb, b.key, b.klen);
		deleted += !b.val;
	}
	atomic_fetch_add(&m->deleted, deleted);
	/* LevelDB would go on behind a record that is cut short, where nothing can be read again. */
	if (!r)
		r = atomic_load(&m->failed);
	if (!r) {
		leveldb_write(m->db, m->write, wb, &err);
		r = error_take(m, "writing", err);
		if (r < 0)
			atomic_store(&m->failed, r);
	}
	leveldb_writebatch_destroy(wb);
	return r;
}

static int ldb_apply(struct meta *meta, const void *batch, size_t len, bool sync)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	int r = len || !sync ? write_batch(m, batch, len) : 0;

	return !r && sync ? rounds_join(&m->syncs, sync_logs, m) : r;
}

/* The step began when the thread had made NR_BEFORE comparisons. */
static void note_step(struct meta_iter *it, uint64_t nr_before)
{
	size_t len = 0;
	const char *key = leveldb_iter_valid(it->it) ? leveldb_iter_key(it->it, &len) : NULL;
	const struct ldb_waste_range step = { it->at, ldb_waste_key(key, len), ldb_nr_comparisons() - nr_before };

	it->at = step.to;
	if (step.nr_comparisons > LDB_WASTE_STEP) {
		LOCK_SCOPE(&it->m->lock);
		ldb_waste_add(&it->m->waste, step);
	}
}

static int ldb_iter_new(struct meta *meta, const void *from, size_t flen, struct meta_iter **ret_it)
{
	const uint64_t nr_before = ldb_nr_comparisons();
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	struct meta_iter *it = calloc(1, sizeof(*it));

	if (!it)
		return -ENOMEM;
	it->m = m;
	it->it = leveldb_create_iterator(m->db, m->read);
	it->at = ldb_waste_key(flen ? from : "", flen);
	leveldb_iter_seek(it->it, from, flen);
	note_step(it, nr_before);
	*ret_it = it;
	return 0;
}

static int ldb_iter_next(struct meta_iter *it, const void **ret_key, size_t *ret_klen, const void **ret_val,
			 size_t *ret_vlen)
{
	const uint64_t nr_before = ldb_nr_comparisons();
	char *err = NULL;

	if (it->started && leveldb_iter_valid(it->it)) {
		leveldb_iter_next(it->it);
		note_step(it, nr_before);
	}
	it->started = true;
	/* LevelDB skips a block that it cannot read, and the iterator stays valid. */
	leveldb_iter_get_error(it->it, &err);
	if (err || !leveldb_iter_valid(it->it))
		return error_take(it->m, "reading", err);
	*ret_key = leveldb_iter_key(it->it, ret_klen);
	*ret_val = leveldb_iter_value(it->it, ret_vlen);
	return 1;
}

static void ldb_iter_free(struct meta_iter *it)
{
	if (!it)
		return;
	leveldb_iter_destroy(it->it);
	free(it);
}

/* Also for one that never opened. */
static void ldb_close(struct meta *meta)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;

	if (m->db)
		leveldb_close(m->db);
	ldb_synced_close(m->synced_fd);
	leveldb_options_destroy(m->options);
	ldb_env_free(m->env);
	leveldb_filterpolicy_destroy(m->bloom);
	leveldb_readoptions_destroy(m->read);
	leveldb_writeoptions_destroy(m->write);
	if (m->listing)
		closedir(m->listing);
	else if (m->dir >= 0)
		close(m->dir);
	rounds_release(&m->syncs);
	pthread_mutex_destroy(&m->lock);
	free(m->path);
	free(m);
}

/* What is merged is there twice until that is done, and with little metadata all of it may be merged at once. */
static uint64_t ldb_reserve(struct meta *meta)
{
	static const char first[] = "", last[] = "\xff\xff";
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	const char *from = first, *to = last;
	size_t from_len = 0, to_len = 2;
	uint64_t tables, most = MERGED_MAX + WAITING_TABLES * m->write_buffer;

	leveldb_approximate_sizes(m->db, 1, &from, &from_len, &to, &to_len, &tables);
	return tables < most ? tables : most;
}

static size_t ldb_deleted(struct meta *meta)
{
	return atomic_load(&((struct meta_leveldb *)meta)->deleted);
}

static int ldb_merge(struct meta *meta)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;

	atomic_store(&m->deleted, 0);
	leveldb_compact_range(m->db, NULL, 0, NULL, 0);
	return 0;
}

static bool ldb_needs_tidying(struct meta *meta, bool is_idle)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	bool is_needed;

	/* A compaction that meets damage would stop all writes. A worker with the lock may be waiting for the disk. */
	if (atomic_load(&meta->unreadable) || atomic_load(&m->failed) || pthread_mutex_trylock(&m->lock))
		return false;
	is_needed = ldb_waste_worst(&m->waste) || (is_idle && m->untidied > IDLE_BUFFER);
	pthread_mutex_unlock(&m->lock);
	return is_needed;
}

/* LevelDB does not tell when it has emptied the buffer by itself. */
static size_t ldb_buffered(struct meta *meta)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	const size_t bytes = atomic_load(&m->untidied);

	return bytes < m->write_buffer ? bytes : m->write_buffer;
}

/* All zeros if none is worth a compaction. */
static struct ldb_waste_range take_worst_range(struct meta_leveldb *m)
{
	LOCK_SCOPE(&m->lock);
	struct ldb_waste_range range = { 0 }, *worst = ldb_waste_worst(&m->waste);

	m->untidied = 0;
	if (worst) {
		range = *worst;
		*worst = (struct ldb_waste_range){ 0 };
	}
	return range;
}

/*
 * LevelDB first writes its buffer as a table, and never compacts the deepest level of a range. If the table lands there, a second
 * one must overlap it. That one has the deletion of a key which is too long to exist.
 */
static int ldb_tidy(struct meta *meta)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	const struct ldb_waste_range range = take_worst_range(m);
	char from[META_KEY_MAX + 1] = { 0 }, to[LDB_WASTE_KEY + 1];
	size_t from_len = LDB_WASTE_KEY;
	BATCH_SCOPE(dummy);
	int r;

	if (!range.nr_comparisons) {
		leveldb_compact_range(m->db, "", 0, "", 0);
		return 0;
	}
	memcpy(from, range.from.b, LDB_WASTE_KEY);
	memcpy(to, range.to.b, LDB_WASTE_KEY);
	to[LDB_WASTE_KEY] = (char)UINT8_MAX;
	while (from_len && !from[from_len - 1])
		from_len--;
	leveldb_compact_range(m->db, from, from_len, to, sizeof(to));
	r = batch_del(&dummy, from, sizeof(from));
	if (!r)
		r = write_batch(m, dummy.buf, dummy.len);
	if (!r)
		leveldb_compact_range(m->db, from, from_len, to, sizeof(to));
	return r;
}

static int ldb_scrub(struct meta *meta, struct ldb_scrub *place)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	int r = atomic_load(&m->failed);

	if (!r)
		r = ldb_scrub_step(&(struct ldb_database){ m->db, m->env, m->path, m->dir }, place);
	if (r == -EBADMSG)
		atomic_store(&meta->unreadable, true);
	return r;
}

static size_t write_buffer(const char *dir)
{
	struct statvfs st;
	uint64_t part = statvfs(dir, &st) < 0 ? WRITE_BUFFER : (uint64_t)st.f_blocks * st.f_frsize / DISK_PER_BUFFER;

	return part < WRITE_BUFFER_MIN ? WRITE_BUFFER_MIN : part > WRITE_BUFFER ? WRITE_BUFFER : (size_t)part;
}

static leveldb_cache_t *block_cache;
static size_t block_cache_bytes = BLOCK_CACHE;

void meta_leveldb_set_cache(size_t bytes)
{
	block_cache_bytes = bytes;
}

static void make_block_cache(void)
{
	block_cache = leveldb_cache_create_lru(block_cache_bytes);
}

static void set_options(struct meta_leveldb *m, const char *dir)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	m->options = leveldb_options_create();
	pthread_once(&once, make_block_cache);
	leveldb_options_set_comparator(m->options, ldb_counting_comparator());
	m->bloom = leveldb_filterpolicy_create_bloom(BLOOM_BITS);
	leveldb_options_set_create_if_missing(m->options, 1);
	m->write_buffer = write_buffer(dir);
	leveldb_options_set_write_buffer_size(m->options, m->write_buffer);
	leveldb_options_set_max_open_files(m->options, OPEN_FILES);
	leveldb_options_set_cache(m->options, block_cache);
	/* Half of all lookups are for names that are not there. */
	leveldb_options_set_filter_policy(m->options, m->bloom);
	leveldb_options_set_compression(m->options, leveldb_snappy_compression);
	/* Also what is merged: else a flipped bit gets a good checksum that way. */
	leveldb_options_set_paranoid_checks(m->options, 1);
	m->read = leveldb_readoptions_create();
	leveldb_readoptions_set_verify_checksums(m->read, 1);
	m->write = leveldb_writeoptions_create();
}

static int make(const char *dir, struct meta_leveldb **ret_m)
{
	struct meta_leveldb *m = calloc(1, sizeof(*m));
	int r;

	if (!m)
		return -ENOMEM;
	m->dir = m->synced_fd = -1;
	m->unmarked = MARK_BYTES;
	rounds_init(&m->syncs);
	pthread_mutex_init(&m->lock, NULL);
	m->path = strdup(dir);
	/* The write buffer depends on the size of the directory's disk. */
	r = mkdir(dir, 0700) < 0 && errno != EEXIST ? -errno : 0;
	set_options(m, dir);
	if (!r)
		r = m->path ? ldb_boot(&m->boot) : -ENOMEM;
	if (!r)
		r = ldb_env_new(&m->env);
	if (!r)
		r = ldb_written_track(m->env);
	if (!r)
		leveldb_options_set_env(m->options, m->env);
	if (!r) {
		m->dir = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		m->listing = m->dir < 0 ? NULL : fdopendir(m->dir);
		r = m->listing ? 0 : -errno;
	}
	if (r < 0)
		ldb_close(&m->meta);
	else
		*ret_m = m;
	return r;
}

int meta_leveldb_open(const char *dir, struct meta **ret_m)
{
	static const struct meta_ops ops = {
		.get = ldb_get,
		.apply = ldb_apply,
		.iter_new = ldb_iter_new,
		.iter_next = ldb_iter_next,
		.iter_free = ldb_iter_free,
		.reserve = ldb_reserve,
		.deleted = ldb_deleted,
		.buffered = ldb_buffered,
		.merge = ldb_merge,
		.needs_tidying = ldb_needs_tidying,
		.tidy = ldb_tidy,
		.scrub = ldb_scrub,
		.close = ldb_close,
	};
	struct meta_leveldb *m;
	char *err = NULL;
	int r = make(dir, &m);

	if (r < 0)
		return r;
	m->meta.ops = &ops;
	r = ldb_mend(dir, m->boot, LDB_SYNCED_MARKED);
	if (!r) {
		m->db = leveldb_open(m->options, dir, &err);
		r = error_take(m, "opening", err);
	}
	if (!r)
		m->synced_fd = ldb_synced_open(m->dir);
	/* Which log it writes to. */
	if (!r)
		r = rounds_join(&m->syncs, sync_logs, m);
	if (r < 0)
		ldb_close(&m->meta);
	else
		*ret_m = &m->meta;
	return r;
}

int meta_leveldb_repair(const char *dir)
{
	struct meta_leveldb *m;
	char *err = NULL;
	int r = make(dir, &m);

	if (r < 0)
		return r;
	ldb_cut_at_power_loss(dir, m->boot);
	ldb_remove_merged_tables(dir);
	/* The repair may give the number of a lost log to a new one. */
	unlinkat(m->dir, LDB_SYNCED_FILE, 0);
	r = ldb_void_damaged_records(dir);
	/* Of a log with an unreadable sector, LevelDB still saves what lies before that. */
	if (r < 0)
		log_warn("meta", "%s: its logs cannot be checked, so the repair may keep damaged "
			 "values: %s", dir, strerror(-r));
	leveldb_repair_db(m->options, dir, &err);
	r = error_take(m, "repairing", err);
	if (!r) {
		m->db = leveldb_open(m->options, dir, &err);
		r = error_take(m, "opening", err);
	}
	/* A repair leaves all tables on one level, where a later file hides a later change: merged, the change counts. */
	if (!r)
		leveldb_compact_range(m->db, NULL, 0, NULL, 0);
	ldb_close(&m->meta);
	return r;
}

/* An iterator skips a damaged block, and shows what older tables have. A lookup stops at it. */
int meta_leveldb_find_doubtful(struct meta *meta, void (*fn)(void *ctx, const struct batch_item *old), void *ctx)
{
	struct meta_leveldb *m = (struct meta_leveldb *)meta;
	leveldb_iterator_t *it = leveldb_create_iterator(m->db, m->read);
	char *err = NULL;
	int r;

	for (leveldb_iter_seek_to_first(it); leveldb_iter_valid(it); leveldb_iter_next(it)) {
		struct batch_item old;
		VIEW_VALUE(val);

		old.key = leveldb_iter_key(it, &old.klen);
		old.val = leveldb_iter_value(it, &old.vlen);
		if (!err)
			leveldb_iter_get_error(it, &err);
		if (err && ldb_get(meta, old.key, old.klen, &val.p, &val.len) == -EIO)
			fn(ctx, &old);
	}
	if (!err)
		leveldb_iter_get_error(it, &err);
	leveldb_iter_destroy(it);
	r = error_take(m, "reading", err);
	return r == -EIO ? 1 : r;
}
