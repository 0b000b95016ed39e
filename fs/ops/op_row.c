/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Expands the rows of ops.def. It knows no operation's function, so a program can ask about operations without having them. */
#include "fs/ops/op_row.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/quota/room.h"

/* ---- abbreviations of the rows ---- */

#define OF_FILE (TOKEN_ATTR | TOKEN_DATA)
#define OF_DIR (TOKEN_ATTR | TOKEN_NAMES)
#define OF_MTIME (TOKEN_ATTR | TOKEN_STORE) /* A later write-back would set it again. */
#define STORE_IF(flag) (q->flags & (flag) ? (uint32_t)TOKEN_STORE : 0)
#define BY_ROOT (!q->cred.uid)
#define LOCAL .local = true, .of_snapshot = true
#define UNDOABLE .undo = &q->undo
#define REAPPLIABLE .reapply = &q->reapply

#define NAME(use) .names = { { q->parent, q->entry, use } }, .cred = &q->cred
#define STORES(len, by_root) .room = ROOM_META + (len), .root = (by_root), .quota = true
#define OVERWRITES(len) .bytes = { q->ino, q->off, len }, .resizes = true, .under_locks = true

#define GRANT(field, ino, want) { (uint32_t *)&p->field, ino, want }
#define GRANT_DIR GRANT(dir_tokens, p->dir_attr.ino, OF_DIR)
#define MAKES_NAME .dir = &p->dir_attr, .made = &p->attr
/* Who makes something is likely to fill it. */
#define GRANT_NEW GRANT(tokens, p->attr.ino, S_ISDIR(p->attr.mode) ? OF_DIR : S_ISREG(p->attr.mode) ? OF_FILE : TOKEN_ATTR)

/* ---- the columns ---- */

#define FIELDS(...) { __VA_ARGS__ }

bool op_is_change(enum msg_type type)
{
	enum { READS = false, SESSION = false, CHANGES = true };

	switch ((int)type) {
#define OP(name, kind, ...) \
	case MSG_##name:    \
		return kind;
#include "fs/ops/ops.def"
#undef OP
	}
	return false;
}

struct op_needs op_needs(enum msg_type type, const void *req)
{
	switch ((int)type) {
#define OP(name, kind, needs, outcome)                                          \
	case MSG_##name: {                                                      \
		__attribute__((unused)) const struct msg_##name##_req *q = req; \
		return (struct op_needs)FIELDS needs;                           \
	}
#include "fs/ops/ops.def"
#undef OP
	}
	return (struct op_needs){ 0 };
}

struct op_outcome op_outcome(enum msg_type type, const void *req, const void *rep)
{
	switch ((int)type) {
#define OP(name, kind, needs, outcome)                                          \
	case MSG_##name: {                                                      \
		__attribute__((unused)) const struct msg_##name##_req *q = req; \
		__attribute__((unused)) const struct msg_##name##_rep *p = rep; \
		return (struct op_outcome)FIELDS outcome;                       \
	}
#include "fs/ops/ops.def"
#undef OP
	}
	return (struct op_outcome){ 0 };
}

struct op_reapply op_reapply(enum msg_type type, const void *req, const void *rep)
{
	static const union op_reply no_reply;

	switch ((int)type) {
#define REAPPLY(name, ...)                                                                               \
	case MSG_##name: {                                                                               \
		struct msg_##name##_req *q = (struct msg_##name##_req *)req;                             \
		__attribute__((unused)) const struct msg_##name##_rep *p = rep ? rep : &no_reply.name; \
		return (struct op_reapply){ .cred = &q->cred, __VA_ARGS__ };                             \
	}
#include "fs/reapply/reapply.def"
#undef REAPPLY
	}
	return (struct op_reapply){ 0 };
}
