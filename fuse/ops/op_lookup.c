/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names to inodes. Answered from memory when the directory's names and the inode's attributes are held. */
#include <errno.h>
#include <string.h>

#include "cluster/client/confwatch.h"
#include "fuse/ops/fstree.h"
#include "fuse/request/foreign.h"
#include "fuse/coherence/lend.h"
#include "fuse/ops/ops.h"
#include "fuse/request/reply.h"
#include "fuse/delegation/tenure.h"
#include "fuse/snapshot/snapshot_ops.h"
#include "wire/fileop.h"

enum { ENTRY_BYTES = 128 }; /* of a readdir reply, with a name of common length */
enum { LISTING_BYTES = 128 << 10 };

static void root_known(struct request *rq, int status, const void *rep_)
{
	const struct msg_getattr_rep *rep = rep_;

	if (status < 0 && status != -EIO) {
		reply_err(rq, status);
		return;
	}
	if (status == 0) {
		rq->t->root = rep->attr;
		cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	} else {
		fstree_note_guess(rq->t); /* Who wants to enter asks for the attributes next, and waits there. */
	}
	reply_entry(rq, &rq->t->root);
}

/* The name is a junction: the request goes on in the tree of FS, and is answered with its root. */
static void cross(struct request *rq, uint32_t fs)
{
	struct fstree *t;
	int r = fstree_get(rq->t->m, fs, &t);

	if (r < 0) {
		reply_err(rq, r);
		return;
	}
	request_move(rq, t);
	if (fstree_cached_attr(rq->t, FUSE_ROOT_ID, &rq->t->root)) {
		reply_entry(rq, &rq->t->root);
	} else {
		rq->soft_ms = FSTREE_PATIENCE_MS;
		rq->msg.getattr = (struct msg_getattr_req){ .ino = FUSE_ROOT_ID };
		request_call(rq, MSG_getattr, root_known);
	}
}

/* The caller goes on with the inode's number, or without one. */
static void tell(struct request *rq, const struct wire_attr *attr)
{
	struct fstree *t = rq->t;
	uint32_t thread = request_thread(rq);

	if (!attr && snapshot_takes_lookup(rq))
		return;
	walk_told(t->walks, thread, rq->ino, rq->name, attr ? attr->ino : 0);
	if (!attr) {
		reply_no_entry(rq);
		return;
	}
	recent_note(t->told, attr->ino, thread, uv_now(t->loop));
	if (foreign_is_fs(t->m, junction_target(attr->mode, attr->rdev)) && !t->m->alone)
		reply_foreign(rq, attr);
	else if (junction_target(attr->mode, attr->rdev) && !t->m->alone)
		cross(rq, junction_target(attr->mode, attr->rdev));
	else
		reply_entry(rq, attr);
}

static void stretch_done(struct request *rq, int status, const void *rep_)
{
	struct vnode *dir = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_readdir_rep *rep = rep_;

	if (dir && ahead_done(&dir->ahead, !status && rep->dir_tokens & TOKEN_LISTING))
		cache_put_entries(rq->t->cache, rq->ino, rep->entries, rep->dir_tokens, rq->stamp);
	if (dir)
		vnode_settle(rq->t->vnodes, dir);
	request_free(rq);
}

/* The request for the entries that follow the name which the server has just found, if they are worth it (ahead.h); else NULL. */
static struct request *next_stretch(const struct request *found)
{
	struct fstree *t = found->t;
	struct vnode *dir = tenure_owns(t, found->ino) ? NULL : vnode_find(t->vnodes, found->ino);
	unsigned entries = dir ? ahead_miss(&dir->ahead) : 0;
	struct request *rq = entries ? request_own(t, dir->ino) : NULL;

	if (rq) {
		strcpy(rq->name, found->name);
		rq->msg.readdir = (struct msg_readdir_req){ .ino = dir->ino, .after = rq->name, .max_bytes = entries * ENTRY_BYTES };
	} else if (entries) {
		ahead_done(&dir->ahead, false);
	}
	return rq;
}

static void lookup_done(struct request *rq, const void *rep_)
{
	const struct msg_lookup_rep *rep = rep_;
	struct request *stretch = rep->attr.ino ? next_stretch(rq) : NULL;
	struct vnode *dir = rep->dir_tokens & TOKEN_NAMES ? NULL : vnode_find(rq->t->vnodes, rq->ino);
	struct cache *c = rq->t->cache;

	/* Without the token, no revoke will tell of another mount's change. */
	if (dir)
		dir->stirred_ms = uv_now(rq->t->loop);
	cache_put_name(c, rq->ino, rq->name, rep->attr.ino, rep->attr.mode, rep->dir_tokens, rq->stamp);
	if (rep->attr.ino)
		cache_put_attr(c, &rep->attr, rep->tokens, rq->stamp);
	tell(rq, rep->attr.ino ? &rep->attr : NULL);
	if (stretch)
		request_call(stretch, MSG_readdir, stretch_done);
}

static void note_hit(struct fstree *t, uint64_t dir)
{
	struct vnode *in = vnode_find(t->vnodes, dir);

	if (in)
		ahead_hit(&in->ahead);
}

static void look_up(struct request *rq);

static void listing_done(struct request *rq, int status, const void *rep_)
{
	struct vnode *dir = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_readdir_rep *rep = rep_;

	if (status == -EIO || status == -EINTR) {
		reply_err(rq, status);
		return;
	}
	if (!status && rep->eof)
		cache_put_listing(rq->t->cache, rq->ino, rep->entries, rep->dir_tokens, rq->stamp);
	else if (dir)
		ahead_listing_failed(&dir->ahead);
	look_up(rq);
}

/*
 * Mounts that create by turns save their look-ups if they hold all names. The kernel keeps this mount's changes of the directory
 * away until the look-up is answered. True: it goes on when the listing has come.
 */
static bool lists_first(struct request *rq)
{
	struct vnode *dir = vnode_find(rq->t->vnodes, rq->ino);

	if (!dir || !dir->ahead.turn.nr_turns || confwatch_config(rq->t->m->watch)->level < FILEOP_LEVEL_NAME_LOG)
		return false;
	/* The reply to the look-up would end a parked listing. */
	if (cache_names_from(rq->t->cache, rq->ino)) {
		fuse_op_getattr_ahead(rq->t, rq->ino);
		return false;
	}
	if (!ahead_wants_listing(&dir->ahead))
		return false;
	rq->msg.readdir = (struct msg_readdir_req){ .ino = rq->ino, .after = "", .max_bytes = LISTING_BYTES };
	request_call(rq, MSG_readdir, listing_done);
	return true;
}

static void look_up(struct request *rq)
{
	enum cache_answer known = CACHE_UNKNOWN;
	uint64_t dir = rq->ino, ino;
	struct wire_attr attr;

	if (fstree_cache_usable(rq->t) && !lend_is_changing(rq->t, dir, rq->name))
		known = cache_get_name(rq->t->cache, dir, rq->name, &ino);
	if (known == CACHE_ABSENT || (known == CACHE_PRESENT && cache_get_attr(rq->t->cache, ino, &attr))) {
		note_hit(rq->t, dir);
		tell(rq, known == CACHE_PRESENT ? &attr : NULL);
		return;
	}
	if (known == CACHE_UNKNOWN && lists_first(rq))
		return;
	rq->msg.lookup.parent = dir;
	rq->msg.lookup.entry = rq->name;
	reply_after(rq, MSG_lookup, lookup_done);
}

/* What the first attempt found is kept for a moment only. If the second comes after that, it goes by what has the name now. */
static void found_checked(struct request *rq, int status, const void *rep)
{
	if (status == 0) {
		tell(rq, &((const struct msg_getattr_rep *)rep)->attr);
		return;
	}
	walk_found_is_gone(rq->t->walks, request_thread(rq));
	look_up(rq);
}

void fuse_op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct request *rq = request_named(req, parent, name);
	struct wire_attr found;

	if (!rq)
		return;
	if (!walk_found(rq->t->walks, request_thread(rq), rq->ino, name, uv_now(rq->t->loop), &found)) {
		look_up(rq);
	} else if (!S_ISREG(found.mode)) {
		tell(rq, &found);
	} else {
		rq->msg.getattr = (struct msg_getattr_req){ .ino = found.ino };
		request_call(rq, MSG_getattr, found_checked);
	}
}

void fuse_op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
	for (size_t i = 0; i < count; i++) {
		struct fstree *t = fstree_of(req, forgets[i].ino);

		if (t) {
			vnode_forget(t->vnodes, fstree_ino(t, forgets[i].ino), forgets[i].nlookup);
			tenure_note_forget(t, fstree_ino(t, forgets[i].ino));
		} else if (mount_is_snapshot_node(forgets[i].ino)) {
			view_forget(mount_of(req), forgets[i].ino, forgets[i].nlookup);
		}
	}
	fuse_reply_none(req);
}

void fuse_op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t n)
{
	fuse_op_forget_multi(req, 1, &(struct fuse_forget_data){ ino, n });
}
