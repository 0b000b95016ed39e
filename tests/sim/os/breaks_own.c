/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of owning (fs/own.h), at the server. */
#include "cfsd/tenure_io.h"
#include "cfsd/volume.h"
#include "fs/promise.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

void __real_token_adopt(struct tokens *t, uint64_t session, uint64_t ino, uint32_t tokens, uint64_t now_ms);
void __wrap_token_adopt(struct tokens *t, uint64_t session, uint64_t ino, uint32_t tokens, uint64_t now_ms)
{
	__real_token_adopt(t, session, ino, breaks_on(TOKENS_KEPT) ? 0 : tokens, now_ms);
}

void __real_session_await(struct sessions *s, uint64_t id);
void __wrap_session_await(struct sessions *s, uint64_t id)
{
	((struct node *)os_self)->run->has_lost = true;
	if (!breaks_on(HOLDS_VOIDED))
		__real_session_await(s, id);
}

int __real_tenure_io_restore(void *v, const void *key, size_t klen, const void *val, size_t vlen);
int __wrap_tenure_io_restore(void *v, const void *key, size_t klen, const void *val, size_t vlen)
{
	return breaks_on(OWNER_FORGOTTEN) ? 0 : __real_tenure_io_restore(v, key, klen, val, vlen);
}

enum tenure_verdict __real_tenure_judge(const struct tenures *ts, const struct tenure *t, bool node_is_up);
enum tenure_verdict __wrap_tenure_judge(const struct tenures *ts, const struct tenure *t, bool node_is_up)
{
	return t->mount == TENURE_AWAY && breaks_on(OWNER_UNAWAITED) ? TENURE_VOID : __real_tenure_judge(ts, t, node_is_up);
}

int __real_op_execute(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn);
int __wrap_op_execute(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn)
{
	if (!op_is_change(type) && breaks_on(OWNER_IGNORED))
		((struct fs_view *)env->view)->admit = NULL;
	return __real_op_execute(env, type, req, rep, txn);
}

void __real_tenure_io_ship(struct request *r);
void __wrap_tenure_io_ship(struct request *r)
{
	struct tenure *t = tenure_of(&r->v->serving->tenures, r->session);
	const struct msg_ship_req *m = r->msg;

	if (t && m->number <= t->shipped && breaks_on(SHIP_TWICE))
		t->shipped = m->number - 1;
	__real_tenure_io_ship(r);
}

void __real_tenure_io_take(struct request *r);
void __wrap_tenure_io_take(struct request *r)
{
	struct tenure *t = tenure_of(&r->v->serving->tenures, r->session);

	if (t && !t->id && breaks_on(TAKE_AGAIN))
		t->shipped = 0;
	__real_tenure_io_take(r);
}

/* The record says that it has ended, and nobody waits for it any more. Its mount finds it again. */
static uint64_t voided_session, voided_id;

void __real_tenure_end(struct tenures *ts, struct tenure *t);
void __wrap_tenure_end(struct tenures *ts, struct tenure *t)
{
	if (t->mount != TENURE_HERE && breaks_on(SHIP_AFTER_VOID)) {
		voided_session = t->session;
		voided_id = t->id;
	}
	__real_tenure_end(ts, t);
}

void __real_tenure_io_attach(struct volume *v, uint64_t session, struct msg_session_open_rep *rep);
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
int __real_promise_put(struct batch *b, uint64_t session, enum quota_type type, uint32_t id, const struct promise *p);
int __wrap_promise_put(struct batch *b, uint64_t session, enum quota_type type, uint32_t id, const struct promise *p)
{
	static const struct promise any = { QUOTA_UNLIMITED, QUOTA_UNLIMITED };

	return __real_promise_put(b, session, type, id, p->blocks && p->inodes && breaks_on(PROMISE_EXCEEDED) ? &any : p);
}
