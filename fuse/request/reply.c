/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a name or attributes get a timeout is decided by lend.h, right before the reply is written. */
#include "fuse/request/reply.h"

#include <assert.h>
#include <errno.h>
#include <linux/fuse.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/nsec.h"
#include "fuse/kernel/statx.h"
#include "fuse/request/foreign.h"
#include "fuse/coherence/late_size.h"
#include "fuse/coherence/lend.h"
#include "fuse/coherence/own_writes.h"
#include "fuse/coherence/pages.h"

#define BLOCK_SIZE 4096
#define OVERTAKEN_MS 5000 /* so long after a notification, requests from before it may still be answered */

static fuse_req_t take(struct request *rq)
{
	fuse_req_t freq = rq->freq;

	assert(freq);
	rq->freq = NULL;
	return freq;
}

/* Our error numbers are the kernel's; what only means "somewhere else, later" never gets here. */
static int to_errno(int status)
{
	assert(status <= 0);
	/* The kernel takes ENOSYS as "never ask again", for the whole mount. */
	if (status == -ENOSYS)
		return EOPNOTSUPP;
	return -status;
}

void reply_raw_err(fuse_req_t freq, int status)
{
	fuse_reply_err(freq, to_errno(status));
}

void reply_err(struct request *rq, int status)
{
	/* After any other error of a look-up the kernel would drop a name that may still be good. */
	if (status == -EIO && inval_is_pruning(rq->t->m->inval, request_thread(rq)))
		status = -EINTR;
	if (status == -ESTALE)
		walk_stale(rq->t->walks, request_thread(rq));
	reply_raw_err(take(rq), status);
	request_free(rq);
}

/* A kernel that does not evaluate ACLs goes by the mode alone. So the mode grants only what the ACL grants to everybody. */
static mode_t mode_for_kernel(struct mount *m, const struct wire_attr *attr)
{
	mode_t common = attr->flags >> ATTR_ACL_COMMON_SHIFT & S_IRWXO;

	if (!(attr->flags & ATTR_ACL) || channel_has_acls(m->channel))
		return attr->mode;
	if (!m->warned_of_acls)
		log_warn("mount", "%s does not evaluate ACLs, because it was mounted below cluster level 8 or with noacl: on files "
			 "with an ACL, all users but the owner get only the rights that every entry grants. Unmount it, and mount it again",
			 m->conf.dir);
	m->warned_of_acls = true;
	return (attr->mode & ~(mode_t)(S_IRWXG | S_IRWXO)) | common << 3 | common;
}

/* The kernel caches an ACL until it sends a GETATTR. A LOOKUP by another name renews the attributes and leaves the ACL. */
static bool may_cache_acl(const struct fstree *t, const struct wire_attr *attr)
{
	return attr->flags & ATTR_ACL_BITS && channel_has_acls(t->m->channel);
}

void reply_fill_stat(const struct fstree *t, const struct wire_attr *attr, struct stat *ret_st)
{
	memset(ret_st, 0, sizeof(*ret_st));
	ret_st->st_ino = fstree_st_ino(t, attr->ino);
	ret_st->st_mode = mode_for_kernel(t->m, attr);
	ret_st->st_nlink = attr->nlink;
	ret_st->st_uid = attr->uid;
	ret_st->st_gid = attr->gid;
	ret_st->st_rdev = attr->rdev;
	ret_st->st_size = (off_t)attr->size;
	ret_st->st_blksize = BLOCK_SIZE;
	ret_st->st_blocks = (blkcnt_t)attr->blocks;
	ret_st->st_atim = nsec_to_timespec(accesses_atime(&t->accesses, attr));
	ret_st->st_mtim = nsec_to_timespec(attr->mtime);
	ret_st->st_ctim = nsec_to_timespec(attr->ctime);
}

/*
 * Before the reply goes out: right after it the kernel may ask more. Notifications make the kernel ignore replies; what is not
 * open gets them only when a loan ends.
 */
static void note_size(const struct request *rq, const struct wire_attr *attr, bool believed)
{
	const struct fstree *t = rq->t;
	struct vnode *in = vnode_find(t->vnodes, attr->ino);

	if (!in)
		return;
	if (!rq->keeps_pages)
		in->kernel_change = attr->change;
	in->end.known = attr->size;
	if (attr->nlink)
		in->had_xattrs = attr->flags & ATTR_XATTRS;
	in->told = (struct vnode_told){ .known = true, .executable = attr->mode & (S_IXUSR | S_IXGRP | S_IXOTH), .flags = attr->flags };
	believed |= !in->nr_opens && (!in->notified_ms || uv_now(t->loop) >= in->notified_ms + OVERTAKEN_MS);
	believed &= !late_size_may_undo(in, attr->size, uv_now(t->loop));
	if (in->kernel_size != attr->size)
		in->kernel_size = believed && !pages_may_outgrow(t, in->ino, attr->size) ? attr->size : VNODE_SIZE_UNSURE;
}

/* IS_CERTAIN: the kernel cannot ignore this reply, and has no check of older attributes under way. */
static void note_rights(const struct request *rq, uint64_t ino, const struct stat *st, bool is_certain)
{
	struct vnode *in = vnode_find(rq->t->vnodes, ino);
	const struct rights_attr told = { st->st_uid, st->st_gid, st->st_mode };

	if (in && is_certain)
		rights_taken(&in->rights, told);
	else if (in)
		rights_told(&in->rights, told, request_thread(rq), uv_now(rq->t->loop));
}

/* The kernel gets a reference, and it may be its first. */
static void note_entry(const struct request *rq, uint64_t ino, const struct stat *st)
{
	bool is_made = op_needs(rq->op.type, &rq->msg).makes_file;
	struct vnode *in = vnode_find(rq->t->vnodes, ino);

	if (is_made)
		in->maker = request_thread(rq);
	note_rights(rq, ino, st, is_made || (!rq->t->is_inherited && ino != FUSE_ROOT_ID && !vnode_was_known(in)));
}

/* Which number the kernel is to use for a directory that is looked up or made. */
static uint64_t dir_number(struct request *rq, const struct wire_attr *attr, bool named)
{
	struct vnode *in = vnode_find(rq->t->vnodes, attr->ino);

	vnode_note_dir(rq->t->vnodes, attr);
	in->losses_at_lookup = fstree_losses(rq->t);
	if (named)
		walk_place_found(&in->place, rq->parent, rq->name, request_thread(rq), uv_now(rq->t->loop));
	return (uint64_t)in->place.number << MOUNT_NUMBER_SHIFT;
}

enum entry_kind { ENTRY_NAMED, ENTRY_OPENED /* as rq->fi says */, ENTRY_OF_HANDLE };

/* Counts the reference that the kernel is about to get. 0 or -errno. */
static int fill_entry(struct request *rq, const struct wire_attr *attr, enum entry_kind kind,
		      struct fuse_entry_param *ret_entry)
{
	bool opened = kind == ENTRY_OPENED, named = kind != ENTRY_OF_HANDLE;
	struct fstree *t = rq->t;
	struct fuse_entry_param e = { .ino = fstree_fuse_ino(t, attr->ino) };
	int r = fstree_give_ino(t, attr->ino);

	reply_fill_stat(t, attr, &e.attr);
	if (!r)
		r = vnode_lookup(t->vnodes, attr->ino);
	if (r < 0)
		return r;
	if (S_ISDIR(attr->mode))
		e.ino |= dir_number(rq, attr, named);
	if (named)
		vnode_find(t->vnodes, attr->ino)->named_in = rq->parent;
	rq->keeps_pages = own_writes_keep_pages(rq, attr, &e.attr);
	e.entry_timeout = named ? lend_name(rq, attr) : 0;
	note_size(rq, attr, opened);
	note_entry(rq, attr->ino, &e.attr);
	e.attr_timeout = !named || may_cache_acl(t, attr) ? 0 : lend_attr(rq, attr, e.ino);
	*ret_entry = e;
	return 0;
}

/* False: the kernel has not got it. */
static bool give_entry(struct request *rq, const struct wire_attr *attr, enum entry_kind kind)
{
	struct fuse_entry_param e;
	int r = fill_entry(rq, attr, kind, &e);

	if (r < 0) {
		reply_err(rq, r);
		return false;
	}
	r = kind == ENTRY_OPENED ? fuse_reply_create(take(rq), &e, &rq->fi) : fuse_reply_entry(take(rq), &e);
	if (r)
		vnode_forget(rq->t->vnodes, attr->ino, 1);
	request_free(rq);
	return !r;
}

void reply_fill_listed(struct request *rq, uint64_t ino, const char *name, struct fuse_entry_param *e)
{
	struct wire_attr attr;

	strcpy(rq->name, name);
	if (lend_may_list(rq, ino, &attr) && !may_cache_acl(rq->t, &attr))
		fill_entry(rq, &attr, ENTRY_NAMED, e);
}

void reply_listing(struct request *rq, const char *buf, size_t len)
{
	bool is_lost = fuse_reply_buf(take(rq), buf, len) && rq->plus;

	for (size_t at = 0; is_lost && at < len;) {
		const struct fuse_direntplus *e = (const void *)(buf + at);

		if (e->entry_out.nodeid)
			vnode_forget(rq->t->vnodes, fstree_ino(rq->t, e->entry_out.nodeid), 1);
		at += FUSE_DIRENTPLUS_SIZE(e);
	}
	request_free(rq);
}

void reply_entry(struct request *rq, const struct wire_attr *attr)
{
	give_entry(rq, attr, ENTRY_NAMED);
}

void reply_handle(struct request *rq, const struct wire_attr *attr)
{
	give_entry(rq, attr, ENTRY_OF_HANDLE);
}

void reply_foreign(struct request *rq, const struct wire_attr *junction)
{
	uint32_t fs = junction_target(junction->mode, junction->rdev);
	const struct fuse_entry_param e = { .ino = foreign_ino(fs),
					    .attr = { .st_ino = junction_st_ino(fs, FUSE_ROOT_ID), .st_mode = S_IFDIR, .st_nlink = 2 },
					    .entry_timeout = lend_name(rq, junction) };

	fuse_reply_entry(take(rq), &e);
	request_free(rq);
}

void reply_no_entry(struct request *rq)
{
	const struct fuse_entry_param e = { .entry_timeout = lend_name(rq, NULL) };

	fuse_reply_entry(take(rq), &e);
	request_free(rq);
}

void reply_attr(struct request *rq, const struct wire_attr *attr)
{
	struct vnode *in = vnode_find(rq->t->vnodes, attr->ino);
	/* Another thread may have fetched the ACL after this request was sent, and before the change. */
	bool has_old_acl = may_cache_acl(rq->t, attr) && (!in || in->kernel_change != attr->change);
	struct stat st;
	double timeout;

	reply_fill_stat(rq->t, attr, &st);
	if (rq->is_setattr && in && S_ISREG(attr->mode))
		late_size_set(in, request_thread(rq), attr->size, uv_now(rq->t->loop));
	rq->keeps_pages = own_writes_keep_pages(rq, attr, &st);
	note_size(rq, attr, rq->believed);
	note_rights(rq, attr->ino, &st, rq->is_setattr);
	timeout = has_old_acl ? 0 : lend_attr(rq, attr, rq->parent);
	if (rq->is_statx)
		statx_reply(take(rq), &st, attr->btime, timeout);
	else
		fuse_reply_attr(take(rq), &st, timeout);
	request_free(rq);
}

bool reply_open(struct request *rq)
{
	bool ok = fuse_reply_open(take(rq), &rq->fi) == 0;

	request_free(rq);
	return ok;
}

bool reply_create(struct request *rq, const struct wire_attr *attr)
{
	return give_entry(rq, attr, ENTRY_OPENED);
}

void reply_lseek(struct request *rq, uint64_t off)
{
	fuse_reply_lseek(take(rq), (off_t)off);
	request_free(rq);
}

void reply_write(struct request *rq, size_t written)
{
	fuse_reply_write(take(rq), written);
	request_free(rq);
}

void reply_buf(struct request *rq, const void *buf, size_t len)
{
	fuse_reply_buf(take(rq), buf, len);
	request_free(rq);
}

void reply_xattr(struct request *rq, const void *value, size_t len, size_t size)
{
	if (size == 0)
		fuse_reply_xattr(take(rq), len);
	else if (len > size)
		reply_raw_err(take(rq), -ERANGE);
	else
		fuse_reply_buf(take(rq), value, len);
	request_free(rq);
}

void reply_xattr_names(struct request *rq, struct wire_blob names)
{
	_cleanup_free_ char *shown = malloc(names.len + 1);
	const char *name = names.p;
	size_t len = 0;

	if (!shown) {
		reply_err(rq, -ENOMEM);
		return;
	}
	for (size_t left = names.len, n; left && (n = strnlen(name, left) + 1) <= left; name += n, left -= n) {
		if (request_cred(rq).uid && !strncmp(name, "trusted.", 8))
			continue;
		memcpy(shown + len, name, n);
		len += n;
	}
	reply_xattr(rq, shown, len, rq->size);
}

void reply_readlink(struct request *rq, const char *target)
{
	fuse_reply_readlink(take(rq), target);
	request_free(rq);
}

void reply_statfs(struct request *rq, const struct msg_statfs_rep *rep)
{
	struct statvfs st = {
		.f_bsize = rep->bsize,
		.f_frsize = rep->bsize,
		.f_blocks = rep->blocks,
		.f_bfree = rep->bfree,
		.f_bavail = rep->bavail,
		.f_files = rep->files,
		.f_ffree = rep->ffree,
		.f_favail = rep->ffree,
		.f_namemax = rep->namelen,
	};

	fuse_reply_statfs(take(rq), &st);
	request_free(rq);
}

void reply_ioctl(fuse_req_t freq, const void *buf, size_t len)
{
	fuse_reply_ioctl(freq, 0, buf, len);
}

void reply_ioctl_end(struct request *rq, int status, const void *buf, size_t len)
{
	if (status < 0)
		reply_raw_err(take(rq), status);
	else
		reply_ioctl(take(rq), buf, len);
	request_free(rq);
}

void reply_lock(struct request *rq, const struct flock *lock)
{
	fuse_reply_lock(take(rq), lock);
	request_free(rq);
}

static void on_answer(struct request *rq, int status, const void *rep)
{
	if (status < 0)
		reply_err(rq, status);
	else
		rq->succeeded(rq, rep);
}

void reply_after(struct request *rq, enum msg_type type, void (*succeeded)(struct request *rq, const void *rep))
{
	rq->succeeded = succeeded;
	request_call(rq, type, on_answer);
}
