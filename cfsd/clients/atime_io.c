/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/clients/atime_io.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/volume/commit.h"
#include "cfsd/volume/reply.h"
#include "common/hash.h"
#include "fs/inode/inode.h"

/* ---- telling the mounts ---- */

struct notice {
	uint64_t session;
	struct wire_writer accesses;
	UT_hash_handle hh;
};

struct telling {
	struct notice *notices;
	struct wire_access access;
};

/* Without memory that mount shows the old atime until the inode changes. */
static void add_to_notice(void *ctx, uint64_t session)
{
	struct telling *t = ctx;
	struct notice *n = HASH_LOOKUP_OR_ADD(t->notices, session, session);

	if (n)
		wire_put_access(&n->accesses, &t->access);
}

static void tell_mounts(struct volume *v, struct wire_blob stored)
{
	struct telling t = { 0 };
	struct notice *n;

	while (fileop_next_access(&stored, &t.access) > 0)
		token_each_with_attr(v->serving->tokens, t.access.ino, add_to_notice, &t);
	n = t.notices;
	HASH_CLEAR(hh, t.notices);
	for (struct notice *next; n; n = next) {
		const struct msg_atimes_touched_req msg = { v->fs, wire_blob_of(&n->accesses) };
		const void *conn = session_conn(v->serving->sessions, n->session);

		next = n->hh.next;
		if (conn && !n->accesses.err)
			rpc_send((struct rpc_conn *)conn, MSG_atimes_touched, &msg);
		wire_writer_release(&n->accesses);
		free(n);
	}
}

/* ---- storing ---- */

/* A snapshot keeps the old inode, and reading must not take the last room for that. */
static int check_writable(struct volume *v, struct op_env *env)
{
	struct room_left left;

	if (snapshots_are_read_only(&v->serving->snapshots))
		return -EROFS;
	if (!snapshot_newest(env->snapshots))
		return 0;
	return room_space(&env->room, env->view, &left) ?: left.users ? 0 : -ENOSPC;
}

/* An inode that is gone or unreadable does not keep the others from being stored. */
static int touch_all(struct request *r, struct wire_writer *stored)
{
	struct wire_blob left = ((const struct msg_touch_atimes_req *)r->msg)->accesses;
	struct volume *v = r->v;
	struct op_env env = commit_env(v);
	int s = check_writable(v, &env);
	struct wire_access a;

	while (s >= 0 && (s = fileop_next_access(&left, &a)) > 0) {
		struct inode in;
		int loaded = inode_load(env.view, a.ino, &in);

		if (loaded == -EBUSY) {
			s = wire_put_u64(&r->scratch, &a.ino);
		} else if (!loaded && inode_take_access(&in, a.was, a.at)) {
			inode_save(&v->txn, &in);
			s = wire_put_access(stored, &a);
		}
	}
	return s < 0 ? s : quota_settle(env.view, env.served_ms, &v->txn, true, NULL);
}

void atime_io_touch(struct request *r)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer stored = { 0 };
	int s = commit_txn(r->v, touch_all(r, &stored));

	if (!s)
		tell_mounts(r->v, wire_blob_of(&stored));
	((struct msg_touch_atimes_rep *)r->rep)->busy = wire_blob_of(&r->scratch);
	reply_when_committed(r, s);
}
