/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_ROOM_IO_H
#define CFS_CFSD_ROOM_IO_H

#include "cfsd/volume/volume.h"

/* The size of this node's disk, and what may still be written to it; zeros if it does not tell. */
void room_io_measure(const struct volume *v, uint64_t *ret_total, uint64_t *ret_free);
/* For struct room: what may still be written, here and on every member that a commit waits for. CTX: the volume. */
int room_io_space(void *ctx, struct room_left *ret_left);
uint64_t room_io_free_here(const struct volume *v);
uint32_t room_io_fullest_node(const struct volume *v);
/* The number of the disk that has the replica of NODE; UINT32_MAX: unknown. */
uint32_t room_io_disk_of(struct volume *v, uint32_t node);
/* A member that has no room for BYTES leaves, when the others have plenty. 1: one does, at the pump's next step; 0: none;
   -EREMCHG: it is this one, and another shall serve. */
int room_io_make_way(struct volume *v, uint64_t bytes);
/* NODE wants to follow and has so much free: does a copy fit there? */
bool room_io_fits(struct volume *v, uint32_t node, uint64_t their_free);
/* One that is not waited for is let go before it is full to the brim. */
void room_io_check_follower(struct volume *v, const struct follower *f);
/* At a member: is there more or less room than the server knows of? */
bool room_io_has_news(struct volume *v);
/* This node's disk; for the leader, and `cfs status`. */
bool room_io_is_full(struct volume *v);

#endif
