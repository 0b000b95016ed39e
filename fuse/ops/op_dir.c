/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reading directories. The handle's list is filled from the cache when the whole listing is held, else in pieces from
 * the server as the reader gets there; a listing read to its end under the names token goes into the cache.
 *
 * Attributes in a readdirplus make the kernel build an inode for each entry, and each is a loan to recall (loans.h). So
 * only readers that look the entries up get them. The kernel shows those by going on with readdirplus, which every
 * reader begins with. The first answer for a long directory thus ends after a few samples.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fuse/coherence/lend.h"
#include "fuse/ops/atime.h"
#include "fuse/ops/dirh.h"
#include "fuse/ops/name_report.h"
#include "fuse/restart/kept.h"
#include "fuse/ops/ops.h"
#include "fuse/request/reply.h"

#define PIECE_BYTES (128u << 10)
#define REPLY_MAX (256u << 10)

/* In a shorter directory, the request that the samples cost would slow down readers of names. */
enum { SAMPLES = 4, SAMPLED_ENTRIES_MIN = 64 };

/* ---- handles: the kernel has a record's number, which says the same to the next daemon ---- */

static struct dirh *make_dirh(struct fstree *t, struct kept_dir *k)
{
	struct dirh *d = malloc(sizeof(*d));

	if (!d)
		return NULL;
	dirh_init(d, k->ino);
	d->kept = k;
	k->d = d;
	k->daemon = t->m->started;
	return d;
}

/* NULL: no memory. */
static struct dirh *find_dirh(struct fstree *t, uint64_t fh)
{
	struct kept_dir *k = kept_by_number(t->m->kept, KEPT_DIR, fh);

	return !k || k->daemon == t->m->started ? (k ? k->d : NULL) : make_dirh(t, k);
}

/* NULL: the user has had his share. */
static struct kept_dir *add_record(struct fstree *t, uint64_t ino, uint32_t uid)
{
	struct shares *shares = kept_shares(t->m->kept, KEPT_DIR);
	struct kept_dir *k = share_may_take(shares, uid, 1) ? kept_add(t->m->kept, KEPT_DIR, t->fs) : NULL;

	if (!k)
		return NULL;
	k->ino = ino;
	k->uid = uid;
	share_take(shares, uid, 1);
	return k;
}

static void drop_record(struct fstree *t, struct kept_dir *k)
{
	share_give_back(kept_shares(t->m->kept, KEPT_DIR), k->uid, 1);
	kept_drop(t->m->kept, KEPT_DIR, k);
}

static void drop_dirh(struct fstree *t, struct dirh *d)
{
	drop_record(t, d->kept);
	dirh_release(d);
	free(d);
}

void fuse_op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct request *rq = request_new(req, ino);
	struct fstree *t = fstree_of(req, ino);
	struct kept_dir *k = rq ? add_record(t, rq->ino, request_cred(rq).uid) : NULL;
	struct dirh *d = k ? make_dirh(t, k) : NULL;

	if (!d) {
		if (k)
			drop_record(t, k);
		if (rq)
			reply_err(rq, k ? -ENOMEM : -ENFILE);
		return;
	}
	rq->fi = *fi;
	rq->fi.fh = kept_number(t->m->kept, KEPT_DIR, k);
	if (!reply_open(rq))
		drop_dirh(t, d);
}

void fuse_op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct fstree *t = fstree_of(req, ino);
	struct dirh *d = find_dirh(t, fi->fh);

	if (d)
		drop_dirh(t, d);
	reply_raw_err(req, 0);
}

/* ---- reading ---- */

/* An answer that is being filled. */
struct page {
	char *buf;
	size_t len;
	bool has_attrs, is_sample;
	unsigned nr_given, nr_unlent; /* entries with attributes, and those without a timeout */
};

/* Entries without a timeout save nothing, but a few keep the kernel at readdirplus. `ls` skips hidden names. */
static bool wants_attrs(const struct page *page, const struct dirh *d, size_t i)
{
	if (!page->has_attrs || page->nr_unlent == SAMPLES || S_ISDIR(d->entries[i].mode))
		return false;
	return !page->is_sample || *dirh_name(d, i) != '.';
}

/* False: it does not fit. */
static bool put_dirent(struct request *rq, struct page *page, const struct dirh *d, size_t i)
{
	size_t left = rq->size - page->len, need;
	const char *name = dirh_name(d, i);
	off_t next = (off_t)(d->first + i) + 1;
	const struct dirh_entry *e = &d->entries[i];
	/* .ino 0: no inode comes with the entry */
	struct fuse_entry_param p = {
		.attr = { .st_ino = S_ISDIR(e->mode) ? fuse_op_listed_ino(rq->t, e->ino) : fstree_st_ino(rq->t, e->ino), .st_mode = e->mode },
	};

	if (name_report_hides(rq, name))
		return true;
	if (wants_attrs(page, d, i) && fuse_add_direntry_plus(rq->freq, NULL, 0, name, &p, next) <= left)
		reply_fill_listed(rq, e->ino, name, &p);
	page->nr_given += p.ino != 0;
	page->nr_unlent += p.ino && p.entry_timeout <= 0;
	if (rq->plus)
		need = fuse_add_direntry_plus(rq->freq, page->buf + page->len, left, name, &p, next);
	else
		need = fuse_add_direntry(rq->freq, page->buf + page->len, left, name, &p.attr, next);
	if (need <= left)
		page->len += need;
	return need <= left;
}

/* Its reader has got, or is about to get, the entries before place AT, the last of which was NAME. */
static void note_place(struct kept_dir *k, uint64_t at, const char *name)
{
	k->places[1] = k->places[0];
	k->places[0].off = 0;
	strcpy(k->places[0].name, name);
	__atomic_store_n(&k->places[0].off, at, __ATOMIC_RELEASE);
}

/* The mount lends nothing to a thread that it cannot see. */
static bool gets_attrs(const struct request *rq, const struct dirh *d)
{
	return rq->plus && request_thread(rq) && (rq->off || d->nr_entries >= SAMPLED_ENTRIES_MIN);
}

static void go_on(struct request *rq, struct dirh *d);

/* Answers with the entries from the wanted place on that fit. */
static void answer(struct request *rq, struct dirh *d)
{
	struct page page = { .buf = malloc(rq->size), .has_attrs = gets_attrs(rq, d), .is_sample = !rq->off };
	size_t i = rq->off - d->first;

	if (!page.buf) {
		reply_err(rq, -ENOMEM);
		return;
	}
	while (i < d->nr_entries && !(page.is_sample && page.nr_given == SAMPLES) && put_dirent(rq, &page, d, i))
		i++;
	if (page.len)
		note_place(d->kept, d->first + i, dirh_name(d, i - 1));
	/* An empty answer would end the listing, although the rest of this piece is only hidden. */
	if (!page.len && i == d->nr_entries && !d->eof) {
		rq->off = d->first + i;
		go_on(rq, d);
	} else {
		reply_listing(rq, page.buf, page.len);
	}
	free(page.buf);
}

static void renewed(struct request *rq, int status, const void *rep)
{
	(void)status;
	(void)rep;
	answer(rq, rq->handle);
}

/* After an answer without timeouts, the kernel may not ask for attributes again. So a reader that has paused waits for the server. */
static void answer_when_fresh(struct request *rq, struct dirh *d)
{
	if (!gets_attrs(rq, d) || rq->off >= d->first + d->nr_entries || !lend_needs_renewal(rq->t)) {
		answer(rq, d);
		return;
	}
	rq->handle = d;
	rq->msg.statfs.ino = FUSE_ROOT_ID;
	request_call(rq, MSG_statfs, renewed);
}

static void remember(struct fstree *t, const struct dirh *d)
{
	if (!d->tokens || d->first || d->nr_entries > CACHE_LISTING_MAX)
		return;
	for (size_t i = d->nr_local; i < d->nr_entries; i++)
		cache_put_name(t->cache, d->ino, dirh_name(d, i), d->entries[i].ino, d->entries[i].mode, TOKEN_NAMES,
			       d->stamp);
	/* An empty directory has no name to put, but the token came all the same. */
	cache_put_names_token(t->cache, d->ino, d->stamp);
	cache_set_complete(t->cache, d->ino, d->stamp);
}

/*
 * `ls -l` looks each entry up before it reads on. Far into a long listing they are kept only for such a reader, whom the kernel
 * shows by asking with readdirplus.
 */
static void remember_piece(struct request *rq, const struct dirh *d, const struct msg_readdir_rep *rep)
{
	if (d->nr_entries <= CACHE_LISTING_MAX || rq->plus)
		cache_put_entries(rq->t->cache, d->ino, rep->entries, rep->dir_tokens, rq->stamp);
}

static void piece_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_readdir_rep *rep = rep_;
	struct dirh *d = rq->handle;

	/* A directory that was removed while open has no entries, readdir(3). One of a destroyed filesystem must not pass for empty. */
	if (status == -ENOENT || (status == -ESTALE && !client_is_gone(rq->t->client))) {
		d->eof = true;
		d->tokens = false;
		status = 0;
	} else if (status == 0) {
		if (!(rep->dir_tokens & TOKEN_NAMES))
			d->tokens = false;
		d->eof = rep->eof;
		remember_piece(rq, d, rep);
		status = dirh_add_piece(d, &rep->entries);
		if (status == 0 && !rep->eof && !rep->entries.len)
			status = -EIO; /* no way forward */
	}
	if (status < 0) {
		reply_err(rq, status);
		return;
	}
	if (d->eof)
		remember(rq->t, d);
	go_on(rq, d);
}

static void go_on(struct request *rq, struct dirh *d)
{
	/* The first answer has more than "." and "..": overlayfs reads only that one to learn whether entries have a type. */
	bool has_only_dots = !d->first && d->nr_entries == d->nr_local;

	if ((rq->off < d->first + d->nr_entries && !has_only_dots) || d->eof) {
		answer_when_fresh(rq, d);
		return;
	}
	rq->handle = d;
	strcpy(rq->name, dirh_last_name(d));
	rq->msg.readdir = (struct msg_readdir_req){ .ino = d->ino, .after = rq->name, .max_bytes = PIECE_BYTES };
	request_call(rq, MSG_readdir, piece_done);
}

static int add_cached(void *ctx, const char *name, uint64_t ino, uint32_t mode)
{
	return dirh_add(ctx, name, ino, mode);
}

/* Of the directory the kernel has it in. A root names itself, as that of any mounted filesystem does. */
static uint64_t parent_of(struct fstree *t, uint64_t dir)
{
	const struct vnode *in = vnode_find(t->vnodes, dir);

	return in && in->place.dir && dir != FUSE_ROOT_ID ? fstree_ino(t, in->place.dir) : FUSE_ROOT_ID;
}

/* What is in the list before anything is fetched; all of it, when the cache knows. */
static int begin(struct fstree *t, struct dirh *d)
{
	int r = dirh_add(d, ".", d->ino, S_IFDIR);

	if (r == 0)
		r = dirh_add(d, "..", parent_of(t, d->ino), S_IFDIR);
	if (r < 0)
		return r;
	d->nr_local = d->nr_entries;
	d->stamp = cache_stamp(t->cache);
	d->tokens = true;
	if (!fstree_cache_usable(t))
		return 0;
	r = cache_list(t->cache, d->ino, add_cached, d);
	d->eof = r > 0;
	return r < 0 ? r : 0;
}

/* The list as an earlier daemon's reader knows it up to place AT; a new one if he comes from somewhere else. */
static int resume(struct fstree *t, struct dirh *d, uint64_t at)
{
	for (size_t i = 0; i < 2; i++)
		if (at > 2 && d->kept->places[i].off == at)
			return dirh_resume(d, at, d->kept->places[i].name);
	return begin(t, d);
}

static void read_dir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, const struct fuse_file_info *fi, bool plus)
{
	struct request *rq = request_new(req, ino);
	struct dirh *d = rq ? find_dirh(rq->t, fi->fh) : NULL;
	int r = 0;

	if (!d) {
		if (rq)
			reply_err(rq, -ENOMEM);
		return;
	}
	rq->size = size < REPLY_MAX ? size : REPLY_MAX;
	rq->off = (uint64_t)off;
	rq->plus = plus;
	if (!off && rq->t->m->conf.diratime)
		atime_note_read(rq->t, rq->ino, channel_read_flags(rq->t->m->channel));
	if (d->started && (off == 0 || (d->first && rq->off <= d->first)))
		dirh_rewind(d);
	if (!d->started)
		r = resume(rq->t, d, rq->off);
	if (r < 0) {
		dirh_rewind(d);
		reply_err(rq, r);
		return;
	}
	go_on(rq, d);
}

void fuse_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	read_dir(req, ino, size, off, fi, false);
}

void fuse_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	read_dir(req, ino, size, off, fi, true);
}
