/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The loop must not wait for the disk, because the server waits for its acknowledgements. So a
 * reader thread first brings contents into memory that are not there.
 */
#include "cfsd/service/replica_read.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cfsd/objects/shard_fill.h"
#include "cfsd/replica/sources.h"
#include "cfsd/service/readers.h"
#include "cfsd/store/checksum.h"
#include "cfsd/store/damage.h"
#include "common/cleanup.h"
#include "fs/inode/dentry.h"
#include "fs/objects/client.h"
#include "fs/ops/content.h"

struct replica_read {
	struct readers_job job;
	struct volume *v;
	struct rpc_req *rq;
	struct msg_read_replica_req msg;
	bool is_object; /* It never changes, so any intact replica that has it may answer. */
	size_t nr_loaded; /* of its bytes, which a reader thread has read and nobody has checked */
	uint8_t *bytes;
};

/* A last replica serves on after a failed sync, and its objects were synced before that. */
static bool has_objects(struct volume *v)
{
	return (source_is_trusted(v) || (v->serves && !v->store_broken)) &&
	       repl_config(v->repl)->is_data;
}

/* Returns the number of bytes, or -errno. -EAGAIN: they are not in memory, and it MAY_NOT_WAIT. */
static ssize_t read_file(struct replica_read *rd, bool may_not_wait)
{
	const struct msg_read_replica_req *m = &rd->msg;
	struct volume *v = rd->v;
	struct op_env env;
	struct inode in;
	size_t len;
	int r;

	/* A replica that the server has not accepted may have changes that were never committed. */
	if (!(rd->is_object ? has_objects(v) : source_is_trusted(v)) ||
	    (!rd->is_object && (v->serves || !source_conn(v, v->following.node))) ||
	    volume_catch_up(v) < 0)
		return -EREMCHG;
	env = (struct op_env){ .view = store_view(v->store) };
	r = inode_load(env.view, m->ino, &in);
	if (r < 0)
		return r;
	if (!S_ISREG(in.mode) ||
	    (!rd->is_object && (in.change != m->change || in.ctime != m->ctime)))
		return -ESTALE;
	len = m->off < in.size ? (size_t)MIN(m->len, in.size - m->off) : 0;
	store_damage(v->store)->undecided.ino = 0;
	store_damage(v->store)->has_met_unchecked = false;
	store_checksums(v->store)->is_nonblocking = may_not_wait;
	store_checksums(v->store)->loaded = (struct loaded_bytes){ m->ino, m->off, rd->nr_loaded,
								   rd->bytes };
	r = len ? content_read(&env, &in, rd->bytes, len, m->off) : 0;
	store_checksums(v->store)->loaded.len = 0;
	store_checksums(v->store)->is_nonblocking = false;
	/* No resync will replace a shard on a bad sector, so the other slots must. */
	if (r == -EIO && repl_config(v->repl)->stripe && store_data(v->store)->unreadable)
		damage_note(store_damage(v->store), in.ino, m->off / BLOCK_SIZE, BLOCK_BAD);
	/* An object was synced, so a block that fails its checksum is no unsynced write. */
	if (!r && rd->is_object && store_damage(v->store)->undecided.ino)
		return -EAGAIN;
	/* The primary may have a checksum that this backup has lost. The mount asks it instead. */
	if (!r && !rd->is_object && store_damage(v->store)->has_met_unchecked)
		return -ENODATA;
	return r < 0 ? r : (ssize_t)len;
}

static void answer(struct replica_read *rd, ssize_t n)
{
	struct wire_writer bytes = { .buf = rd->bytes,
				     .len = (size_t)MAX(n, 0),
				     .cap = rd->msg.len };
	const struct wire_blob data = wire_blob_of(&bytes);

	if (rd->is_object)
		rpc_reply_giving(rd->rq, (int)MIN(n, 0), &(struct msg_object_get_rep){ data },
				 &bytes);
	else
		rpc_reply_giving(rd->rq, (int)MIN(n, 0), &(struct msg_read_replica_rep){ data },
				 &bytes);
	free(rd);
}

/* On a reader's thread. read_file() checks the file's version both before and after this. */
static void prefetch(void *ctx)
{
	struct replica_read *rd = ctx;
	struct data *d = store_data(rd->v->store);
	const ssize_t n = d->ops->read(d, rd->msg.ino, rd->bytes, rd->msg.len, rd->msg.off);

	if (n > 0)
		rd->nr_loaded = (size_t)n;
}

static void prefetched(void *ctx)
{
	struct replica_read *rd = ctx;
	struct volume *v = rd->v;

	v->nr_workers--;
	answer(rd, read_file(rd, false));
	volume_unref(v);
}

static void begin_read(struct volume *v, struct rpc_req *rq, const struct msg_read_replica_req *m,
		       bool is_object)
{
	bool is_valid = m->len <= WIRE_BLOB_MAX && m->off <= INODE_SIZE_MAX;
	_cleanup_free_ uint8_t *bytes = is_valid ? malloc(MAX(m->len, 1)) : NULL;
	struct replica_read *rd = bytes ? malloc(sizeof(*rd)) : NULL;
	ssize_t n;

	if (!rd) {
		rpc_reply(rq, is_valid ? -ENOMEM : -EINVAL, NULL);
		return;
	}
	*rd = (struct replica_read){ .job = { .run = prefetch, .done = prefetched, .ctx = rd },
				     .v = v,
				     .rq = rq,
				     .msg = *m,
				     .is_object = is_object,
				     .bytes = TAKE_PTR(bytes) };
	n = read_file(rd, !is_object || v->svc->conf.readers);
	if (n != -EAGAIN || !v->svc->conf.readers || readers_do(v->svc->readers, &rd->job) < 0) {
		answer(rd, n);
		return;
	}
	v->refs++;
	v->nr_workers++;
}

void replica_read_serve(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			const void *msg)
{
	(void)conn;
	begin_read(v, rq, msg, false);
}

static int absence_error(struct volume *v)
{
	if (!volume_may_answer(v))
		return -EREMCHG;
	return shard_fill_may_lack(v) ? OBJECT_MAY_LACK : -ENOENT;
}

void replica_read_object(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			 const void *msg)
{
	const struct msg_object_get_req *m = msg;
	struct dentry de = { 0 };
	int r = has_objects(v) ? dentry_check_name(m->entry) : -EREMCHG;

	(void)conn;
	if (!r)
		r = dentry_load(store_view(v->store), INODE_ROOT, m->entry, &de);
	if (r == -ENOENT)
		rpc_reply(rq, absence_error(v), NULL);
	else if (r < 0)
		rpc_reply(rq, r, NULL);
	else
		begin_read(v, rq,
			   &(struct msg_read_replica_req){
				   .ino = de.ino, .off = m->off, .len = m->len },
			   true);
}
