/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The private files of a guest. */
#ifndef CFS_MIGRATE_GUEST_HOME_H
#define CFS_MIGRATE_GUEST_HOME_H

#include <stdbool.h>
#include <stdint.h>

struct guest;
struct move_progress;
struct rpc_conn;
struct rpc_req;

/*
 * A mount of its home's data directories (migrate/files/homefs/homefs.h) for user UID, which is
 * nowhere yet and is served for as long as it exists; or -errno.
 */
int guest_mount_home(const struct guest *g, uint32_t uid);
/* It has begun to run here, or has `lacks_mirror`, which this sets if that fails now or later. */
void guest_mirror_locks(struct guest *g);
/*
 * The same for a copy that has not run yet. Returns a pipe that gives a byte if home has taken all
 * of its locks, or -errno.
 */
int guest_mirror_locks_early(const struct guest *g);
/* If it waits for its home node: fills RET and returns true. */
bool guest_awaits_home(const struct guest *g, struct move_progress *ret);
/* What it has changed in its copies goes home; G need not live that long. */
void guest_give_back_at_end(const struct guest *g);
/* The handler of job_files; CTX is the service. */
void guest_on_files(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

#endif
