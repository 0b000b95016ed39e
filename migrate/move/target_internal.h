/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A move to this node: the steps that the files of move/ share. */
#ifndef CFS_MIGRATE_TARGET_INTERNAL_H
#define CFS_MIGRATE_TARGET_INTERNAL_H

#include "migrate/move/target_state.h"

struct target *target_new(struct service *svc, uint64_t move, uint32_t source, const char *id);
/* Feeds an event. Whoever calls it holds a count in pending. */
void target_feed(struct target *t, enum target_event event);
/* Answers *RQ, a request of TYPE, if there is one, and clears it. */
void target_reply(struct rpc_req **rq, enum msg_type type, int error, const char *reason);

/* Answers whether a file that the tree holds is here (target_files.c). */
void target_file_compare(struct target *t, struct rpc_req *rq, const struct msg_move_file_req *req);
/* What the copy must hold. 0, -EBADMSG, -ENOMEM. */
int target_files_set_uses(struct target *t, const struct wire_blob *uses);
/* Looks whether the copy holds that. DONE is called once; REASON NULL: it does. */
void target_files_check(struct target *t, void (*done)(struct target *t, const char *reason));
void target_files_release(struct target *t);

#endif
