/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/scrub_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "cfsd/replica/sources.h"
#include "cfsd/store/damage.h"
#include "cfsd/store/intent_log.h"
#include "cfsd/store/store_redo.h"
#include "cfsd/volume/loss.h"
#include "cluster/identity/origin.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/disk/uncached.h"

struct files_job {
	struct volume *v; /* the worker holds a reference */
	struct ldb_scrub place;
	scrub_files_fn *done;
	void *ctx;
	int sync_status;
	char dir[PATH_MAX]; /* of the replica; empty: `origin` is not checked */
};

static int open_origin(const char *dir)
{
	_cleanup_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 ? -1 : openat(fd, "origin", O_RDONLY | O_CLOEXEC);
}

static bool has_wrong_origin(const char *dir)
{
	_cleanup_close_ int fd = open_origin(dir);

	/* A restart ignores a missing file, and makes a new one. */
	if (fd < 0)
		return false;
	uncached_write_and_drop(fd, 0, 1);
	return origin_is_elsewhere(dir);
}

/* With a wrong `origin`, a restart would take the replica for one from a backup. */
static int scrub_origin(const char *dir, struct ldb_scrub *place)
{
	_cleanup_close_ int fd = -1;

	if (!*dir || !has_wrong_origin(dir))
		return 0;
	log_error("scrub", "%s/origin is damaged, and is written again. Check this node's disk",
		  dir);
	origin_claim(dir);
	place->nr_repaired++;
	fd = open_origin(dir);
	return fd >= 0 && fsync(fd) < 0 ? -errno : file_sync_dir(dir);
}

static int scrub_intent_log(struct store *s, struct files_job *job)
{
	struct intent_log *log = store_intent_log(s);
	uint64_t len;
	int r;

	if (intent_log_is_used(log) && data_length(store_data(s), INTENT_INO, &len) == 0)
		job->place.bytes += MIN(len, INTENT_SIZE_MAX);
	r = intent_log_check(log);
	job->place.nr_repaired += r > 0;
	return job->sync_status = MIN(r, 0);
}

static int read_files(struct store *s, void *ctx)
{
	struct files_job *job = ctx;
	struct meta *m = store_meta(s);
	bool is_first = !job->place.next_table;
	int r = 0;

	if (m->ops->scrub)
		r = m->ops->scrub(m, &job->place);
	else
		job->place.next_table = 1;
	if (!r && is_first)
		r = scrub_intent_log(s, job);
	if (!r && is_first)
		r = redo_check_disk(store_data(s));
	if (!r && is_first)
		r = scrub_origin(job->dir, &job->place);
	return r;
}

static void files_read(void *ctx, int status)
{
	_cleanup_free_ struct files_job *job = ctx;
	struct volume *v = job->v;

	loss_check(v, job->sync_status);
	if (!source_is_trusted(v))
		status = status < 0 ? status : -EREMCHG;
	else if (store_is_unreadable(v->store))
		status = -EIO;
	else if (job->place.nr_repaired)
		damage_count_repaired(store_damage(v->store), job->place.nr_repaired);
	job->done(v, job->ctx, status, &job->place);
}

int scrub_files_step(struct volume *v, struct ldb_scrub place, scrub_files_fn *done, void *ctx)
{
	struct files_job *job = malloc(sizeof(*job));
	int r;

	if (!job)
		return -ENOMEM;
	*job = (struct files_job){ .v = v, .done = done, .ctx = ctx };
	job->place.next_table = place.next_table;
	job->place.last_table = place.last_table;
	/* Until the replica has settled, `origin` may be right to say that it is a copy. */
	if (v->rollback.has_settled)
		volume_locate(v, job->dir);
	/* The slots have no checksum. Between two records they are not needed, so they are emptied.
	 */
	r = place.next_table ? 0 : redo_overwrite(store_data(v->store));
	if (!r)
		r = errand_work(v, read_files, files_read, job);
	if (r < 0)
		free(job);
	return r;
}

static void answer_files(struct volume *v, void *ctx, int status, const struct ldb_scrub *place)
{
	(void)v;
	rpc_reply(ctx, status,
		  &(struct msg_scrub_files_rep){ .next_table = place->next_table,
						 .last_table = place->last_table,
						 .bytes = place->bytes });
}

void scrub_serve_files(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_scrub_files_req *m = msg;
	struct ldb_scrub place = { .next_table = m->next_table, .last_table = m->last_table };
	int r;

	if (v->serves || !source_may_answer(v, conn))
		r = -EREMCHG;
	else if (place.last_table > INT64_MAX)
		r = -EINVAL;
	else
		r = scrub_files_step(v, place, answer_files, rq);
	if (r < 0)
		rpc_reply(rq, r, NULL);
}
