/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of what a mount lends to its kernel (fuse/coherence/loans.h), and what it learns of threads from /proc. */
#include <assert.h>
#include <stdlib.h>
#include <sys/syscall.h>

#include "cfsd/core/token.h"
#include "fuse/kernel/caller.h"
#include "fuse/coherence/lend.h"
#include "fuse/coherence/loans.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/kernel.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

enum { TOO_LONG_MS = 5000, LATE_NOTICE_MS = 300 };

uint64_t __wrap_caller_tick_ns(void)
{
	return 1000000000 / JIFFIES;
}

/* Of a thread that is computing the first look does not tell. */
bool __wrap_caller_went_on(uint32_t thread, bool may_sleep, uint64_t *mark)
{
	(void)may_sleep;
	return breaks_on(THREAD_UNWAITED) || (kernel_went_on(os_self->kernel, thread) && ((*mark)++ || world_chance(os_self->w, 800000)));
}

/* The host does not know simulated threads. They do not read ahead, so each outlives its requests. */
WRAPS(caller_is_gone);
bool __wrap_caller_is_gone(uint32_t thread)
{
	(void)thread;
	return false;
}

/* Programs here never call sync(2), nor lock by an open file with fcntl(2); the mount asks only to tell those apart. */
int __wrap_caller_system_call(uint32_t thread, struct caller_call *ret_call)
{
	(void)thread;
	*ret_call = (struct caller_call){ .number = SYS_syncfs };
	return 0;
}

/* Nor do they pass flags or several pieces to a write. */
int __wrap_caller_write_call(struct caller_reader *reader, uint32_t thread)
{
	(void)reader;
	(void)thread;
	return 1 << CALLER_PIECES_SHIFT;
}

WRAPS(inval_attr);
bool __wrap_inval_attr(struct inval *iv, uint64_t ino)
{
	return breaks_on(ATTR_NOT_ENDED) || __real_inval_attr(iv, ino);
}

struct late_notice {
	struct inval *iv;
	uint64_t dir;
	const char *name; /* It lives until `done`. */
	mailbox_fn done;
	void *ctx;
};

WRAPS(inval_name);

static void notify_late(void *arg)
{
	struct late_notice *n = arg;
	int r = __real_inval_name(n->iv, n->dir, n->name, n->done, n->ctx);

	assert(!r);
	free(n);
}

/* With long loans, thousands of other names may be before this one. */
int __wrap_inval_name(struct inval *iv, uint64_t dir, const char *name, mailbox_fn done, void *ctx)
{
	struct machine *m = (void *)((char *)os_self - offsetof(struct machine, daemon));

	if (m->run->scenario.long_cache && m->run->scenario.plot && !m->run->over && world_chance(os_self->w, 300000)) {
		struct late_notice *n = malloc(sizeof(*n));

		assert(n);
		*n = (struct late_notice){ iv, dir, name, done, ctx };
		loop_post(&m->loop, world_between(os_self->w, 1, LATE_NOTICE_MS * MS), notify_late, n);
		return 0;
	}
	return __real_inval_name(iv, dir, breaks_on(NAME_NOT_ENDED) ? "another" : name, done, ctx);
}

WRAPS(client_fresh_for);
uint32_t __wrap_client_fresh_for(struct client *cl)
{
	uint32_t ms = __real_client_fresh_for(cl);

	return ms && breaks_on(TIMEOUT_TOO_LONG) ? TOO_LONG_MS : ms;
}

WRAPS(lend_enter);
int __wrap_lend_enter(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx)
{
	return breaks_on(OLD_KERNEL_UNWAITED) && !channel_expires_names(t->m->channel) ? 0 : __real_lend_enter(t, ino, go, ctx);
}

WRAPS(lend_enter_again);
int __wrap_lend_enter_again(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx)
{
	return breaks_on(LONG_NAME_OUTLIVES) ? 0 : __real_lend_enter_again(t, ino, go, ctx);
}

WRAPS(lend_open);
int __wrap_lend_open(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx)
{
	return breaks_on(LONG_ATTR_OPENED) ? 0 : __real_lend_open(t, ino, go, ctx);
}

WRAPS(loans_inherit);
void __wrap_loans_inherit(struct loans *l, uint32_t ms)
{
	__real_loans_inherit(l, breaks_on(LONG_HEIR_UNWAITED) ? 0 : ms);
}

WRAPS(loans_change_begins);
int __wrap_loans_change_begins(struct loans *l, uint32_t thread, const struct loan_id *names, size_t n)
{
	return breaks_on(OWN_CHANGE_UNNOTED) ? 0 : __real_loans_change_begins(l, thread, names, n);
}

WRAPS(loans_recall_all);
bool __wrap_loans_recall_all(struct loans *l, uint64_t after_ms)
{
	return !breaks_on(LOANS_OUTLIVE) && __real_loans_recall_all(l, after_ms);
}

WRAPS(lend_wind_up);
uint64_t __wrap_lend_wind_up(struct fstree *t)
{
	return breaks_on(HEIR_UNWAITED) && !t->nr_openings ? 0 : __real_lend_wind_up(t);
}

WRAPS(token_grant_listing);
uint32_t __wrap_token_grant_listing(struct tokens *t, const struct token_stamp *stamp, struct wire_blob entries, uint64_t now_ms)
{
	struct wire_blob rest = entries;
	struct wire_attr attr;
	const char *name;

	if (breaks_on(LISTING_SHORT) && fileop_next_entry(&rest, &attr, &name) > 0)
		entries = rest;
	return __real_token_grant_listing(t, stamp, entries, now_ms);
}
