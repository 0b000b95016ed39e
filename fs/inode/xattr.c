/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/inode/xattr.h"

#include <errno.h>
#include <string.h>

int xattr_load(const struct fs_view *view, const struct inode *in, const char *name,
	       struct view_value *ret_val)
{
	int r = in->nr_xattrs ? view_get(view, KEY_XATTR(in->ino, name), ret_val) : -ENOENT;

	return r == -ENOENT ? -ENODATA : r;
}

/* The bytes of an inode that is not counted yet are added up when it is. */
static void count_bytes(struct inode *in, size_t more, size_t less)
{
	if (in->flags & INODE_COUNTED)
		in->xattr_bytes += (uint32_t)more - (uint32_t)less;
}

/* Adds the attribute to the inode's sum, or takes it out again. */
static void toggle_in_sum(struct inode *in, const char *name, const void *value, size_t len)
{
	in->xattr_sum.value ^= inode_part_hash(name, strlen(name), value, len);
}

int xattr_store(struct txn *txn, struct inode *in, const char *name, const struct view_value *old,
		struct wire_blob value)
{
	if (!old && in->nr_xattrs >= INODE_XATTR_MAX)
		return -ENOSPC;
	if (!in->nr_xattrs)
		in->xattr_sum = (struct inode_sum){ .is_known = true };
	if (old)
		toggle_in_sum(in, name, old->p, old->len);
	toggle_in_sum(in, name, value.p, value.len);
	in->nr_xattrs += !old;
	count_bytes(in, (old ? 0 : strlen(name)) + value.len, old ? old->len : 0);
	if (strcmp(name, XATTR_CAPABILITY) == 0)
		inode_mark(in, ATTR_CAPABILITY, ATTR_CAPABILITY);
	return batch_put_key(&txn->meta, KEY_XATTR(in->ino, name), value.p, value.len);
}

int xattr_delete(struct txn *txn, struct inode *in, const char *name, const struct view_value *old)
{
	toggle_in_sum(in, name, old->p, old->len);
	in->nr_xattrs--;
	count_bytes(in, 0, strlen(name) + old->len);
	if (strcmp(name, XATTR_CAPABILITY) == 0)
		inode_mark(in, ATTR_CAPABILITY, 0);
	return batch_del_key(&txn->meta, KEY_XATTR(in->ino, name));
}

int xattr_drop_capability(const struct fs_view *view, struct inode *in, struct txn *txn)
{
	VIEW_VALUE(old);
	int r;

	if (!inode_has(in, ATTR_CAPABILITY) || inode_is_dir(in))
		return 0;
	r = xattr_load(view, in, XATTR_CAPABILITY, &old);
	inode_mark(in, ATTR_CAPABILITY, 0);
	if (r == -ENODATA) /* A repair has lost the key. */
		return 0;
	return r < 0 ? r : xattr_delete(txn, in, XATTR_CAPABILITY, &old);
}
