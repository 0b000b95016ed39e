/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of owning (fs/ops/own.h), at the server. */
#include <errno.h>

#include "cfsd/clients/tenure_io.h"
#include "cfsd/volume/volume.h"
#include "fs/reapply/guard.h"
#include "fs/quota/promise.h"
#include "fuse/delegation/reapply.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

WRAPS(token_adopt);
void __wrap_token_adopt(struct tokens *t, uint64_t session, uint64_t ino, uint32_t tokens, uint64_t now_ms)
{
	__real_token_adopt(t, session, ino, breaks_on(TOKENS_KEPT) ? 0 : tokens, now_ms);
}

WRAPS(session_await);
void __wrap_session_await(struct sessions *s, uint64_t id)
{
	((struct node *)os_self)->run->has_lost = true;
	if (!breaks_on(HOLDS_VOIDED))
		__real_session_await(s, id);
}

WRAPS(tenure_io_restore);
int __wrap_tenure_io_restore(void *v, const void *key, size_t klen, const void *val, size_t vlen)
{
	return breaks_on(OWNER_FORGOTTEN) ? 0 : __real_tenure_io_restore(v, key, klen, val, vlen);
}

WRAPS(tenure_judge);
enum tenure_verdict __wrap_tenure_judge(const struct tenures *ts, const struct tenure *t, bool node_is_up)
{
	return t->mount == TENURE_AWAY && breaks_on(OWNER_UNAWAITED) ? TENURE_VOID : __real_tenure_judge(ts, t, node_is_up);
}

WRAPS(op_execute);
int __wrap_op_execute(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn)
{
	if (!op_is_change(type) && breaks_on(OWNER_IGNORED))
		((struct fs_view *)env->view)->admit = NULL;
	return __real_op_execute(env, type, req, rep, txn);
}

WRAPS(tenure_io_ship);
void __wrap_tenure_io_ship(struct request *r)
{
	struct tenure *t = tenure_of(&r->v->serving->tenures, r->session);
	const struct msg_ship_req *m = r->msg;

	if (t && m->number <= t->shipped && breaks_on(SHIP_TWICE))
		t->shipped = m->number - 1;
	__real_tenure_io_ship(r);
}

WRAPS(tenure_io_take);
void __wrap_tenure_io_take(struct request *r)
{
	struct tenure *t = tenure_of(&r->v->serving->tenures, r->session);

	if (t && !t->id && breaks_on(TAKE_AGAIN))
		t->shipped = 0;
	__real_tenure_io_take(r);
}

/* The record says that it has ended, and nobody waits for it any more. Its mount finds it again. */
static uint64_t voided_session, voided_id;

WRAPS(tenure_end);
void __wrap_tenure_end(struct tenures *ts, struct tenure *t)
{
	if (t->mount != TENURE_HERE && breaks_on(SHIP_AFTER_VOID)) {
		voided_session = t->session;
		voided_id = t->id;
	}
	__real_tenure_end(ts, t);
}

WRAPS(tenure_io_attach);
void __wrap_tenure_io_attach(struct volume *v, uint64_t session, struct msg_session_open_rep *rep)
{
	struct tenure *t = tenure_of(&v->serving->tenures, session);

	if (t && !t->id && session == voided_session) {
		tenure_begin(&v->serving->tenures, t, voided_id);
		voided_session = 0;
	}
	__real_tenure_io_attach(v, session, rep);
}

/* The mount is told more than the server notes. */
WRAPS(promise_put);
int __wrap_promise_put(struct batch *b, uint64_t session, enum quota_type type, uint32_t id, const struct promise *p)
{
	static const struct promise any = { QUOTA_UNLIMITED, QUOTA_UNLIMITED };

	return __real_promise_put(b, session, type, id, p->blocks && p->inodes && breaks_on(PROMISE_EXCEEDED) ? &any : p);
}

WRAPS(reapply_is_possible);
bool __wrap_reapply_is_possible(struct cargo *c)
{
	return !breaks_on(CUT_OFF_DROPPED) && __real_reapply_is_possible(c);
}

WRAPS(reapply_check_inodes);
int __wrap_reapply_check_inodes(const struct fs_view *view, uint64_t session, const struct wire_reapply_guard *g)
{
	const int r = __real_reapply_check_inodes(view, session, g);

	return r == -ENOTUNIQ && breaks_on(GUARD_IGNORED) ? 0 : r;
}
