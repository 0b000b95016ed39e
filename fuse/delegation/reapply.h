/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repeats the changes of ships that a fence has cut off: the shell around reapply_core.h. Meanwhile
 * all other requests wait, so programs of this node find every change that they have made, and what
 * they do next comes after it.
 */
#ifndef CFS_FUSE_REAPPLY_H
#define CFS_FUSE_REAPPLY_H

#include "fuse/restart/cargo.h"
#include "fuse/state/fstree.h"

struct reapply;

/* Pauses t->client. ENDED(T) is called when all changes have their outcome. NULL: no memory. */
struct reapply *reapply_new(struct fstree *t, void (*ended)(struct fstree *t));
void reapply_free(struct reapply *r);
/* Cargos come in their order, before the loop runs again. 0 or -ENOMEM. */
int reapply_add(struct reapply *r, struct cargo *c);
/* The servers have lost records, so the rest fits no more. ENDED follows. */
void reapply_abandon(struct reapply *r);

/* The name of this node in those of conflict files. */
const char *reapply_node_name(const struct fstree *t);
void reapply_log_conflict(const struct fstree *t, const char *path);

/* Has the cargo a journal that is still good? */
bool reapply_is_possible(struct cargo *c);
void reapply_rule_out(struct cargo *c);
/* The user UID has lost a lock of INO. */
void reapply_note_lost_lock(struct cargo *c, uint32_t uid, uint64_t ino);
/* Looks which of the jobs that have made its changes have lost their lease. */
void reapply_note_ended_jobs(struct cargo *c);
/* Appends the files without a name that the repetition has made, as session_open wants them.
 * Returns how many changes are left. */
size_t reapply_encode_holds(struct cargo *c, struct wire_writer *opens);

#endif
