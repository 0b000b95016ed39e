/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The answers to balance_file. */
#ifndef CFS_MIGRATE_BALANCE_FILE_REPLY_H
#define CFS_MIGRATE_BALANCE_FILE_REPLY_H

#include "wire/errors.h"
#include "wire/rpc/rpc.h"
#include "wire/text.h"

static inline void file_reply_status(struct rpc_req *rq, int error, const char *reason)
{
	rpc_reply(rq, 0,
		  &(struct msg_balance_file_rep){ wire_status_from_errno(error),
						  { reason, (uint32_t)strlen(reason) } });
}

/* Releases CONTENT. */
static inline void file_reply(struct rpc_req *rq, struct wire_writer *content)
{
	rpc_reply(rq, content->err,
		  &(struct msg_balance_file_rep){ 0, { content->buf, (uint32_t)content->len } });
	wire_writer_release(content);
}

#endif
