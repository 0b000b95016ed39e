/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A replica fetches the blocks that have failed their checksums (damage.h) from another one: the
 * server asks each member, a member asks the server. The replica stays in sync meanwhile.
 */
#ifndef CFS_CFSD_REPAIR_H
#define CFS_CFSD_REPAIR_H

#include "cfsd/volume/request.h"

/*
 * R has run, and its changes are in v->txn. Must it count as failed with EIO? That is so if it has
 * met an undecided block. It is also so if it changes a part of a damaged block that another
 * replica may have: without its checksum, the block could no longer be taken from a replica that is
 * out of sync, or that loses power.
 */
bool repair_holds_back(struct request *r);
/* The same for the changes of a background job. */
bool repair_holds_back_job(struct volume *v);
/* R has failed with EIO. Was that for a damaged block, and shall R wait for its repair? */
bool repair_is_coming(struct request *r);
/* Was that for a damaged block which a replica may have that does not answer? */
bool repair_awaits_absent(struct volume *v);
/* Before the replication core hears of FS, and before a recovery begins. */
void repair_note_config(struct volume *v, const struct config_fs *fs);
void repair_note_recovery(struct volume *v, uint64_t epoch);
/* Another replica can be asked now, or can now give blocks that have no checksum here. */
void repair_retry_all(struct volume *v);
void repair_tick(struct volume *v);
/* A job of the pump. */
bool repair_step(struct volume *v);

/* The handlers of replica_blocks and damage_stat. */
void repair_serve_blocks(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			 const void *msg);
void repair_serve_stat(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
		       const void *msg);

#endif
