/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From a message to its operation; the table is ops.def. */
#include "fs/op.h"

#include "fs/op_impl.h"

/* Root gives files to whom he likes, whatever they may have, and limits too. */
static bool is_forced(enum msg_type type, const void *req)
{
	return type == MSG_quota_set || (type == MSG_setattr && !((const struct msg_setattr_req *)req)->cred.uid);
}

int op_execute(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn)
{
	int r = -ENOSYS;

	env->room.taken = 0;
	switch ((int)type) {
#define OP(name, change)                            \
	case MSG_##name:                            \
		r = op_##name(env, req, rep, txn); \
		break;
#include "fs/ops.def"
#undef OP
	}
	/* Before room: who is over his limit is told so on a full disk, too. */
	txn->charges.session = env->session;
	if (!r)
		r = quota_settle(env->store, env->served_ms, txn, is_forced(type, req), &env->refused);
	if (!r)
		r = txn_error(txn);
	if (!r)
		r = room_settle(&env->room, env->store);
	if (r < 0)
		txn_clear(txn);
	return r;
}

bool op_is_change(enum msg_type type, const void *req)
{
	const struct msg_open_req *open = req;

	if (type == MSG_open)
		return open->flags & OPEN_TRUNC;
	switch ((int)type) {
#define OP(name, change)   \
	case MSG_##name:   \
		return change;
#include "fs/ops.def"
#undef OP
	}
	return false;
}
