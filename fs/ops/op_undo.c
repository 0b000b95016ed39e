/* SPDX-License-Identifier: GPL-2.0-or-later */
/* undo_control and undo_path: the life of an undo log, and the path of a conflict. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "fs/ops/op_impl.h"
#include "fs/ops/path.h"
#include "fs/undo/undo_store.h"

/* One request drops at most so much, because the server's loop waits for it. */
enum { DROP_RECORDS = 128, DROP_BYTES = 2 << 20 };

/* An orphan that may still be in use is freed later, as usual. */
static int drop_claim(struct op_env *env, const struct undo_header *log, uint64_t ino,
		      struct txn *txn)
{
	struct undo_claim claim;
	VIEW_VALUE(orphan);
	int r = undo_claim_load(env->view, ino, &claim);

	if (r < 0 || claim.log != log->id || claim.last != log->first)
		return r;
	batch_del_key(&txn->meta, KEY_CLAIM(ino));
	r = view_get(env->view, KEY_ORPHAN(ino), &orphan);
	if (!r && !env->is_open(env->is_open_ctx, ino) && !env->keeps_removed)
		r = op_free_orphan(env, ino, txn);
	return r == -ENOENT ? 0 : r;
}

/* Drops records from before MARK. 1: there may be more of them. */
static int drop_records(struct op_env *env, struct undo_header *log, uint64_t mark, struct txn *txn)
{
	for (size_t n = 0, bytes = 0; log->first < log->end; n++, log->first++) {
		UNDO_RECORD(rec);
		int r;

		if (n == DROP_RECORDS || bytes + txn->meta.len >= DROP_BYTES)
			return 1;
		r = undo_record_load(env->view, log->id, log->first, &rec);
		if (!r && rec.mark >= mark)
			break;
		for (size_t i = 0; !r && i < rec.nr_items; i++)
			if (rec.items[i].kind == META_INODE)
				r = drop_claim(env, log, rec.items[i].ino, txn);
		if (r < 0)
			return r;
		batch_del_key(&txn->meta, KEY_UNDO(log->id, log->first));
		bytes += rec.stored.len;
		log->bytes -= rec.stored.len;
	}
	return 0;
}

static int register_filesystem(struct wire_u32s *list, uint32_t fs)
{
	for (size_t i = 0; i < list->n; i++)
		if (list->v[i] == fs)
			return 0;
	if (list->n == UNDO_FILESYSTEMS_MAX)
		return -E2BIG;
	list->v[list->n++] = fs;
	return 0;
}

static int fence(struct undo_header *log, uint64_t mark)
{
	if (log->is_closed)
		return -ENOENT;
	if (mark < log->floor || (log->is_fenced && mark != log->floor))
		return -ERANGE;
	log->is_fenced = true;
	log->floor = mark;
	return 0;
}

/* 1: the request has to be repeated. */
static int apply_verb(struct op_env *env, const struct msg_undo_control_req *req,
		      struct undo_header *log, struct txn *txn)
{
	int refusal = log->is_fenced ? UNDO_FENCED : log->is_closed ? -ENOENT : 0;

	switch (req->verb) {
	case UNDO_OPEN:
		return refusal;
	case UNDO_REGISTER:
		return refusal ? refusal :
				 register_filesystem(&log->filesystems, (uint32_t)req->number);
	case UNDO_FORGET:
		log->floor = MAX(log->floor, req->number);
		return refusal ? refusal : drop_records(env, log, req->number, txn);
	case UNDO_FENCE:
		return fence(log, req->number);
	case UNDO_CLOSE:
		log->is_closed = true;
		return 0;
	case UNDO_REMOVE:
		log->is_closed = true;
		return drop_records(env, log, UINT64_MAX, txn);
	default:
		return -EINVAL;
	}
}

int op_undo_control(struct op_env *env, const struct msg_undo_control_req *req,
		    struct msg_undo_control_rep *rep, struct txn *txn)
{
	struct undo_header log = { .first = 1, .top = 1, .end = 1, .floor = 1 };
	int r = env->level < UNDO_LEVEL ? -EOPNOTSUPP : undo_header_load(env->view, req->log, &log);

	if (!r || (r == -ENOENT && req->verb == UNDO_OPEN))
		r = req->log ? apply_verb(env, req, &log, txn) : -EINVAL;
	if (r < 0)
		return r;
	rep->more = r > 0;
	rep->filesystems = log.filesystems;
	/* A fence stays for ever, because the job's mount can return at any time. */
	if (req->verb == UNDO_REMOVE && !rep->more && !log.is_fenced)
		return batch_del_key(&txn->meta, KEY_UNDO(log.id, 0));
	return undo_header_save(txn, &log);
}

/* ---- paths ---- */

static int put_path(struct op_env *env, uint64_t dir, const char *name, size_t len)
{
	struct path p;
	int r = path_find(env->view, &(struct wire_cred){ 0 }, dir, &p);
	char text[WIRE_STR_MAX + 1];

	if (r < 0)
		return r;
	if (snprintf(text, sizeof(text), "%s%s%.*s", dir == INODE_ROOT ? "" : p.buf + p.at,
		     dir == INODE_ROOT ? "" : "/", (int)len, name) >= (int)sizeof(text))
		return -ENAMETOOLONG;
	return wire_put_bytes(env->scratch, text, strlen(text) + 1);
}

static int path_from_log(struct op_env *env, const struct msg_undo_path_req *req)
{
	struct undo_header log = { 0 };
	int r = undo_header_load(env->view, req->log, &log);

	for (uint64_t seq = log.top; !r && seq-- > log.first;) {
		UNDO_RECORD(rec);

		r = undo_record_load(env->view, log.id, seq, &rec);
		for (const struct undo_item *item = rec.items;
		     !r && item < rec.items + rec.nr_items; item++)
			if (item->kind == META_DENTRY && undo_name_target(item->after) == req->ino)
				return put_path(env, item->ino, item->name, strlen(item->name));
	}
	return r < 0 ? r : -ENOENT;
}

/* A file does not know its names, so this looks at all of them. */
static int path_from_directories(struct op_env *env, uint64_t ino)
{
	VIEW_SCAN(s, env->view, KEY_DENTRY(0, ""), VIEW_SAME_KIND);
	size_t len;

	while (view_next(&s)) {
		const char *name = meta_key_name(s.at.key, s.at.klen, &len);

		if (undo_name_target((struct wire_blob){ s.at.val, (uint32_t)s.at.vlen }) == ino)
			return put_path(env, s.number, name, len);
	}
	return s.err ? s.err : -ENOENT;
}

int op_undo_path(struct op_env *env, const struct msg_undo_path_req *req,
		 struct msg_undo_path_rep *rep)
{
	int r = req->ino == INODE_ROOT ? put_path(env, INODE_ROOT, "", 0) : path_from_log(env, req);

	if (r == -ENOENT)
		r = path_from_directories(env, req->ino);
	rep->path = op_scratch(env).p;
	return r;
}
