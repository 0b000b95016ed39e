/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_COPY_SERVE_H
#define CFS_CFSD_COPY_SERVE_H

#include "cfsd/volume/request.h"

/* Adds a page of the replicated keys behind AFTER to B. */
int copy_serve_collect(struct store *s, struct wire_blob after, uint32_t max_bytes, struct batch *b, bool *ret_eof);
void copy_serve_keys(struct request *r);
void copy_serve_read_keys(struct request *r);
void copy_serve_data(struct request *r);
void copy_serve_blocks(struct request *r);
/* Any whole copy answers this one, at once. */
void copy_serve_replica(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);
/* With the keys still in memory, a resync from a dead disk would replace the member's older data with lost blocks. */
bool copy_serve_has_dead_disk(const struct volume *v);

#endif
