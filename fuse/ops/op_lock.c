/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Locks: flock(2), fcntl(2) of processes and of open files. The kernel keeps none itself: every lock, unlock and question
 * comes here.
 *
 * A file that no other mount has to do with is decided about here, without a message (in->locks.yours, the server's word
 * that it is so); else the server is asked each time. Only the server lets anybody wait: a file with somebody who would
 * wait is given back to it, so that it sees every circle of waiting processes. What is held here is always known here, too
 * (t->locks): a server that took over is told of it when the session is opened, before it decides anything about the file.
 *
 * What the kernel says when locks end (fuse_op_flush, fuse_op_unlock_file):
 *   close of any descriptor of a process  FLUSH with the process's owner: its fcntl locks of the file go
 *   last close of an open file            RELEASE with the open file's number: what was locked through it and is still
 *                                         held belongs to the open file itself (flock, OFD), for every process that had
 *                                         it has closed it, and was flushed
 *
 * close(2) does not wait for that RELEASE. So before such a lock refuses a request that does not wait, its mount catches up with
 * the kernel (kernel_wait.h): by itself for a request of this node, and asked by the server (lock_confirm) for another's.
 *
 * A mount that was away for long may find that somebody else was given its locks (session_open). Who believed to hold them
 * must not go on: reading and writing the file fails with EIO until everybody here has closed it.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/log.h"
#include "common/proc.h"
#include "fuse/delegation/ships.h"
#include "fuse/kernel/caller.h"
#include "fuse/kernel/inval.h"
#include "fuse/restart/kept.h"
#include "fuse/request/kernel_wait.h"
#include "fuse/ops/op_lock.h"
#include "fuse/ops/atime.h"
#include "fuse/ops/ops.h"
#include "fuse/request/reply.h"
#include "wire/fileop.h"

/* So long we decide without having heard from the server; it waits longer before it gives our locks away (keep_ms of
   cfsd/core/lock.h, less the time it takes it to notice that we are gone). */
enum { HEARD_MS = 2000 };

/* Held in this mount, all of which a server that takes over is told at once: 4 MB. As many files may be locked through. */
#define LOCKS_MAX (1u << 16)

/* ---- who locked through which open file ---- */

struct lock_user {
	uint64_t ino, fh, owner;
	uint8_t kind;
	uint32_t uid; /* whose locks these are */
	struct lock_user *next;
};

_Static_assert(sizeof(struct lock_user) <= KEPT_LOCK_SIZE, "kept");

bool lock_is_through(const struct vnode *in, uint64_t fh, const struct wire_filelock *l)
{
	const struct lock_user *u;

	for (u = in->locks.users; u; u = u->next)
		if (u->fh == fh && u->owner == l->owner && u->kind == l->kind)
			return true;
	return false;
}

/*
 * The kernel does not say whether a lock of fcntl(2) is the process's or the open file's; the system call that it waits in
 * does. It is looked at once for each owner. Unknown (a process outside of our pid namespace): taken for the process's,
 * which matters for circles and moves, and lets it outlive its file for a moment. -EAGAIN: the thread does not sleep yet.
 */
static int range_kind(const struct vnode *in, uint64_t owner, uint32_t thread)
{
	const struct lock_user *u;
	struct caller_call call;
	int r;

	for (u = in->locks.users; u; u = u->next)
		if (u->owner == owner && u->kind != FILELOCK_WHOLE)
			return u->kind;
	r = caller_system_call(thread, &call);
	if (r == 0 && call.args[1] >= F_OFD_GETLK && call.args[1] <= F_OFD_SETLKW)
		return FILELOCK_OPEN_FILE;
	return r == -EAGAIN ? r : FILELOCK_PROCESS;
}

static bool user_add(struct fstree *t, struct vnode *in, uint64_t fh, const struct wire_filelock *l, uint32_t uid)
{
	struct lock_user *u;

	if (lock_is_through(in, fh, l))
		return true;
	u = share_may_take(&t->lock_users, uid, 1) ? kept_add(t->m->kept, KEPT_LOCK_USER, t->fs) : NULL;
	if (!u)
		return false;
	share_take(&t->lock_users, uid, 1);
	*u = (struct lock_user){ in->ino, fh, l->owner, l->kind, uid, in->locks.users };
	in->locks.users = u;
	return true;
}

/* Whose share L is of. Not the caller's: root marks the locks of a process that moves. */
static uint32_t uid_of(const struct vnode *in, const struct wire_filelock *l)
{
	const struct lock_user *u = in ? in->locks.users : NULL;

	while (u && (u->owner != l->owner || u->kind != l->kind))
		u = u->next;
	return u ? u->uid : 0;
}

/* Takes out the first who locked through FH (0: any), the process OWNER (0: anybody). */
static bool user_take(struct fstree *t, struct vnode *in, uint64_t fh, uint64_t owner, struct lock_user *ret_user)
{
	for (struct lock_user **at = &in->locks.users, *u; (u = *at); at = &u->next) {
		if ((fh && u->fh != fh) || (owner && (u->owner != owner || u->kind != FILELOCK_PROCESS)))
			continue;
		*ret_user = *u;
		*at = u->next;
		share_give_back(&t->lock_users, u->uid, 1);
		kept_drop(t->m->kept, KEPT_LOCK_USER, u);
		return true;
	}
	return false;
}

/* ---- answers ---- */

static void answer_test(struct request *rq, const struct wire_filelock *l)
{
	struct flock fl = { .l_type = F_UNLCK, .l_whence = SEEK_SET };

	if (l && l->type != FILELOCK_NONE) {
		fl.l_type = l->type == FILELOCK_SHARED ? F_RDLCK : F_WRLCK;
		fl.l_start = (off_t)l->start;
		fl.l_len = l->end == FILELOCK_MAX_END ? 0 : (off_t)(l->end - l->start + 1);
		/* The kernel looks the number up among this node's processes: another node's would name a wrong one. */
		fl.l_pid = l->session == client_session(rq->t->client) ? (pid_t)l->pid : 0;
	}
	reply_lock(rq, &fl);
}

/* An ioctl wanted the lock marked with the number of a move (op_lock_move.c). */
static void lock_marked(struct request *rq, int status)
{
	const struct wire_filelock *l = &rq->msg.lock.lock;
	struct lock_ioctl_next out = { .move = l->move, .pid = l->pid, .kind = l->kind, .type = l->type, .start = l->start,
				       .end = l->end };

	reply_ioctl_end(rq, status, &out, sizeof(out));
}

static void finish(struct request *rq, int status)
{
	if (rq->plus)
		lock_marked(rq, status);
	else if (rq->freq)
		reply_err(rq, status);
	else
		request_free(rq); /* what ended with an open file */
}

/* ---- here or there ---- */

static bool decides_alone(struct fstree *t, const struct vnode *in)
{
	return in && in->locks.yours && in->locks.opening == t->nr_openings && client_heard_within(t->client, HEARD_MS);
}

static void put_lock(void *ctx, const struct wire_filelock *l)
{
	wire_put_filelock(ctx, l);
}

/* The request brings the server what is held of the file, so that it can decide. */
static int give_back(struct request *rq, struct vnode *in)
{
	struct wire_writer w;

	wire_writer_init(&w);
	filelocks_each(rq->t->locks, in->ino, put_lock, &w);
	if (w.err) {
		wire_writer_release(&w);
		return w.err;
	}
	rq->buf = w.buf;
	rq->msg.lock.locks = (struct wire_blob){ w.buf, (uint32_t)w.len };
	rq->msg.lock.gives_back = in->locks.yours;
	in->locks.yours = 0;
	return 0;
}

/* True: decided and answered. */
static bool decide(struct request *rq, struct vnode *in)
{
	const struct msg_lock_req *msg = &rq->msg.lock;
	struct filelocks *held = rq->t->locks;
	int r;

	if (msg->flags & LOCK_TEST) {
		answer_test(rq, filelocks_conflict(held, &msg->lock));
		return true;
	}
	r = filelocks_set(held, &msg->lock, uid_of(in, &msg->lock));
	if (r == -EAGAIN && (msg->flags & LOCK_WAIT)) {
		r = give_back(rq, in);
		if (!r)
			return false;
	}
	finish(rq, r);
	return true;
}

static void lock_done(struct request *rq, int status, const void *rep_)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_lock_req *msg = &rq->msg.lock;
	const struct msg_lock_rep *rep = rep_;

	/* The release of a closed file follows its unlock, and takes back whatever the server has said to that. */
	if (!status && rep->yours && in && (rq->freq || msg->lock.type != FILELOCK_NONE)) {
		in->locks.yours = rep->yours;
		in->locks.opening = rq->t->nr_openings;
		lock_go(rq);
		return;
	}
	if (!status && (msg->flags & LOCK_TEST)) {
		answer_test(rq, &rep->lock);
		return;
	}
	if (!status)
		status = filelocks_put(rq->t->locks, &msg->lock, uid_of(in, &msg->lock));
	finish(rq, status);
}

void lock_go(struct request *rq)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	struct msg_lock_req *msg = &rq->msg.lock;
	struct wire_filelock none = msg->lock;

	free(rq->buf);
	rq->buf = NULL;
	msg->gives_back = 0;
	msg->locks = (struct wire_blob){ 0 };
	if (decides_alone(rq->t, in) && decide(rq, in))
		return;
	if (rq->freq && (msg->flags & LOCK_WAIT) && fuse_req_interrupted(rq->freq)) {
		finish(rq, -EINTR);
		return;
	}
	/* Given up from now on; so is what flock(2) wants to change. */
	none.type = FILELOCK_NONE;
	if (!(msg->flags & LOCK_TEST) && (msg->lock.type == FILELOCK_NONE || msg->lock.kind == FILELOCK_WHOLE))
		filelocks_put(rq->t->locks, &none, 0);
	msg->id = ++rq->t->last_lock;
	request_call(rq, MSG_lock, lock_done);
}

/* ---- waiting no more ---- */

static void lock_interrupted(struct request *rq)
{
	struct request *cancel;

	if (!(rq->msg.lock.flags & LOCK_WAIT))
		return;
	cancel = request_own(rq->t, 0);
	if (cancel) {
		cancel->msg.lock_cancel.id = rq->msg.lock.id;
		request_call(cancel, MSG_lock_cancel, request_ignore);
	}
	/* Not under way: it ends now, and the one above finds nothing. */
	client_interrupt(rq->t->client, &rq->op);
}

/* ---- what the kernel asks ---- */

struct request *lock_new(struct fstree *t, fuse_req_t req, uint64_t ino, const struct wire_filelock *l, uint8_t flags)
{
	struct request *rq = req ? request_new(req, fstree_fuse_ino(t, ino)) : request_own(t, ino);

	if (!rq)
		return NULL;
	rq->interrupted = lock_interrupted;
	rq->msg.lock.lock = *l;
	rq->msg.lock.lock.ino = ino;
	rq->msg.lock.lock.session = client_session(t->client);
	rq->msg.lock.flags = flags;
	return rq;
}

/* Has its user had his share of locks? */
static bool is_one_too_many(struct request *rq, struct vnode *in, uint64_t fh)
{
	const struct wire_filelock *l = &rq->msg.lock.lock;

	if (rq->msg.lock.flags & LOCK_TEST)
		return false;
	return (l->type != FILELOCK_NONE && !user_add(rq->t, in, fh, l, request_cred(rq).uid)) ||
	       !filelocks_may_set(rq->t->locks, l, uid_of(in, l));
}

/*
 * What was stored into a mapping under an exclusive lock must be at the server before that lock ends, as over NFS: if this node dies
 * afterwards, the next holder has no reason to doubt what he finds. SQLite would write over commits.
 */
static bool must_write_back(const struct request *rq, const struct vnode *in)
{
	struct wire_filelock stranger = rq->msg.lock.lock;

	if (!in->nr_mappable || !rq->t->m->inval || rq->msg.lock.flags & LOCK_TEST || stranger.type == FILELOCK_EXCLUSIVE || decides_alone(rq->t, in))
		return false;
	stranger.type = FILELOCK_SHARED;
	stranger.session = stranger.move = 0;
	return filelocks_conflict(rq->t->locks, &stranger);
}

static void written_back(void *rq)
{
	lock_go(rq);
}

static void closes_known(void *ctx, int status)
{
	struct request *rq = ctx;
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	if (status == -ESHUTDOWN)
		reply_err(rq, -ENOTCONN);
	else if (!in || is_one_too_many(rq, in, rq->fi.fh))
		reply_err(rq, -ENOLCK);
	else if (in->locks.lost)
		reply_err(rq, -EIO);
	else if (must_write_back(rq, in))
		inval_pages(rq->t->m->inval, fstree_fuse_ino(rq->t, rq->ino), written_back, rq);
	else
		lock_go(rq);
}

/* Would RQ be refused for a lock of this node whose file may be closed already? */
static bool may_meet_closed_file(const struct request *rq)
{
	const struct msg_lock_req *msg = &rq->msg.lock;
	const struct wire_filelock *l;

	if (msg->flags & LOCK_WAIT || msg->lock.type == FILELOCK_NONE)
		return false;
	l = filelocks_conflict(rq->t->locks, &msg->lock);
	return l && l->kind != FILELOCK_PROCESS;
}

static void kind_known(struct request *rq)
{
	if (!may_meet_closed_file(rq) || kernel_wait_closes(rq->t, rq->ino, closes_known, rq) < 0)
		closes_known(rq, 0);
}

static void find_kind(void *ctx, int status)
{
	struct request *rq = ctx;
	const struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	int kind = in && !status ? range_kind(in, rq->msg.lock.lock.owner, request_thread(rq)) : FILELOCK_PROCESS;

	if (status == -ESHUTDOWN) {
		reply_err(rq, -ENOTCONN);
	} else if (kind >= 0) {
		rq->msg.lock.lock.kind = (uint8_t)kind;
		kind_known(rq);
	} else if (kernel_wait_asleep(rq->t, request_thread(rq), find_kind, rq) < 0) {
		reply_err(rq, -ENOLCK);
	}
}

/* Unless L is of flock(2), its kind is still to be found. */
static void lock_asked(fuse_req_t req, fuse_ino_t ino, uint64_t fh, const struct wire_filelock *l, uint8_t flags)
{
	struct fstree *t = fstree_of(req, ino);
	struct request *rq = lock_new(t, req, fstree_ino(t, ino), l, flags);

	if (!rq)
		return;
	rq->fi.fh = fh;
	if (l->kind == FILELOCK_WHOLE)
		kind_known(rq);
	else
		find_kind(rq, 0);
}

uint64_t lock_move_of(const struct mount *m, uint32_t thread)
{
	const struct lock_take *lt;
	struct stat st;

	if (!m->lock_takes || stat(PROC_PATH("%u/ns/pid", thread), &st) < 0)
		return 0;
	LL_FOREACH(m->lock_takes, lt)
		if (lt->what.pidns == st.st_ino && uv_now(m->loop) < lt->until_ms)
			return lt->what.move;
	return 0;
}

/* The kernel's owners are encrypted addresses, so the complement is nobody else's. */
static uint64_t owner_of(const struct fuse_file_info *fi)
{
	return fi->fh & FH_APART ? ~fi->lock_owner : fi->lock_owner;
}

static struct wire_filelock range_lock(fuse_req_t req, const struct fuse_file_info *fi, const struct flock *fl)
{
	uint32_t thread = (uint32_t)fuse_req_ctx(req)->pid;

	return (struct wire_filelock){ .owner = owner_of(fi),
				       .move = lock_move_of(mount_of(req), thread),
				       .type = fl->l_type == F_RDLCK ? FILELOCK_SHARED :
					       fl->l_type == F_WRLCK ? FILELOCK_EXCLUSIVE :
								       FILELOCK_NONE,
				       .start = (uint64_t)fl->l_start,
				       .end = fl->l_len ? (uint64_t)(fl->l_start + fl->l_len - 1) : FILELOCK_MAX_END,
				       .pid = (uint32_t)fl->l_pid };
}

void fuse_op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl)
{
	struct wire_filelock l = range_lock(req, fi, fl);

	lock_asked(req, ino, fi->fh, &l, LOCK_TEST);
}

void fuse_op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl, int wait)
{
	struct wire_filelock l = range_lock(req, fi, fl);

	lock_asked(req, ino, fi->fh, &l, wait ? LOCK_WAIT : 0);
}

void fuse_op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	uint32_t thread = (uint32_t)fuse_req_ctx(req)->pid;
	struct wire_filelock l = { .owner = fi->lock_owner,
				   .move = lock_move_of(mount_of(req), thread),
				   .kind = FILELOCK_WHOLE,
				   .type = op & LOCK_UN ? FILELOCK_NONE : op & LOCK_EX ? FILELOCK_EXCLUSIVE : FILELOCK_SHARED,
				   .end = FILELOCK_MAX_END,
				   .pid = thread };

	lock_asked(req, ino, fi->fh, &l, op & LOCK_NB ? 0 : LOCK_WAIT);
}

/* ---- ends of locks ---- */

static void unlock(struct fstree *t, fuse_req_t req, uint64_t ino, uint64_t owner, uint8_t kind)
{
	struct wire_filelock l = { .owner = owner, .kind = kind, .end = FILELOCK_MAX_END };
	struct request *rq = lock_new(t, req, ino, &l, 0);

	if (rq)
		lock_go(rq);
}

void fuse_op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct fstree *t = fstree_of(req, ino);
	struct vnode *in = vnode_find(t->vnodes, fstree_ino(t, ino));
	struct lock_user u;
	/* A daemon that was killed may have taken the user out, and not told the server. */
	bool any = in && channel_unique(t->m->channel) & CHANNEL_AGAIN;

	atime_note_close(t, fstree_ino(t, ino));
	while (in && user_take(t, in, 0, owner_of(fi), &u))
		any = true;
	if (any)
		unlock(t, req, in->ino, owner_of(fi), FILELOCK_PROCESS);
	else
		reply_raw_err(req, 0);
}

void fuse_op_unlock_file(struct fstree *t, struct vnode *in, uint64_t fh)
{
	uint64_t ino = in->ino;
	struct lock_user u;

	while (user_take(t, in, fh, 0, &u))
		unlock(t, NULL, ino, u.owner, u.kind);
}

/* ---- what outlives the daemon ---- */

static void *add_record(void *ctx)
{
	const struct fstree *t = ctx;

	return kept_add(t->m->kept, KEPT_LOCK, t->fs);
}

static void drop_record(void *ctx, void *record)
{
	const struct fstree *t = ctx;

	kept_drop(t->m->kept, KEPT_LOCK, record);
}

static void *next_record(void *ctx, const void *record)
{
	const struct fstree *t = ctx;

	return kept_next(t->m->kept, KEPT_LOCK, t->fs, record);
}

int locks_keep(struct fstree *t)
{
	struct filelock_memory mem = { KEPT_LOCK_SIZE, add_record, drop_record, next_record, t, kept_shares(t->m->kept, KEPT_LOCK) };
	struct lock_user *u = NULL;
	struct vnode *in;

	filelocks_set_max(t->locks, LOCKS_MAX);
	t->lock_users = (struct shares){ .max = LOCKS_MAX, .whole = kept_shares(t->m->kept, KEPT_LOCK_USER) };
	while ((u = kept_next(t->m->kept, KEPT_LOCK_USER, t->fs, u))) {
		in = vnode_find(t->vnodes, u->ino);
		if (!in)
			continue;
		share_take(&t->lock_users, u->uid, 1);
		u->next = in->locks.users;
		in->locks.users = u;
	}
	return filelocks_keep(t->locks, &mem);
}

/* ---- the session ---- */

void locks_encode(struct fstree *t, struct wire_writer *w)
{
	filelocks_each(t->locks, 0, put_lock, w);
}

void locks_recall(struct fstree *t, uint64_t ino, struct rpc_req *rq)
{
	struct vnode *in = vnode_find(t->vnodes, ino);
	struct msg_lock_recall_rep rep;
	struct wire_writer w;

	wire_writer_init(&w);
	filelocks_each(t->locks, ino, put_lock, &w);
	rep.locks = (struct wire_blob){ w.buf, (uint32_t)w.len };
	if (in)
		in->locks.yours = 0;
	rpc_reply(rq, w.err, &rep);
	wire_writer_release(&w);
}

static void confirmed(void *rq, int status)
{
	rpc_reply(rq, status, NULL);
}

void locks_confirm(struct fstree *t, uint64_t ino, struct rpc_req *rq)
{
	int r = kernel_wait_closes(t, ino, confirmed, rq);

	if (r < 0)
		confirmed(rq, r);
}

void locks_lost(struct fstree *t, const struct wire_blob *inos)
{
	for (uint32_t at = 0; at + 8 <= inos->len; at += 8) {
		uint64_t ino = get_le64((const uint8_t *)inos->p + at);
		struct vnode *in = vnode_find(t->vnodes, ino);

		for (const struct lock_user *u = in ? in->locks.users : NULL; u; u = u->next)
			ships_note_lost_lock(t, u->uid, ino);
		filelocks_drop(t->locks, ino, client_session(t->client));
		if (!in || in->locks.lost)
			continue;
		vnode_locks_lost(in, true);
		log_warn("mount", "inode %llu: this node lost its locks to another node. Reads and writes fail until the file "
			 "is closed", (unsigned long long)ino);
		/* Nobody shall go on with what he has in memory. */
		if (t->m->inval)
			inval_pages(t->m->inval, fstree_fuse_ino(t, ino), NULL, NULL);
	}
}

static bool are_lost(struct fstree *t, uint64_t ino)
{
	const struct vnode *in = vnode_find(t->vnodes, ino);

	return in && in->locks.lost;
}

int locks_refuse(struct fstree *t, const struct client_op *op)
{
	const struct op_needs needs = op_needs(op->type, op->req);

	for (size_t i = 0; needs.under_locks && i < OP_INODES_MAX && needs.inodes[i].ino; i++)
		if (are_lost(t, needs.inodes[i].ino))
			return -EIO;
	return 0;
}
