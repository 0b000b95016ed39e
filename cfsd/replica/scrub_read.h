/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One replica's part in a scrub (scrub.h): the server does it too, and a member when it is asked.
 */
#ifndef CFS_CFSD_SCRUB_READ_H
#define CFS_CFSD_SCRUB_READ_H

#include "cfsd/store/damage.h"
#include "cfsd/volume/request.h"

enum { SCRUB_BLOCKS = WATCH_BLOCKS };

struct block_range {
	uint64_t ino, first;
	uint32_t nr; /* at most SCRUB_BLOCKS */
};

/* CHECKS is NULL unless STATUS is 0. It is called also if the volume has been closed. */
typedef void scrub_read_fn(struct volume *v, void *ctx, int status,
			   const struct block_check *checks);
/* Reads the blocks from the disk, not from memory, and checks them. After an error DONE is not
 * called. */
int scrub_read_blocks(struct volume *v, struct block_range range, scrub_read_fn *done, void *ctx);
/* Decodes the answer to scrub_blocks. False: it does not have NR valid checks. */
bool scrub_decode_checks(struct wire_blob packed, size_t nr, struct block_check *ret_checks);
/* Stores the le64 checksums that are not 0. The next read of a block that fails its own gets it
 * repaired. */
int scrub_assign(struct volume *v, uint64_t ino, uint64_t first, struct wire_blob sums);

/* Reads a page of keys behind AFTER. *RET_LAST becomes its last key, or empty if no more follow. */
int scrub_read_page(struct store *s, const struct meta_key *after, struct meta_key *ret_last,
		    uint64_t *ret_digest, size_t *ret_bytes);

void scrub_serve_blocks(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			const void *msg);
void scrub_serve_assign(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			const void *msg);
void scrub_serve_keys(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

#endif
