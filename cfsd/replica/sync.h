/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_SYNC_H
#define CFS_CFSD_SYNC_H

#include "cfsd/volume/request.h"

/* R is answered when r->needs.syncs is durable on all. */
void sync_start(struct request *r);
/* The same, but R then gets `has_synced` and runs again. */
void sync_start_and_retry(struct request *r);
/* For the primary itself. Unless this fails, FINISH is called later, at the latest when serving stops. */
int sync_start_own(struct volume *v, uint64_t ino, void (*finish)(struct volume *v, int status));
/* A job of the pump: begins the next fsync that may begin. False: there is none. */
bool sync_step(struct volume *v);
/* Answers those that are through, and asks members that have come since. True: the pump has new work. */
bool sync_check(struct volume *v);
/* Lets members go that somebody waits for and that are silent or hang, and syncs the note of the last fsync (rollback.h). */
void sync_tick(struct volume *v);
/* A member that joins makes what it has durable; SYNCED tells the core. */
void sync_member(struct volume *v, uint32_t node, uint64_t lsn);
/* A member is asked to make its copy durable. */
void sync_serve(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);
void sync_serve_disk_hang(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

#endif
