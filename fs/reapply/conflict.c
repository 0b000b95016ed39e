/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/reapply/conflict.h"

#include <errno.h>
#include <sys/stat.h>

#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"

int conflict_save(struct txn *txn, const struct wire_conflict *c)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer w = { 0 };
	const int r = dentry_check_name(c->entry) ?: wire_put_conflict(&w, c);

	return r ?: batch_put_key(&txn->meta, KEY_CONFLICT(c->ino), w.buf, w.len);
}

int conflict_load(const struct fs_view *view, const struct batch_item *it,
		  struct wire_conflict *ret_c)
{
	struct wire_reader rd = { it->val, (const uint8_t *)it->val + it->vlen };
	struct dentry de = { 0 };
	const int r = wire_get_conflict(&rd, ret_c) ?:
			      dentry_load(view, ret_c->dir, ret_c->entry, &de);

	return r == -ENOENT ? 0 : r < 0 ? r : de.ino == ret_c->ino;
}

bool conflict_is_settled(const struct fs_view *view, uint64_t ino)
{
	struct inode in;

	return !inode_load(view, ino, &in) && S_ISDIR(in.mode) && !in.size;
}
