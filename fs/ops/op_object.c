/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The operations of a data volume. Each object is an ordinary file in its root directory. */
#include <errno.h>
#include <string.h>

#include "fs/inode/dentry.h"
#include "fs/objects/object.h"
#include "fs/ops/content.h"
#include "fs/ops/op_impl.h"

/* A second put of a name is refused, because a power loss may have taken the bytes of the first. */
int op_object_put(struct op_env *env, const struct msg_object_put_req *req,
		  struct msg_object_put_rep *rep, struct txn *txn)
{
	static const struct wire_cred root;
	struct inode dir, in;
	int r;

	if (!object_name_is_valid(req->entry) || !req->data.len || req->data.len > OBJECT_SIZE_MAX)
		return -EINVAL;
	r = op_load_free_name(env, &root, INODE_ROOT, req->entry, &dir);
	if (!r)
		r = op_new_inode(env, &dir, &root, S_IFREG | S_IRUSR, txn, &in);
	if (!r)
		r = content_write(env, &in, req->data.p, req->data.len, 0, txn);
	if (r)
		return r;
	op_add_new(env, &dir, req->entry, &in, txn);
	rep->ino = in.ino;
	return 0;
}

/* The names must be in order, so that none comes twice. */
int op_object_delete(struct op_env *env, const struct msg_object_delete_req *req,
		     struct msg_object_delete_rep *rep, struct txn *txn)
{
	struct wire_blob names = req->names;
	struct inode dir, in;
	int r = op_load_dir(env, INODE_ROOT, &dir);

	(void)rep;
	if (names.len > OBJECT_NAMES_MAX * sizeof(struct object_name))
		return -E2BIG;
	for (const char *name, *last = ""; !r && (name = object_names_next(&names)); last = name) {
		if (!object_name_is_valid(name) || strcmp(last, name) >= 0)
			return -EINVAL;
		r = op_load_entry(env, INODE_ROOT, name, &in);
		if (!r)
			r = op_take_name(env, &dir, name, &in, txn);
		else if (r == -ENOENT)
			r = 0;
	}
	return r;
}

int op_object_list(struct op_env *env, const struct msg_object_list_req *req,
		   struct msg_object_list_rep *rep)
{
	VIEW_SCAN(s, env->view, meta_key_behind(KEY_DENTRY(INODE_ROOT, req->after)),
		  VIEW_SAME_NUMBER);

	for (size_t nr = 0, len; nr < OBJECT_NAMES_MAX && view_next(&s); nr++) {
		const char *name = meta_key_name(s.at.key, s.at.klen, &len);

		wire_put_bytes(env->scratch, name, len);
		s.err = wire_put_bytes(env->scratch, "", 1);
	}
	rep->names = op_scratch(env);
	return s.err;
}
