/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How a job that moved reaches the node that has its local files: its origin.
 *
 *   homefs/, give_back.c, lock_mirror.c -> home_link.c ~ the wire ~ home_serve.c -> home_answer()
 *
 * Each connection has a thread at home, with the rights of the job's user: the kernel checks them, and a disk that hangs holds up one job only.
 */
#ifndef CFS_MIGRATE_HOME_H
#define CFS_MIGRATE_HOME_H

#include "migrate/files/home_locks.h"
#include "migrate/files/put_back.h"

#define HOME_PIECE_MAX (1u << 20) /* of an answer */

/* Asks one of the home_* messages and waits; RET_DATA reads its answer until the next call. -EHOSTUNREACH: home does not answer. */
typedef int (*home_call)(void *ctx, enum msg_type type, const void *req, struct wire_reader *ret_data);

/* ---- at home (homefs/dispatch.c) ---- */

struct home {
	int root;
	struct spool spool;
	struct home_lock *locks;
	struct wire_writer data;
};

/* A home_call whose CTX is a struct home. */
int home_answer(void *ctx, enum msg_type type, const void *req, struct wire_reader *ret_data);
void home_release(struct home *h);

/* ---- where the job is (home_link.c) ---- */

struct home_link;

/* Has a loop of its own, and connects when it is needed. Both arguments are borrowed. NULL: no memory. */
struct home_link *home_link_new(const char *state_dir, const struct wire_origin *origin);
void home_link_free(struct home_link *l);
/* A home_call whose CTX is a struct home_link. Once home was waited for in vain, it fails at once until that is back. */
int home_link_call(void *ctx, enum msg_type type, const void *req, struct wire_reader *ret_data);
/* Looks after the connection until FD can be read, for at most MAX_MS; it may return earlier. */
void home_link_wait_for(struct home_link *l, int fd, int max_ms);
/* Home is known to be away: calls fail at once until it is back. */
void home_link_give_up(struct home_link *l);
bool home_link_is_away(const struct home_link *l);
/* From now on a call waits only briefly for a connection. */
void home_link_be_impatient(struct home_link *l);
/* Did the connection break while the last call was under way, so that home may have executed it? */
bool home_link_was_cut(const struct home_link *l);

enum home_standing { HOME_IN_USE, HOME_DRAINED, HOME_REMOVED };
/* Reads the cluster's configuration. */
enum home_standing home_link_standing(struct home_link *l);

#endif
