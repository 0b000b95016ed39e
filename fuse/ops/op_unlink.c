/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names that go, and names that move. The inodes they named change too (link count, ctime): their attributes are dropped. */
#include <errno.h>
#include <linux/fs.h>
#include <string.h>

#include "cluster/config/times.h"
#include "fuse/coherence/lend.h"
#include "fuse/ops/name_report.h"
#include "fuse/ops/ops.h"
#include "fuse/request/reply.h"

/* The change failed: answered. */
static void not_gone(struct request *rq, int status)
{
	cache_name_unknown(rq->t->cache, rq->ino, rq->name);
	reply_err(rq, status);
}

/* The inode GONE lost the name (0: none did), but the caller's kernel will take the one it saw there for removed. */
static void correct_seen(struct request *rq, uint64_t gone)
{
	struct vnode *in = rq->seen != gone ? vnode_find(rq->t->vnodes, rq->seen) : NULL;

	if (in)
		walk_place_lives(&in->place);
}

static void name_gone(struct request *rq, uint64_t ino, const struct wire_attr *dir, uint32_t dir_tokens)
{
	cache_names_changed(rq->t->cache, dir, dir_tokens, &(struct cache_name){ .name = rq->name }, 1, rq->stamp);
	cache_drop_attr(rq->t->cache, ino);
	fuse_op_let_go(rq->t, ino); /* name_goes() may not have known it: others change the directory, too. */
	correct_seen(rq, ino);
	name_report(rq, FAN_DELETE, rq->parent, rq->name);
	reply_err(rq, 0);
}

static void unlink_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_unlink_rep *rep = rep_;

	if (status < 0)
		not_gone(rq, status);
	else
		name_gone(rq, rep->ino, &rep->dir_attr, rep->dir_tokens);
}

static void rmdir_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_rmdir_rep *rep = rep_;

	if (status < 0)
		not_gone(rq, status);
	else
		name_gone(rq, rep->ino, &rep->dir_attr, rep->dir_tokens);
}

/* The name is about to go, and its inode with it if nobody holds that: we do not, unless it is open. */
static void name_goes(struct fstree *t, uint64_t dir, const char *name)
{
	uint64_t ino;

	if (cache_get_name(t->cache, dir, name, &ino) == CACHE_PRESENT)
		fuse_op_let_go(t, ino);
	cache_name_changing(t->cache, dir, name);
}

/* Notes what the caller saw under the name that goes. True: others did, too, and may be about to use it. */
static bool look_back(struct request *rq, uint64_t dir, const char *name)
{
	uint64_t now = uv_now(rq->t->loop), since = now > TIME_WALK_MS ? now - TIME_WALK_MS : 0;
	uint32_t thread = request_thread(rq);

	rq->seen = walk_seen(rq->t->walks, thread, dir, name);
	/*
	 * Who came by a lent name was not seen. He gets ESTALE and looks again, and is seen then. But the kernel does that only once,
	 * and where other nodes make names he needs it for that (walk_refused()).
	 */
	return rq->seen && (recent_others(rq->t->told, rq->seen, thread, since) ||
			    (walk_all_know(rq->t->walks, dir, name) && recent_others(rq->t->stirred, dir, UINT64_MAX, since)));
}

void fuse_op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct request *rq = request_named(req, parent, name);

	if (!rq)
		return;
	name_goes(rq->t, rq->ino, name);
	rq->msg.unlink = (struct msg_unlink_req){
		.cred = request_cred(rq),
		.parent = rq->ino,
		.entry = rq->name,
		.shared = look_back(rq, rq->ino, name),
	};
	request_call(rq, MSG_unlink, unlink_done);
}

void fuse_op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct request *rq = request_named(req, parent, name);

	if (!rq)
		return;
	cache_name_changing(rq->t->cache, rq->ino, name);
	rq->msg.rmdir = (struct msg_rmdir_req){
		.cred = request_cred(rq),
		.parent = rq->ino,
		.entry = rq->name,
		.shared = look_back(rq, rq->ino, name),
	};
	request_call(rq, MSG_rmdir, rmdir_done);
}

/* A plain rename that did something: all of it is known. */
static void renamed(struct request *rq, const struct msg_rename_rep *rep)
{
	struct cache_name names[] = { { .name = rq->name }, { rq->new_name, rep->attr.ino, rep->attr.mode } };
	bool one_dir = rep->dir_attr.ino == rep->new_dir_attr.ino;
	struct cache *c = rq->t->cache;

	cache_names_changed(c, &rep->dir_attr, rep->dir_tokens, names, one_dir ? 2 : 1, rq->stamp);
	if (!one_dir)
		cache_names_changed(c, &rep->new_dir_attr, rep->new_dir_tokens, &names[1], 1, rq->stamp);
	cache_put_attr(c, &rep->attr, rep->tokens, rq->stamp);
	if (rep->replaced)
		cache_drop_attr(c, rep->replaced);
}

/* The kernel's own tree of names has IN there now. */
static void has_place(struct fstree *t, uint64_t ino, fuse_ino_t dir, const char *name)
{
	struct vnode *in = vnode_find(t->vnodes, ino);

	walk_told_all(t->walks, fstree_ino(t, dir), name, ino); /* the timeout moves along */
	if (!in)
		return;
	walk_place_set(&in->place, dir, name);
	in->named_in = dir;
}

/* Has the kernel another inode under the name than INO, which the server has moved from there? */
static bool is_mistaken(struct request *rq, uint64_t dir, const char *name, uint64_t ino)
{
	uint64_t seen = walk_seen(rq->t->walks, request_thread(rq), dir, name);

	return seen && seen != ino;
}

static void answer_renamed(void *ctx)
{
	struct request *rq = ctx;
	struct core_slot *slot = rq->kept_slot;
	struct client *cl = rq->t->client;

	reply_err(rq, 0);
	client_free_slot(cl, slot);
}

/*
 * The kernel moves the inode that it saw, with the rest of its timeout. A look-up that waits for the directory's lock would find it
 * under a name that it never had, before any notification. So the answer waits until the timeout has run out.
 */
static void rename_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_rename_rep *rep = rep_;
	const struct msg_rename_req *m = &rq->msg.rename;
	struct cache *c = rq->t->cache;
	bool waits = !status && (is_mistaken(rq, rq->ino, rq->name, rep->attr.ino) ||
				 (m->flags & RENAME_EXCHANGE && is_mistaken(rq, m->new_parent, rq->new_name, rep->replaced)));

	/* What an exchange, a whiteout, or a rename that had nothing to do, left under the names is not in the reply. */
	if (status == 0 && !(rq->msg.rename.flags & (RENAME_EXCHANGE | RENAME_WHITEOUT)) && rep->replaced != rep->attr.ino) {
		renamed(rq, rep);
	} else {
		cache_name_unknown(c, rq->ino, rq->name);
		cache_name_unknown(c, rq->msg.rename.new_parent, rq->new_name);
		if (status == 0)
			cache_drop_attr(c, rep->attr.ino);
		if (status == 0 && rep->replaced)
			cache_drop_attr(c, rep->replaced);
	}
	if (status == 0) {
		has_place(rq->t, rep->attr.ino, rq->new_parent, rq->new_name);
		name_report(rq, m->flags & RENAME_EXCHANGE ? FAN_MOVED_TO : FAN_DELETE | FAN_CLOSE_NOWRITE, rq->parent, rq->name);
		name_report(rq, FAN_MOVED_TO | (rep->replaced || m->flags & RENAME_EXCHANGE ? FAN_OPEN : 0), rq->new_parent, rq->new_name);
	}
	if (status == 0 && rq->msg.rename.flags & RENAME_EXCHANGE) {
		has_place(rq->t, rep->replaced, rq->parent, rq->name);
	} else if (status == 0) {
		fuse_op_let_go(rq->t, rep->replaced);
		correct_seen(rq, rep->replaced);
	}
	if (waits && lend_outlast_name(rq->t, m->new_parent, rq->new_name, answer_renamed, rq) > 0)
		rq->kept_slot = client_keep_slot(rq->t->client, &rq->op);
	else
		reply_err(rq, status);
}

void fuse_op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent, const char *new_name,
		    unsigned int flags)
{
	struct request *rq;

	if (flags & ~(unsigned int)(RENAME_NOREPLACE | RENAME_EXCHANGE | RENAME_WHITEOUT)) {
		reply_raw_err(req, -EINVAL);
		return;
	}
	rq = request_named(req, parent, name);
	if (!rq)
		return;
	if (!memccpy(rq->new_name, new_name, 0, sizeof(rq->new_name))) {
		reply_err(rq, -ENAMETOOLONG);
		return;
	}
	rq->new_parent = new_parent;
	rq->msg.rename = (struct msg_rename_req){
		.cred = request_cred(rq),
		.parent = rq->ino,
		.entry = rq->name,
		.new_parent = fstree_ino(rq->t, new_parent),
		.new_entry = rq->new_name,
		.flags = flags,
		.shared = look_back(rq, fstree_ino(rq->t, new_parent), new_name),
	};
	cache_name_changing(rq->t->cache, rq->ino, name);
	name_goes(rq->t, rq->msg.rename.new_parent, new_name);
	request_call(rq, MSG_rename, rename_done);
}
