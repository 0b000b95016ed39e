/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves to this node: the interface of target*.c. */
#ifndef CFS_MIGRATE_TARGET_H
#define CFS_MIGRATE_TARGET_H

#include <stdbool.h>
#include <stdint.h>

struct guest;
struct service;
struct target;

void target_handlers(struct service *svc);
/* Fails the moves that began on CONN. An earlier connection of the same node may end at any time.
 */
void target_peer_lost(struct service *svc, const struct rpc_conn *conn);
void targets_tick(struct service *svc);
/* A guest's cfs-job ended while it was being received. */
void target_guest_down(struct target *t);
/* The copy that waits here for its source's word and has CPID (or is the process that has it as its
 * pid here); NULL: none. */
struct target *target_held(struct service *svc, uint32_t cpid);
/* Somebody who knows that the source's node is off lets it run. */
void target_force(struct target *t);
/* Its source, for messages. */
const char *target_source_name(const struct target *t);
/* One of them has its images in PATH. */
bool target_uses(struct service *svc, const char *path);
/* A guest that an earlier cfs-migrated was receiving. CRIU_SOCK is taken over, -1: none. */
void target_adopt(struct guest *g, uint64_t move, uint32_t source, int criu_sock);

#endif
