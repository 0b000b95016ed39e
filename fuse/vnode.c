/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A hash by number; an entry lives while the kernel or the server's idea of it needs one. */
#include "fuse/vnode.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <uthash.h>

#include "common/share.h"
#include "fuse/kept.h"

/* Values of `unsynced` that no count of losses reaches. */
#define LOST UINT64_MAX
#define LOST_AND_TOLD (LOST - 1)

struct entry {
	struct vnode in; /* first: entries are found from it */
	UT_hash_handle hh;
};

struct vnodes {
	struct entry *by_ino;
	struct shares held; /* for whom the server holds how many */
	struct kept *kept; /* NULL: none */
	uint32_t fs;
};

int vnodes_new(struct vnodes **ret_table)
{
	struct vnodes *t = calloc(1, sizeof(*t));

	if (!t)
		return -ENOMEM;
	*ret_table = t;
	return 0;
}

void vnodes_free(struct vnodes *t)
{
	struct entry *e, *tmp;

	if (!t)
		return;
	HASH_ITER(hh, t->by_ino, e, tmp) {
		HASH_DEL(t->by_ino, e);
		free(e->in.attr);
		free(e);
	}
	shares_release(&t->held);
	free(t);
}

struct vnode *vnode_find(struct vnodes *t, uint64_t ino)
{
	struct entry *e;

	HASH_FIND(hh, t->by_ino, &ino, sizeof(ino), e);
	return e ? &e->in : NULL;
}

struct vnode *vnode_find_or_add(struct vnodes *t, uint64_t ino)
{
	struct vnode *in = vnode_find(t, ino);
	struct entry *e;

	if (in)
		return in;
	e = calloc(1, sizeof(*e));
	if (!e)
		return NULL;
	e->in.ino = ino;
	e->in.unsynced = t->kept ? kept_unsynced(t->kept, t->fs, ino) : 0;
	HASH_ADD(hh, t->by_ino, in.ino, sizeof(e->in.ino), e);
	return &e->in;
}

void vnode_settle(struct vnodes *t, struct vnode *in)
{
	struct entry *e = (struct entry *)in;

	if (in->nr_lookups || in->nr_opens || in->nr_io || in->waiters || in->dropping || in->revoke ||
	    in->state != VNODE_CLOSED)
		return;
	if (t->kept)
		kept_note_unsynced(t->kept, t->fs, in->ino, in->unsynced);
	if (in->kept)
		kept_drop(t->kept, KEPT_INODE, in->kept);
	HASH_DEL(t->by_ino, e);
	free(e->in.attr);
	free(e);
}

/* ---- what outlives the daemon ---- */

int vnodes_keep(struct vnodes *t, struct kept *kept, uint32_t fs)
{
	struct vnode *in;

	t->kept = kept;
	t->held.whole = kept_shares(kept, KEPT_INODE);
	t->fs = fs;
	for (struct kept_inode *k = NULL; (k = kept_next(kept, KEPT_INODE, t->fs, k));) {
		in = vnode_find_or_add(t, k->ino);
		if (!in)
			return -ENOMEM;
		in->kept = k;
		in->nr_lookups = 1; /* or more: it forgets all at once */
		in->kernel_size = VNODE_SIZE_UNSURE;
		in->unsynced = k->unsynced;
		in->locks.lost = k->lost_locks;
		in->nr_opens = k->nr_files;
		in->nr_mappable = k->nr_files; /* as far as we know */
		if (!in->nr_opens)
			continue;
		vnode_hold(t, in, k->holder);
		in->state = VNODE_OPEN;
	}
	return 0;
}

bool vnode_keep(struct vnodes *t, struct vnode *in)
{
	if (!t->kept || in->kept)
		return true;
	in->kept = kept_add(t->kept, KEPT_INODE, t->fs);
	if (!in->kept)
		return false;
	in->kept->ino = in->ino;
	in->kept->unsynced = in->unsynced;
	return true;
}

bool vnode_file_opened(struct vnodes *t, struct vnode *in)
{
	if (!vnode_keep(t, in))
		return false;
	if (in->kept) {
		in->kept->holder = in->holder;
		in->kept->nr_files++;
	}
	return true;
}

void vnode_file_closed(struct vnode *in)
{
	if (in->kept && in->kept->nr_files)
		in->kept->nr_files--;
}

void vnode_locks_lost(struct vnode *in, bool lost)
{
	in->locks.lost = lost;
	if (in->kept)
		in->kept->lost_locks = lost;
}

/* ---- references of the kernel ---- */

int vnode_lookup(struct vnodes *t, uint64_t ino)
{
	struct vnode *in = vnode_find_or_add(t, ino);

	if (!in)
		return -ENOMEM;
	in->nr_lookups++;
	return 0;
}

void vnode_note_dir(struct vnodes *t, const struct wire_attr *attr)
{
	struct vnode *in = vnode_find(t, attr->ino);

	if (!in || !S_ISDIR(attr->mode))
		return;
	if (!in->attr)
		in->attr = malloc(sizeof(*in->attr));
	if (in->attr)
		*in->attr = *attr;
}

bool vnode_removed_dir(struct vnodes *t, uint64_t ino, struct wire_attr *ret_attr)
{
	const struct vnode *in = vnode_find(t, ino);

	if (!in || !in->attr)
		return false;
	*ret_attr = *in->attr;
	ret_attr->nlink = 0;
	ret_attr->size = 0;
	return true;
}

void vnode_forget(struct vnodes *t, uint64_t ino, uint64_t n)
{
	struct vnode *in = vnode_find(t, ino);

	if (!in)
		return;
	in->nr_lookups -= n < in->nr_lookups ? n : in->nr_lookups;
	vnode_settle(t, in);
}

static void set_unsynced(struct vnode *in, uint64_t unsynced)
{
	in->unsynced = unsynced;
	if (in->kept)
		in->kept->unsynced = unsynced;
}

void vnode_changed(struct vnode *in, uint64_t losses)
{
	in->changes++;
	if (!in->unsynced || (in->unsynced > losses + 1 && in->unsynced < LOST_AND_TOLD))
		set_unsynced(in, losses + 1);
}

void vnode_lost(struct vnodes *t, uint64_t ino)
{
	struct vnode *in = vnode_find_or_add(t, ino);

	if (!in)
		return;
	vnode_keep(t, in);
	set_unsynced(in, LOST);
	vnode_settle(t, in);
}

int vnode_tell_loss(struct vnode *in)
{
	if (in->unsynced != LOST)
		return 0;
	set_unsynced(in, LOST_AND_TOLD);
	return -EIO;
}

int vnode_synced(struct vnode *in, uint64_t changes, uint64_t losses)
{
	bool lost = in->unsynced && in->unsynced != losses + 1;

	/* What was changed meanwhile is not covered: it stays unsynced, since when is not known any better. */
	if (lost || in->changes == changes)
		set_unsynced(in, 0);
	return lost ? -EIO : 0;
}

void vnodes_encode_holds(struct vnodes *t, struct wire_writer *w)
{
	struct entry *e, *tmp;

	HASH_ITER(hh, t->by_ino, e, tmp) {
		/* A release that is under way is going to take its one off. */
		uint32_t n = e->in.nr_holds + (e->in.state == VNODE_CLOSING);

		while (n--)
			wire_put_u64(w, &e->in.ino);
	}
}

void vnodes_for_each_open(struct vnodes *t, void (*fn)(void *ctx, uint64_t ino), void *ctx)
{
	struct entry *e, *tmp;

	HASH_ITER(hh, t->by_ino, e, tmp)
		if (e->in.nr_opens)
			fn(ctx, e->in.ino);
}

size_t vnodes_count(const struct vnodes *t)
{
	return HASH_COUNT(t->by_ino);
}

/* ---- who has how many ---- */

void vnodes_set_max(struct vnodes *t, uint32_t max)
{
	t->held.max = max;
}

bool vnodes_may_hold(const struct vnodes *t, uint32_t uid)
{
	return share_may_take(&t->held, uid, 1);
}

void vnode_hold(struct vnodes *t, struct vnode *in, uint32_t uid)
{
	if (in->nr_holds++)
		return;
	in->holder = uid;
	share_take(&t->held, uid, 1);
}

void vnode_unhold(struct vnodes *t, struct vnode *in)
{
	if (!--in->nr_holds)
		share_give_back(&t->held, in->holder, 1);
}
