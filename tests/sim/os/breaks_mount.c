/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of a mount. */
#include "fuse/cache/cache.h"
#include "fuse/coherence/late_size.h"
#include "fuse/coherence/merge.h"
#include "fuse/coherence/pages.h"
#include "fuse/restart/cargo.h"
#include "fuse/session/client.h"
#include "fuse/ops/early.h"
#include "fuse/state/fstree.h"
#include "fuse/kernel/inval.h"
#include "fuse/ops/ops.h"
#include "fuse/state/request.h"
#include "fuse/ops/settle.h"
#include "fuse/delegation/ships.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/kernel.h"
#include "tests/sim/os/os.h"
#include "tests/sim/os/wraps.h"

WRAPS(inval_pages);
void __wrap_inval_pages(struct inval *iv, uint64_t ino, mailbox_fn done, void *ctx)
{
	if (!breaks_on(KERNEL_NOT_TOLD))
		__real_inval_pages(iv, ino, done, ctx);
	else if (done)
		done(ctx);
}

WRAPS(inval_grown);
void __wrap_inval_grown(struct inval *iv, uint64_t ino, uint64_t size, bool *ret_known, mailbox_fn done, void *ctx)
{
	kernel_expect_growth(os_self->kernel, ino, size);
	__real_inval_grown(iv, ino, size, ret_known, done, ctx);
}

/* A READ waits a bounded time for a size that a racing truncation has undone in the kernel. */
WRAPS(merge_fill_waits);
bool __wrap_merge_fill_waits(struct request *rq, struct vnode *in, uint64_t end, mailbox_fn go)
{
	static uint64_t until_ms, since_us;
	bool waits = __real_merge_fill_waits(rq, in, end, go);

	if (waits && rq->seen_until_ms != until_ms) {
		until_ms = rq->seen_until_ms;
		since_us = os_self->w->now;
	}
	if (waits)
		kernel_note_fill_wait(os_self->w->now - since_us);
	return waits;
}

WRAPS(late_size_set);
void __wrap_late_size_set(struct vnode *in, uint32_t thread, uint64_t size, uint64_t now_ms)
{
	if (!breaks_on(SIZE_UNDONE))
		__real_late_size_set(in, thread, size, now_ms);
}

WRAPS(late_size_raise);
void __wrap_late_size_raise(struct vnode *in, uint32_t thread, uint64_t end, uint64_t now_ms)
{
	if (breaks_on(SIZE_UNDONE))
		vnode_reaches(in, end);
	else
		__real_late_size_raise(in, thread, end, now_ms);
}

WRAPS(pages_limit_growth);
void __wrap_pages_limit_growth(struct fstree *t, uint64_t ino, uint64_t size, uint64_t last_growth)
{
	if (!breaks_on(GROWTH_OUTDATED))
		__real_pages_limit_growth(t, ino, size, last_growth);
}

WRAPS(pages_may_outgrow);
bool __wrap_pages_may_outgrow(const struct fstree *t, uint64_t ino, uint64_t size)
{
	return !breaks_on(GROWTH_OUTDATED) && __real_pages_may_outgrow(t, ino, size);
}

WRAPS(cache_revoke);
void __wrap_cache_revoke(struct cache *c, uint64_t ino, uint32_t tokens)
{
	if (!breaks_on(REVOKE_FORGOTTEN))
		__real_cache_revoke(c, ino, tokens);
}

WRAPS(cache_stamp);
uint64_t __wrap_cache_stamp(const struct cache *c)
{
	return breaks_on(REPLY_OVERTAKEN) ? UINT64_MAX : __real_cache_stamp(c);
}

WRAPS(client_is_fresh);
bool __wrap_client_is_fresh(struct client *cl)
{
	return breaks_on(NEVER_STALE) || __real_client_is_fresh(cl);
}

WRAPS(locks_refuse);
int __wrap_locks_refuse(struct fstree *t, const struct client_op *op)
{
	return breaks_on(LOST_LOCK_USED) ? 0 : __real_locks_refuse(t, op);
}

WRAPS(early_answers);
bool __wrap_early_answers(struct request *rq, request_done done)
{
	struct early *e = &rq->t->early[rq->ino % EARLY_PLACES];
	struct wire_attr attr;

	if (breaks_on(EARLY_UNCHECKED) && cache_get_attr(rq->t->cache, rq->ino, &attr)) {
		e->change = attr.change;
		e->stamp = cache_stamp(rq->t->cache);
	}
	return __real_early_answers(rq, done);
}

/* ---- what it owns ---- */

static bool overtakes; /* the request that is just being submitted */

void breaks_submit(struct request *rq, void (*submit)(struct request *rq))
{
	overtakes = (rq->op.type == MSG_read && breaks_on(CHANGES_OVERTAKEN)) || (rq->op.type == MSG_fsync && breaks_on(FSYNC_UNSHIPPED));
	submit(rq);
	overtakes = false;
}

WRAPS(settle_op_syncfs);
void __wrap_settle_op_syncfs(fuse_req_t req, fuse_ino_t ino)
{
	if (breaks_on(SYNCFS_IGNORED))
		fuse_reply_err(req, 0);
	else
		__real_settle_op_syncfs(req, ino);
}

WRAPS(ships_send);
void __wrap_ships_send(struct fstree *t)
{
	if (!overtakes)
		__real_ships_send(t);
}

WRAPS(ships_hand_over);
void __wrap_ships_hand_over(struct fstree *t, const struct wire_handover *h)
{
	struct wire_handover told = *h;

	if (breaks_on(HOLDS_KEPT))
		told.flags &= (uint8_t)~HANDOVER_HELD;
	__real_ships_hand_over(t, &told);
}

/* Names come first. */
WRAPS(cargo_pack);
int __wrap_cargo_pack(const struct cargo *c, struct cargo_packed *ret_p)
{
	int r = __real_cargo_pack(c, ret_p);
	struct wire_blob *keys = &ret_p->keys;
	struct batch_item it;
	size_t at = 0;

	if (!r && breaks_on(SHIP_PARTIAL) && batch_next(keys->p, keys->len, &at, &it) > 0 && *(const char *)it.key == META_DENTRY)
		*keys = (struct wire_blob){ (const uint8_t *)keys->p + at, (uint32_t)(keys->len - at) };
	return r;
}

WRAPS(client_heard_within);
bool __wrap_client_heard_within(struct client *cl, uint64_t ms)
{
	return breaks_on(STALE_OWNER) || __real_client_heard_within(cl, ms);
}

WRAPS(ships_start);
int __wrap_ships_start(struct fstree *t, void (*arrived)(struct fstree *t))
{
	for (void *c; breaks_on(CARGO_FORGOTTEN) && (c = kept_next(t->m->kept, KEPT_CARGO, t->fs, NULL));)
		kept_drop(t->m->kept, KEPT_CARGO, c);
	for (void *c; breaks_on(CARGO_FORGOTTEN) && (c = kept_next(t->m->kept, KEPT_LARGE_CARGO, t->fs, NULL));)
		kept_drop(t->m->kept, KEPT_LARGE_CARGO, c);
	return __real_ships_start(t, arrived);
}

WRAPS(vnode_lost);
bool __wrap_vnode_lost(struct vnodes *t, uint64_t ino)
{
	return !breaks_on(VOID_UNTOLD) && __real_vnode_lost(t, ino);
}
