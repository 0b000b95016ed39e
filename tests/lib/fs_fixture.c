/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/lib/fs_fixture.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/store/store_length.h"
#include "fs/inode/blocks.h"
#include "fs/ops/content.h"
#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"
#include "fs/kv/meta_key.h"
#include "fs/ops/recount.h"
#include "fs/ops/tree.h"
#include "fs/ops/walk.h"
#include "tests/lib/mem.h"

static struct store *mem_store(uint64_t capacity)
{
	struct meta *m;
	struct data *d;
	struct store *s;

	cr_assert_eq(meta_mem_open(&m), 0);
	cr_assert_eq(data_mem_open(capacity, &d), 0);
	cr_assert_eq(store_open(m, d, &s), 0);
	return s;
}

static void init(struct fs_fixture *f)
{
	*f = (struct fs_fixture){ .epoch = 1, .level = LEVEL_FIRST, .now_ns = 1000000, .walk.size = WALK_STEP_MAX };
	wire_writer_init(&f->scratch);
	txn_init(&f->txn);
}

void fs_fixture_init(struct fs_fixture *f, uint64_t capacity)
{
	init(f);
	f->store = mem_store(capacity);
	f->standby = mem_store(capacity);
	cr_assert_eq(store_format(f->store, f->epoch, f->now_ns), 0);
	cr_assert_eq(store_format(f->standby, f->epoch, f->now_ns), 0);
	f->plain = plain_view_new(store_view(f->store));
}

void fs_fixture_store_only(struct fs_fixture *f)
{
	plain_view_free(TAKE_PTR(f->plain));
}

void fs_fixture_init_disk(struct fs_fixture *f, const char *dir)
{
	init(f);
	cr_assert_eq(store_open_disk(dir, &f->store), 0);
	cr_assert_eq(store_format(f->store, f->epoch, f->now_ns), 0);
}

void fs_fixture_release(struct fs_fixture *f)
{
	store_close(f->store);
	store_close(f->standby);
	plain_view_free(f->plain);
	wire_writer_release(&f->scratch);
	txn_release(&f->txn);
}

static bool is_open(void *ctx, uint64_t ino)
{
	struct fs_fixture *f = ctx;

	for (size_t i = 0; i < 16; i++)
		if (f->open_inos[i] == ino)
			return true;
	return false;
}

struct op_env fs_fixture_env(struct fs_fixture *f)
{
	f->now_ns += 1000;
	cr_assert_eq(counting_survey(&f->counting, store_view(f->store)), 0);
	return (struct op_env){
		.view = store_view(f->store),
		.level = f->level,
		.pos = { f->epoch, store_position(f->store).lsn + 1 },
		.now_ns = f->now_ns,
		.is_open = is_open,
		.is_open_ctx = f,
		.counting = counting_is_active(&f->counting) ? &f->counting : NULL,
		.scratch = &f->scratch,
	};
}

void fs_fixture_apply(struct fs_fixture *f)
{
	struct wire_logpos prev = store_position(f->store);
	struct record rec = {
		.prev = prev,
		.pos = { f->epoch, prev.lsn + 1 },
		.batch = f->txn.meta.buf,
		.batch_len = f->txn.meta.len,
		.extents = f->txn.extents.buf,
		.extents_len = f->txn.extents.len,
	};

	if (txn_is_empty(&f->txn))
		return;
	cr_assert_eq(store_apply(f->store, &rec), 0);
	if (f->standby)
		cr_assert_eq(store_apply(f->standby, &rec), 0);
	if (f->plain)
		plain_view_take(f->plain, &f->txn);
}

#define SAME_BYTES(a, b) ((a).len == (b).len && (!(a).len || !memcmp((a).buf, (b).buf, (a).len)))

/* Over the store it has given STATUS, REP and f->txn. */
static void run_plain(struct fs_fixture *f, struct op_env env, enum msg_type type, const void *req, int status, const void *rep)
{
	const struct msg_info *info = msg_info((uint16_t)type);
	struct wire_writer scratch = { 0 }, ours = { 0 }, theirs = { 0 };
	struct txn txn = { 0 };
	union op_reply reply;

	memset(&reply, 0, sizeof(reply));
	cr_assert_eq(counting_survey(&f->counting, store_view(f->store)), 0);
	env.view = &f->plain->view;
	env.scratch = &scratch;
	cr_assert_eq(store_space(f->store, &f->plain->total, &f->plain->free), 0);
	cr_assert_eq(op_execute(&env, type, req, &reply, &txn), status, "%s: another status without a store", info->name);
	cr_assert(status || (!info->encode_rep(&ours, &reply) && !info->encode_rep(&theirs, rep)));
	cr_assert(SAME_BYTES(ours, theirs), "%s: another reply without a store", info->name);
	cr_assert(SAME_BYTES(txn.meta, f->txn.meta) && SAME_BYTES(txn.extents, f->txn.extents), "%s: other records without a store",
		  info->name);
	wire_writer_release(&scratch);
	wire_writer_release(&ours);
	wire_writer_release(&theirs);
	txn_release(&txn);
}

/* Which tokens become wrong when the record is applied, and of which inode. */
static uint32_t outdated_by(const struct fs_view *view, const struct batch_item *k, uint64_t *ret_ino)
{
	struct inode was, is;

	if (meta_key_number(k->key, k->klen, META_DENTRY, ret_ino))
		return TOKEN_NAMES;
	if (!meta_key_number(k->key, k->klen, META_INODE, ret_ino) || inode_load(view, *ret_ino, &was) < 0)
		return 0;
	if (!k->val)
		return TOKEN_ATTR;
	cr_assert_eq(inode_decode(*ret_ino, k->val, k->vlen, &is), 0);
	if (S_ISREG(is.mode) && (is.size != was.size || is.stamp.lsn != was.stamp.lsn))
		return TOKEN_ATTR | TOKEN_DATA;
	return is.change != was.change ? TOKEN_ATTR : 0;
}

static void check_conflicts(struct fs_fixture *f, struct op_env *env, enum msg_type type, const void *req)
{
	struct op_conflict c[OP_CONFLICTS_MAX];
	size_t n = op_conflicts(env, type, req, c), pos = 0;
	struct batch_item k;
	uint64_t ino = 0;

	while (batch_next(f->txn.meta.buf, f->txn.meta.len, &pos, &k) > 0) {
		uint32_t left = outdated_by(env->view, &k, &ino);

		for (size_t i = 0; i < n; i++)
			if (c[i].ino == ino)
				left &= ~c[i].tokens;
		cr_assert(!left, "%s changes inode %lu, but its row leaves others the tokens %#x", msg_info((uint16_t)type)->name, ino, left);
	}
}

int fs_fixture_run(struct fs_fixture *f, enum msg_type type, const void *req, void *rep)
{
	struct op_env env = fs_fixture_env(f);
	int r;

	f->scratch.len = 0;
	txn_clear(&f->txn);
	memset(rep, 0, msg_info((uint16_t)type)->rep_size);
	r = op_execute(&env, type, req, rep, &f->txn);
	cr_assert(r <= 0);
	cr_assert(!r || txn_is_empty(&f->txn), "an operation that fails leaves the txn empty");
	cr_assert(op_is_change(type) || txn_is_empty(&f->txn), "a read changes nothing");
	cr_assert_leq(env.room.taken, op_needs(type, req).room, "its row says what it takes at most");
	check_conflicts(f, &env, type, req);
	if (f->plain)
		run_plain(f, env, type, req, r, rep);
	fs_fixture_apply(f);
	return r;
}

int fs_fixture_reap(struct fs_fixture *f, uint64_t ino)
{
	struct op_env env = fs_fixture_env(f);
	int r;

	txn_clear(&f->txn);
	r = op_reap(&env, ino, &f->txn);
	cr_assert(!r || txn_is_empty(&f->txn));
	fs_fixture_apply(f);
	return r;
}

int fs_fixture_walk(struct fs_fixture *f)
{
	struct op_env env = fs_fixture_env(f);
	int r;

	txn_clear(&f->txn);
	r = walk_step(&env, &f->walk, &f->txn);
	cr_assert_geq(r, 0);
	cr_assert(r || txn_is_empty(&f->txn));
	fs_fixture_apply(f);
	return r;
}

int fs_fixture_tree(struct fs_fixture *f, uint64_t ino, bool end)
{
	struct op_env env = fs_fixture_env(f);
	struct inode dir;
	uint32_t id = 0;
	int r = inode_load(store_view(f->store), ino, &dir);

	txn_clear(&f->txn);
	if (!r)
		r = end ? tree_end(&env, &dir, &f->txn) : tree_begin(&env, &dir, &f->txn, &id);
	if (!r)
		r = quota_settle(store_view(f->store), env.served_ms, &f->txn, true, NULL);
	if (r < 0)
		return r;
	fs_fixture_apply(f);
	return (int)id;
}

void fs_fixture_limit(struct fs_fixture *f, enum quota_type type, uint32_t id, uint64_t blocks, uint64_t inodes)
{
	txn_clear(&f->txn);
	quota_set(&f->txn.charges, type, id, QUOTA_SET_HARD | QUOTA_SET_HARD << QUOTA_SET_INODES,
		  &(struct quota){ .blocks.hard = blocks, .inodes.hard = inodes });
	cr_assert_eq(quota_settle(store_view(f->store), 0, &f->txn, true, NULL), 0);
	fs_fixture_apply(f);
}

/* Zeros where the backing file has ended. */
static ssize_t read_on(struct store *s, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	struct data *d = store_data(s);
	ssize_t n = d->ops->read(d, ino, buf, len, off);

	cr_assert_geq(n, 0);
	memset((char *)buf + n, 0, len - (size_t)n);
	return n;
}

/* One may have cut off zeros that the other still has: that depends on when it had time for it. */
static void check_data(struct fs_fixture *f, const void *key, size_t klen)
{
	static char x[65536], y[65536];
	uint64_t ino, off = 0;
	bool more = true;

	if (!meta_key_number(key, klen, META_INODE, &ino))
		return;
	for (; more; off += sizeof(x)) {
		more = read_on(f->store, ino, x, sizeof(x), off);
		more |= read_on(f->standby, ino, y, sizeof(y), off) > 0;
		cr_assert(!memcmp(x, y, sizeof(x)), "data of inode %lu from %lu on", ino, off);
	}
}

void fs_fixture_check_standby(struct fs_fixture *f)
{
	struct meta *a = store_meta(f->store), *b = store_meta(f->standby);
	struct meta_iter *i, *j;
	struct batch_item x, y;

	cr_assert_eq(store_settle(f->store), 0);
	cr_assert_eq(store_settle(f->standby), 0);
	cr_assert_eq(a->ops->iter_new(a, "", 0, &i), 0);
	cr_assert_eq(b->ops->iter_new(b, "", 0, &j), 0);
	/* Each copy notes how long its own backing files are, which depends on when it has cut them. */
	while (lengths_iter_next(a, &i, &x) > 0) {
		cr_assert_eq(lengths_iter_next(b, &j, &y), 1);
		cr_assert(x.klen == y.klen && !memcmp(x.key, y.key, x.klen));
		cr_assert(x.vlen == y.vlen && !memcmp(x.val, y.val, x.vlen));
		check_data(f, x.key, x.klen);
	}
	cr_assert_eq(lengths_iter_next(b, &j, &y), 0);
	a->ops->iter_free(i);
	b->ops->iter_free(j);
}

/* What the inodes should say, counted from the other keys. */
struct counts {
	uint32_t names, subdirs, entries, xattrs, orphan, target, holes;
	uint64_t empty, last; /* blocks in holes; the end of the last one */
	uint64_t xattr_bytes;
	size_t content;
};

/* They come in order, and neither overlap nor touch each other. */
static void count_hole(struct counts *c, uint64_t ino, uint64_t first, uint64_t end)
{
	cr_assert(first < end && (!c->holes || first > c->last), "holes of inode %lu: %lu-%lu after one up to %lu", ino, first, end,
		  c->last);
	c->holes++;
	c->empty += end - first;
	c->last = end;
}

/* What is in a directory is in its tree, or begins one. */
static void check_tree(struct fs_fixture *f, uint64_t parent, const struct inode *in)
{
	struct walk_progress p;
	struct inode dir;
	struct quota q;

	cr_assert_eq(inode_load(store_view(f->store), parent, &dir), 0);
	if (in->project == dir.project || (!inode_is_dir(in) && (in->nlink > 1 || f->linked_across)))
		return;
	cr_assert_eq(walk_progress(store_view(f->store), &p), 0);
	cr_assert_eq(quota_load(store_view(f->store), QUOTA_TREE, in->project, &q), 0);
	cr_assert(p.trees || q.dir == in->ino, "inode %lu is in tree %u, its directory %lu in %u", in->ino, in->project, parent,
		  dir.project);
}

static void count_key(struct fs_fixture *f, struct counts *of, uint64_t nr, const struct batch_item *k)
{
	struct inode in;
	struct dentry de;
	uint64_t ino, first, end;

	if (blocks_hole_decode(k->key, k->klen, k->val, k->vlen, &ino, &first, &end)) {
		count_hole(&of[ino], ino, first, end);
	} else if (meta_key_number(k->key, k->klen, META_DENTRY, &ino)) {
		cr_assert_lt(ino, nr);
		cr_assert_eq(dentry_decode(k->val, k->vlen, &de), 0);
		cr_assert_lt(de.ino, nr);
		cr_assert_eq(inode_load(store_view(f->store), de.ino, &in), 0, "the name leads nowhere");
		cr_assert_eq(in.mode >> 12, de.type);
		cr_assert(!inode_is_dir(&in) || in.parent == ino);
		check_tree(f, ino, &in);
		of[de.ino].names++;
		of[ino].subdirs += inode_is_dir(&in);
		of[ino].entries++;
	} else if (meta_key_number(k->key, k->klen, META_XATTR, &ino)) {
		of[ino].xattrs++;
		of[ino].xattr_bytes += k->klen - 1 - sizeof(ino) + k->vlen;
	} else if (meta_key_number(k->key, k->klen, META_ORPHAN, &ino)) {
		of[ino].orphan++;
	} else if (meta_key_number(k->key, k->klen, META_TARGET, &ino)) {
		of[ino].target++;
	} else if (meta_key_number(k->key, k->klen, META_CONTENT, &ino)) {
		of[ino].content = k->vlen;
		cr_assert_gt(k->vlen, 0);
	}
}

/* Where the inode says, and never longer than it says. */
static void check_content(struct fs_fixture *f, const struct counts *c, const struct inode *in)
{
	struct data *d = store_data(f->store);
	char beyond;

	if (c->content) {
		cr_assert(S_ISREG(in->mode) && in->layout != INODE_FILE);
		cr_assert(c->content <= CONTENT_HEAD && c->content <= in->size);
	}
	if (in->layout == INODE_INLINE)
		cr_assert_eq(d->ops->blocks(d, in->ino), 0, "a backing file of inode %lu, which is inline", in->ino);
	else if (S_ISREG(in->mode))
		cr_assert_eq(d->ops->read(d, in->ino, &beyond, 1, in->reserved_end ? in->reserved_end * BLOCK_SIZE : in->size), 0, "data beyond the end of inode %lu", in->ino);
}

static void check_blocks(const struct counts *c, const struct inode *in)
{
	uint64_t all = S_ISREG(in->mode) ? blocks_of(in->size) : 0;

	cr_assert_eq(c->holes, in->nr_holes, "holes of inode %lu", in->ino);
	cr_assert_leq(c->last, all, "a hole beyond the end of inode %lu", in->ino);
	cr_assert_eq(in->blocks, all - c->empty, "inode %lu: %lu blocks of %lu, %lu in holes", in->ino, in->blocks, all, c->empty);
}

static void check_counts(struct fs_fixture *f, const struct counts *c, uint64_t ino)
{
	struct inode in;

	if (inode_load(store_view(f->store), ino, &in) < 0) {
		struct data *d = store_data(f->store);

		cr_assert(!c->names && !c->entries && !c->xattrs && !c->orphan && !c->target && !c->content && !c->holes,
			  "keys without inode %lu", ino);
		cr_assert_eq(d->ops->blocks(d, ino), 0, "data without inode %lu", ino);
		return;
	}
	check_content(f, c, &in);
	check_blocks(c, &in);
	cr_assert_eq(c->xattrs, in.nr_xattrs);
	cr_assert(in.xattr_bytes == c->xattr_bytes || !(in.flags & INODE_COUNTED));
	cr_assert_eq(c->target, S_ISLNK(in.mode) ? 1 : 0);
	cr_assert_eq(c->orphan, in.nlink ? 0 : 1);
	cr_assert(!inode_is_dir(&in) || c->entries == in.size);
	if (ino == INODE_ROOT)
		cr_assert_eq(in.nlink, 2 + c->subdirs);
	else if (inode_is_dir(&in))
		cr_assert(in.nlink == (c->names ? 2 + c->subdirs : 0));
	else
		cr_assert_eq(in.nlink, c->names);
}

static int miscounted(void *ctx, enum quota_type type, uint32_t id, const struct quota *row, const struct quota *counted)
{
	(void)ctx;
	cr_assert_fail("%s %u: %lu blocks in %lu inodes, its quota says %lu in %lu", (const char *const[]){ "user", "group", "tree" }[type],
		       id, counted->blocks.used, counted->inodes.used, row->blocks.used, row->inodes.used);
	return -EBADMSG;
}

void fs_fixture_check_keys(struct fs_fixture *f)
{
	struct meta *m = store_meta(f->store);
	uint64_t nr = store_view(f->store)->counters.next_ino, inodes = 0, ino;
	struct counts *of = calloc(nr, sizeof(*of));
	struct batch_item k;
	struct meta_iter *it;

	cr_assert_not_null(of);
	cr_assert_eq(store_settle(f->store), 0);
	cr_assert_not(store_has_removed(f->store));
	cr_assert_eq(m->ops->iter_new(m, "", 0, &it), 0);
	while (m->ops->iter_next(it, &k.key, &k.klen, &k.val, &k.vlen) > 0) {
		count_key(f, of, nr, &k);
		inodes += meta_key_number(k.key, k.klen, META_INODE, &ino);
	}
	m->ops->iter_free(it);
	cr_assert_eq(inodes, store_view(f->store)->counters.nr_inodes);
	cr_assert_eq(recount(store_view(f->store), miscounted, NULL), 0);
	for (ino = 1; ino < nr; ino++)
		check_counts(f, &of[ino], ino);
	free(of);
}
