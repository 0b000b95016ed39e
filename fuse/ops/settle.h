/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The mount's side of cluster/local/barrier.h. */
#ifndef CFS_FUSE_SETTLE_H
#define CFS_FUSE_SETTLE_H

#include "fuse/state/mount.h"

/* Ends the tenures of all trees, and then calls DONE once, from the loop, with a status as of BARRIER_XATTR. 0, or -ENOMEM: it does not. */
int settle_all(struct mount *m, void (*done)(void *ctx, int status), void *ctx);
/* The same, but the tenures go on, and it waits for MS at most. */
int settle_ships(struct mount *m, uint32_t ms, void (*done)(void *ctx, int status), void *ctx);
/* Those that still wait end with -ESHUTDOWN. */
void settle_stop(struct mount *m);

/*
 * For sync(2) and syncfs(2): makes all changes so far durable, and then calls DONE, perhaps at once. The first comes for every mount of the
 * machine, so only trees with changes that are not durable ask their server. Losses are no failure here. 0, or -ENOMEM: it does not.
 */
int settle_sync(struct mount *m, void (*done)(void *ctx, int status), void *ctx);
/* Would that ask a server? */
bool settle_has_unsynced(const struct mount *m);
/* The number of losses in all trees. */
uint64_t settle_losses(const struct mount *m);
/* Is there one that no sync of everything has reported to root, or if not TO_ROOT to anybody? */
bool settle_has_untold_loss(const struct mount *m, bool to_root);
void settle_note_told(struct mount *m, bool to_root);
/* FUSE_SYNCFS, for a mount on a device that has no syncdev.h: the same, and a report of losses. */
void settle_op_syncfs(fuse_req_t req, fuse_ino_t ino);

/* getxattr(2) of the four names. */
void settle_op_barrier(fuse_req_t req, size_t size);
void settle_op_sync(fuse_req_t req, fuse_ino_t ino, size_t size);
void settle_op_ack(fuse_req_t req, fuse_ino_t ino, size_t size);
void settle_op_owned(fuse_req_t req, fuse_ino_t ino, size_t size);

#endif
