/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves and checkpoints that start on this node: the interface of source*.c. */
#ifndef CFS_MIGRATE_SOURCE_H
#define CFS_MIGRATE_SOURCE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "migrate/guest/move.h"

struct depends;
struct guest;
struct plan_logs;
struct service;
struct tree;

/* The end of a move: error 0, or a negative errno and a sentence. */
typedef void (*source_done)(void *ctx, int error, const char *reason);

enum source_kind {
	SOURCE_MOVE, /* the tree goes to `target` */
	SOURCE_CHECKPOINT, /* it is saved in `save`, and runs on here */
	SOURCE_EPOCH, /* it is dumped for the standby of its pair, and runs on here */
};

struct source_params {
	pid_t root; /* on this node */
	struct guest *guest; /* whose process it is; NULL: an ordinary one */
	uint32_t cpid;
	uint32_t target;
	pid_t writer; /* the thread of this node that waits for the end, 0: not known */
	bool dry; /* only find out whether it can move */
	bool is_automatic; /* the balancer wants it moved */
	bool lazy; /* resume at once, and fetch the memory afterwards */
	struct depends *depends; /* the plan fills it in, before DONE is called; NULL: not wanted */
	enum source_kind kind;
	const char *save; /* the directory of a checkpoint; valid until DONE is called */
	bool save_ends; /* the tree stays stopped, and is killed once the checkpoint is complete */
	const char *save_files; /* a directory that it also saves, or NULL; valid as long */
	uint64_t pair_term; /* of an epoch */
	uint32_t uid; /* who wants it moved or saved */
	uint32_t asker; /* `writer` of the request, on whichever node: a cancel names it */
};

/* DONE is called once, perhaps before return; when the tree itself waits for it, just before that
 * is stopped. */
void source_start(struct service *svc, const struct source_params *params, source_done done,
		  void *ctx);
/* TREE may be taken over. LOGS: of struct plan_conf. REASONS why it cannot move, a line each; NULL:
 * it can, or ERROR, a negative errno: it is gone, say. */
typedef void (*source_planned)(void *ctx, int error, struct tree *tree,
			       const struct plan_logs *logs, char *reasons);
/* Finds that out in a worker. 0, and DONE is called later; or -errno. */
int source_plan(struct service *svc, const struct source_params *params, source_planned done,
		void *ctx);
enum move_verdict source_query(struct service *svc, uint64_t move);
void source_peer_lost(struct service *svc, uint32_t node);
bool source_moves_to(const struct service *svc, uint32_t node);
/* It is about to be freed. */
void sources_guest_gone(struct guest *g);
void sources_tick(struct service *svc);
/* Takes up the moves that an earlier cfs-migrated left; when all its guests are known. */
void sources_restart(struct service *svc);

#endif
