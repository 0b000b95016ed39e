/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/remains.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "cfsd/repair/census.h"
#include "cfsd/store/store_repair.h"
#include "common/log.h"
#include "common/nsec.h"
#include "fs/kv/store_keys.h"
#include "fs/objects/map.h"
#include "fs/ops/content.h"

#define LOST_AND_FOUND "lost+found"

struct remains {
	struct store *store;
	const char *fs_name;
	struct census census;
	struct txn txn;
	uint64_t lost_and_found; /* 0: it was not needed yet */
};

/* ---- inodes that lack something ---- */

/* Only root may look at it, because its owner and mode are unknown. */
static struct inode make_lost_inode(const struct mention *n)
{
	uint64_t now_ns = nsec_now();
	struct inode in = { .ino = n->ino, .parent = n->parent, .mode = S_IFDIR | 0700 };

	in.atime = in.mtime = in.ctime = in.btime = now_ns;
	if (n->type != DT_DIR) {
		/* content_mark_lost() makes its byte unreadable. */
		in.mode = S_IFREG | 0600;
		in.layout = INODE_INLINE;
		in.size = in.blocks = 1;
		in.nlink = n->nr_names;
	}
	in.flags = INODE_COUNTED;
	return in;
}

/* Contents of another version are kept, unless zeros would have to fill them up. */
static int fit_sums(const struct census *c, struct inode *in, struct txn *txn)
{
	int64_t error = census_sum_error(&c->view, in, META_CONTENT);
	int64_t len = census_content_length(&c->view, in);

	if (error < 0 || len < 0)
		return (int)MIN(error, len);
	if (error && (uint64_t)len < MIN(in->size, CONTENT_HEAD))
		content_lose_head(in, txn);
	in->head_sum.is_known = in->xattr_sum.is_known = false;
	return 0;
}

/* Makes the inode's counts those of its keys. */
static int fit_inode(const struct census *c, const struct mention *n, struct inode *in)
{
	int64_t len = census_content_length(&c->view, in);
	int64_t nr = in->nr_xattrs ? census_count_keys(&c->view, META_XATTR, in->ino) : 0;

	if (len < 0 || nr < 0)
		return (int)MIN(len, nr);
	in->nr_xattrs = (uint32_t)nr;
	if (len <= CONTENT_HEAD)
		in->size = MAX(in->size, (uint64_t)len);
	if (!S_ISDIR(in->mode)) {
		in->nlink = MAX(in->nlink, n->nr_names);
	} else if (n->nr_names) {
		in->size = n->nr_entries;
		in->nlink = 2 + n->nr_subdirs;
	}
	return 0;
}

static int finish_inode(struct remains *rm, const struct mention *n)
{
	const struct census *c = &rm->census;
	struct txn *txn = &rm->txn;
	struct inode in, was;
	int r = census_find_inode(&c->view, n->ino, &in);
	bool is_lost = !r, is_incomplete = false;

	if (r < 0 || (is_lost && !n->nr_names))
		return r;
	if (is_lost) {
		in = make_lost_inode(n);
		batch_del_key(&txn->meta, KEY_CONTENT(n->ino));
	}
	was = in;
	if (S_ISDIR(in.mode))
		batch_del_key(&txn->meta, KEY_REPAIR_OLD_ENTRIES(in.ino));
	r = is_lost ? 1 : census_lacks_any(c, &in);
	if (r > 0 && n->ino == rm->lost_and_found) {
		r = 0;
	} else if (r > 0) {
		log_error("fs", "%s: no replica has %s inode %" PRIu64, rm->fs_name,
			  is_lost ? "the" : "all of", n->ino);
		store_repair_put_exact(&txn->meta, false);
		is_incomplete = true;
		r = fit_sums(c, &in, txn);
	}
	if (!r && (!is_lost || S_ISDIR(in.mode)))
		r = fit_inode(c, n, &in);
	if (!r && (is_lost || is_incomplete || in.size != was.size || in.nlink != was.nlink ||
		   in.nr_xattrs != was.nr_xattrs))
		inode_save(txn, &in);
	return r;
}

/* ---- inodes without a name ---- */

/* A recovery never gives out the numbers that it skips, so the last of them is free. */
static int find_lost_and_found(struct remains *rm)
{
	struct store_keys keys;
	struct dentry d = { 0 };
	char name[48] = LOST_AND_FOUND;
	int r = dentry_load(&rm->census.view, INODE_ROOT, name, &d);

	if (!r && d.type == DT_DIR) {
		rm->lost_and_found = d.ino;
		return 0;
	}
	r = store_keys_load(&rm->census.view, &keys);
	if (r < 0)
		return r;
	d = (struct dentry){ keys.counters.next_ino + STORE_SKIPPED - 1, DT_DIR };
	if (dentry_load(&rm->census.view, INODE_ROOT, name, &(struct dentry){ 0 }) != -ENOENT)
		snprintf(name, sizeof(name), LOST_AND_FOUND ".%" PRIu64, d.ino);
	rm->lost_and_found = d.ino;
	dentry_save(&rm->txn, INODE_ROOT, name, d.ino, S_IFDIR);
	return census_add_name(&rm->census, INODE_ROOT, d);
}

static int adopt(struct remains *rm, struct inode *in)
{
	int r = rm->lost_and_found ? 0 : find_lost_and_found(rm);
	char name[32];

	if (r < 0)
		return r;
	snprintf(name, sizeof(name), "#%" PRIu64, in->ino);
	log_error("fs", "%s: no replica has the name of inode %" PRIu64 ": see " LOST_AND_FOUND,
		  rm->fs_name, in->ino);
	dentry_save(&rm->txn, rm->lost_and_found, name, in->ino, in->mode);
	if (S_ISDIR(in->mode))
		in->parent = rm->lost_and_found;
	else
		in->nlink = 1;
	inode_save(&rm->txn, in);
	return store_repair_put_exact(&rm->txn.meta, false);
}

/* A file that was removed has come back without its backing file, and must not read as zeros. */
static int check_backing_file(struct remains *rm, const struct inode *in)
{
	uint64_t length = 1;
	int r = 0;

	if (S_ISREG(in->mode) && in->layout != INODE_INLINE &&
	    in->blocks > (in->layout == INODE_HEAD) &&
	    !map_overlaps(&rm->census.view, in->ino, 0, in->size))
		r = data_length(store_data(rm->store), in->ino, &length);
	if (r < 0 || length)
		return r;
	return lengths_replace(store_lengths(rm->store), in->ino, in->size, &rm->txn.meta);
}

static int check_inodes(struct remains *rm)
{
	bool is_exact = store_repair_is_exact(&rm->census.view);
	VIEW_SCAN(s, &rm->census.view, KEY_INODE(0), VIEW_SAME_KIND);
	struct inode in;

	while (view_next(&s)) {
		if (inode_decode(s.number, s.at.val, s.at.vlen, &in) < 0)
			continue;
		if (!is_exact)
			s.err = check_backing_file(rm, &in);
		if (!s.err && in.nlink && !census_of(&rm->census, in.ino).nr_names)
			s.err = adopt(rm, &in);
	}
	/* A directory of which only entries are left. */
	for (const struct mention *n = rm->census.mentions; !s.err && n; n = n->hh.next) {
		if (n->nr_names || census_find_inode(&rm->census.view, n->ino, &in))
			continue;
		in = make_lost_inode(&(struct mention){ .ino = n->ino, .type = DT_DIR });
		s.err = adopt(rm, &in);
	}
	return s.err;
}

static int drop_old_names(struct remains *rm)
{
	int r = census_drop_old_names(&rm->census, NULL, &rm->txn.meta);

	return MIN(r, 0);
}

static int fit_inodes(struct remains *rm)
{
	int r = 0;

	for (const struct mention *n = rm->census.mentions; !r && n; n = n->hh.next)
		r = finish_inode(rm, n);
	return r;
}

int remains_make_usable(struct store *s, const char *fs_name)
{
	static int (*const steps[])(struct remains *rm) = { drop_old_names, check_inodes,
							    fit_inodes };
	struct remains rm = { s, fs_name, .census.view = meta_view(store_meta(s)) };
	int r = 0;

	for (size_t i = 0; !r && i < sizeof(steps) / sizeof(steps[0]); i++) {
		r = census_take(&rm.census);
		if (!r)
			r = steps[i](&rm);
		if (!r)
			r = meta_commit(store_meta(s), &rm.txn.meta, false);
		txn_clear(&rm.txn);
	}
	txn_release(&rm.txn);
	census_release(&rm.census);
	return r;
}
