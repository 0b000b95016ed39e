/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/coherence/referred.h"

#include "common/bytes.h"
#include "fuse/kernel/inval.h"
#include "fuse/kernel/prune.h"
#include "fuse/kernel/walk.h"

/* Without an exact count of its references, only a notification shows what the kernel has. */
static bool kernel_has(struct fstree *t, uint64_t ino, struct vnode *in)
{
	if (in && in->nr_opens)
		return true;
	if (!t->is_inherited && vnodes_are_sure_of(t->vnodes, ino))
		return in && in->nr_lookups;
	if (!t->m->inval || !inval_attr(t->m->inval, fstree_fuse_ino(t, ino)))
		return false;
	vnode_notified(t->vnodes, ino, uv_now(t->loop));
	if (in)
		in->kernel_size = VNODE_SIZE_UNSURE;
	return true;
}

/* A watch of inotify ends only if the kernel knows that the file has no link, which costs more. */
static void prune(struct fstree *t, uint64_t ino, uint64_t parent, struct vnode *in)
{
	const struct prune p = { .ino = fstree_fuse_ino(t, ino),
				 .parents = { in ? in->named_in : 0, fstree_fuse_ino(t, parent) },
				 .anew = !in || in->was_pruned };

	if (!t->m->inval || (in && in->nr_opens))
		return;
	inval_prune(t->m->inval, &p);
	if (in)
		in->was_pruned = true;
}

static bool is_among(uint64_t ino, const uint64_t *inos, size_t nr)
{
	while (nr--)
		if (inos[nr] == ino)
			return true;
	return false;
}

void referred_answer(struct fstree *t, struct wire_blob inodes, struct rpc_req *rq)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer referred = { 0 };
	uint64_t awaited[WALK_PLACES];
	size_t nr_awaited = walks_awaited(t->walks, uv_now(t->loop), awaited);

	for (size_t at = 0; at + 16 <= inodes.len; at += 16) {
		const uint64_t ino = get_le64((const uint8_t *)inodes.p + at);
		struct vnode *in = vnode_find(t->vnodes, ino);

		if (is_among(ino, awaited, nr_awaited)) {
			wire_put_u64(&referred, &ino);
		} else if (kernel_has(t, ino, in)) {
			wire_put_u64(&referred, &ino);
			prune(t, ino, get_le64((const uint8_t *)inodes.p + at + 8), in);
		}
	}
	rpc_reply(rq, referred.err, &(struct msg_referred_rep){ wire_blob_of(&referred) });
}
