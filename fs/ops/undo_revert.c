/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Records are reverted newest first, each in one transaction that leaves a valid filesystem. */
#include "fs/ops/undo_revert.h"

#include <string.h>
#include <sys/param.h>

#include "fs/inode/xattr.h"
#include "fs/ops/content.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/tree.h"
#include "fs/undo/undo_store.h"

/* A result: another program has changed the inode `conflict`. */
enum { CONFLICT = 1 };
enum { CHECK_RECORDS = 32 };

struct reverting {
	struct op_env *env;
	struct undo_header log;
	const struct undo_record *rec;
	struct txn *txn;
	uint64_t conflict;
	struct wire_attr *file_attr;
};

static int load_log(const struct fs_view *view, uint64_t id, uint64_t mark,
		    struct undo_header *ret_log)
{
	int r = undo_header_load(view, id, ret_log);

	if (r < 0 || ret_log->is_closed)
		return r < 0 ? r : -ENOENT;
	return ret_log->is_fenced && ret_log->floor == mark ? 0 : -ERANGE;
}

/* The record before SEQ. 1; 0 if the rollback ends there; or -errno. */
static int load_previous(const struct fs_view *view, const struct undo_header *log, uint64_t seq,
			 struct undo_record *rec)
{
	int r;

	if (seq <= log->first)
		return 0;
	r = undo_record_load(view, log->id, seq - 1, rec);
	return r < 0 ? r : rec->mark >= log->floor;
}

size_t undo_revert_tokens(const struct fs_view *view, const struct msg_undo_revert_req *req,
			  struct op_conflict ret[OP_CONFLICTS_MAX])
{
	struct undo_header log;
	UNDO_RECORD(rec);
	size_t n = 0;

	if (load_log(view, req->log, req->mark, &log) < 0 ||
	    load_previous(view, &log, log.top, &rec) <= 0)
		return 0;
	if (rec.file)
		ret[n++] = (struct op_conflict){ rec.file, TOKEN_ATTR | TOKEN_DATA };
	for (size_t i = 0; i < rec.nr_items && n < OP_CONFLICTS_MAX; i++)
		if (rec.items[i].kind == META_INODE && rec.items[i].ino != rec.file)
			ret[n++] = (struct op_conflict){ rec.items[i].ino,
							 TOKEN_ATTR | TOKEN_DATA | TOKEN_NAMES };
	return n;
}

/* ---- changes of other programs ---- */

static int conflict(struct reverting *rv, uint64_t ino)
{
	rv->conflict = ino;
	return CONFLICT;
}

/* The inode must exist. Unless it is a directory, only the job may have changed it. */
static int load_inode(struct reverting *rv, uint64_t ino, struct inode *ret_inode,
		      struct undo_claim *ret_claim)
{
	int r = inode_load(rv->env->view, ino, ret_inode);

	if (!r)
		r = undo_claim_load(rv->env->view, ino, ret_claim);
	if (r || inode_is_dir(ret_inode))
		return r == -ESTALE ? conflict(rv, ino) : r;
	if (ret_claim->log != rv->log.id || ret_claim->change != ret_inode->change ||
	    ret_claim->first > rv->rec->seq)
		return conflict(rv, ino);
	return 0;
}

/* The inode that has the name now, or 0. */
static int load_name(struct reverting *rv, const struct undo_item *item, uint64_t *ret_ino)
{
	struct dentry de = { 0 };
	int r = dentry_load(rv->env->view, item->ino, item->name, &de);

	*ret_ino = de.ino;
	return r == -ENOENT ? 0 : r;
}

/* A directory that the job has made can go only if all its entries are the job's too. */
static int check_new_directory(struct reverting *rv, uint64_t dir)
{
	VIEW_SCAN(s, rv->env->view, KEY_DENTRY(dir, ""), VIEW_SAME_NUMBER);
	struct undo_claim claim;

	while (view_next(&s)) {
		const struct wire_blob entry = { s.at.val, (uint32_t)s.at.vlen };
		int r = undo_claim_load(rv->env->view, undo_name_target(entry), &claim);

		if (r < 0 || claim.log != rv->log.id)
			return r < 0 ? r : conflict(rv, dir);
	}
	return s.err;
}

/* What can be told while later records are not reverted yet. */
static int check_item(struct reverting *rv, const struct undo_item *item)
{
	struct undo_claim claim;
	struct inode in;
	uint64_t ino;
	int r;

	if (item->kind != META_DENTRY) {
		r = load_inode(rv, item->ino, &in, &claim);
		if (r || item->kind != META_INODE || item->before.p || !inode_is_dir(&in))
			return r;
		return check_new_directory(rv, item->ino);
	}
	r = load_name(rv, item, &ino);
	if (r < 0 || !ino)
		return r;
	r = undo_claim_load(rv->env->view, ino, &claim);
	return r < 0 || claim.log == rv->log.id ? r : conflict(rv, ino);
}

int op_undo_check(struct op_env *env, const struct msg_undo_check_req *req,
		  struct msg_undo_check_rep *rep)
{
	struct reverting rv = { .env = env };
	int r = load_log(env->view, req->log, req->mark, &rv.log);

	/* Before the fence, this tells whether a rollback would succeed now. */
	if (r == -ERANGE && !rv.log.is_fenced) {
		rv.log.floor = MAX(rv.log.floor, req->mark);
		r = 0;
	}
	rep->cursor = req->cursor ? req->cursor : rv.log.top;
	for (size_t n = 0; !r && n < CHECK_RECORDS; n++) {
		UNDO_RECORD(rec);
		int found = load_previous(env->view, &rv.log, rep->cursor--, &rec);

		if (found <= 0)
			return found;
		rv.rec = &rec;
		for (size_t i = 0; !r && i < rec.nr_items; i++)
			r = check_item(&rv, &rec.items[i]);
	}
	rep->more = !r;
	rep->conflict = rv.conflict;
	return r < 0 ? r : 0;
}

/* ---- reverting ---- */

static int revert_name(struct reverting *rv, const struct undo_item *item)
{
	const struct meta_key *key = KEY_DENTRY(item->ino, item->name);
	uint64_t ino, expected = undo_name_target(item->after);
	int r = load_name(rv, item, &ino);

	if (r < 0)
		return r;
	if (ino != expected)
		return conflict(rv, ino ? ino : expected);
	if (!item->before.p)
		return batch_del_key(&rv->txn->meta, key);
	return batch_put_key(&rv->txn->meta, key, item->before.p, item->before.len);
}

static int revert_xattr(struct reverting *rv, const struct undo_item *item, struct inode *in)
{
	VIEW_VALUE(now);
	int r = view_get(rv->env->view, KEY_XATTR(in->ino, item->name), &now);
	bool exists = !r;

	if (r < 0 && r != -ENOENT)
		return r;
	if (exists != !!item->after.p || now.len != item->after.len ||
	    (exists && now.len && memcmp(now.p, item->after.p, now.len) != 0))
		return conflict(rv, in->ino);
	if (item->before.p)
		return xattr_store(rv->txn, in, item->name, exists ? &now : NULL, item->before);
	return exists ? xattr_delete(rv->txn, in, item->name, &now) : 0;
}

/* Other programs may change other names of a directory, but not who has rights in it. */
static int revert_directory(struct reverting *rv, struct inode *in, const struct inode *before,
			    const struct inode *after)
{
	if (!undo_same_rights(in, after) || (!before->mode && in->size))
		return conflict(rv, in->ino);
	if (before->mode && before->parent != after->parent) {
		int r = tree_contains(rv->env->view, in->ino, before->parent);

		if (r)
			return r < 0 ? r : conflict(rv, in->ino);
		in->parent = before->parent;
	}
	in->size += before->size - after->size;
	in->nlink += before->nlink - after->nlink;
	in->mtime = in->mtime == after->mtime ? before->mtime : in->ctime;
	return 0;
}

static int revert_file(struct reverting *rv, struct inode *in, const struct inode *before)
{
	in->nlink = before->nlink;
	in->mtime = before->mtime;
	if (!S_ISREG(in->mode) ||
	    (in->size == before->size && in->reserved_end <= before->reserved_end))
		return 0;
	return content_set_size(rv->env, in, before->size, rv->txn);
}

static void revert_attributes(struct inode *in, const struct inode *before)
{
	const uint32_t flags = INODE_LINKABLE | 0xff << INODE_ATTR_SHIFT;
	bool had_acl = inode_has(in, ATTR_ACL_BITS);

	in->mode = before->mode;
	in->uid = before->uid;
	in->gid = before->gid;
	in->atime = before->atime;
	in->flags = (in->flags & ~flags) | (before->flags & flags);
	if (had_acl && !inode_has(in, ATTR_ACL))
		inode_mark(in, ATTR_ACL_BITS, ATTR_ACL_REMOVED);
}

static int save_inode(struct reverting *rv, struct inode *in, struct undo_claim *claim)
{
	inode_save(rv->txn, in);
	if (in->ino == rv->file_attr->ino)
		inode_to_attr(in, rv->file_attr);
	claim->change = in->change;
	return inode_is_dir(in) ? 0 : undo_claim_save(rv->txn, in->ino, claim);
}

/* An inode that the job has made becomes an orphan, and is freed with its claim. */
static int revert_inode(struct reverting *rv, const struct undo_item *item)
{
	struct inode in, before, after;
	struct undo_claim claim;
	int r = load_inode(rv, item->ino, &in, &claim);

	if (!r)
		r = undo_item_inode(item, item->before, &before);
	if (!r)
		r = undo_item_inode(item, item->after, &after);
	if (r)
		return r;
	inode_touch(&in, rv->env->now_ns);
	r = inode_is_dir(&in) ? revert_directory(rv, &in, &before, &after) :
				revert_file(rv, &in, &before);
	for (size_t i = 0; !r && i < rv->rec->nr_items; i++)
		if (rv->rec->items[i].kind == META_XATTR && rv->rec->items[i].ino == in.ino)
			r = revert_xattr(rv, &rv->rec->items[i], &in);
	if (r)
		return r;
	if (before.mode)
		revert_attributes(&in, &before);
	else
		inode_mark(&in, ATTR_ACL_BITS, ATTR_ACL_REMOVED);
	if (!in.nlink)
		batch_put_key(&rv->txn->meta, KEY_ORPHAN(in.ino), NULL, 0);
	else if (!after.nlink)
		batch_del_key(&rv->txn->meta, KEY_ORPHAN(in.ino));
	return save_inode(rv, &in, &claim);
}

static int revert_range(struct reverting *rv)
{
	const struct undo_record *rec = rv->rec;
	struct undo_claim claim;
	struct inode in;
	int r = load_inode(rv, rec->file, &in, &claim);

	if (r)
		return r;
	if (rec->data.len)
		r = content_write(rv->env, &in, rec->data.p, rec->data.len, rec->off, rv->txn);
	else
		r = content_punch(rv->env, &in, rec->off, rec->len, rv->txn);
	rv->env->room.taken = rec->data.len;
	inode_touch_content(&in, rv->env->now_ns);
	return r < 0 ? r : save_inode(rv, &in, &claim);
}

static int revert_record(struct reverting *rv)
{
	int r = rv->rec->len ? revert_range(rv) : 0;

	for (size_t i = 0; !r && i < rv->rec->nr_items; i++) {
		const struct undo_item *item = &rv->rec->items[i];

		if (item->kind == META_DENTRY)
			r = revert_name(rv, item);
		else if (item->kind == META_INODE)
			r = revert_inode(rv, item);
	}
	rv->log.top--;
	return r ? r : undo_header_save(rv->txn, &rv->log);
}

int op_undo_revert(struct op_env *env, const struct msg_undo_revert_req *req,
		   struct msg_undo_revert_rep *rep, struct txn *txn)
{
	UNDO_RECORD(rec);
	struct reverting rv = { .env = env, .rec = &rec, .txn = txn, .file_attr = &rep->attr };
	struct inode in;
	int r = load_log(env->view, req->log, req->mark, &rv.log);

	if (!r)
		r = load_previous(env->view, &rv.log, rv.log.top, &rec);
	if (r <= 0)
		return r;
	/* The server announces a new size only for a file that the request names. */
	rep->more = true;
	rep->cursor = rec.file;
	if (rep->cursor && rep->cursor != req->cursor)
		return 0;
	if (req->cursor && !inode_load(env->view, req->cursor, &in))
		inode_to_attr(&in, &rep->attr);
	env->room.taken = 0;
	r = revert_record(&rv);
	if (r != CONFLICT)
		return r;
	txn_clear(txn);
	*rep = (struct msg_undo_revert_rep){ .conflict = rv.conflict };
	return 0;
}
