/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/local_read.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/confwatch.h"
#include "cluster/config/times.h"
#include "fs/ops/content.h"
#include "fuse/delegation/tenure.h"
#include "fuse/objects/object_read.h"
#include "wire/fileop.h"

enum { CONNECT_MS = 1000, ANSWER_MS = 100, PAUSE_MS = 1000 };
static_assert(4 * ANSWER_MS < TIME_DROP_PAGES_MS,
	      "a slow replica does not delay a revoke for long");

struct local_reads {
	struct fstree *tree; /* NULL: it is gone, and the last answer frees this */
	struct rpc_conn *conn;
	bool is_up;
	uint64_t paused_until_ms;
	unsigned nr_calls;
};

struct call {
	struct local_reads *reads;
	struct request *rq;
	request_done done;
	uint64_t change, ctime;
};

/* ---- the connection ---- */

static void pause_reads(struct local_reads *lr)
{
	lr->paused_until_ms = uv_now(lr->tree->loop) + PAUSE_MS;
}

static void on_up(void *ctx, struct rpc_conn *conn)
{
	(void)conn;
	((struct local_reads *)ctx)->is_up = true;
}

static void on_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct local_reads *lr = ctx;

	(void)conn, (void)err;
	lr->conn = NULL;
	lr->is_up = false;
	pause_reads(lr);
}

/* NULL: this node has no replica to read from, or the connection to it is not up yet. */
static struct local_reads *connect_replica(struct fstree *t)
{
	static const struct rpc_conn_events events = { on_up, on_down };
	const struct config *c = confwatch_config(t->m->watch);
	const struct config_fs *fs = c ? config_fs_by_id(c, t->fs) : NULL;
	uint32_t self = t->m->conf.self->node_id;
	const struct config_node *n;
	struct local_reads *lr;

	if (!fs || fs->server == self || !config_fs_in_sync(fs, self))
		return NULL;
	if (!t->local_reads)
		t->local_reads = calloc(1, sizeof(*t->local_reads));
	lr = t->local_reads;
	if (!lr || uv_now(t->loop) < lr->paused_until_ms)
		return NULL;
	lr->tree = t;
	n = lr->conn ? NULL : config_node_by_id(c, self);
	if (n &&
	    rpc_connect_local(t->m->rpc, RPC_LOCAL_DIR, n->host, (uint16_t)(n->port + PORT_FILES),
			      CONNECT_MS, &events, lr, &lr->conn) < 0)
		on_down(lr, NULL, 0);
	return lr->is_up ? lr : NULL;
}

static void release(struct local_reads *lr)
{
	if (!--lr->nr_calls && !lr->tree)
		free(lr);
}

void local_reads_stop(struct fstree *t)
{
	struct local_reads *lr = t->local_reads;

	if (!lr)
		return;
	t->local_reads = NULL;
	lr->tree = NULL;
	lr->nr_calls++;
	rpc_conn_close(lr->conn);
	release(lr);
}

/* ---- a read ---- */

/* Pages that may be stored into need TOKEN_STORE, and a server that expects no older ones. */
static bool holds_pages(const struct request *rq)
{
	struct fstree *t = rq->t;
	const struct vnode *in = vnode_find(t->vnodes, rq->ino);

	if (!in->nr_mappable)
		return cache_pages_granted(t->cache, rq->ino);
	return in->is_renewed && !in->revoke && cache_pages_kept(t->cache, rq->ino, true);
}

/*
 * Could the mount answer the read from a cache now? Other nodes may have seen one of its own
 * changes that is not answered yet, so it must have none. The server changes no delegated file.
 */
static bool holds_file(const struct request *rq, struct wire_attr *ret_attr)
{
	struct fstree *t = rq->t;

	return (!t->nr_changing || tenure_owns(t, rq->ino)) && holds_pages(rq) &&
	       fstree_cached_attr(t, rq->ino, ret_attr);
}

/* The mount holds the file, and DATA is of that state. */
static void answer(struct request *rq, request_done done, struct wire_blob data)
{
	uint32_t tokens = TOKEN_DATA;

	if (vnode_find(rq->t->vnodes, rq->ino)->nr_mappable)
		tokens |= TOKEN_STORE;
	/* Lost locks and lost changes fail a read wherever it goes. */
	rq->op = (struct client_op){ .type = MSG_read, .req = &rq->msg };
	rq->stamp = cache_stamp(rq->t->cache);
	done(rq, client_check(rq->t->client, &rq->op),
	     &(struct msg_read_rep){ .data = data, .tokens = tokens });
}

static void finish(const struct call *call, int status, const struct msg_read_replica_rep *rep)
{
	struct request *rq = call->rq;
	struct wire_attr attr;

	if (status == -ETIMEDOUT || status == -EREMCHG || status == -ENOSYS)
		pause_reads(call->reads);
	if (status < 0 || !holds_file(rq, &attr) || attr.change != call->change ||
	    attr.ctime != call->ctime) {
		request_call(rq, MSG_read, call->done);
		return;
	}
	answer(rq, call->done, rep->data);
}

static void answered(void *ctx, int status, const void *rep)
{
	struct call *call = ctx;

	if (call->reads->tree)
		finish(call, status, rep);
	release(call->reads);
	free(call);
}

/* The mount has the contents of a small delegated file, and changes that the replica lacks. */
static bool is_for_delegation(const struct request *rq, const struct wire_attr *attr)
{
	return tenure_is_ahead(rq->t, rq->ino) ||
	       (attr->size <= CONTENT_HEAD && tenure_owns(rq->t, rq->ino));
}

bool local_read_begin(struct request *rq, request_done done, void (*again)(void *rq))
{
	const struct msg_read_req *want = &rq->msg.read;
	struct local_reads *lr;
	struct wire_attr attr;
	enum object_read_result result;
	struct wire_blob data;
	struct call *call;

	if (!holds_file(rq, &attr) || is_for_delegation(rq, &attr))
		return false;
	result = object_read(rq, attr.change, attr.ctime, again, &data);
	if (result == OBJECT_READ_DONE)
		answer(rq, done, data);
	if (result != OBJECT_READ_UNKNOWN)
		return true;
	lr = connect_replica(rq->t);
	call = lr ? malloc(sizeof(*call)) : NULL;
	if (!call)
		return false;
	*call = (struct call){ lr, rq, done, attr.change, attr.ctime };
	if (rpc_call(lr->conn, MSG_read_replica,
		     &(struct msg_read_replica_req){ rq->t->fs, rq->ino, attr.change, attr.ctime,
						     want->off, want->len },
		     ANSWER_MS, answered, call) < 0) {
		free(call);
		return false;
	}
	lr->nr_calls++;
	return true;
}
