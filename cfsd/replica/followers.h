/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The server's end of replication: members dial it and attach, records go out on that connection and acknowledgements come in. */
#ifndef CFS_CFSD_FOLLOWERS_H
#define CFS_CFSD_FOLLOWERS_H

#include "cfsd/volume/request.h"

/* NULL: none of that node. */
struct follower *follower_of(struct volume *v, uint32_t node);
/* The cluster takes its node for well, and its machine answers: what does not come is only slow. */
bool follower_is_there(struct volume *v, const struct follower *f);
void follower_attach(struct request *r);
void follower_ack(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);
void follower_disk(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);
void follower_refuses(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);
void follower_accept(struct volume *v, const struct repl_action *a);
/* Sends the records from FIRST to LAST. */
void follower_send(struct volume *v, const struct repl_action *a, uint64_t first, uint64_t last);
/* If it still waits to be accepted it is told STATUS. */
void follower_forget(struct volume *v, uint32_t node, int status);
/* Closes its connection, too. */
void follower_drop(struct volume *v, uint32_t node);
/* The same, but it is not the core that wants it, so the core is told. */
void follower_lose(struct volume *v, uint32_t node);
void follower_log_late(struct volume *v, uint32_t node);
/* Tells the core which of those that owe an acknowledgement are there. */
void followers_listen(struct volume *v);
void followers_conn_down(struct volume *v, struct rpc_conn *conn);

#endif
