/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/read_wait.h"

#include <sys/param.h>

#include "common/bytes.h"
#include "fs/kv/meta_key.h"

/* For a key that belongs to no inode. A new kind of key counts, until it is listed here. */
static bool concerns_reads(const struct batch_item *b)
{
	switch (*(const uint8_t *)b->key) {
	case META_QUOTA:
	case META_PROMISE:
	case META_REPLY:
	case META_SYSTEM:
	case META_VERSION:
	case META_VERSION_INDEX:
	case META_PENDING:
	/* A change of the contents also saves the inode, and an object stays until its end is
	 * durable. */
	case META_MAP:
	case META_MAP_ROW:
	case META_MAP_BYTES:
	case META_MAP_CUT:
	case META_OBJECT:
	case META_GARBAGE:
	case META_PLACE:
		return false;
	case META_TENURE:
		/* It ends a delegation, which a failover must not bring back. */
		return b->vlen < sizeof(uint64_t) || !get_le64(b->val);
	default:
		return true;
	}
}

void read_wait_note(struct read_wait *w, const struct txn *txn, uint64_t lsn)
{
	struct batch_item b;
	struct extent e;

	for (size_t pos = 0; batch_next(txn->meta.buf, txn->meta.len, &pos, &b) > 0;) {
		uint64_t ino = meta_key_inode(b.key, b.klen);

		if (ino)
			w->changed_lsn[ino % READ_WAIT_SLOTS] = lsn;
		else if (concerns_reads(&b))
			w->all_lsn = lsn;
	}
	for (size_t pos = 0; extent_next(txn->extents.buf, txn->extents.len, &pos, &e) > 0;)
		w->changed_lsn[e.ino % READ_WAIT_SLOTS] = lsn;
}

uint64_t read_wait_lsn(const struct read_wait *w, uint64_t ino)
{
	return MAX(w->all_lsn, w->changed_lsn[ino % READ_WAIT_SLOTS]);
}
