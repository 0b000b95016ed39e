/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a node does across its reboot for the jobs that have left it (tmp_files.h, kept_locks.h). */
#ifndef CFS_MIGRATE_HOME_REBOOT_H
#define CFS_MIGRATE_HOME_REBOOT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/boot.h"

struct rpc_conn;
struct rpc_req;
struct service;

/* cfs-migrated stops. If a reboot is likely, saves the files in /tmp of these users, and passes the
 * locks on. */
void home_reboot_prepare(struct service *svc, const uint32_t *uids, size_t nr_uids);
/* cfs-migrated starts. After a reboot, begins to put them back. */
void home_reboot_finish(struct service *svc);
/* Releases the locks that their jobs have not claimed in time. */
void home_reboot_tick(struct service *svc);
/*
 * [worker] Waits until the files and locks are back. RET_BOOT gets the id of the last boot if that
 * ended in an orderly shutdown, and otherwise stays as it is.
 */
void home_reboot_await(const char *state_dir, char ret_boot[BOOT_ID_LEN]);
/* The handler of tmp_room. CTX is the service. */
void home_reboot_on_tmp_room(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

#endif
