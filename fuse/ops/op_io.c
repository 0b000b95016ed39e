/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Contents. The kernel's pages are the only cache of them, and it is write-through. tenure.c decides whether the server or the mount
 * answers, and the first READ of a small file may have been answered with its open (early.h).
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "cluster/client/confwatch.h"
#include "common/log.h"
#include "fuse/coherence/append.h"
#include "fuse/coherence/late_size.h"
#include "fuse/coherence/merge.h"
#include "fuse/coherence/own_writes.h"
#include "fuse/kernel/channel.h"
#include "fuse/objects/object_read.h"
#include "fuse/ops/atime.h"
#include "fuse/ops/early.h"
#include "fuse/ops/local_read.h"
#include "fuse/ops/name_report.h"
#include "fuse/ops/ops.h"
#include "fuse/coherence/pages.h"
#include "fuse/request/placement.h"
#include "fuse/ops/removed.h"
#include "fuse/request/reply.h"
#include "fuse/coherence/stores.h"
#include "fuse/delegation/refused_pages.h"
#include "fuse/delegation/tenure.h"
#include "wire/fileop.h"
#include "wire/snapshot.h"

enum { COPY_HERE_MAX = 64 << 10 }; /* bytes of a source that pass the mount in less time than a round trip takes */

enum { WARN_MS = 10000 };
enum { FALLOCATE_PART_MIN = 64 << 10 };

static int io_begin(struct request *rq)
{
	struct vnode *in = vnode_find_or_add(rq->t->vnodes, rq->ino);

	if (!in)
		return -ENOMEM;
	in->nr_io++;
	return 0;
}

static void io_end(struct fstree *t, struct vnode *in)
{
	assert(in && in->nr_io);
	in->nr_io--;
	vnode_settle(t->vnodes, in);
}

static void read_go(struct request *rq);
static bool waits_for_write(struct request *rq);

static void read_again(void *rq)
{
	if (!waits_for_write(rq))
		read_go(rq);
}

/*
 * Does a token stand for the pages that RQ has filled? While the server still expects old pages (RENEWED is false), new ones must not
 * stay: the next server could not tell them apart.
 */
static bool keeps_pages(const struct request *rq, struct vnode *in, uint32_t tokens, bool renewed)
{
	bool kept = cache_pages_filled(rq->t->cache, in->ino, tokens, rq->stamp);

	in->has_store_pages |= kept && tokens & TOKEN_STORE;
	return kept && (renewed || !in->nr_mappable);
}

static void read_done(struct request *rq, int status, const void *rep_);

/* The server has said which objects have the bytes. */
static void read_parts(struct request *rq, const struct msg_read_rep *rep)
{
	struct msg_read_rep filled = { .tokens = rep->tokens };
	enum object_read_result result;

	object_read_learn(rq, rep);
	result = object_read(rq, rep->change, rep->ctime, read_again, &filled.data);
	if (result == OBJECT_READ_DONE) {
		read_done(rq, 0, &filled);
	} else if (result == OBJECT_READ_UNKNOWN) {
		rq->object_rounds++;
		read_again(rq);
	}
}

static void read_done(struct request *rq, int status, const void *rep_)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_read_rep *rep = rep_;
	struct fstree *t = rq->t;
	bool kept;

	if (status == -EIO && rq->in_pages)
		vnode_fill_refused(in, rq->size <= (uint64_t)getpagesize());
	if (status < 0) {
		io_end(t, in);
		reply_err(rq, status);
		return;
	}
	/* The change that the contents were taken back for may have happened meanwhile, and nobody would say so again. */
	if (rq->revoked != in->nr_revoked || rq->missed_write) {
		read_again(rq);
		return;
	}
	if (rep->parts.len) {
		read_parts(rq, rep);
		return;
	}
	if (rep->data.len < rq->size)
		pages_limit_growth(t, in->ino, rq->msg.read.off + rep->data.len, rq->last_growth);
	if (rep->data.len < rq->size && pages_cut(t, in, rq->msg.read.off + rep->data.len, &rq->end, read_again, rq))
		return;
	if (merge_fill_waits(rq, in, rq->msg.read.off + rep->data.len, read_again))
		return;
	/* From the end that this shows the kernel learns the size, if it does not ignore it. */
	if (rep->data.len < rq->size && rq->msg.read.off + rep->data.len < in->kernel_size) {
		in->kernel_size = VNODE_SIZE_UNSURE;
		in->nr_upsets++;
	}
	kept = keeps_pages(rq, in, rep->tokens, rq->msg.read.flags & READ_RENEWED);
	in->is_renewed |= kept && rep->tokens & TOKEN_STORE && rq->msg.read.flags & READ_RENEWED;
	if (rq->in_pages) {
		stores_note_pages(t, in, rq->msg.read.off, rq->size, rep->data);
		merge_fill(rq, in, rep->data, kept);
		own_writes_note_fill(rq, in);
	}
	reply_buf(rq, rep->data.p, rep->data.len < rq->size ? rep->data.len : rq->size);
	pages_filled(t, in, kept);
	io_end(t, in);
}

static void read_go(struct request *rq)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	rq->revoked = in->nr_revoked;
	rq->missed_write = false;
	rq->last_growth = rq->t->last_growth;
	rq->msg.read.flags = (in->nr_mappable ? (uint32_t)READ_STORE : 0) | object_read_flags(rq);
	if (!early_waits(rq, read_go) && !early_answers(rq, read_done) && !local_read_begin(rq, read_done, read_again))
		request_call(rq, MSG_read, read_done);
}

/*
 * A write(2) puts its bytes into the kernel's page before it asks us. If that page is dropped and read again while the write waits
 * at the server, the new one would lack them. True: RQ is sent when that write has ended.
 */
static bool waits_for_write(struct request *rq)
{
	struct request *w = vnode_find(rq->t->vnodes, rq->ino)->writing;
	const struct msg_read_req *r = &rq->msg.read;

	if (!w || r->off >= w->msg.write.off + w->msg.write.data.len || w->msg.write.off >= r->off + r->len)
		return false;
	rq->next = w->readers;
	w->readers = rq;
	return true;
}

void fuse_op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);
	struct fstree *t;
	struct vnode *in;

	if (!rq)
		return;
	if (io_begin(rq) < 0) {
		reply_err(rq, -ENOMEM);
		return;
	}
	in = vnode_find(rq->t->vnodes, rq->ino);
	fuse_op_note_used(in, fi->fh);
	/* Only reads past the pages name an owner of locks. */
	rq->fills = rq->in_pages = !fi->lock_owner;
	rq->size = size;
	rq->end.size = in->kernel_size;
	rq->msg.read.ino = rq->ino;
	rq->msg.read.off = (uint64_t)off;
	rq->bytes = rq->msg.read.len = (uint32_t)size;
	object_read_note(rq);
	t = rq->t;
	read_again(rq);
	atime_note_read(t, fstree_ino(t, ino), fi->flags);
}

/*
 * Does the kernel have pages now that are not what the file is? Appended data may have gone to
 * another place than the kernel thinks. A write through the pages needs a token for them. Before
 * a write past them the kernel drops them, but only with O_DIRECT does every kernel do so again
 * afterwards, and a reader may have filled them meanwhile.
 */
static bool leaves_loose_pages(const struct request *rq, const struct vnode *in, const struct msg_write_rep *rep, bool kept)
{
	uint32_t flags = rq->msg.write.flags;

	if (flags & WRITE_APPEND && rep->off != rq->msg.write.off)
		return true;
	if (rq->in_pages)
		return !kept;
	if (flags & WRITE_PAGES)
		return false;
	return in->nr_opens > 1 && (flags & WRITE_APPEND || !(rq->fi.flags & O_DIRECT));
}

static void fsync_go(struct request *rq, bool datasync, request_done done)
{
	const struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	rq->msg.fsync = (struct msg_fsync_req){ .ino = rq->ino, .datasync = datasync };
	rq->off = in ? in->changes : 0;
	request_call(rq, MSG_fsync, done);
}

/* True: it has answered with an error. A loss counts as told only afterwards, so a daemon that is killed here tells it twice. */
static bool fsync_fails(struct request *rq, int status)
{
	struct fstree *t = rq->t;
	const uint64_t ino = rq->ino, changes = rq->off;
	struct vnode *in = vnode_find(t->vnodes, ino);
	const int error = !status && in && vnode_has_loss(in, t->kept->nr_losses) ? -EIO : status;

	if (error)
		reply_err(rq, error);
	in = status ? NULL : vnode_find(t->vnodes, ino);
	if (in)
		vnode_synced(in, changes, t->kept->nr_losses);
	return error;
}

static void reply_written(struct request *rq, struct vnode *in, size_t written)
{
	if (rq->write_end)
		late_size_raise(in, request_thread(rq), rq->write_end, uv_now(rq->t->loop));
	reply_write(rq, written);
}

/* The kernel has the new size only with this answer, so what it is told meanwhile is as doubtful as during the write. */
static void write_synced(struct request *rq, int status, const void *rep)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	struct fstree *t = rq->t;

	(void)rep;
	in->nr_upsets++;
	if (!fsync_fails(rq, status))
		reply_written(rq, in, rq->size);
	io_end(t, in);
}

static void write_settled(void *ctx)
{
	struct request *rq = ctx;
	struct fstree *t = rq->t;
	struct vnode *in = vnode_find(t->vnodes, rq->ino);
	struct core_slot *slot = rq->kept_slot;

	in->nr_writes--;
	in->nr_upsets++;
	reply_written(rq, in, rq->size);
	client_free_slot(t->client, slot);
	io_end(t, in);
}

/* Only a write past the pages is durable, and only one through them has to settle. */
static void answer_write(struct request *rq, struct vnode *in, uint32_t written)
{
	if (!(rq->msg.write.flags & WRITE_PAGES))
		rq->write_end = rq->msg.write.off + written;
	rq->size = written;
	if (rq->durable) {
		in->nr_io++;
		rq->bytes = 0;
		fsync_go(rq, (rq->fi.flags & O_SYNC) != O_SYNC, write_synced);
		return;
	}
	in->nr_io++;
	in->nr_writes++;
	if (merge_write_settle(rq, in, write_settled))
		rq->kept_slot = client_keep_slot(rq->t->client, &rq->op);
	else
		write_settled(rq);
}

/* Has the file got exactly what the kernel has put into its pages? */
static bool matches_pages(const struct request *rq, int status, const struct msg_write_rep *rep)
{
	const struct msg_write_req *msg = &rq->msg.write;

	return !status && rq->in_pages && !(msg->flags & WRITE_APPEND) && rep->written == msg->data.len;
}

/* No system call waits for the answer to a write-back, and hardly a program asks later. */
static void warn_of_lost_pages(const struct request *rq, int status)
{
	struct fstree *t = rq->t;

	if (uv_now(t->loop) < t->warn_at_ms)
		return;
	t->warn_at_ms = uv_now(t->loop) + WARN_MS;
	log_warn("mount", "data written to a memory mapping of inode %" PRIu64 " is lost: %s", rq->ino, strerror(-status));
}

/* The pages are not where the program has put them, so it gets an error all the same. */
static void on_pages_kept(struct request *rq, int status)
{
	struct fstree *t = rq->t;
	struct vnode *in = vnode_find(t->vnodes, rq->ino);

	if (status < 0)
		warn_of_lost_pages(rq, status);
	reply_err(rq, -EIO);
	io_end(t, in);
}

static void fail_write(struct request *rq, struct vnode *in, int status)
{
	const bool has_pages = rq->msg.write.flags & WRITE_PAGES;

	if (has_pages && status == -EIO && refused_pages_keep(rq, in, on_pages_kept)) {
		in->nr_io++;
		return;
	}
	if (has_pages)
		warn_of_lost_pages(rq, status);
	reply_err(rq, status);
}

static void write_done(struct request *rq, int status, const void *rep_)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_write_rep *rep = rep_;
	struct fstree *t = rq->t;
	struct request *readers = rq->readers;
	bool loose = false;

	if (in->writing == rq)
		in->writing = NULL;
	in->nr_upsets++;
	if (rq->in_pages)
		in->nr_writes--;
	if (rq->msg.write.flags & WRITE_APPEND)
		append_part_ends(t, in, !status && rq->msg.write.flags & WRITE_MORE);
	if (rq->msg.write.flags & WRITE_APPEND && !in->record.goes_on)
		pages_record_ended(in);
	if (matches_pages(rq, status, rep))
		own_writes_done(t, in, &rep->attr);
	else
		own_writes_spoil(in);
	if (status < 0) {
		fail_write(rq, in, status);
	} else {
		bool kept;

		cache_put_attr(t->cache, &rep->attr, rep->tokens, rq->stamp);
		vnode_reaches(in, rq->msg.write.off + rep->written); /* also if it went elsewhere */
		kept = keeps_pages(rq, in, rep->tokens, rq->msg.write.flags & WRITE_RENEWED);
		loose = merge_write_done(rq, in, rep, kept) || leaves_loose_pages(rq, in, rep, kept);
		answer_write(rq, in, rep->written);
	}
	if (loose)
		pages_drop(t, in);
	while ((rq = readers)) {
		readers = rq->next;
		read_go(rq);
	}
	io_end(t, in);
}

/*
 * Whether a file bypasses the page cache is fixed at its open, but a WRITE has the flags of the
 * moment, which fcntl(2) changes. Only writes past the pages name an owner of locks.
 */
static bool is_in_pages(const struct fuse_file_info *fi)
{
	return !fi->writepage && !fi->lock_owner;
}

/*
 * The kernel follows a write with O_SYNC or O_DSYNC by an FSYNC, unless the file was opened for
 * direct I/O (op_open.c). A file that an older daemon has opened lacks FH_DIRECT.
 */
static bool is_ours_to_sync(const struct fuse_file_info *fi)
{
	if (!(fi->flags & O_DSYNC) || fi->writepage || is_in_pages(fi))
		return false;
	return fi->fh & FH_DIRECT || fi->flags & O_APPEND || !(fi->flags & O_DIRECT);
}

void fuse_op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off, struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);
	struct msg_write_req *msg;
	bool kill_priv = rq && channel_kills_priv(rq->t->m->channel);
	struct vnode *in;
	const void *data;

	if (!rq)
		return;
	rq->bytes = (uint32_t)size;
	/* Kept until the server has answered: it may have to be sent again. */
	rq->buf = channel_keep_data(rq->t->m->channel, buf, size, &data);
	if (!rq->buf || io_begin(rq) < 0) {
		reply_err(rq, -ENOMEM);
		return;
	}
	msg = &rq->msg.write;
	msg->cred = request_cred(rq);
	msg->ino = rq->ino;
	msg->off = (uint64_t)off;
	msg->data = (struct wire_blob){ data, (uint32_t)size };
	rq->durable = is_ours_to_sync(fi);
	rq->fi.flags = fi->flags;
	rq->fi.fh = fi->fh;
	rq->is_store = fi->writepage;
	rq->t->m->nr_stores += rq->is_store;
	rq->in_pages = is_in_pages(fi);
	in = vnode_find(rq->t->vnodes, rq->ino);
	if (rq->in_pages) {
		in->writing = rq;
		pages_write_begins(in);
	}
	if (fi->writepage)
		msg->flags |= WRITE_PAGES;
	else
		fuse_op_note_used(in, fi->fh);
	if (in->nr_mappable)
		msg->flags |= WRITE_STORE;
	if (kill_priv)
		msg->flags |= WRITE_KILL_PRIV;
	/* Whose store it was that comes from the page cache the kernel does not say. */
	if (!(fi->writepage ? in->holder : request_cred(rq).uid))
		msg->flags |= WRITE_ROOT;
	/* The server waits for a revoke only while it sees WRITEs, and an owner sends none. */
	if (pages_revoke_is_slow(rq->t, in) && tenure_owns(rq->t, in->ino))
		tenure_recalled(rq->t, rq->t->kept->tenure, in->ino);
	if (merge_write_begins(rq, in, tenure_owns(rq->t, in->ino)) < 0)
		write_done(rq, -ENOMEM, NULL);
	/* What comes from the page cache (mmap) has its place; only write(2) appends. */
	else if (fi->writepage)
		request_call(rq, MSG_write, write_done);
	else
		placement_send(rq, write_done);
}

/* After a loss at the servers, a directory that is gone may have been lost instead. */
static bool is_removed_dir(struct request *rq, int status)
{
	const struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	if (!removed_is_cause(rq, status))
		return false;
	return (in ? in->losses_at_lookup : 0) == fstree_losses(rq->t);
}

static void fsync_done(struct request *rq, int status, const void *rep)
{
	(void)rep;
	/* Its removal is what is left to make durable, and a sync of any inode covers all names. */
	if (rq->msg.fsync.ino != FUSE_ROOT_ID && is_removed_dir(rq, status)) {
		rq->msg.fsync.ino = FUSE_ROOT_ID;
		request_call(rq, MSG_fsync, fsync_done);
		return;
	}
	if (!fsync_fails(rq, status))
		reply_err(rq, 0);
}

void fuse_op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);

	(void)fi;
	if (rq)
		fsync_go(rq, datasync, fsync_done);
}

static void seek_done(struct request *rq, const void *rep)
{
	reply_lseek(rq, ((const struct msg_seek_rep *)rep)->off);
}

/*
 * What was stored into mapped memory here may not be at the server yet, and who copies the file must not leave it out: as
 * long as somebody can do so it has no holes.
 */
void fuse_op_seek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);
	struct vnode *in = rq ? vnode_find(rq->t->vnodes, rq->ino) : NULL;

	(void)fi;
	if (!rq)
		return;
	rq->msg.seek = (struct msg_seek_req){ .ino = rq->ino, .off = (uint64_t)off, .hole = whence == SEEK_HOLE };
	rq->msg.seek.whole = in && in->nr_mappable;
	reply_after(rq, MSG_seek, seek_done);
}

/* The server refuses a range that has too many pieces on its disk. False: EOPNOTSUPP has another cause. */
static bool may_split(const struct request *rq)
{
	const struct msg_fallocate_req *msg = &rq->msg.fallocate;

	if (msg->mode & ~(uint32_t)(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE) || msg->len <= FALLOCATE_PART_MIN)
		return false;
	return !msg->mode || confwatch_config(rq->t->m->watch)->level >= FILEOP_LEVEL_POSIX;
}

/* rq->size is the end of the whole range. */
static void fallocate_done(struct request *rq, int status, const void *rep)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	struct msg_fallocate_req *msg = &rq->msg.fallocate;

	(void)rep;
	/* No tokens came with it: what is known of the inode is asked for again. */
	if (!status)
		cache_drop_attr(rq->t->cache, rq->ino);
	if (!status && in && msg->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
		clean_zeroed(&in->mapped.clean, msg->off, msg->len);
	if (status == -EOPNOTSUPP && may_split(rq)) {
		/* The next daemon must not take the reply to one part for that of the whole call. It does all parts again. */
		rq->unique = 0;
		msg->len /= 2;
	} else if (!status && msg->off + msg->len < rq->size) {
		msg->off += msg->len;
		msg->len = MIN(2 * msg->len, rq->size - msg->off);
	} else {
		if (!status && in && !(msg->mode & FALLOC_FL_KEEP_SIZE))
			late_size_raise(in, request_thread(rq), rq->size, uv_now(rq->t->loop));
		reply_err(rq, status);
		return;
	}
	request_call(rq, MSG_fallocate, fallocate_done);
}

void fuse_op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len, struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);

	(void)fi;
	if (!rq)
		return;
	rq->msg.fallocate = (struct msg_fallocate_req){ .cred = request_cred(rq),
							.ino = rq->ino,
							.mode = (uint32_t)mode,
							.off = (uint64_t)off,
							.len = (uint64_t)len };
	rq->size = (uint64_t)off + (uint64_t)len;
	request_call(rq, MSG_fallocate, fallocate_done);
}

/*
 * After a copy the kernel discards the target's pages without writing them back, also those that the range covers only in part. So a
 * copy into a file that may be mapped keeps to whole pages, unless it ends the file. Returns how many of LEN bytes at OFF do.
 */
static uint64_t spares_stores(const struct vnode *in, uint64_t off, uint64_t len, uint64_t size)
{
	uint64_t page = (uint64_t)getpagesize();

	if (!in || !in->nr_mappable)
		return len;
	if (off % page)
		return 0;
	return off + len >= size ? len : len - len % page;
}

static void end_copy(struct request *rq, uint64_t off, const struct msg_copy_range_rep *rep)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	uint64_t copied = spares_stores(in, off, rep->copied, rep->attr.size);

	cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	/* The rest is copied again, through the pages. A caller may also stop here, so they must not stay as they are. */
	if (copied < rep->copied)
		pages_drop(rq->t, in);
	if (rep->copied && !copied) {
		reply_err(rq, -EOPNOTSUPP);
		return;
	}
	if (in)
		late_size_raise(in, request_thread(rq), off + copied, uv_now(rq->t->loop));
	reply_write(rq, copied);
}

static void copy_done(struct request *rq, const void *rep)
{
	end_copy(rq, rq->msg.copy_range.off, rep);
}

/* How many of LEN bytes at OFF of RQ's file the servers may copy. */
static size_t copyable(const struct request *rq, off_t off, size_t len)
{
	const struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	return spares_stores(in, (uint64_t)off, len, in && in->kernel_size != VNODE_SIZE_UNSURE ? in->kernel_size : 0);
}

/* A copy by the servers would cost this mount the target, and with it a round trip for every later change of its attributes. */
static bool is_cheaper_here(struct fstree *t, uint64_t from, uint64_t to)
{
	const struct vnode *source = vnode_find(t->vnodes, from);

	return source && source->kernel_size <= COPY_HERE_MAX && tenure_owns(t, to);
}

/*
 * The kernel has written back what it has of both ranges, and afterwards drops its pages of the target's. After EOPNOTSUPP it reads
 * and writes by itself, this once.
 */
void fuse_op_copy(fuse_req_t req, fuse_ino_t from, off_t from_off, fuse_ino_t ino, off_t off, size_t len)
{
	struct request *rq = request_new(req, ino);

	if (!rq)
		return;
	len = copyable(rq, off, len);
	if (!len || is_cheaper_here(rq->t, fstree_ino(rq->t, from), rq->ino)) {
		reply_err(rq, -EOPNOTSUPP);
		return;
	}
	rq->msg.copy_range = (struct msg_copy_range_req){ .cred = request_cred(rq),
							  .from = fstree_ino(rq->t, from),
							  .from_off = (uint64_t)from_off,
							  .ino = rq->ino,
							  .off = (uint64_t)off,
							  .len = len };
	reply_after(rq, MSG_copy_range, copy_done);
}

/* ENOSYS, from a server of an older version, would keep the kernel from ever asking again. */
static void snapshot_copy_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_snapshot_copy_rep *rep = rep_;

	if (status < 0)
		reply_err(rq, status == -ENOSYS ? -EOPNOTSUPP : status);
	else
		end_copy(rq, rq->size, &(struct msg_copy_range_rep){ rep->copied, rep->attr, rep->tokens });
}

/* With nothing to share, the kernel reads and writes, which leaves the target with this mount. */
static void shared_found(struct request *rq, int status, const void *rep_)
{
	const struct msg_snapshot_range_req source = rq->msg.snapshot_range;
	const struct msg_snapshot_range_rep *rep = rep_;

	if (status < 0 || rep->off == source.off + source.len) {
		reply_err(rq, -EOPNOTSUPP);
		return;
	}
	rq->msg.snapshot_copy = (struct msg_snapshot_copy_req){ .cred = request_cred(rq),
								.id = source.id,
								.from = source.ino,
								.from_off = source.off,
								.ino = rq->ino,
								.off = rq->size,
								.len = source.len };
	request_call(rq, MSG_snapshot_copy, snapshot_copy_done);
}

void fuse_op_copy_snapshot(fuse_req_t req, uint32_t snapshot, uint64_t from, off_t from_off, fuse_ino_t ino, off_t off, size_t len)
{
	struct request *rq = request_new(req, ino);

	if (!rq)
		return;
	rq->size = (uint64_t)off;
	rq->msg.snapshot_range = (struct msg_snapshot_range_req){ .id = snapshot, .ino = from, .off = (uint64_t)from_off,
								    .len = copyable(rq, off, len), .kinds = SNAPSHOT_SHARED };
	request_call(rq, MSG_snapshot_range, shared_found);
}

static void readlink_done(struct request *rq, const void *rep_)
{
	const struct msg_readlink_rep *rep = rep_;

	name_report(rq, FAN_CLOSE_NOWRITE, rq->parent, "");
	reply_readlink(rq, rep->target);
}

void fuse_op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct request *rq = request_new(req, ino);

	if (!rq)
		return;
	atime_note_read(rq->t, rq->ino, 0);
	rq->msg.readlink.ino = rq->ino;
	reply_after(rq, MSG_readlink, readlink_done);
}
