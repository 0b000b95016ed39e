/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of a mount. */
#include "fuse/cache.h"
#include "fuse/client.h"
#include "fuse/fstree.h"
#include "fuse/inval.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/wraps.h"

void __real_inval_pages(struct inval *iv, uint64_t ino, mailbox_fn done, void *ctx);
void __wrap_inval_pages(struct inval *iv, uint64_t ino, mailbox_fn done, void *ctx)
{
	if (!breaks_on(KERNEL_NOT_TOLD))
		__real_inval_pages(iv, ino, done, ctx);
	else if (done)
		done(ctx);
}

void __real_cache_revoke(struct cache *c, uint64_t ino, uint32_t tokens);
void __wrap_cache_revoke(struct cache *c, uint64_t ino, uint32_t tokens)
{
	if (!breaks_on(REVOKE_FORGOTTEN))
		__real_cache_revoke(c, ino, tokens);
}

uint64_t __real_cache_stamp(const struct cache *c);
uint64_t __wrap_cache_stamp(const struct cache *c)
{
	return breaks_on(REPLY_OVERTAKEN) ? UINT64_MAX : __real_cache_stamp(c);
}

bool __real_client_is_fresh(struct client *cl);
bool __wrap_client_is_fresh(struct client *cl)
{
	return breaks_on(NEVER_STALE) || __real_client_is_fresh(cl);
}

int __real_locks_refuse(struct fstree *t, const struct client_op *op);
int __wrap_locks_refuse(struct fstree *t, const struct client_op *op)
{
	return breaks_on(LOST_LOCK_USED) ? 0 : __real_locks_refuse(t, op);
}
