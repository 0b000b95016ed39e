/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Attributes of inodes, and of the filesystem. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "cluster/client/confwatch.h"
#include "common/nsec.h"
#include "fuse/kernel/caller.h"
#include "fuse/kernel/channel.h"
#include "fuse/coherence/late_size.h"
#include "fuse/coherence/lend.h"
#include "fuse/ops/atime.h"
#include "fuse/ops/ops.h"
#include "fuse/coherence/pages.h"
#include "fuse/ops/removed.h"
#include "fuse/request/kernel_wait.h"
#include "fuse/request/reply.h"
#include "fuse/ops/settle.h"
#include "fuse/coherence/stores.h"
#include "fuse/ops/writable.h"
#include "wire/fileop.h"

static void getattr_go(struct request *rq);

static void kernel_told(void *ctx)
{
	getattr_go(ctx);
}

static void root_asked(void *ctx)
{
	struct request *rq = ctx;

	if (rq->t->root_corrected && rq->guesses_at_ask == rq->t->nr_guesses)
		rq->t->root_guessed = false;
	getattr_go(rq);
}

/*
 * The kernel ignores a reply that a guess has overtaken, and would check the caller's rights by the guess. So the notifier has it
 * ask anew first. If the notifier cannot find the mount, ESTALE makes the caller walk his path again.
 */
static void answer_after_guess(struct request *rq, const struct wire_attr *attr)
{
	struct fstree *t = rq->t;

	if (rq->believed) {
		t->root_corrected = true;
		reply_attr(rq, attr);
	} else if (rq->guesses_at_ask != t->nr_guesses && t->m->inval) {
		rq->guesses_at_ask = t->nr_guesses;
		inval_ask(t->m->inval, fstree_fuse_ino(t, attr->ino), NULL, root_asked, rq);
	} else if (rq->guesses_at_start != t->nr_guesses) {
		reply_err(rq, -ESTALE);
	} else {
		reply_attr(rq, attr);
	}
}

/*
 * An earlier daemon may have lent names in this directory for seconds. A file must not wait: the
 * server keeps it for only a second after the lookup, and the kernel retries only once.
 */
static bool waits_for_old_names(struct request *rq, const struct wire_attr *attr)
{
	int waits = 0;

	if (S_ISDIR(attr->mode) && attr->ino != FUSE_ROOT_ID && !rq->believed)
		waits = lend_outlast_inherited(rq->t, attr->ino, kernel_told, rq);
	if (waits < 0)
		reply_err(rq, waits);
	return waits;
}

static void answer_removed(struct request *rq, const struct wire_attr *attr)
{
	if (!waits_for_old_names(rq, attr))
		reply_attr(rq, attr);
}

static void answer(struct request *rq, const struct wire_attr *attr)
{
	struct vnode *in = vnode_find(rq->t->vnodes, attr->ino);
	bool is_told = rq->told && (!in || in->nr_failed_asks == rq->failed_asks);
	bool tell = in && in->nr_opens && S_ISREG(attr->mode) && !rq->believed && !is_told;

	if (waits_for_old_names(rq, attr))
		return;
	pages_limit_growth(rq->t, attr->ino, attr->size, rq->last_growth);
	/* That notice came after we asked. Only a new answer tells which of the two sizes is the later one. */
	if (rq->is_setattr && rq->last_growth != rq->t->last_growth && pages_growing_to(rq->t, attr->ino) > attr->size) {
		getattr_go(rq);
		return;
	}
	if (rq->needs_stores && in) {
		rq->needs_stores = false;
		if (stores_flush_holes(rq->t, in, attr, kernel_told, rq))
			return;
	}
	/* The kernel asks so before it reads from its pages, and a file can stay open for months. */
	if (rq->has_handle && rq->fi.fh & FH_TOUCHES)
		atime_note_read(rq->t, attr->ino, 0);
	rq->told = true;
	rq->failed_asks = in ? in->nr_failed_asks : 0;
	if (attr->ino == FUSE_ROOT_ID)
		rq->t->root = *attr;
	if (attr->ino == FUSE_ROOT_ID && rq->t->root_guessed)
		answer_after_guess(rq, attr);
	else if (!tell || !pages_tell_size(rq->t, in, attr->size, kernel_told, rq))
		reply_attr(rq, attr);
}

static void getattr_done(struct request *rq, int status, const void *rep_);

static void others_flushed(struct request *rq, int status, const void *rep)
{
	(void)rep;
	if (status < 0 && status != -ENXIO)
		getattr_done(rq, status, NULL);
	else
		getattr_go(rq);
}

/*
 * The server grants no TOKEN_ATTR while another mount may store into the file. It does not make
 * a getattr wait for that mount's pages, because the notifier must not wait; a seek does wait.
 */
static bool flushes_others(struct request *rq, const struct msg_getattr_rep *rep)
{
	if (!rq->needs_stores || rq->others_flushed)
		return false;
	if (!S_ISREG(rep->attr.mode) || rep->tokens & TOKEN_ATTR)
		return false;
	rq->others_flushed = true;
	rq->msg.seek = (struct msg_seek_req){ .ino = rq->ino, .whole = true };
	request_call(rq, MSG_seek, others_flushed);
	return true;
}

static void getattr_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_getattr_rep *rep = rep_;
	int waits = rq->believed || status == -EIO || status == -EINTR ? 0 : lend_enter_again(rq->t, rq->ino, kernel_told, rq);

	if (waits < 0)
		reply_err(rq, waits);
	if (waits)
		return;
	if (status == -EIO && rq->believed && vnode_find(rq->t->vnodes, rq->ino))
		vnode_find(rq->t->vnodes, rq->ino)->nr_failed_asks++;
	if (status == -EIO && rq->soft_ms && rq->ino == FUSE_ROOT_ID) {
		fstree_note_guess(rq->t);
		reply_attr(rq, &rq->t->root);
		return;
	}
	if (status < 0) {
		removed_or_fail(rq, status, answer_removed);
		return;
	}
	cache_put_getattr(rq->t->cache, rq->msg.getattr.names_from, rep, rq->stamp);
	if (!flushes_others(rq, rep))
		answer(rq, &rep->attr);
}

static void ask(struct request *rq, request_done done)
{
	rq->msg.getattr = (struct msg_getattr_req){ .ino = rq->ino, .names_from = cache_names_from(rq->t->cache, rq->ino) };
	request_call(rq, MSG_getattr, done);
}

static void getattr_go(struct request *rq)
{
	struct wire_attr attr;

	rq->last_growth = rq->t->last_growth;
	if (fstree_cached_attr(rq->t, rq->ino, &attr)) {
		answer(rq, &attr);
		return;
	}
	ask(rq, getattr_done);
}

static void came_ahead(struct request *rq, int status, const void *rep)
{
	if (status == 0)
		cache_put_getattr(rq->t->cache, rq->msg.getattr.names_from, rep, rq->stamp);
	request_free(rq);
}

void fuse_op_getattr_ahead(struct fstree *t, uint64_t ino)
{
	struct request *rq = request_own(t, ino);

	if (rq)
		ask(rq, came_ahead);
}

void fuse_op_getattr(fuse_req_t req, fuse_ino_t ino, const struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);
	struct vnode *in;
	int r;

	if (!rq)
		return;
	in = vnode_find(rq->t->vnodes, rq->ino);
	if (in) {
		in->place.moved_by = 0;
		late_size_heard(in, request_thread(rq));
	}
	walk_arrived(rq->t->walks, request_thread(rq), rq->ino);
	rq->is_statx = channel_is_statx(rq->t->m->channel);
	rq->has_handle = fi && !rq->is_statx;
	rq->fi.fh = fi ? fi->fh : 0;
	rq->guesses_at_start = rq->t->nr_guesses;
	rq->believed = inval_is_asking(rq->t->m->inval, request_thread(rq));
	rq->needs_stores = !fi && !rq->believed;
	if (rq->believed)
		pages_ask_heard(rq->t, rq->ino);
	if (rq->believed)
		rq->soft_ms = 1; /* when the session is lost it has other things to do */
	else if (rq->ino == FUSE_ROOT_ID && fuse_req_ctx(req)->uid == 0)
		rq->soft_ms = FSTREE_PATIENCE_MS;
	r = rq->believed ? 0 : lend_enter(rq->t, rq->ino, kernel_told, rq);
	if (r < 0)
		reply_err(rq, r);
	else if (!r)
		getattr_go(rq);
}

static uint64_t time_set(uint32_t valid, uint32_t given, uint32_t now, uint64_t to, uint64_t old)
{
	return valid & now ? nsec_now() : valid & given ? to : old;
}

/* The kernel has checked the caller's rights, and keeps what the reply says. */
static void set_removed(struct request *rq, const struct wire_attr *old)
{
	const struct msg_setattr_req *msg = &rq->msg.setattr;
	struct wire_attr attr = *old;

	if (msg->valid & SETATTR_MODE)
		attr.mode = (attr.mode & S_IFMT) | (msg->mode & 07777);
	if (msg->valid & SETATTR_UID)
		attr.uid = msg->uid;
	if (msg->valid & SETATTR_GID)
		attr.gid = msg->gid;
	if (msg->valid & SETATTR_KILL_PRIV && !S_ISDIR(attr.mode))
		attr.mode &= ~(uint32_t)(S_ISUID | (attr.mode & S_IXGRP ? S_ISGID : 0));
	attr.atime = time_set(msg->valid, SETATTR_ATIME, SETATTR_ATIME_NOW, msg->atime, attr.atime);
	attr.mtime = time_set(msg->valid, SETATTR_MTIME, SETATTR_MTIME_NOW, msg->mtime, attr.mtime);
	attr.ctime = nsec_now();
	vnode_note_dir(rq->t->vnodes, &attr);
	reply_attr(rq, &attr);
}

static void setattr_done(struct request *rq, int status, const void *rep_)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_setattr_rep *rep = rep_;

	if (status < 0) {
		removed_or_fail(rq, status, set_removed);
		return;
	}
	cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	if (rep->attr.ino == FUSE_ROOT_ID)
		rq->t->root = rep->attr;
	rq->believed = true;
	/* The kernel takes the size in this reply even if it was told a newer one meanwhile, so an open file gets the newest. */
	if (in && in->nr_opens)
		getattr_go(rq);
	else
		reply_attr(rq, &rep->attr);
}

static uint32_t setattr_valid(int to_set, bool kill_priv)
{
	static const struct {
		int fuse;
		uint32_t wire;
	} bits[] = {
		{ FUSE_SET_ATTR_MODE, SETATTR_MODE },	      { FUSE_SET_ATTR_UID, SETATTR_UID | SETATTR_KILL_PRIV },
		{ FUSE_SET_ATTR_SIZE, SETATTR_SIZE },	      { FUSE_SET_ATTR_GID, SETATTR_GID | SETATTR_KILL_PRIV },
		{ FUSE_SET_ATTR_ATIME, SETATTR_ATIME },	      { FUSE_SET_ATTR_MTIME, SETATTR_MTIME },
		{ FUSE_SET_ATTR_ATIME_NOW, SETATTR_ATIME_NOW }, { FUSE_SET_ATTR_MTIME_NOW, SETATTR_MTIME_NOW },
	};
	uint32_t valid = kill_priv ? SETATTR_KILL_PRIV : 0;

	for (size_t i = 0; i < sizeof(bits) / sizeof(bits[0]); i++)
		if (to_set & bits[i].fuse)
			valid |= bits[i].wire;
	return valid;
}

static void setattr_go(void *rq)
{
	request_call(rq, MSG_setattr, setattr_done);
}

/*
 * A later write-back would replace the time that is set. During a truncation the kernel writes
 * nothing back, and a repeated request has to find its slot at once (client_core.c).
 */
static bool flushes_before_mtime(struct request *rq)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	uint32_t valid = rq->msg.setattr.valid;

	if (!in || !(valid & SETATTR_MTIME) || valid & SETATTR_SIZE || rq->unique & CHANNEL_AGAIN)
		return false;
	return stores_flush_all(rq->t, in, setattr_go, rq);
}

static void truncation_allowed(struct request *rq)
{
	rq->msg.setattr = *(const struct msg_setattr_req *)rq->buf;
	setattr_go(rq);
}

/* truncate(2) opens nothing, and ftruncate(2) was checked at the open. A repeated request has to find its slot at once. */
static void truncate_by_name(struct request *rq)
{
	rq->buf = malloc(sizeof(rq->msg.setattr));
	if (!rq->buf) {
		reply_err(rq, -ENOMEM);
		return;
	}
	*(struct msg_setattr_req *)rq->buf = rq->msg.setattr;
	writable_check(rq, false, truncation_allowed);
}

static bool is_chown(long number)
{
	/* The numbers of 32-bit programs. */
	enum { LCHOWN16 = 16, FCHOWN16 = 95, CHOWN16 = 182, LCHOWN32 = 198, FCHOWN32 = 207, CHOWN32 = 212 };
#ifdef __aarch64__
	enum { FCHOWNAT32 = 325 };
#else
	enum { FCHOWNAT32 = 298, X32_BIT = 0x40000000 };

	number &= ~(long)X32_BIT;
	if (number == SYS_chown || number == SYS_lchown)
		return true;
#endif
	return number == SYS_fchown || number == SYS_fchownat || number == LCHOWN32 ||
	       number == FCHOWN32 || number == CHOWN32 || number == FCHOWNAT32 ||
	       number == LCHOWN16 || number == FCHOWN16 || number == CHOWN16;
}

/* Has the caller made this file, and given it set-ID bits? */
static bool is_own_set_id_file(const struct request *rq)
{
	const struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	return in && in->maker && in->maker == request_thread(rq) && !S_ISDIR(in->rights.attr.mode) &&
	       in->rights.attr.mode & (S_ISUID | S_ISGID);
}

/*
 * Before chown(2) and truncate(2) the kernel removes the capabilities that it knows of. So if the
 * caller's own are still there, this is overlayfs, which sets the size and owner of a copy last.
 */
static bool keeps_capability(const struct request *rq)
{
	const struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	return in && in->has_makers_capability && in->maker == request_thread(rq);
}

/*
 * Only chown(2) clears set-ID bits, and two requests do not say whether they come from it:
 * - chown(-1, -1) is an empty SETATTR. The kernel sends the same before root writes to a file with capabilities.
 * - overlayfs sets the owner of a file that it copies up after its mode.
 */
static void setattr_by_call(void *ctx, int status)
{
	struct request *rq = ctx;
	uint32_t *valid = &rq->msg.setattr.valid;
	struct caller_call call;
	int r = caller_system_call(request_thread(rq), &call);

	if (r == -EAGAIN && !status && kernel_wait_asleep(rq->t, request_thread(rq), setattr_by_call, rq) == 0)
		return;
	if (!r && is_chown(call.number))
		*valid |= SETATTR_KILL_PRIV;
	else if (!r && *valid && call.number) /* A thread of the kernel, such as nfsd, shows the number 0. */
		*valid &= ~(uint32_t)SETATTR_KILL_PRIV;
	if (status == -ESHUTDOWN)
		reply_err(rq, status);
	else
		setattr_go(rq);
}

void fuse_op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set, struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);
	struct msg_setattr_req *msg;
	struct vnode *in;

	if (!rq)
		return;
	if (to_set & FUSE_SET_ATTR_MODE && fuse_op_widens_refused_acl(rq, st->st_mode)) {
		reply_err(rq, -EOPNOTSUPP);
		return;
	}
	msg = &rq->msg.setattr;
	msg->cred = request_cred(rq);
	msg->ino = rq->ino;
	msg->valid = setattr_valid(to_set, channel_kills_priv(rq->t->m->channel));
	if (msg->valid & (SETATTR_SIZE | SETATTR_UID | SETATTR_GID) && keeps_capability(rq))
		msg->valid |= SETATTR_KEEP_CAPABILITY;
	msg->mode = st->st_mode;
	msg->uid = st->st_uid;
	msg->gid = st->st_gid;
	msg->size = (uint64_t)st->st_size;
	msg->atime = nsec_of(st->st_atim);
	msg->mtime = nsec_of(st->st_mtim);
	if (msg->valid & (SETATTR_ATIME | SETATTR_ATIME_NOW))
		accesses_drop(&rq->t->accesses, rq->ino);
	in = msg->valid & SETATTR_SIZE ? vnode_find_or_add(rq->t->vnodes, rq->ino) : NULL;
	rq->is_setattr = true;
	rq->truncates = in;
	if (in)
		pages_truncation_begins(in, request_thread(rq));
	if (msg->valid & SETATTR_SIZE && !fi && !(rq->unique & CHANNEL_AGAIN))
		truncate_by_name(rq);
	/* An older server would let any user clear the bits. */
	else if (!msg->valid && confwatch_config(rq->t->m->watch)->level >= FILEOP_LEVEL_POSIX)
		setattr_by_call(rq, 0);
	else if ((msg->valid & ~(uint32_t)SETATTR_KEEP_CAPABILITY) == (SETATTR_UID | SETATTR_GID | SETATTR_KILL_PRIV) && is_own_set_id_file(rq))
		setattr_by_call(rq, 0);
	else if (!flushes_before_mtime(rq))
		setattr_go(rq);
}

static void statfs_done(struct request *rq, int status, const void *rep)
{
	struct msg_statfs_rep *last = &rq->t->space;

	if (rq->msg.statfs.ino != FUSE_ROOT_ID && removed_is_cause(rq, status)) {
		rq->msg.statfs.ino = FUSE_ROOT_ID;
		request_call(rq, MSG_statfs, statfs_done);
		return;
	}
	if (!status)
		*last = *(const struct msg_statfs_rep *)rep;
	if (!status || (status == -EIO && last->bsize))
		reply_statfs(rq, last);
	else
		reply_err(rq, status);
}

static void statfs_go(void *ctx, int status)
{
	struct request *rq = ctx;

	if (status == -ESHUTDOWN) {
		reply_err(rq, status);
		return;
	}
	rq->soft_ms = FSTREE_PATIENCE_MS;
	rq->msg.statfs.ino = rq->ino;
	request_call(rq, MSG_statfs, statfs_done);
}

/*
 * Given a mount point and no option, umount(8) goes by statfs(2) alone, and does not find its helper (umount_main.c). This request is all
 * that the mount hears before it is gone, so it waits for the ships of all trees, as long as df(1) can be made to.
 */
void fuse_op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct request *rq = request_new(req, ino == MOUNT_PROC_INO ? FUSE_ROOT_ID : ino);

	if (rq && (ino != FUSE_ROOT_ID || fuse_req_ctx(req)->uid || settle_ships(rq->t->m, FSTREE_PATIENCE_MS, statfs_go, rq) < 0))
		statfs_go(rq, 0);
}
