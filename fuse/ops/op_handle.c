/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * File handles, for open_by_handle_at(2) and NFS servers. A handle is the kernel's number of the
 * inode, which is the same in every mount. For an inode that it has forgotten, the kernel looks up
 * "." in that number. It connects a directory to its tree by looking up "..", and then searches
 * the parent's listing for the directory's st_ino. ENOENT becomes ESTALE.
 */
#include <errno.h>
#include <string.h>
#include <sys/syscall.h>

#include "cluster/client/confwatch.h"
#include "fuse/ops/fstree.h"
#include "fuse/ops/ops.h"
#include "fuse/request/foreign.h"
#include "fuse/request/kernel_wait.h"
#include "fuse/request/reply.h"

static bool is_dot(const struct request *rq)
{
	return strcmp(rq->name, ".") == 0;
}

/* The kernel demands the handle's own number, which for a directory is one of several (walk.h). */
static bool takes_number(struct request *rq, const struct wire_attr *attr)
{
	uint64_t number = rq->parent >> MOUNT_NUMBER_SHIFT;
	uint64_t plain = rq->parent - (number << MOUNT_NUMBER_SHIFT);
	struct vnode *in;

	if (plain != fstree_fuse_ino(rq->t, attr->ino) || number >= WALK_NUMBERS)
		return false;
	if (!S_ISDIR(attr->mode))
		return !number;
	in = vnode_find_or_add(rq->t->vnodes, attr->ino);
	if (in && !in->nr_lookups)
		in->place.number = (uint8_t)number;
	return in && in->place.number == number;
}

static void answer(struct request *rq, const struct wire_attr *attr)
{
	if (!attr->nlink || junction_target(attr->mode, attr->rdev) ||
	    (is_dot(rq) && !takes_number(rq, attr)))
		reply_err(rq, -ENOENT);
	else
		reply_handle(rq, attr);
}

static void attr_known(struct request *rq, const void *rep_)
{
	const struct msg_getattr_rep *rep = rep_;

	cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	answer(rq, &rep->attr);
}

static void find_inode(struct request *rq, uint64_t ino)
{
	struct wire_attr attr;

	if (fstree_cached_attr(rq->t, ino, &attr)) {
		answer(rq, &attr);
		return;
	}
	rq->msg.getattr = (struct msg_getattr_req){ .ino = ino };
	reply_after(rq, MSG_getattr, attr_known);
}

/*
 * overlayfs opens the handle of a lower file in the middle of a path walk. It does without if that
 * fails. But if it gets a file without a name, that fails the kernel's revalidation, and the
 * overlay's file gives ESTALE for good. So only open_by_handle_at(2) and kernel threads, such as
 * the NFS server's, get an inode that the kernel has forgotten.
 */
static bool wants_handle(const struct caller_call *call)
{
#ifdef __aarch64__
	enum { OPEN_BY_HANDLE_AT_32 = 371 };
#else
	enum { OPEN_BY_HANDLE_AT_32 = 342 };
#endif
	bool is_kernel_thread = !call->number && !call->args[0] && !call->args[1];

	return is_kernel_thread || call->number == SYS_open_by_handle_at ||
	       call->number == OPEN_BY_HANDLE_AT_32;
}

static void check_caller(void *ctx, int status)
{
	struct request *rq = ctx;
	struct caller_call call;
	int r = caller_system_call(request_thread(rq), &call);

	if (r == -EAGAIN && !status &&
	    kernel_wait_asleep(rq->t, request_thread(rq), check_caller, rq) == 0)
		return;
	if (status == -ESHUTDOWN || (!r && !wants_handle(&call)))
		reply_err(rq, -ENOENT);
	else
		find_inode(rq, rq->ino);
}

static void parent_known(struct request *rq, int status, const void *rep_)
{
	const struct msg_parent_rep *rep = rep_;
	struct fstree *child = fstree_find(rq->t->m, rq->msg.parent.junction);

	if (status < 0) {
		reply_err(rq, status == -ENOSYS || status == -ENODATA ? -ESTALE : status);
		return;
	}
	if (rep->junction && child) {
		child->junction.fs = rq->t->fs;
		child->junction.ino = rep->junction;
		rq->t->knows_junctions = true;
	}
	find_inode(rq, rep->parent);
}

/* The top of a filesystem lies in the directory that has its junction. */
static int move_to_parent_fs(struct request *rq)
{
	const struct config *c = confwatch_config(rq->t->m->watch);
	const struct config_fs *fs = config_fs_by_id(c, rq->t->fs);
	const struct config_fs *parent = fs ? config_fs_by_name(c, fs->parent) : NULL;
	struct fstree *t;
	int r = parent ? fstree_get(rq->t->m, parent->id, &t) : -ESTALE;

	if (r < 0)
		return r;
	rq->msg.parent.junction = rq->t->fs;
	request_move(rq, t);
	return 0;
}

static void find_parent(struct request *rq)
{
	int r = rq->ino == FUSE_ROOT_ID && rq->t != rq->t->m->top ? move_to_parent_fs(rq) : 0;

	rq->msg.parent.ino = rq->ino;
	if (r < 0)
		reply_err(rq, r);
	else
		request_call(rq, MSG_parent, parent_known);
}

/*
 * This mount may not have used the handle's filesystem yet. Once a second filesystem has a tag,
 * the numbers differ between mounts (fstree.h), so an old handle could lead to another file.
 */
static bool has_tree(fuse_req_t req, fuse_ino_t ino)
{
	struct mount *m = mount_of(req);
	uint32_t fs = junction_tag_of(ino) + 1;
	struct fstree *t = fstree_of(req, ino);

	if (!t && !m->alone && config_fs_by_id(confwatch_config(m->watch), fs) &&
	    !foreign_is_fs(m, fs) && fstree_get(m, fs, &t) < 0)
		return false;
	return t && t->fs <= JUNCTION_TAGS && ino != MOUNT_PROC_INO;
}

void fuse_op_lookup_handle(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	const uint32_t thread = (uint32_t)fuse_req_ctx(req)->pid;
	struct mount *m = mount_of(req);
	struct request *rq;

	/* The notifier opens handles to see what the kernel has, and must not wait for a server. */
	if (inval_is_asking(m->inval, thread) || inval_is_pruning(m->inval, thread) ||
	    !has_tree(req, ino)) {
		reply_raw_err(req, -ENOENT);
		return;
	}
	rq = request_named(req, ino, name);
	if (rq && is_dot(rq))
		check_caller(rq, 0);
	else if (rq)
		find_parent(rq);
}

uint64_t fuse_op_listed_ino(const struct fstree *t, uint64_t ino)
{
	for (const struct fstree *c = t->knows_junctions ? t->m->trees : NULL; c; c = c->next)
		if (c->junction.fs == t->fs && c->junction.ino == ino)
			return fstree_st_ino(c, FUSE_ROOT_ID);
	return fstree_st_ino(t, ino);
}
