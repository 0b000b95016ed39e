/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts the watch of a saved job's local files (migrate/files/writers.h) on their node. */
#ifndef CFS_MIGRATE_WATCH_WRITERS_H
#define CFS_MIGRATE_WATCH_WRITERS_H

struct rpc_conn;
struct rpc_req;
struct source;

/* For SOURCE_STAGE_DUMPED. */
void watch_writers_ask(struct source *s);
/* The handler of watch_writers; CTX is the service. */
void watch_writers_serve(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);

#endif
