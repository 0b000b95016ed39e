/* SPDX-License-Identifier: GPL-2.0-or-later */
/* If the kernel has ignored the mtime that it was told last, the next read drops the pages. */
#include "fuse/coherence/own_writes.h"

#include <sys/param.h>
#include <unistd.h>

#include "common/nsec.h"
#include "fuse/coherence/append.h"
#include "fuse/coherence/pages.h"
#include "fuse/kernel/inval.h"

/* A request takes about as long as reading so many bytes, and a round trip as so many requests. */
enum { BYTES_PER_REQUEST = 4096, REQUESTS_PER_ROUND_TRIP = 16 };
enum { WRITER_MS = 1000 }; /* for a writer to take its reply */

void own_writes_note_fill(const struct request *rq, struct vnode *in)
{
	struct vnode_own_writes *own = &in->own;
	uint64_t start = rq->msg.read.off;
	uint32_t thread = request_thread(rq);

	own->filler = !own->filled.end || own->filler == thread ? thread : 0;
	own->filled.start = own->filled.end ? MIN(own->filled.start, start) : start;
	own->filled.end = MAX(own->filled.end, start + rq->size);
}

/*
 * Another thread may have read a page again between the kernel's copy and the WRITE (merge.c). A
 * page that is written in part may be locked until the reply, so it cannot be dropped earlier.
 */
bool own_writes_begin(const struct request *rq, struct vnode *in)
{
	const struct vnode_own_writes *own = &in->own;
	uint64_t start = rq->msg.write.off, end = start + rq->msg.write.data.len;

	if (!own->told_mtime || end <= own->filled.start || start >= own->filled.end)
		return false;
	if (own->filler && own->filler == request_thread(rq))
		return false;
	if ((start | end) % (uint64_t)getpagesize() == 0)
		return true;
	own_writes_spoil(in);
	return false;
}

void own_writes_done(struct fstree *t, struct vnode *in, const struct wire_attr *after)
{
	struct vnode_own_writes *own = &in->own;
	struct wire_attr before;

	own->filled = (struct vnode_range){ 0 };
	own->nr_requests = 0;
	if (own->mtime && cache_get_attr(t->cache, in->ino, &before) && before.mtime == own->mtime)
		own->mtime = after->mtime;
	else
		own_writes_spoil(in);
}

void own_writes_spoil(struct vnode *in)
{
	in->own.mtime = in->own.told_mtime = 0;
}

static bool is_worth_keeping(struct fstree *t, const struct vnode *in, const struct wire_attr *attr)
{
	const struct vnode_own_writes *own = &in->own;

	if (!in->nr_opens || attr->mtime != own->mtime || own->mtime == own->told_mtime)
		return false;
	if (own->nr_requests >= REQUESTS_PER_ROUND_TRIP + attr->size / BYTES_PER_REQUEST)
		return false;
	if (in->kernel_size != attr->size || in->dropping || in->revoke)
		return false;
	return fstree_cache_usable(t) && cache_pages_kept(t->cache, in->ino, false);
}

static bool has_told_rights(const struct vnode *in, const struct stat *st)
{
	const struct rights_attr *told = &in->rights.attr;

	return told->uid == st->st_uid && told->gid == st->st_gid && told->mode == st->st_mode &&
	       in->own.told_nlink == st->st_nlink;
}

/* The kernel must have all that it decides by, and no question for the size may be overtaken. */
static bool may_be_ignored(const struct fstree *t, const struct vnode *in, const struct stat *st)
{
	if (!t->m->inval || !in->rights.is_certain || in->own.are_rights_in_doubt)
		return false;
	return !in->nr_asks && !in->asking_now && !in->truncation.under_way &&
	       !pages_may_outgrow(t, in->ino, (uint64_t)st->st_size);
}

/* The kernel cannot ignore the reply to a SETATTR, nor the first one. */
static void note_rights(const struct request *rq, struct vnode *in, const struct stat *st)
{
	if (rq->is_setattr)
		in->own.are_rights_in_doubt = false;
	else if (in->rights.attr.mode && !has_told_rights(in, st))
		in->own.are_rights_in_doubt = true;
	in->own.told_nlink = (uint32_t)st->st_nlink;
}

static void make_kernel_ignore_reply(struct fstree *t, const struct vnode *in)
{
	vnode_notified(t->vnodes, in->ino, uv_now(t->loop));
	inval_attr(t->m->inval, fstree_fuse_ino(t, in->ino));
}

/*
 * A thread that gets a new size in a reply zeroes the last page beyond it, without the inode's
 * lock. By then that page can have later appends, and its write-back would erase them. So only the
 * writer may raise the size. For a write through the pages, the kernel sees to that itself.
 */
static bool is_size_left_to_writer(struct fstree *t, struct vnode *in, uint64_t size)
{
	if (!in->nr_mappable || !size || size != in->mapped.direct_end ||
	    uv_now(t->loop) >= in->mapped.direct_ms + WRITER_MS)
		return false;
	return t->m->inval && in->rights.is_certain && !in->own.are_rights_in_doubt &&
	       !append_end_moves(t, in);
}

bool own_writes_keep_pages(const struct request *rq, const struct wire_attr *attr, struct stat *st)
{
	struct fstree *t = rq->t;
	struct vnode *in = S_ISREG(attr->mode) ? vnode_find(t->vnodes, attr->ino) : NULL;

	if (!in)
		return false;
	note_rights(rq, in, st);
	if (!rq->op.core.change && is_size_left_to_writer(t, in, attr->size)) {
		make_kernel_ignore_reply(t, in);
		return true;
	}
	if (rq->believed || rq->op.core.change || !is_worth_keeping(t, in, attr) ||
	    (!rq->has_handle && !may_be_ignored(t, in, st))) {
		in->own.mtime = in->own.told_mtime = attr->mtime;
		return false;
	}
	in->own.nr_requests++;
	if (rq->has_handle)
		st->st_mtim = nsec_to_timespec(in->own.told_mtime);
	else
		make_kernel_ignore_reply(t, in);
	return true;
}
